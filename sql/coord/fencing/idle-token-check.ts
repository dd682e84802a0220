/**
 * Aborts the transaction of an idle session once one of its fencing tokens is stale. Such a transaction can never
 * commit, but its row locks would block the next lock holder for as long as its client is paused.
 */
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { run } from '../../../base/steps.ts';
import type { SessionTimer } from '../../exec/session-env.ts';
import type { FencingTokens } from './fencing-tokens.ts';
import { findStaleToken, staleToken } from './stale-tokens.ts';
import type { CoordBlock, CoordSession } from '../coord-services.ts';

const CHECK_INTERVAL_MS = 500;

/** Starts the checks if the block needs them. The session must cancel them when its next message arrives. */
export function checkTokensWhileIdle(
  ctx: CoordSession,
  block: CoordBlock | undefined,
): SessionTimer | undefined {
  if (block?.fencingTokens === undefined || block.isReadOnly || block.abortedBy !== undefined)
    return undefined;
  // COORD-3: this check would hide the mutant, which leaves out the one at COMMIT.
  return isBroken('COORD-3') ? undefined : new IdleTokenCheck(ctx, block, block.fencingTokens);
}

class IdleTokenCheck implements SessionTimer {
  readonly #ctx: CoordSession;
  readonly #block: CoordBlock;
  readonly #tokens: FencingTokens;
  /** Undefined once the checks have been canceled. */
  #timer: SessionTimer | undefined;

  constructor(ctx: CoordSession, block: CoordBlock, tokens: FencingTokens) {
    this.#ctx = ctx;
    this.#block = block;
    this.#tokens = tokens;
    this.#schedule();
  }

  cancel(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #schedule(): void {
    this.#timer = this.#ctx.shared.env.scheduler.after(CHECK_INTERVAL_MS, () => void this.#check());
  }

  async #check(): Promise<void> {
    const stale = await run(findStaleToken(this.#ctx, this.#tokens));
    if (this.#timer === undefined) return;
    if (stale === undefined) this.#schedule();
    else this.#block.abort(staleToken(stale));
  }
}
