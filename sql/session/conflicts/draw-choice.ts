/**
 * Chooses whether a replay draws new sequence numbers and clock readings (TXN-27). New ones are always right, but
 * cannot match if the client has seen the old ones. Each kind is tried until it fails for a reason that would recur.
 */
import type { KvError } from '../../../base/kv/kv-errors.ts';
import { isStaleSnapshot } from '../../../base/kv/kv-errors.ts';
import type { BlockLog, LoggedStatement } from './block-log.ts';
import { OutdatedDraws } from './draw-order.ts';
import { ReplayStopped } from './replay-failure.ts';

export class DrawChoice {
  renews: boolean;
  #hasOther: boolean;
  /** The statements that used a sequence or a clock. */
  readonly #drawing: readonly LoggedStatement[];

  constructor({ statements }: BlockLog, conflict: KvError) {
    const drawing = statements.filter(({ drawn }) => drawn.hasOrdered);
    const isOutdated = conflict instanceof OutdatedDraws;
    this.renews =
      isOutdated || (drawing.length > 0 && !drawing.some(({ response }) => response.hasData));
    this.#hasOther = !isOutdated;
    this.#drawing = drawing;
  }

  /** Returns whether a replay failed because the old values were outdated, or because it had new ones. */
  explains(error: unknown): boolean {
    const failure = this.renews && error instanceof ReplayStopped ? error.failure : undefined;
    if (failure?.kind !== 'differed') return error instanceof OutdatedDraws;
    return this.#drawing.some(({ source }) => source.statement === failure.statement);
  }

  mayTryAgain(error: unknown): boolean {
    const isRuledOut = this.renews
      ? error instanceof ReplayStopped && error.failure.kind === 'differed'
      : error instanceof OutdatedDraws;
    if (!isRuledOut) return isStaleSnapshot(error);
    const hasOther = this.#hasOther;
    [this.renews, this.#hasOther] = [!this.renews, false];
    return hasOther;
  }
}
