/** Joins that go through a list of right rows for each left row: one that is kept, or one that is asked for anew. */
import { must } from '../../../src/base/assert.ts';
import type { Steps } from '../../../src/base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { Batch, ExecPorts, Operator, Visit } from '../operator.ts';
import { visitBatches } from '../operator.ts';
import type { JoinShape, RightRow } from './join-operators.ts';
import { JoinBase } from './join-operators.ts';
import type { RowIndex } from './kept-rows.ts';
import { KeptRows } from './kept-rows.ts';

/** Looks at all pairs, or at those that an index knows. */
export class LoopJoinOperator extends JoinBase {
  readonly #kept: KeptRows;
  #candidates: readonly RightRow[] = [];
  #at = 0;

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
  /** Of the left row at hand. */
  #candidates: readonly Row[] = [];
  #at = 0;
  #isFetched = false;

  constructor(left: Operator, lookUp: LookUp, shape: JoinShape, ports: ExecPorts) {
    super(left, shape, ports);
    this.#lookUp = lookUp;
  }

  override close(): void {
    super.close();
    this.left.close();
    this.#ready = [];
  }

  protected *prepare(): Steps<void> {
    // Nothing is kept of the right side.
  }

  protected seek(): number | undefined {
    if (!this.#isFetched) return undefined;
    this.#isFetched = false;
    this.#at = 0;
    return this.#candidates.length;
  }

  protected override *fetch(left: Row): Steps<void> {
    this.#candidates = yield* this.#find(left);
    this.#isFetched = true;
  }

  protected nextCandidate(): Row | undefined {
    return this.#candidates[this.#at++];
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
