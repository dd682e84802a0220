/**
 * Nested loop joins. For each left row they iterate over a list of right rows, which is either materialized once or
 * looked up for that left row.
 */
import { assert, must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import { BATCH_ROWS, visitBatches } from '../operator.ts';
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

/**
 * How a lookup join finds right rows: for one left row at a time, or for a batch. A batch lookup may answer only a
 * prefix of the left rows, but at least the first.
 */
export type LookUp =
  | {
      readonly kind: 'each';
      readonly find: (left: Row) => Steps<Matches>;
      readonly runahead?: (expected: number | undefined) => Runahead<Row>;
    }
  | {
      readonly kind: 'batch';
      /** True if a lookup may cost a round trip, which makes larger batches worth their memory. */
      readonly mayBeRemote?: boolean;
      readonly find: (lefts: readonly Row[]) => Steps<readonly (() => readonly Row[])[]>;
    };

/** The most left rows in one batched lookup. Remote lookups start with this many if the join may stop early. */
const LOOKUPS_MAX = 128;

/**
 * Nested loop join that evaluates the right side for each left row, for index lookups and LATERAL. It does not support
 * right or full joins.
 */
export class LookupJoinOperator extends JoinBase {
  readonly #lookUp: LookUp;
  readonly #runahead: Runahead<Row> | undefined;
  /** Prefetched results. Those from `#nextReady` on belong to the upcoming left rows. */
  #ready: readonly (() => readonly Row[])[] = [];
  #nextReady = 0;
  /** The right rows found for the current left row. */
  #candidates: readonly Row[] = [];
  #at = 0;
  #isFetched = false;
  #rest: Operator | undefined;
  #lookedUp = 0;

  constructor(left: Operator, lookUp: LookUp, shape: JoinShape, ports: ExecPorts) {
    super(left, shape, ports);
    this.#lookUp = lookUp;
    this.#runahead = lookUp.kind === 'each' ? lookUp.runahead?.(shape.limit) : undefined;
  }

  override close(): void {
    super.close();
    this.left.close();
    this.#ready = [];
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
      this.#nextReady++;
      this.#candidates = ready();
    }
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
    if (this.#lookUp.kind === 'each') {
      this.#closeRest();
      const { rows, rest } = yield* this.ahead(this.#lookUp.find(left), this.#runahead);
      this.#candidates = rows;
      this.#rest = rest;
      this.#isFetched = true;
      return;
    }
    const expected = (this.shape.limit ?? BATCH_ROWS) + 3 * this.#lookedUp;
    const count = Math.max(LOOKUPS_MAX, this.#lookUp.mayBeRemote === true ? expected : 0);
    this.#ready = yield* this.#lookUp.find(this.upcoming(Math.min(count, BATCH_ROWS)));
    this.#lookedUp += this.#ready.length;
    this.#nextReady = 0;
    assert(this.#ready.length > 0, 'a batched lookup answered no row');
  }

  protected nextCandidate(): Row | undefined {
    return this.#candidates[this.#at++];
  }

  protected hasNoRight(): boolean {
    return false;
  }
}
