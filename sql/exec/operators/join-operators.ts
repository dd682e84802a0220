/**
 * Joins. A joined row has columns of both sides, left first; the condition sees it. A semi or anti join gives left rows
 * only, as they are, and the right one of each gives right rows. What has no partner in an outer join is filled with NULLs.
 *
 * Here is what all joins share. They differ in how the candidates of a left row are found: hash-join.ts, loop-joins.ts,
 * merge-join.ts.
 */
import { must } from '../../../src/base/assert.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { evaluating, unlessOffloaded } from '../evaluation-wait.ts';
import type { Batch, ExecPorts, Operator, Predicate, Visit } from '../operator.ts';
import { BATCH_ROWS, Breather, visitRows } from '../operator.ts';
import type { RowKey } from '../row-keys.ts';
import type { Steps } from '../../../src/base/steps.ts';
import { BatchMeter } from '../batch-meter.ts';

export type JoinKind =
  'inner' | 'left' | 'right' | 'full' | 'semi' | 'anti' | 'right semi' | 'right anti';

export interface JoinShape {
  readonly kind: JoinKind;
  /** The slots of each side that joined rows have, in this order. */
  readonly leftSlots: readonly number[];
  readonly rightSlots: readonly number[];
  /** Undefined: all pairs match. */
  readonly condition: Predicate | undefined;
  /** The condition may ask to wait: it has a subquery or a costly call. */
  readonly mayWait?: boolean;
  /** It waits for nothing but offloaded calls, so it can be tried without `evaluating`. */
  readonly onlyOffloads?: boolean | undefined;
  /** No more rows than these are likely to be taken. */
  readonly limit?: number | undefined;
}

/** Undefined key: NULL somewhere, which equals nothing. */
export type JoinKeyOf = (row: Row) => RowKey | undefined;

/** With as many candidates for each left row they are joined as they are read. */
export const FEW_ROWS = 8;

export interface JoinKeys {
  readonly left: JoinKeyOf;
  readonly right: JoinKeyOf;
}

export interface RightRow {
  readonly row: Row;
  isMatched: boolean;
}

/** A left row on its way through its candidates. */
interface Probe {
  readonly left: Row;
  isMatched: boolean;
}

export abstract class JoinBase implements Operator {
  protected readonly shape: JoinShape;
  protected readonly left: Operator;
  protected readonly breather: Breather;
  readonly #meter: BatchMeter;
  /** A row of both sides, which is written over. */
  readonly #pair: Datum[];
  readonly #needsRight: boolean;
  readonly #marksRight: boolean;
  #pending: Batch = [];
  #at = 0;
  #isLeftDone = false;
  #probe: Probe | undefined;
  #unmatched: Iterator<RightRow> | undefined;

  protected constructor(left: Operator, shape: JoinShape, ports: ExecPorts) {
    this.left = left;
    this.shape = shape;
    this.breather = new Breather(ports);
    this.#meter = new BatchMeter(ports);
    this.#needsRight = NEEDS_RIGHT.has(shape.kind);
    this.#marksRight = shape.kind === 'full' || shape.kind.startsWith('right');
    this.#pair = nulls(shape.leftSlots.length + shape.rightSlots.length);
  }

  protected abstract prepare(): Steps<void>;
  /**
   * Turns to the right rows that may match, and says how many these are at most. Undefined: they are not at hand, and it is to
   * be asked again after `fetch`.
   */
  protected abstract seek(left: Row): number | undefined;
  protected fetch?(left: Row): Steps<void>;
  /** The next of these; it may be written over by the one after. */
  protected abstract nextCandidate(): Row | undefined;
  /** Notes that it has a partner; true: its first. With `rightRows` for the kinds that give right rows on their own. */
  protected markCandidate?(): boolean;
  protected rightRows?(): Iterator<RightRow>;
  /** Whether it is known that there is no right row at all. */
  protected abstract hasNoRight(): boolean;

  close(): void {
    this.#meter.reset();
  }

