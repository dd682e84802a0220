/**
 * The logic that all join algorithms share. They differ only in how they find the candidates for a left row: see
 * hash-join.ts, loop-joins.ts and merge-join.ts.
 *
 * A joined row has the left columns followed by the right columns, and the join condition is evaluated on it. Semi and
 * anti joins return unchanged left rows, and right semi and right anti joins return right rows. Outer joins pad
 * unmatched rows with NULLs.
 */
import { must } from '../../../base/assert.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { evaluating, unlessOffloaded } from '../evaluation-wait.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import type { Predicate } from '../../compile/row-env.ts';
import { BATCH_ROWS, Yielder, visitRows } from '../operator.ts';
import type { RowKey } from '../row-keys.ts';
import type { Steps } from '../../../base/steps.ts';
import { BatchMeter } from '../batch-meter.ts';
import type { Runahead } from '../runahead.ts';
import { threshold } from '../../../base/thresholds.ts';

export type JoinKind =
  | 'inner'
  | 'left'
  | 'right'
  | 'full'
  | 'semi'
  | 'anti'
  | 'right semi'
  | 'right anti';

export interface JoinShape {
  readonly kind: JoinKind;
  /** The columns of each input that are copied into the joined row, in output order. */
  readonly leftSlots: readonly number[];
  readonly rightSlots: readonly number[];
  /** The join condition. If undefined, every candidate pair matches. */
  readonly condition: Predicate | undefined;
  /** Whether the condition may throw an `EvaluationWait`, because it has a subquery or a costly call. */
  readonly mayWait?: boolean;
  /** Whether the condition waits only for offloaded calls, so that it can first be tried without `evaluating`. */
  readonly onlyOffloads?: boolean | undefined;
  /** Set if the condition has a correlated subquery. Each task evaluates it for the candidates of one left row. */
  readonly runahead?: ((candidatesOf: (left: Row) => readonly Row[]) => Runahead<Row>) | undefined;
  /** A hint that the consumer will probably read at most this many rows. */
  readonly limit?: number | undefined;
  /** Whether each batch has one row, so that the consumer can write it, or stop, before the join evaluates the next. */
  readonly isRowByRow?: boolean | undefined;
}

/** Computes the join key of a row. Returns undefined if a key column is NULL, because NULL matches nothing. */
export type JoinKeyOf = (row: Row) => RowKey | undefined;

/** A left row with at most this many candidates is joined in one synchronous step, without yielding. */
export const FEW_ROWS = threshold('join-operators.FEW_ROWS', 8, 1);

/** The candidates of one left row for which subqueries are prefetched. */
const PEEKED_ROWS_MAX = threshold('join-operators.PEEKED_ROWS_MAX', 128, 1);

export interface JoinKeys {
  readonly left: JoinKeyOf;
  readonly right: JoinKeyOf;
}

export interface RightRow {
  readonly row: Row;
  isMatched: boolean;
}

/** A left row whose candidates are still being checked. */
interface Probe {
  readonly left: Row;
  isMatched: boolean;
}

export abstract class JoinBase implements Operator {
  protected readonly shape: JoinShape;
  protected readonly left: Operator;
  protected readonly yielder: Yielder;
  /** The rows that the current output batch still lacks. */
  protected missingRows = Infinity;
  readonly #meter: BatchMeter;
  /** The joined row. The array is reused for every pair. */
  readonly #pair: Datum[];
  readonly #needsRight: boolean;
  readonly #marksRight: boolean;
  readonly #runahead: Runahead<Row> | undefined;
  #pending: Batch = [];
  /** `#pending` shifted by one place, so that a window of `#runahead` starts with the rest of the current row. */
  #shifted: readonly Row[] = [];
  #batchRows: number;
  #at = 0;
  #isLeftDone = false;
  #probe: Probe | undefined;
  #unmatched: Iterator<RightRow> | undefined;

