/**
 * Joins. A joined row has columns of both sides, left first; the condition sees it. A semi or anti join gives left rows
 * only, as they are, and the right one of each gives right rows. What has no partner in an outer join is filled with NULLs.
 *
 * `HashJoin` keeps the right side by key; `LoopJoin` keeps the right side as a list (or asks for it anew per left row
 * when it depends on it: `LookupJoin`, for some left rows together where they find theirs by keys).
 */
import { must } from '../../../src/base/assert.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { evaluating } from '../evaluation-wait.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator, Predicate, Visit } from '../operator.ts';
import { BATCH_ROWS, Breather, visitBatches, visitRows } from '../operator.ts';
import type { RowKey } from '../row-keys.ts';
import { ChunkedJoin } from '../spill/chunked-join.ts';
import { PartedSides } from '../spill/parted-sides.ts';
import type { RowIndex } from './kept-rows.ts';
import { KeptRows } from './kept-rows.ts';
import { LEVELS_MAX } from '../spill/partitions.ts';
import type { ScratchFiles } from '../../../src/base/scratch.ts';
import type { Steps } from '../../../src/base/steps.ts';
import { KeyMap } from '../key-map.ts';

export type JoinKind =
  'inner' | 'left' | 'right' | 'full' | 'semi' | 'anti' | 'right semi' | 'right anti';

export interface JoinShape {
  readonly kind: JoinKind;
  /** The slots of each side that joined rows have, in this order. */
  readonly leftSlots: readonly number[];
  readonly rightSlots: readonly number[];
  /** Undefined: all pairs match. */
  readonly condition: Predicate | undefined;
  /** The condition may ask to wait: it has a subquery. */
  readonly mayWait?: boolean;
  /** No more rows than these are likely to be taken. */
  readonly limit?: number | undefined;
}

/** Undefined key: NULL somewhere, which equals nothing. */
export type JoinKeyOf = (row: Row) => RowKey | undefined;

/** With as many candidates for each left row they are joined as they are read. */
const FEW_ROWS = 8;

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
  readonly candidates: readonly RightRow[];
  at: number;
  isMatched: boolean;
}

export abstract class JoinBase implements Operator {
  protected readonly shape: JoinShape;
  protected readonly left: Operator;
  protected readonly breather: Breather;
  /** A row of both sides, which is written over. */
  readonly #pair: Datum[];
  #pending: Batch = [];
  #at = 0;
  #isLeftDone = false;
  #probe: Probe | undefined;
  #unmatched: Iterator<RightRow> | undefined;

  protected constructor(left: Operator, shape: JoinShape, ports: ExecPorts) {
    this.left = left;
    this.shape = shape;
    this.breather = new Breather(ports);
    this.#pair = nulls(shape.leftSlots.length + shape.rightSlots.length);
  }

  protected abstract prepare(): Steps<void>;
  /** Right rows that may match. */
  protected abstract candidates(left: Row): Steps<readonly RightRow[]>;
  /** The same where the right side is at hand. */
  protected candidatesNow?(left: Row): readonly RightRow[];
  protected abstract allRight(): Iterable<RightRow>;
  /** Whether it is known that there is no right row at all. */
  protected abstract hasNoRight(): boolean;
  abstract close(): void;

