/**
 * Row sources that evaluate expressions (VALUES and set-returning functions), and the evaluation of LIMIT and OFFSET.
 */
import { evaluatedNow, Suspended } from '../../exec/evaluation-wait.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import type { Batch, Operator } from '../../exec/operator.ts';
import { LimitOperator } from '../../exec/operators/row-operators.ts';
import type { SortKey } from '../../exec/key-order.ts';
import { TiedLimitOperator } from '../../exec/operators/tied-limit-operator.ts';
import type { ResolvedSetFunction } from '../../functions/function-types.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { ValuesRel } from '../../algebra/rel.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { chargeRetainedScalars } from '../../compile/compile-scalar.ts';
import { mayOffload, rowsFunctionOf } from '../../compile/costly-calls.ts';
import { nextValues } from '../../exec/operators/project-set-operator.ts';

/** Returns the compiled row at `index`, or undefined past the last row. */
type CompiledRows = (index: number) => readonly Compiled[] | undefined;

/**
 * Compiles the rows of a VALUES list. In a long list each row is compiled when it is first read, because execution can
 * yield between rows.
 */
export function compileRows({ rows, samples }: ValuesRel, env: RowEnv): CompiledRows {
  if (samples === undefined) {
    const compiled = rows.map((row) => env.compileAllOffloading(row));
    return (index) => compiled[index];
  }
  for (const row of rows) chargeRetainedScalars(row);
  const compile = (scalar: Scalar): Compiled =>
    scalar.kind === 'constant' ? () => scalar.value : env.compile(scalar);
  const kept: (readonly Compiled[] | undefined)[] = [];
  return (index) => (kept[index] ??= rows[index]?.map(compile));
}

/** The rows of a VALUES list. It cannot be a generator: `next` must be callable again after an `EvaluationWait`. */
export class ValueRows implements IterableIterator<Row> {
  readonly #rows: CompiledRows;
  readonly #frame: Frame;
  #at = 0;

  constructor(rows: CompiledRows, frame: Frame) {
    this.#rows = rows;
    this.#frame = frame;
  }

  [Symbol.iterator](): this {
    return this;
  }

  next(): IteratorResult<Row> {
    const row = this.#rows(this.#at);
    if (row === undefined) return { done: true, value: undefined };
    const value = new Array<Datum>(row.length);
    for (let i = 0; i < row.length; i++) value[i] = (row[i] as Compiled)(NO_ROW, this.#frame);
    this.#at++;
    return { done: false, value };
  }
}

interface SetCall {
  readonly fn: ResolvedSetFunction;
  readonly args: readonly Compiled[];
  readonly rows: ResolvedSetFunction['rows'];
}

/**
 * Compiles calls of set-returning functions. The calls must be started inside `evaluating`, because their arguments may
 * wait.
 */
export function compileSetCalls(
  calls: readonly { readonly fn: ResolvedSetFunction; readonly args: readonly Scalar[] }[],
  env: RowEnv,
): readonly SetCall[] {
  const scalars = calls.flatMap(({ args }) => args);
  const offloads = mayOffload(scalars);
  return calls.map(({ fn, args }) => ({
    fn,
    args: args.map((arg) => env.compileOffloading(arg, offloads)),
    rows: rowsFunctionOf(fn, scalars),
  }));
}

/**
 * Combines the results of set-returning calls side by side into rows. A call that ends early is padded with NULL.
 * `isNumbered` appends the 1-based row number (WITH ORDINALITY).
 */
export class FunctionRows implements IterableIterator<Row> {
  readonly #calls: readonly SetCall[];
  readonly #isNumbered: boolean;
  readonly #frame: Frame;
  #sources: readonly Iterator<Datum>[] | undefined;
  #count = 0n;

  constructor(calls: readonly SetCall[], isNumbered: boolean, frame: Frame) {
    this.#calls = calls;
    this.#isNumbered = isNumbered;
    this.#frame = frame;
  }

  [Symbol.iterator](): this {
    return this;
  }

  next(): IteratorResult<Row> {
    const value = nextValues((this.#sources ??= this.#start()));
    if (value === undefined) return { done: true, value };
    if (this.#isNumbered) value.push(++this.#count);
    return { done: false, value };
  }

  #start(): Iterator<Datum>[] {
    const frame = this.#frame;
    return this.#calls.map(({ rows, args }) => {
      const values = args.map((arg) => arg(NO_ROW, frame));
      return rows(values, frame.ctx)[Symbol.iterator]();
    });
  }
}

/**
 * Returns a constant LIMIT or OFFSET, or undefined if it is known only at run time. An absent or NULL count gives
 * `missing`.
 */
export function constantCount(scalar: Scalar | undefined, missing: number): number | undefined {
  if (scalar === undefined) return missing;
  if (scalar.kind !== 'constant') return undefined;
  return scalar.value === null ? missing : Number(scalar.value);
}

interface Counts {
  readonly limit: number;
  readonly offset: number;
  readonly isDense?: boolean | undefined;
  /** True if the input need not compute the rows that the offset discards. */
  readonly maySkip?: boolean;
}

function countOf(value: Compiled | undefined, frame: Frame, missing: number): number {
  const datum = value?.(NO_ROW, frame) ?? null;
  return datum === null ? missing : Number(datum);
}

export function rowCounts(
  compiled: { readonly limit: Compiled | undefined; readonly offset: Compiled | undefined },
  frame: Frame,
  ties: readonly SortKey[] | undefined,
): Counts {
  if (ties !== undefined && (compiled.limit?.(NO_ROW, frame) ?? null) === null) {
    const state = SQLSTATE.INVALID_ROW_COUNT_IN_LIMIT_CLAUSE;
    const message = 'row count cannot be null in FETCH FIRST ... WITH TIES clause';
    throw new SqlError(state, message);
  }
  const limit = countOf(compiled.limit, frame, Infinity);
  const offset = countOf(compiled.offset, frame, 0);
  if (limit < 0) {
    const state = SQLSTATE.INVALID_ROW_COUNT_IN_LIMIT_CLAUSE;
    throw new SqlError(state, 'LIMIT must not be negative');
  }
  if (offset < 0) {
    const state = SQLSTATE.INVALID_ROW_COUNT_IN_RESULT_OFFSET_CLAUSE;
    throw new SqlError(state, 'OFFSET must not be negative');
  }
  return { limit, offset };
}

/** A limit operator that evaluates LIMIT and OFFSET when the first row is requested. */
export class LateLimitOperator implements Operator {
  readonly #input: Operator;
  readonly #counts: () => Counts;
  readonly #ties: readonly SortKey[] | undefined;
  #limit: Operator | undefined;

  constructor(input: Operator, counts: () => Counts, ties?: readonly SortKey[]) {
    this.#input = input;
    this.#counts = counts;
    this.#ties = ties;
  }

  next(): Steps<Batch | undefined> {
    return this.#limit === undefined ? this.#first() : this.#limit.next();
  }

  *#first(): Steps<Batch | undefined> {
    let counts = evaluatedNow(this.#counts, undefined, undefined);
    if (counts instanceof Suspended) counts = yield* counts.steps;
    this.#limit = this.#limited(counts);
    return yield* this.#limit.next();
  }

  #limited({ limit, offset, isDense, maySkip }: Counts): Operator {
    const isSkipped = maySkip === true && offset > 0 && this.#input.skip?.(offset) === true;
    return this.#ties === undefined
      ? new LimitOperator(this.#input, isSkipped ? 0 : offset, limit)
      : new TiedLimitOperator(this.#input, { offset, limit, isDense }, this.#ties);
  }

  close(): void {
    this.#input.close();
  }
}