  protected constructor(left: Operator, shape: JoinShape, ports: ExecPorts) {
    this.left = left;
    this.shape = shape;
    this.yielder = new Yielder(ports);
    this.#meter = new BatchMeter(ports);
    this.#batchRows = Math.max(1, Math.min(shape.limit ?? BATCH_ROWS.value, BATCH_ROWS.value));
    this.#needsRight = NEEDS_RIGHT.has(shape.kind);
    this.#marksRight = shape.kind === 'full' || shape.kind.startsWith('right');
    this.#runahead = shape.runahead?.(
      (row) => this.peekCandidates?.(row, PEEKED_ROWS_MAX.value) ?? [],
    );
    this.#pair = nulls(shape.leftSlots.length + shape.rightSlots.length);
  }

  protected abstract prepare(): Steps<void>;
  /**
   * Positions on the right rows that may match `left`, and returns an upper bound on their number. Returns undefined if
   * they have to be fetched first; the caller then calls `fetch` and seeks again.
   */
  protected abstract seek(left: Row): number | undefined;
  protected fetch?(left: Row): Steps<void>;
  /** Returns the next candidate since `seek`. The following call may overwrite the returned array. */
  protected abstract nextCandidate(): Row | undefined;
  /** Returns up to `count` candidates of any left row that are in memory, without moving the position. */
  protected peekCandidates?(left: Row, count: number): readonly Row[];
  /** Fetches further candidates after `nextCandidate` has run out, and returns the first. */
  protected fetchMore?(): Steps<Row | undefined>;
  /**
   * Marks the current candidate as matched, and returns true on its first match. Right and full joins require this
   * method and `rightRows`.
   */
  protected markCandidate?(): boolean;
  protected rightRows?(): Iterator<RightRow>;
  /** Whether the right side is known to have no rows left that could match. */
  protected abstract hasNoRight(): boolean;

  close(): void {
    this.#meter.reset();
    this.#runahead?.close();
  }

  *next(): Steps<Batch | undefined> {
    const limit = this.shape.isRowByRow === true ? 1 : this.#batchRows;
    this.#batchRows = Math.min(2 * limit, BATCH_ROWS.value);
    const out: Batch = [];
    const meter = this.#meter;
    meter.reset();
    yield* this.#join(
      (row) => out.push(meter.add(row.slice())),
      () => (this.missingRows = limit - out.length) > 0 && !meter.isFull,
    );
    return out.length === 0 ? undefined : out;
  }

  /**
   * Whether every left row has only a few candidates, all in memory. Many left rows can then be joined without
   * yielding.
   */
  protected hasFewCandidatesPerRow(): boolean {
    return false;
  }

  *visit(visit: Visit): Steps<void> {
    yield* this.prepare();
    if (!this.#isDirect || !this.hasFewCandidatesPerRow()) {
      yield* this.#join(visit, () => true);
      return;
    }
    if (this.#isResultEmpty) return;
    const join = (row: Row): void => {
      const count = must(this.seek(row));
      if (count > 1) this.yielder.note(count);
      if (count > 0 || !this.#needsRight) this.#joinNow(row, visit);
    };
    for (; this.#at < this.#pending.length; this.#at++) {
      join(must(this.#pending[this.#at]));
      if (this.yielder.isDue()) yield* this.yielder.yieldNow();
    }
    if (!this.#isLeftDone) yield* visitRows(this.left, join, this.yielder);
    this.#isLeftDone = true;
    yield* this.#visitUnmatchedRight(visit, () => true);
  }

  /** Whether the join condition can be evaluated without ever waiting. */
  get #isDirect(): boolean {
    return this.shape.condition === undefined || this.shape.mayWait !== true;
  }

  /** Whether the join cannot produce any more rows, because it needs right rows and there are none. */
  get #isResultEmpty(): boolean {
    return this.#needsRight && this.hasNoRight();
  }

  protected get upcomingCount(): number {
    return this.#pending.length - this.#at + 1;
  }

  /** Returns up to `count` left rows of the current batch, starting with the one being joined. */
  protected upcoming(count: number): readonly Row[] {
    return this.#pending.slice(this.#at - 1, this.#at - 1 + count);
  }

  /** Runs `steps` for the left row that is being joined, while `runahead` prefetches for the rest of its batch. */
  protected ahead<T>(steps: Steps<T>, runahead: Runahead<Row> | undefined): Steps<T> {
    return runahead?.during(steps, this.#pending, this.#at - 1) ?? steps;
  }

  /** Joins rows until the input ends or `isWanted` returns false. */
  *#join(visit: Visit, isWanted: () => boolean): Steps<void> {
    yield* this.prepare();
    if (this.#isResultEmpty) return;
    const isDirect = this.#isDirect;
    while (!this.#isLeftDone && isWanted()) {
      if (this.#probe !== undefined) {
        yield* this.#joinProbe(this.#probe, visit, isWanted);
        continue;
      }
      const left = this.#pending[this.#at++];
      if (left === undefined) {
        const batch = yield* this.left.next();
        this.#pending = batch ?? [];
        if (this.#runahead !== undefined) this.#shifted = [[], ...this.#pending];
        this.#at = 0;
        this.#isLeftDone = batch === undefined;
        continue;
      }
      let count = this.seek(left);
      for (; count === undefined; count = this.seek(left)) yield* must(this.fetch?.(left));
      const isQuick = count === 0 || (isDirect && count <= FEW_ROWS.value);
      if (isQuick) this.#joinNow(left, visit);
      else this.#probe = { left, isMatched: false };
      if (this.yielder.isDue(isQuick ? count + 1 : 1)) yield* this.yielder.yieldNow();
    }
    if (this.#isLeftDone) yield* this.#visitUnmatchedRight(visit, isWanted);
  }

  #joinNow(left: Row, visit: Visit): void {
    const { condition } = this.shape;
    this.#setLeft(left);
    let isMatched = false;
    for (let right = this.nextCandidate(); right !== undefined; right = this.nextCandidate()) {
      this.#setRight(right);
      if (condition !== undefined && !condition(this.#pair)) continue;
      isMatched = true;
      if (!this.#visitPair(right, visit)) break;
    }
    this.#visitLeft(left, isMatched, visit);
  }

  /** Joins one left row, with the ability to yield. Used if the condition may wait or there are many candidates. */
  *#joinProbe(probe: Probe, visit: Visit, isWanted: () => boolean): Steps<void> {
    const { condition } = this.shape;
    const { left } = probe;
    const isDirect = this.#isDirect;
    const holds = (): boolean => condition === undefined || condition(this.#pair);
    this.#setLeft(left);
    for (;;) {
      const right = this.nextCandidate() ?? (this.fetchMore && (yield* this.fetchMore()));
      if (right === undefined) break;
      if (this.yielder.isDue()) yield* this.yielder.yieldNow();
      this.#setRight(right);
      const known =
        isDirect || this.shape.onlyOffloads === true ? unlessOffloaded(holds) : undefined;
      if (!(known ?? (yield* this.#evaluate(holds)))) continue;
      probe.isMatched = true;
      if (!this.#visitPair(right, visit)) break;
      if (!isWanted()) return;
    }
    this.#probe = undefined;
    this.#visitLeft(left, probe.isMatched, visit);
  }

  #evaluate(holds: () => boolean): Steps<boolean> {
    const steps = evaluating(holds);
    return this.#runahead?.during(steps, this.#shifted, this.#at - 1) ?? steps;
  }

  #setLeft(row: Row): void {
    const { leftSlots } = this.shape;
    for (let i = 0; i < leftSlots.length; i++) this.#pair[i] = row[leftSlots[i] ?? 0] ?? null;
  }

  #setRight(row: Row): void {
    const { leftSlots, rightSlots } = this.shape;
    const start = leftSlots.length;
    for (let i = 0; i < rightSlots.length; i++) {
      this.#pair[start + i] = row[rightSlots[i] ?? 0] ?? null;
    }
  }

  /** Handles a matching pair. Returns false if the remaining candidates of the left row can be skipped. */
  #visitPair(right: Row, visit: Visit): boolean {
    const { kind } = this.shape;
    if (kind === 'semi' || kind === 'anti') return false;
    const isFirst = this.#marksRight && this.markCandidate?.() === true;
    if (isFirst && kind === 'right semi') visit(right);
    if (kind !== 'right semi' && kind !== 'right anti') visit(this.#pair);
    return true;
  }

  #visitLeft(left: Row, isMatched: boolean, visit: Visit): void {
    const { kind } = this.shape;
    if (kind === 'semi' ? isMatched : kind === 'anti' && !isMatched) visit(left);
    else if (!isMatched && (kind === 'left' || kind === 'full')) {
      this.#setLeft(left);
      this.#setRight([]);
      visit(this.#pair);
    }
  }

  /** Passes the unmatched right rows of a right, full or right anti join to `visit`, after the left side has ended. */
  *#visitUnmatchedRight(visit: Visit, isWanted: () => boolean): Steps<void> {
    const { kind } = this.shape;
    if (kind !== 'right' && kind !== 'full' && kind !== 'right anti') return;
    this.#unmatched ??= must(this.rightRows?.());
    this.#setLeft([]);
    while (isWanted()) {
      if (this.yielder.isDue()) yield* this.yielder.yieldNow();
      const right = this.#unmatched.next();
      if (right.done === true) return;
      const { isMatched, row } = right.value;
      if (isMatched) continue;
      if (kind === 'right anti') visit(row);
      else {
        this.#setRight(row);
        visit(this.#pair);
      }
    }
  }
}

/** The join kinds that return no rows if the right side is empty. */
export const NEEDS_RIGHT: ReadonlySet<JoinKind> = new Set([
  'inner',
  'semi',
  'right',
  'right semi',
  'right anti',
]);

function nulls(width: number): Datum[] {
  return new Array<Datum>(width).fill(null);
}