  *next(): Steps<Batch | undefined> {
    const { limit = BATCH_ROWS } = this.shape;
    const out: Batch = [];
    yield* this.#join(
      (row) => out.push(row.slice()),
      () => out.length < Math.min(BATCH_ROWS, limit),
    );
    return out.length === 0 ? undefined : out;
  }

  /** Whether a left row has so few candidates that many of these rows can be joined before others have a turn. */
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
      this.breather.note(this.#joinNow(row, this.candidatesNow?.(row) ?? NONE, visit) - 1);
    };
    for (; this.#at < this.#pending.length; this.#at++) join(must(this.#pending[this.#at]));
    if (!this.#isLeftDone) yield* visitRows(this.left, join, this.breather);
    this.#isLeftDone = true;
    yield* this.#visitRest(visit, () => true);
  }

  /** Nothing has to wait between two rows. */
  get #isDirect(): boolean {
    return this.candidatesNow !== undefined && this.shape.mayWait !== true;
  }

  /** Without right rows there are none at all. */
  get #isInVain(): boolean {
    return NEEDS_RIGHT.has(this.shape.kind) && this.hasNoRight();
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
      const candidates = this.candidatesNow?.(left) ?? (yield* this.candidates(left));
      let looked = 1;
      if (isDirect && candidates.length <= FEW_ROWS)
        looked = this.#joinNow(left, candidates, visit);
      else this.#probe = { left, candidates, at: 0, isMatched: false };
      if (this.breather.isDue(looked)) yield* this.breather.giveWay();
    }
    if (this.#isLeftDone) yield* this.#visitRest(visit, isWanted);
  }

  #joinNow(left: Row, candidates: readonly RightRow[], visit: Visit): number {
    const { condition, kind } = this.shape;
    if (candidates.length === 0 && NEEDS_RIGHT.has(kind)) return 1;
    this.#setLeft(left);
    let isMatched = false;
    for (const right of candidates) {
      this.#setRight(right.row);
      if (condition !== undefined && !condition(this.#pair)) continue;
      isMatched = true;
      if (!this.#visitPair(right, visit)) break;
    }
    this.#visitLeft(left, isMatched, visit);
    return candidates.length + 1;
  }

  /** The same where something may have to wait, or there are many candidates. */
  *#joinProbe(probe: Probe, visit: Visit, isWanted: () => boolean): Steps<void> {
    const { condition } = this.shape;
    const { left, candidates } = probe;
    const isDirect = this.#isDirect;
    const holds = (): boolean => condition === undefined || condition(this.#pair);
    this.#setLeft(left);
    while (probe.at < candidates.length) {
      if (this.breather.isDue()) yield* this.breather.giveWay();
      const right = must(candidates[probe.at++]);
      this.#setRight(right.row);
      if (!(isDirect || condition === undefined ? holds() : yield* evaluating(holds))) continue;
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
  #visitPair(right: RightRow, visit: Visit): boolean {
    const { kind } = this.shape;
    if (kind === 'semi' || kind === 'anti') return false;
    if (kind === 'right semi' && !right.isMatched) visit(right.row);
    right.isMatched = true;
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
    this.#unmatched ??= this.allRight()[Symbol.iterator]();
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
const NEEDS_RIGHT: ReadonlySet<JoinKind> = new Set([
  'inner',
  'semi',
  'right',
  'right semi',
  'right anti',
]);
const NONE: readonly RightRow[] = [];

/** Where the right side is larger than memory, both sides are joined in parts. */
export class HashJoinOperator extends JoinBase {
  readonly #right: Operator;
  readonly #keys: JoinKeys;
  readonly #ports: ExecPorts;
  readonly #level: number;
  readonly #keepsKeyless: boolean;
  readonly #budget: MemoryBudget;
  #table: KeyMap<RightRow[]> | undefined;
  /** Rows whose key has a NULL: they match nothing, and an outer join still gives them. */
  #keyless: RightRow[] = [];
  #aside: PartedSides | ChunkedJoin | undefined;
  /** The most rows that one key has. */
  #most = 0;

  constructor(
    inputs: { readonly left: Operator; readonly right: Operator },
    keys: JoinKeys,
    shape: JoinShape,
    ports: ExecPorts,
    level = 0,
  ) {
    super(inputs.left, shape, ports);
    this.#right = inputs.right;
    this.#keys = keys;
    this.#ports = ports;
    this.#level = level;
    this.#keepsKeyless = ['right', 'full', 'right anti'].includes(shape.kind);
    this.#budget = new MemoryBudget('hash join', ports);
  }

  override *next(): Steps<Batch | undefined> {
    yield* this.prepare();
    return yield* this.#aside === undefined ? super.next() : this.#aside.next();
  }

  override *visit(visit: Visit): Steps<void> {
    yield* this.prepare();
    if (this.#aside === undefined) yield* super.visit(visit);
    else yield* visitBatches(this, visit, this.breather);
  }

  close(): void {
    this.left.close();
    this.#right.close();
    this.#table?.clear();
    this.#aside?.close();
    this.#budget.reset();
  }

  protected *prepare(): Steps<void> {
    if (this.#table !== undefined) return;
    const table = new KeyMap<RightRow[]>();
    this.#table = table;
    for (let b = yield* this.#right.next(); b !== undefined; b = yield* this.#right.next()) {
      for (const row of b) {
        if (this.breather.isDue()) yield* this.breather.giveWay();
        const key = this.#keys.right(row);
        if (key === undefined && !this.#keepsKeyless) continue;
        if (this.#aside === undefined && !this.#budget.tryAddRows([row]))
          yield* this.#putAside(row, table);
        this.#addRight(row, key, table);
      }
    }
    const aside = this.#aside;
    if (aside === undefined) return;
    yield* visitRows(this.left, (row) => aside.addLeft(row, this.#keys.left(row)), this.breather);
  }

  #addRight(row: Row, key: RowKey | undefined, table: KeyMap<RightRow[]>): void {
    if (this.#aside !== undefined) {
      this.#aside.addRight(row, key);
      return;
    }
    const entry = { row, isMatched: false };
    if (key === undefined) {
      this.#keyless.push(entry);
      return;
    }
    const bucket = table.get(key);
    if (bucket === undefined) table.set(key, [entry]);
    else bucket.push(entry);
    this.#most = Math.max(this.#most, bucket?.length ?? 1);
  }

  protected override hasFewEach(): boolean {
    return this.#most <= FEW_ROWS;
  }

  /** There is no room for the row: all go to the parts. */
  *#putAside(next: Row, table: KeyMap<RightRow[]>): Steps<void> {
    const { scratch } = this.#ports;
    if (scratch === undefined) {
      this.#budget.addRow(next);
      return;
    }
    const aside = this.#level < LEVELS_MAX ? this.#parted(scratch) : this.#inChunks(scratch);
    this.#aside = aside;
    yield* this.breather.each(this.#keyless, ({ row }) => aside.addRight(row, undefined));
    for (const [key, bucket] of table) {
      for (const { row } of bucket) {
        aside.addRight(row, key);
        if (this.breather.isDue()) yield* this.breather.giveWay();
      }
    }
    this.#keyless = [];
    table.clear();
    this.#budget.reset();
  }

  #parted(scratch: ScratchFiles): PartedSides {
    return new PartedSides(scratch, this.#level, (left, right) => {
      const inputs = { left, right };
      return new HashJoinOperator(inputs, this.#keys, this.shape, this.#ports, this.#level + 1);
    });
  }

  /** What still is too much has one key, or very few. */
  #inChunks(scratch: ScratchFiles): ChunkedJoin {
    return new ChunkedJoin(scratch, this.shape, this.#keys, this.#ports);
  }

  protected *candidates(left: Row): Steps<readonly RightRow[]> {
    return this.candidatesNow(left);
  }

  protected override candidatesNow(left: Row): readonly RightRow[] {
    const key = this.#keys.left(left);
    return key === undefined ? NONE : (this.#table?.get(key) ?? NONE);
  }

  protected hasNoRight(): boolean {
    return this.#table?.size === 0 && this.#keyless.length === 0;
  }

  protected *allRight(): Iterable<RightRow> {
    for (const bucket of this.#table?.values() ?? []) yield* bucket;
    yield* this.#keyless;
  }
}

/** Looks at all pairs, or at those that an index knows. */
export class LoopJoinOperator extends JoinBase {
  readonly #kept: KeptRows;

  constructor(
    inputs: { readonly left: Operator; readonly right: Operator },
    shape: JoinShape,
    ports: ExecPorts,
    index?: RowIndex,
  ) {
    super(inputs.left, shape, ports);
    this.#kept = new KeptRows(inputs, shape, ports, index);
  }

  override *next(): Steps<Batch | undefined> {
    yield* this.prepare();
    return yield* this.#kept.aside === undefined ? super.next() : this.#kept.aside.next();
  }

  override *visit(visit: Visit): Steps<void> {
    yield* visitBatches(this, visit, this.breather);
  }

  close(): void {
    this.left.close();
    this.#kept.close();
  }

  protected *prepare(): Steps<void> {
    yield* this.#kept.fill();
  }

  protected *candidates(left: Row): Steps<readonly RightRow[]> {
    return this.candidatesNow(left);
  }

  protected override candidatesNow(left: Row): readonly RightRow[] {
    return this.#kept.candidatesOf(left);
  }

  protected allRight(): Iterable<RightRow> {
    return this.#kept.rows;
  }

  protected hasNoRight(): boolean {
    return this.#kept.rows.length === 0;
  }
}

/** How right rows are found: for one left row, or for some together, of which the first at least are answered. */
export type LookUp =
  | { readonly kind: 'each'; readonly find: (left: Row) => Steps<readonly Row[]> }
  | {
      readonly kind: 'batch';
      readonly find: (lefts: readonly Row[]) => Steps<readonly (() => readonly Row[])[]>;
    };

/** Left rows looked up together. */
const LOOKUPS_MAX = 128;

/** The right side is made anew for each left row: index lookups, LATERAL. Never right or full. */
export class LookupJoinOperator extends JoinBase {
  readonly #lookUp: LookUp;
  /** Answers for the left rows that come next, with the next one last. */
  #ready: (() => readonly Row[])[] = [];

  constructor(left: Operator, lookUp: LookUp, shape: JoinShape, ports: ExecPorts) {
    super(left, shape, ports);
    this.#lookUp = lookUp;
  }

  close(): void {
    this.left.close();
    this.#ready = [];
  }

  protected *prepare(): Steps<void> {
    // Nothing is kept of the right side.
  }

  protected *candidates(left: Row): Steps<readonly RightRow[]> {
    const rows = yield* this.#find(left);
    return rows.map((row) => ({ row, isMatched: false }));
  }

  protected allRight(): Iterable<RightRow> {
    return [];
  }

  protected hasNoRight(): boolean {
    return false;
  }

  *#find(left: Row): Steps<readonly Row[]> {
    if (this.#lookUp.kind === 'each') return yield* this.#lookUp.find(left);
    let next = this.#ready.pop();
    if (next === undefined) {
      this.#ready = (yield* this.#lookUp.find(this.upcoming(LOOKUPS_MAX))).toReversed();
      next = must(this.#ready.pop());
    }
    return next();
  }
}

function nulls(width: number): Datum[] {
  return new Array<Datum>(width).fill(null);
}