  *next(): Steps<Batch | undefined> {
    const { limit = BATCH_ROWS } = this.shape;
    const out: Batch = [];
    const meter = this.#meter;
    meter.reset();
    yield* this.#join(
      (row) => out.push(meter.add(row.slice())),
      () => out.length < limit && !meter.isFull,
    );
    return out.length === 0 ? undefined : out;
  }

  /** Whether a left row has so few candidates, all at hand, that many of these rows can be joined before others have a turn. */
  protected hasFewEach(): boolean {
    return false;
  }

  *visit(visit: Visit): Steps<void> {
    yield* this.prepare();
    if (!this.#isDirect || !this.hasFewEach()) {
      yield* this.#join(visit, () => true);
      return;
    }
    if (this.#isInVain) return;
    const join = (row: Row): void => {
      const count = must(this.seek(row));
      if (count > 1) this.breather.note(count);
      if (count > 0 || !this.#needsRight) this.#joinNow(row, visit);
    };
    for (; this.#at < this.#pending.length; this.#at++) join(must(this.#pending[this.#at]));
    if (!this.#isLeftDone) yield* visitRows(this.left, join, this.breather);
    this.#isLeftDone = true;
    yield* this.#visitRest(visit, () => true);
  }

  /** Nothing has to wait between two candidates. */
  get #isDirect(): boolean {
    return this.shape.condition === undefined || this.shape.mayWait !== true;
  }

  /** Without right rows there are none at all. */
  get #isInVain(): boolean {
    return this.#needsRight && this.hasNoRight();
  }

  /** The left row that candidates are asked for, and those known to come after it. */
  protected upcoming(count: number): readonly Row[] {
    return this.#pending.slice(this.#at - 1, this.#at - 1 + count);
  }

  /** Goes on to the end, or until no more rows are wanted. */
  *#join(visit: Visit, isWanted: () => boolean): Steps<void> {
    yield* this.prepare();
    if (this.#isInVain) return;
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
        this.#at = 0;
        this.#isLeftDone = batch === undefined;
        continue;
      }
      let count = this.seek(left);
      for (; count === undefined; count = this.seek(left)) yield* must(this.fetch?.(left));
      const isQuick = count === 0 || (isDirect && count <= FEW_ROWS);
      if (isQuick) this.#joinNow(left, visit);
      else this.#probe = { left, isMatched: false };
      if (this.breather.isDue(isQuick ? count + 1 : 1)) yield* this.breather.giveWay();
    }
    if (this.#isLeftDone) yield* this.#visitRest(visit, isWanted);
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

  /** The same where something may have to wait, or there are many candidates. */
  *#joinProbe(probe: Probe, visit: Visit, isWanted: () => boolean): Steps<void> {
    const { condition } = this.shape;
    const { left } = probe;
    const isDirect = this.#isDirect;
    const holds = (): boolean => condition === undefined || condition(this.#pair);
    this.#setLeft(left);
    for (let right = this.nextCandidate(); right !== undefined; right = this.nextCandidate()) {
      if (this.breather.isDue()) yield* this.breather.giveWay();
      this.#setRight(right);
      const known =
        isDirect || this.shape.onlyOffloads === true ? unlessOffloaded(holds) : undefined;
      if (!(known ?? (yield* evaluating(holds)))) continue;
      probe.isMatched = true;
      if (!this.#visitPair(right, visit)) break;
      if (!isWanted()) return;
    }
    this.#probe = undefined;
    this.#visitLeft(left, probe.isMatched, visit);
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

  /** The pair matches. False: that is all there is to know of the left row. */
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

  /** Right rows without a partner, when the left side is at its end. */
  *#visitRest(visit: Visit, isWanted: () => boolean): Steps<void> {
    const { kind } = this.shape;
    if (kind !== 'right' && kind !== 'full' && kind !== 'right anti') return;
    this.#unmatched ??= must(this.rightRows?.());
    this.#setLeft([]);
    while (isWanted()) {
      if (this.breather.isDue()) yield* this.breather.giveWay();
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

/** They give nothing where there are no right rows. */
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
