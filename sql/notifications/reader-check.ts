/**
 * Finds out whether any node reads the notification queue (NOTIFY-1). If none does, a notification is not stored. With
 * `--reads lease`, the answer "none" stays valid for a short lease. A node that begins to read outwaits that lease, because
 * other nodes may have that setting.
 */
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { SessionTxn } from '../../base/kv/kv-txn.ts';
import { type MaybePromise, thenMaybe } from '../../base/maybe-promise.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { prefixSpan } from '../../base/span.ts';
import type { SessionEnv } from '../exec/session-env.ts';
import { POSITIONS } from './queue-rows.ts';

const POSITIONS_SPAN = prefixSpan(POSITIONS);
/** Counted from before the read. */
const NO_READER_LEASE_MS = 10;
/** Exceeds the lease by more than clock rates may differ, and a timer may fire early. */
const NEW_READER_WAIT_MS = 14;
/** After a reader was found, senders store their notifications for this long without checking. */
const RECHECK_MS = 1000;

export class ReaderCheck {
  readonly #kv: KvClient;
  readonly #env: SessionEnv;
  /** This node's clocks before the last read that found no reader. The boot clock also counts a suspension. */
  #noneSince = { ms: Number.NEGATIVE_INFINITY, bootMs: Number.NEGATIVE_INFINITY };
  #foundMs = Number.NEGATIVE_INFINITY;

  constructor(kv: KvClient, env: SessionEnv) {
    this.#kv = kv;
    this.#env = env;
  }

  /** For a transaction without writes. Returns true only if no LISTEN that has completed is still in effect. */
  areNone(signal: AbortSignal): MaybePromise<boolean> {
    if (!this.#isWorthChecking) return false;
    const { clock } = this.#env;
    const now = { ms: clock.monotonicMs(), bootMs: clock.bootMs?.() ?? clock.wallMs() };
    const ageMs = Math.max(now.ms - this.#noneSince.ms, now.bootMs - this.#noneSince.bootMs);
    if (ageMs < NO_READER_LEASE_MS) return true;
    const reading = this.#kv.latestScan(POSITIONS_SPAN, undefined, { limit: 1 }, signal);
    return thenMaybe(reading, ({ rows, isComplete }) => {
      const areNone = this.#note(isComplete && rows.length === 0);
      if (areNone && this.#kv.usesLeases) this.#noneSince = now;
      return areNone;
    });
  }

  /**
   * For a transaction with writes. Returns true if its snapshot has no reader. Its commit then verifies that, and calls
   * `otherwise` if one has appeared.
   */
  async assumeNone(txn: SessionTxn, otherwise: () => Promise<void>): Promise<boolean> {
    if (!this.#isWorthChecking) return false;
    return this.#note(await txn.assumeEmpty(POSITIONS_SPAN, otherwise));
  }

  /** Call this after storing a node's read position. Resolves when no sender can still believe that there is none. */
  async outwaitLeases(): Promise<void> {
    this.#note(false);
    // This node's own senders see that it reads.
    if (this.#kv.nodes().length === 1 || isBroken('NOTIFY-1')) return;
    await new Promise<void>((resolve) => this.#env.scheduler.after(NEW_READER_WAIT_MS, resolve));
  }

  get #isWorthChecking(): boolean {
    const isDue = this.#env.clock.monotonicMs() - this.#foundMs >= RECHECK_MS;
    return isDue && this.#kv.shortcuts['unheard-notifications'];
  }

  #note(areNone: boolean): boolean {
    if (!areNone) this.#foundMs = this.#env.clock.monotonicMs();
    return areNone;
  }
}
