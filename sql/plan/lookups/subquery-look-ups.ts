/**
 * Batches the correlated subqueries of expressions (batch.ts). Their rows are looked up before the expressions are
 * evaluated, and each subquery then finds them in the memo. A subquery behind AND, OR, CASE or COALESCE is looked up only
 * for the rows that reach it.
 */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { freeColumns, mayBeObserved, operandsOf, someScalar } from '../../algebra/walk.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import type { Batch, Operator } from '../../exec/operator.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { IdentityKey } from '../../types/identity.ts';
import { identityKey } from '../../types/identity.ts';
import type { Frame } from '../frame.ts';
import { hasCorrelatedSubquery } from '../speculative-frames.ts';
import { BatchPace, FRAMES_MIN } from './batch-pace.ts';
import type { Answer, LookUps } from './batch.ts';
import { LookUpBatch, canBatch } from './batch.ts';
import { datumBytes } from '../../exec/memory-budget.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface BatchedSubquery {
  readonly lookUps: LookUps;
  readonly frameFor: (row: Row, frame: Frame) => Frame;
  /** The number of rows to look up. */
  readonly most: number;
  /** True if that many rows may not determine the result. The subquery then runs on its own. */
  readonly mayNeedMore: boolean;
  readonly hasResult: (key: IdentityKey, frame: Frame) => boolean;
}

export type CompiledSubquery = ((row: Row, frame: Frame) => Datum) & {
  readonly batched?: BatchedSubquery | undefined;
};

/** A subquery, or the uses that only the rows that pass a test reach. */
type Use =
  | BatchedSubquery
  | { readonly test: Compiled; readonly passes: Passes; readonly uses: readonly Use[] };
type Passes = (value: Datum) => boolean;

export interface Subqueries {
  readonly uses: readonly Use[];
  /** False if a correlated subquery may run on its own. Only an operator can prefetch for that. */
  readonly isComplete: boolean;
}

const NO_SUBQUERIES: Subqueries = { uses: [], isComplete: true };
const UNBATCHED: Subqueries = { uses: [], isComplete: false };
/** Limits the nesting of tests, each of which is compiled and evaluated once more. */
const TESTS_MAX = threshold('subquery-look-ups.TESTS_MAX', 16, 1);

const isTrue: Passes = (value) => value === true;
/** For the values of an operand, whether the next operand is evaluated. */
const CONTINUES: Readonly<Record<'and' | 'or' | 'coalesce', Passes>> = {
  and: (value) => value !== false,
  or: (value) => value !== true,
  coalesce: (value) => value === null,
};

/** `env` must have compiled the expressions. */
export function subqueriesOf(scalars: readonly Scalar[], env: RowEnv): Subqueries {
  if (!scalars.some(hasCorrelatedSubquery)) return NO_SUBQUERIES;
  if (scalars.some(mayBeObserved) || !isRewriteOn('batched subplans')) return UNBATCHED;
  let isComplete = true;
  const leaveOut = (): Use[] => {
    isComplete = false;
    return [];
  };
  const canTest = (test: Scalar): boolean =>
    !someScalar(test, (part) => {
      if (part.kind !== 'subquery') return false;
      const compiled: CompiledSubquery | undefined = env.compiledSubquery(part);
      if (compiled === undefined || !canBatch(part.query)) return true;
      return compiled.batched === undefined && freeColumns(part.query).size > 0;
    });
  const behind = (test: Scalar, passes: Passes, rest: Scalar, depth: number): Use[] => {
    if (!hasCorrelatedSubquery(rest)) return [];
    if (depth === TESTS_MAX.value || !canTest(test)) return leaveOut();
    const uses = usesOf(rest, depth + 1);
    return uses.length === 0 ? [] : [{ test: env.compileAgain(test), passes, uses }];
  };
  const usesOf = (scalar: Scalar, depth: number): Use[] => {
    if (scalar.kind === 'and' || scalar.kind === 'or' || scalar.kind === 'coalesce') {
      const [first, ...operands] = scalar.operands;
      const later = behind(must(first), CONTINUES[scalar.kind], { ...scalar, operands }, depth);
      return [...usesOf(must(first), depth), ...later];
    }
    if (scalar.kind === 'case') {
      if (scalar.operand !== undefined) return hasCorrelatedSubquery(scalar) ? leaveOut() : [];
      const [first, ...branches] = scalar.branches;
      if (first === undefined) return usesOf(scalar.otherwise, depth);
      return [
        ...usesOf(first.when, depth),
        ...behind(first.when, isTrue, first.then, depth),
        ...behind(first.when, CONTINUES.or, { ...scalar, branches }, depth),
      ];
    }
    const uses = operandsOf(scalar).flatMap((operand) => usesOf(operand, depth));
    if (scalar.kind !== 'subquery' || freeColumns(scalar.query).size === 0) return uses;
    const compiled: CompiledSubquery | undefined = env.compiledSubquery(scalar);
    if (compiled?.batched?.mayNeedMore === true) isComplete = false;
    return uses.concat(compiled?.batched ?? leaveOut());
  };
  const uses = scalars.flatMap((scalar) => usesOf(scalar, 0));
  return { uses, isComplete };
}

