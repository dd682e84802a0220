/**
 * The values that one statement drew from sources that do not repeat themselves: sequences, the clock, random numbers
 * and hidden row ids. A replay draws the same values again, in order and separately for each source, and new ones when
 * they run out. That makes it more likely to match. Sequence numbers and clock readings are *ordered*: a replay may
 * have to draw them again, so that they are not older than the rows that it reads (TXN-27).
 *
 * Invariant: a run of the statement gets each value at most once, apart from attempts that a restart has undone.
 */
import { EvaluationWait, emptyWait, passOn } from '../../exec/evaluation-wait.ts';

export interface Draw {
  readonly source: string;
  readonly value: unknown;
  readonly isOrdered: boolean;
}

/**
 * Records that a draw had to wait. The expression was then evaluated again, and drew its other values again, such as
 * the UUID next to a serial column. The replay waits at the same point, so that it discards the same values.
 */
const WAITED = Symbol('waited');

export class DrawnValues {
  readonly list: Draw[] = [];
  /** The values of the earlier run that have not been drawn yet, by source. The next one is last. */
  readonly #unused: Map<string, Draw[]> | undefined;
  readonly #renews: boolean;

  /** `earlier` is the `list` of the run that is being replayed. With `renews`, no ordered value is used again. */
  constructor(earlier?: readonly Draw[], renews = false) {
    this.#renews = renews;
    if (earlier === undefined) return;
    this.#unused = new Map();
    this.#offer(earlier);
  }

  draw<T>(source: string, fresh: () => T, isOrdered: boolean): T {
    const known = this.#unused?.get(source)?.pop();
    if (known !== undefined) {
      this.list.push(known);
      if (known.value === WAITED) throw emptyWait();
      return known.value as T;
    }
    try {
      const value = fresh();
      this.list.push({ source, value, isOrdered });
      return value;
    } catch (error) {
      if (!(error instanceof EvaluationWait)) throw error;
      this.list.push({ source, value: WAITED, isOrdered });
      return passOn(error);
    }
  }

  /** Forgets the draws after the first `count`, because the statement that made them restarts. */
  undoSince(count: number): void {
    this.#offer(this.list.splice(count));
  }

  #offer(draws: readonly Draw[]): void {
    const unused = this.#unused;
    if (unused === undefined) return;
    for (const draw of draws.toReversed()) {
      if (draw.isOrdered && this.#renews) continue;
      const values = unused.get(draw.source);
      if (values === undefined) unused.set(draw.source, [draw]);
      else values.push(draw);
    }
  }
}
