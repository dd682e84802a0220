/**
 * Nested loop joins. For each left row they iterate over a list of right rows, which is either materialized once or
 * looked up for that left row.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import { visitBatches } from '../operator.ts';
import type { JoinShape, RightRow } from './join-operators.ts';
import { JoinBase } from './join-operators.ts';
import type { RowIndex } from './materialized-side.ts';
import { MaterializedSide } from './materialized-side.ts';
import type { Runahead } from '../runahead.ts';

/** Nested loop join over a materialized right side. It checks all pairs, or only the candidates that `index` finds. */
export class LoopJoinOperator extends JoinBase {
  readonly #kept: MaterializedSide;
  #candidates: readonly RightRow[] = [];
  #at = 0;

  constructor(
    inputs: { readonly left: Operator; readonly right: Operator },
    shape: JoinShape,
    ports: ExecPorts,
    index?: RowIndex,
  ) {
    super(inputs.left, shape, ports);
    this.#kept = new MaterializedSide(inputs, shape, ports, index);
  }

  override *next(): Steps<Batch | undefined> {
    yield* this.prepare();
    return yield* this.#kept.spilled === undefined ? super.next() : this.#kept.spilled.next();
  }

  override *visit(visit: Visit): Steps<void> {
    yield* visitBatches(this, visit, this.yielder);
  }

  override close(): void {
    super.close();
    this.left.close();
    this.#kept.close();
  }

  protected *prepare(): Steps<void> {
    yield* this.#kept.fill();
  }

  protected seek(left: Row): number {
    this.#candidates = this.#kept.candidatesOf(left);
    this.#at = 0;
    return this.#candidates.length;
  }

  protected nextCandidate(): Row | undefined {
    return this.#candidates[this.#at++]?.row;
  }

  protected override markCandidate(): boolean {
    const right = must(this.#candidates[this.#at - 1]);
    const isFirst = !right.isMatched;
    right.isMatched = true;
    return isFirst;
  }

  protected override rightRows(): Iterator<RightRow> {
    return this.#kept.rows.values();
  }

  protected hasNoRight(): boolean {
    return this.#kept.rows.length === 0;
  }
}

/** The right rows of one left row. If there are many, `rest` streams those after `rows`, and the join closes it. */
export interface Matches {
  readonly rows: readonly Row[];
  readonly rest: Operator | undefined;
}

/** How a lookup join finds right rows. */
export interface LookUp {
  readonly find: (left: Row) => Steps<Matches>;
  readonly runahead?: (expected: number | undefined) => Runahead<Row>;
  readonly batches?: LookUpBatches | undefined;
}

export interface LookUpBatches {
  /** Returns how many left rows to look up together, or 0 if the next one should use `LookUp.find`. */
  sizeFor(progress: JoinProgress): number;
  /** Returns the matches of each left row. A row without an entry uses `LookUp.find`. */
  find(
    lefts: readonly Row[],
    progress: JoinProgress,
  ): Steps<readonly (readonly Row[] | undefined)[]>;
  close(): void;
}

export interface JoinProgress {
  /** The left rows that are in memory and not yet joined. */
  readonly available: number;
  /** The left rows that are joined. */
  readonly done: number;
  /** A low estimate of the left rows that the consumer's current request still needs. */
  readonly needed: number;
  /** See `JoinShape.limit`. */
  readonly goal: number | undefined;
}

/**
 * Nested loop join that evaluates the right side for each left row, for index lookups and LATERAL. It does not support
 * right or full joins.
 */
export class LookupJoinOperator extends JoinBase {
  readonly #lookUp: LookUp;
  #runahead: Runahead<Row> | undefined;
  /** Prefetched results. Those from `#nextReady` on belong to the upcoming left rows. */
  #ready: readonly (readonly Row[] | undefined)[] = [];
  #nextReady = 0;
  /** The right rows found for the current left row. */
  #candidates: readonly Row[] = [];
  #at = 0;
  #isFetched = false;
  #rest: Operator | undefined;
  #lookedUp = 0;
  #matches = 0;

  constructor(left: Operator, lookUp: LookUp, shape: JoinShape, ports: ExecPorts) {
    super(left, shape, ports);
    this.#lookUp = lookUp;
  }

  override close(): void {
    super.close();
    this.left.close();
    this.#ready = [];
    this.#lookUp.batches?.close();
    this.#closeRest();
    this.#runahead?.close();
  }

  protected *prepare(): Steps<void> {
    // The right side is looked up for each left row, so there is nothing to prepare.
  }

  protected seek(): number | undefined {
    if (!this.#isFetched) {
      const ready = this.#ready[this.#nextReady];
      if (ready === undefined) return undefined;
      this.#closeRest();
      this.#candidates = ready;
    }
    this.#nextReady++;
    this.#lookedUp++;
    this.#matches += this.#candidates.length;
    this.#isFetched = false;
    this.#at = 0;
    return this.#rest === undefined ? this.#candidates.length : Infinity;
  }

  protected override *fetchMore(): Steps<Row | undefined> {
    const batch = this.#rest && (yield* this.#rest.next());
    if (batch === undefined) this.#closeRest();
    this.#candidates = batch ?? [];
    this.#at = 0;
    return this.nextCandidate();
  }

  #closeRest(): void {
    this.#rest?.close();
    this.#rest = undefined;
  }

  protected override *fetch(left: Row): Steps<void> {
    const { batches } = this.#lookUp;
    this.#closeRest();
    if (batches !== undefined && this.#nextReady >= this.#ready.length) {
      const progress = this.#progress();
      const count = batches.sizeFor(progress);
      this.#ready = count === 0 ? [] : yield* batches.find(this.upcoming(count), progress);
      this.#nextReady = 0;
      if (this.#ready[0] !== undefined) return;
    }
    this.#runahead ??= this.#lookUp.runahead?.(this.shape.limit);
    const { rows, rest } = yield* this.ahead(this.#lookUp.find(left), this.#runahead);
    this.#candidates = rows;
    this.#rest = rest;
    this.#isFetched = true;
  }

  #progress(): JoinProgress {
    const done = this.#lookedUp;
    const needed = done === 0 ? 1 : this.missingRows / Math.max(1, this.#matches / done);
    return { available: this.upcomingCount, done, needed, goal: this.shape.limit };
  }

  protected nextCandidate(): Row | undefined {
    return this.#candidates[this.#at++];
  }

  protected hasNoRight(): boolean {
    return false;
  }
}