type Prepared = ReadonlyMap<IdentityKey, Answer>;

/** Returns the rows of a subquery for these outer values, if the current batch has them. */
export function preparedRows(subquery: BatchedSubquery, key: IdentityKey, frame: Frame): Answer {
  return (frame.memo.get(subquery) as Prepared | undefined)?.get(key);
}

/** Looks up the subqueries for the rows in `answers`, and declines the frames for which a subquery was declined. */
export function* prepareSubqueries(
  { uses }: Pick<Subqueries, 'uses'>,
  frames: readonly Frame[],
  answers: Answer[],
  batch: LookUpBatch,
): Steps<Answer[]> {
  for (const use of uses) {
    let served: readonly Answer[];
    if ('test' in use) {
      const reaching = yield* batch.map(frames, answers, (row, frame) =>
        use.passes(use.test(row, frame)) ? row : undefined,
      );
      served = yield* prepareSubqueries(use, frames, reaching, batch);
    } else served = yield* prepareOne(use, frames, answers, batch);
    for (let i = 0; i < served.length; i++) if (served[i] === undefined) answers[i] = undefined;
  }
  return answers;
}

function* prepareOne(
  subquery: BatchedSubquery,
  frames: readonly Frame[],
  answers: readonly Answer[],
  batch: LookUpBatch,
): Steps<Answer[]> {
  const first = frames[0];
  if (first === undefined) return [];
  // An expression such as BETWEEN uses one subquery twice.
  const prepared = new Map(first.memo.get(subquery) as Prepared | undefined);
  const asked = new Map<IdentityKey, Frame>();
  const keys = yield* batch.map(frames, answers, (row, frame) => {
    const inner = subquery.frameFor(row, frame);
    const key = identityKey(inner.outer);
    if (subquery.hasResult(key, frame)) return undefined;
    batch.charge(datumBytes(key), 0);
    if (!prepared.has(key)) asked.set(key, inner);
    return key;
  });
  const found = yield* subquery.lookUps([...asked.values()], batch, subquery.most);
  let at = 0;
  for (const key of asked.keys()) prepared.set(key, found[at++]);
  batch.publish(subquery, prepared);
  const isServed = (key: IdentityKey): boolean => prepared.get(key) !== undefined;
  return keys.map((each, i) => (each?.every(isServed) === true ? answers[i] : undefined));
}

/** Wraps the input of an operator that evaluates these subqueries for all rows of each batch. */
export function preparing(input: Operator, subqueries: Subqueries, frame: Frame): Operator {
  if (subqueries.uses.length === 0 || frame.execution.needsExactReads === true) return input;
  const { txn, speculation } = frame.execution;
  return (txn ?? speculation) ? new PreparingOperator(input, subqueries, frame) : input;
}

class PreparingOperator implements Operator {
  readonly #input: Operator;
  readonly #subqueries: Subqueries;
  readonly #frame: Frame;
  #batch: LookUpBatch | undefined;
  #pending: Batch = [];

  constructor(input: Operator, subqueries: Subqueries, frame: Frame) {
    this.#input = input;
    this.#subqueries = subqueries;
    this.#frame = frame;
  }

  *next(): Steps<Batch | undefined> {
    const frame = this.#frame;
    this.#batch?.reset();
    if (this.#pending.length === 0) {
      const rows = yield* this.#input.next();
      if (rows === undefined || rows.length < FRAMES_MIN.value) return rows;
      this.#pending = rows;
    }
    const pace = BatchPace.of(this.#subqueries, frame);
    if (pace.skips(this.#pending.length)) return this.#pending.splice(0);
    const rows = this.#pending.splice(0, pace.sizeIn(frame));
    const batch = (this.#batch ??= new LookUpBatch(frame));
    const frames = rows.map(() => frame);
    const each = rows.map((row) => [row]);
    const steps = prepareSubqueries(this.#subqueries, frames, each, batch);
    yield* pace.attempt(steps, rows.length, batch);
    return rows;
  }

  skip(count: number): boolean {
    return this.#input.skip?.(count) === true;
  }

  close(): void {
    this.#input.close();
    this.#batch?.reset();
    this.#pending = [];
  }
}
