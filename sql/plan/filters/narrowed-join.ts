/**
 * Opens the sides of a hash join or nested loop so that the values of one side narrow the other (join-values.ts). The
 * values are complete before the narrowed side is read. Only one side is narrowed: if both were, a new pair of rows with
 * a new value would match neither filter.
 */
import { assert } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { JoinRel, Rel } from '../../algebra/rel.ts';
import { canRepeat, mayBeObservedRel } from '../../algebra/walk.ts';
import type { Batch, Operator, Visit } from '../../exec/operator.ts';
import { BATCH_BYTES, BATCH_ROWS, Yielder, visitRows } from '../../exec/operator.ts';
import type { JoinKind } from '../../exec/operators/join-operators.ts';
import { NEEDS_RIGHT } from '../../exec/operators/join-operators.ts';
import type { RuntimeFilter } from '../../exec/vectors/row-tests.ts';
import type { Narrow } from '../../exec/vectors/selection.ts';
import { rowsOf } from '../../optimize/cardinality.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { rowBytes } from '../../types/datum-size.ts';
import type { Row } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import type { PlanBuilder } from '../plan-builder.ts';
import type { PlanNode } from '../plan-node.ts';
import type { JoinValues } from './join-values.ts';
import { AfterValues, joinValuesIn, narrowedFrame } from './join-values.ts';
import { planNarrowing } from './narrowing.ts';

export interface Sides<T> {
  readonly left: T;
  readonly right: T;
}

interface OpenedSides extends Sides<Operator> {
  /** Returns true while narrowing determines which side must be read first. */
  readonly isOrderFixed?: () => boolean;
}

/** `sieve` is the join's runtime filter for its left side. `frames` replaces the frame for each side. */
export type OpenSides = (frame: Frame, sieve?: RuntimeFilter, frames?: Sides<Frame>) => OpenedSides;

/** The join kinds whose result depends only on the right rows that have a match. */
export const NEEDS_LEFT: ReadonlySet<JoinKind> = new Set([
  'inner',
  'left',
  'semi',
  'anti',
  'right semi',
]);

/** `rel` has the sides in execution order, and `kind` is the kind for that order. The join reads its right side first. */
export function planSides(
  builder: PlanBuilder,
  rel: JoinRel,
  kind: JoinKind,
  { left, right }: Sides<PlanNode>,
): OpenSides {
  const conjuncts = conjunctsOf(rel.condition);
  const leftRows = rowsOf(rel.left);
  const mayReadAhead =
    NEEDS_LEFT.has(kind) &&
    leftRows <=
      (NEEDS_RIGHT.has(kind) ? Math.min(rowsOf(rel.right), BATCH_ROWS.value) : BATCH_ROWS.value) &&
    (canRepeat(rel.left) || (!NEEDS_RIGHT.has(kind) && isLimited(rel.left))) &&
    !mayBeObservedRel(rel.left);
  const ofRight = mayReadAhead
    ? planNarrowing(rel.right, conjuncts, builder.env(left.columns), builder.found)
    : undefined;
  const ofLeft =
    ofRight === undefined && NEEDS_RIGHT.has(kind)
      ? planNarrowing(rel.left, conjuncts, builder.env(right.columns), builder.found)
      : undefined;
  return (frame, sieve, frames = { left: frame, right: frame }) => {
    const values = joinValuesIn(ofRight ?? ofLeft, frame);
    if (values === undefined)
      return { left: left.open(frames.left, sieve), right: right.open(frames.right) };
    const narrowed = narrowedFrame(ofRight === undefined ? frames.left : frames.right, values);
    if (ofRight === undefined) {
      const source = new ValueSource(right.open(frames.right), values, frame);
      return {
        left: left.open(narrowed, sieve),
        right: source,
        isOrderFixed: () => values.isNarrow,
      };
    }
    // The sieve cannot be used before the right side is read.
    const source = new ReadAhead(left.open(frames.left), values, frame);
    return {
      left: source,
      right: new AfterValues(right.open(narrowed), () => source.collect(), frame.execution),
      isOrderFixed: () => !source.hasStarted,
    };
  };
}

/** A subquery that locks rows may be read ahead only if its own LIMIT says how many rows to lock. */
function isLimited(rel: Rel): boolean {
  return rel.kind === 'project' ? isLimited(rel.input) : rel.kind === 'limit';
}

/** Collects the values of the rows that pass through it. */
class ValueSource implements Operator {
  readonly #input: Operator;
  readonly #values: JoinValues;
  readonly #frame: Frame;

  constructor(input: Operator, values: JoinValues, frame: Frame) {
    this.#input = input;
    this.#values = values;
    this.#frame = frame;
  }

  *next(): Steps<Batch | undefined> {
    const batch = yield* this.#input.next();
    for (const row of batch ?? []) this.#collect(row);
    return batch;
  }

  #collect(row: Row): void {
    assert(this.#values.add(row, this.#frame), 'a join read its narrowed side too early');
  }

  visit(visit: Visit): Steps<void> {
    const collect: Visit = (row) => {
      this.#collect(row);
      visit(row);
    };
    return visitRows(this.#input, collect, new Yielder(this.#frame.execution));
  }

  close(): void {
    this.#input.close();
  }
}

/** The left side, whose values are collected ahead of the join if it has no more rows than one batch. */
class ReadAhead implements Operator {
  readonly #input: Operator;
  readonly #values: JoinValues;
  readonly #frame: Frame;
  #rows: Batch = [];
  #hasEnded = false;
  hasStarted = false;

  constructor(input: Operator, values: JoinValues, frame: Frame) {
    this.#input = input;
    this.#values = values;
    this.#frame = frame;
  }

  *collect(): Steps<void> {
    this.hasStarted = true;
    for (let bytes = 0; this.#values.isNarrow;) {
      const batch = yield* this.#input.next();
      if (batch === undefined) {
        this.#hasEnded = true;
        return;
      }
      for (const row of batch) {
        this.#values.add(row, this.#frame);
        this.#rows.push(row);
        bytes += rowBytes(row);
      }
      if (this.#rows.length >= BATCH_ROWS.value || bytes >= BATCH_BYTES.value) this.#values.widen();
    }
  }

  *next(): Steps<Batch | undefined> {
    if (this.#rows.length > 0) return this.#rows.splice(0, BATCH_ROWS.value);
    return this.#hasEnded ? undefined : yield* this.#input.next();
  }

  *visit(visit: Visit, first?: Narrow): Steps<void> {
    const yielder = new Yielder(this.#frame.execution);
    yield* yielder.each(this.#rows.splice(0), visit);
    if (!this.#hasEnded) yield* visitRows(this.#input, visit, yielder, first);
  }

  close(): void {
    this.#rows = [];
    this.#input.close();
  }
}
