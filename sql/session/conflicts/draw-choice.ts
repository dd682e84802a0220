/**
 * Chooses whether a replay draws new sequence numbers and clock readings (TXN-41), and a new transaction id (XID-4).
 * New ones are always right, but cannot match if the client has seen the old ones. Each choice is tried until it fails
 * for a reason that would recur.
 */
import type { KvError } from '../../../base/kv/kv-errors.ts';
import { isStaleSnapshot } from '../../../base/kv/kv-errors.ts';
import type { BlockLog, LoggedStatement } from './block-log.ts';
import { OutdatedDraws, OutdatedId } from './draw-order.ts';
import { ReplayStopped } from './replay-failure.ts';

export interface Renewal {
  readonly values: boolean;
  readonly id: boolean;
}

export class DrawChoice {
  renews: Renewal;
  /** What has turned out to be outdated. */
  #required: Renewal = { values: false, id: false };
  /** The choices with which a response has differed. */
  readonly #ruledOut: Renewal[] = [];
  /** The statements that used a sequence, a clock or the id. */
  readonly #drawing: readonly LoggedStatement[];

  constructor({ statements }: BlockLog, conflict: KvError, hasId: boolean) {
    const drawing = statements.filter(({ drawn }) => drawn.hasOrdered);
    const isUnseen = !drawing.some(({ response }) => response.hasData);
    // The old values cannot help a replay that does not use them.
    if (drawing.length === 0) this.#required = { values: true, id: hasId };
    this.#noteOutdated(conflict);
    this.renews = isUnseen ? { values: true, id: hasId } : this.#required;
    this.#drawing = drawing;
  }

  /** Returns whether a replay failed because the old values were outdated, or because it had new ones. */
  explains(error: unknown): boolean {
    const { values, id } = this.renews;
    const failure = (values || id) && error instanceof ReplayStopped ? error.failure : undefined;
    if (failure?.kind !== 'differed') return error instanceof OutdatedDraws;
    return this.#drawing.some(({ source }) => source.statement === failure.statement);
  }

  mayTryAgain(error: unknown): boolean {
    const tried = this.renews;
    if (error instanceof ReplayStopped && error.failure.kind === 'differed') {
      this.#ruledOut.push(tried);
      this.renews = this.#required;
    } else if (isStaleSnapshot(error)) {
      this.#noteOutdated(error);
      const { values, id } = this.#required;
      this.renews = { values: values || tried.values, id: id || tried.id };
    } else return false;
    const { values, id } = this.renews;
    return !this.#ruledOut.some((each) => each.values === values && each.id === id);
  }

  #noteOutdated(error: KvError): void {
    if (error instanceof OutdatedDraws)
      this.#required = { ...this.#required, [error instanceof OutdatedId ? 'id' : 'values']: true };
  }
}
