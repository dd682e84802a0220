/**
 * Binds set-returning functions outside FROM: in the select list, and in clauses that may refer to its items. Each call
 * is replaced by a column in the surrounding expression. For each input row the calls run in lockstep, and calls nested
 * in arguments run first (PostgreSQL manual, section 38.5.9).
 */
import type { SetCalls } from '../scope.ts';
import { must } from '../../../base/assert.ts';
import type { Rel, SetCallRel } from '../../algebra/rel.ts';
import { outputIds } from '../../algebra/rel.ts';
import {
  type Copies,
  type Place,
  copiesAmong,
  copiesIn,
  operandsKey,
  valueKey,
} from '../value-keys.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import { columnsIn, hasSideEffects, isVolatile, someScalar, usesAny } from '../../algebra/walk.ts';
import { isPopulateRecord } from '../../functions/json/json-records.ts';
import { resolveSetFunction } from '../../functions/scalar-functions.ts';
import type { ScalarImpl } from '../../functions/function-types.ts';
import type { FunctionCall } from '../../parser/ast/ast.ts';
import type { BindContext } from '../bind-context.ts';
import { columnScalar } from '../bind-context.ts';
import { callOf } from './call-of.ts';
import { coerceArgument } from '../expressions/coerce.ts';
import { resultRowsOf, withResultRows } from '../queries/column-definitions.ts';
import { withDomainChecks } from '../expressions/domain-values.ts';
import { argumentsInOrder } from './named-arguments.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { collatedSetCall } from '../expressions/collations.ts';

const HINT = 'You might be able to move the set-returning function into a LATERAL FROM item.';

function isRepeatable({ fn, args }: SetCallRel): boolean {
  return fn.routine?.volatility !== 'volatile' && !args.some(isVolatile);
}

function callKey({ fn, args }: SetCallRel, copies: Copies): string {
  return `${fn.name} ${args.map((arg) => valueKey(arg, copies)).join()}`;
}

/** Collects the set-returning calls of one query level. */
export class SetCallCollector implements SetCalls {
  #calls: readonly SetCallRel[] = [];
  readonly #byKey = new Map<string, SetCallRel>();
  /** The columns created by `shared`. */
  readonly #shared = new Set<ColumnId>();
  readonly positions: number[] = [];

  get calls(): readonly SetCallRel[] {
    return this.#calls;
  }

  add(binder: Place, call: SetCallRel, position: number): Scalar {
    this.positions.push(position);
    const key = `${call.fn.name} ${operandsKey(binder, call.args)}`;
    const known = this.#byKey.get(key);
    if (known !== undefined && isRepeatable(known)) return columnScalar(known.column);
    this.#byKey.set(key, call);
    this.#calls = [...this.#calls, call];
    return columnScalar(call.column);
  }

  /**
   * Returns a column for a scalar expression that several items read, so that the expression is evaluated only once.
   */
  shared(ctx: BindContext, name: string, expr: Scalar): Scalar {
    const call = singleRowCall(ctx, name, expr);
    this.#shared.add(call.column.id);
    this.#calls = [...this.#calls, call];
    return columnScalar(call.column);
  }

  #returnsSet({ column, fn }: SetCallRel): boolean {
    return fn.isBeside !== true && !this.#shared.has(column.id);
  }

  /**
   * Marks shared expressions that are evaluated together with a set-returning function, so that their value is repeated
   * in each of its rows.
   */
  #withSharedRepeated(calls: readonly SetCallRel[]): readonly SetCallRel[] {
    if (!calls.some((call) => this.#returnsSet(call))) return calls;
    return calls.map((call) =>
      this.#shared.has(call.column.id) ? { ...call, fn: { ...call.fn, isBeside: true } } : call,
    );
  }

  /** Checks whether the expression uses the result of a collected call. */
  isIn(scalar: Scalar): boolean {
    if (this.#calls.length === 0) return false;
    return someScalar(
      scalar,
      (s) => s.kind === 'column' && this.#calls.some((call) => call.column.id === s.id),
    );
  }

  /**
   * Makes items with side effects, such as `nextval`, run in lockstep with the set-returning calls of the select list.
   * They are then evaluated even if those calls return no rows.
   */
  inLockstep<Item extends { readonly expr: Scalar }>(
    ctx: BindContext,
    rel: Rel,
    items: readonly Item[],
  ): readonly Item[] {
    const exprs = items.map(({ expr }) => expr);
    if (this.#calls.length === 0) return items;
    if (!this.#needed(exprs, outputIds(rel)).some((call) => this.#returnsSet(call))) return items;
    return items.map((item) => {
      const isBeside = hasSideEffects(item.expr) && !this.isIn(item.expr);
      return isBeside ? { ...item, expr: this.#addLockstepColumn(ctx, item.expr) } : item;
    });
  }

  #addLockstepColumn(ctx: BindContext, expr: Scalar): Scalar {
    const fn: SetCallRel['fn'] = {
      name: '',
      argTypes: [expr.type],
      resultType: expr.type,
      volatility: 'volatile',
      isBeside: true,
      rows: (values) => values,
    };
    const column = ctx.newColumn('', expr.type);
    this.#calls = [...this.#calls, { column, fn, args: [expr] }];
    return columnScalar(column);
  }

  /**
   * Applies `above` to the arguments of the calls that `below` has not evaluated as grouping keys. A call whose
   * arguments are not grouped may still stand for a key with the same value (value-keys.ts).
   */
  moveAboveGrouping(place: Place, below: Rel, above: (arg: Scalar) => Scalar): void {
    const [done, copies] = [outputIds(below), copiesIn(place)];
    const keys = this.#calls.filter((call) => done.has(call.column.id) && isRepeatable(call));
    this.#calls = this.#calls.map((call) => {
      if (done.has(call.column.id)) return call;
      try {
        return { ...call, args: call.args.map(above) };
      } catch (error) {
        const key = keys.find((each) => callKey(each, copies) === callKey(call, copies));
        if (key === undefined) throw error;
        this.#shared.add(call.column.id);
        const value = above(columnScalar(key.column));
        return { ...singleRowCall(place.ctx, call.column.name, value), column: call.column };
      }
    });
  }

  /** Returns the calls that have the same result as another one, except for those that `below` has computed. */
  copies(below: Rel, input: Copies): Copies {
    const done = outputIds(below);
    return copiesAmong(
      this.#calls
        .filter(
          (call) =>
            !done.has(call.column.id) && !this.#shared.has(call.column.id) && isRepeatable(call),
        )
        .map((call) => [call.column.id, callKey(call, input)]),
    );
  }

  /** Adds `project set` nodes on top of `rel` for the calls that `exprs` need and that `rel` does not yet compute. */
  expand(rel: Rel, exprs: readonly Scalar[]): Rel {
    const given = new Set(outputIds(rel));
    let open = this.#needed(exprs, given);
    let result = rel;
    while (open.length > 0) {
      const waiting = new Set(open.map((call) => call.column.id));
      const hasArguments = ({ args }: SetCallRel): boolean =>
        !args.some((arg) => usesAny(arg, waiting));
      const isLast = open.every(hasArguments);
      const isReady = (call: SetCallRel): boolean =>
        call.fn.isBeside === true ? isLast : hasArguments(call);
      result = {
        kind: 'project set',
        input: result,
        calls: this.#withSharedRepeated(open.filter(isReady)),
      };
      open = open.filter((call) => !isReady(call));
    }
    return result;
  }

  #needed(exprs: readonly Scalar[], given: ReadonlySet<ColumnId>): readonly SetCallRel[] {
    const used = new Set<ColumnId>();
    for (const expr of exprs) columnsIn(expr, used);
    // Iterate backwards, because a call is listed after the calls in its arguments.
    for (const call of [...this.#calls].reverse()) {
      if (!used.has(call.column.id) || given.has(call.column.id)) continue;
      for (const arg of call.args) columnsIn(arg, used);
    }
    return this.#calls.filter(({ column }) => used.has(column.id) && !given.has(column.id));
  }
}

export function bindSetCall(binder: ExprBinder, call: FunctionCall): Scalar {
  const { ctx } = binder;
  const { name, position } = call;
  const args = argumentsInOrder(binder, call).map((arg) => binder.placed(arg));
  const types = args.map(({ scalar }) => scalar.type);
  const fn = must(ctx.at(position, () => resolveSetFunction(name, types, call.isVariadic)));
  ctx.calls(fn);
  const bound = args.map((arg, i) => coerceArgument(ctx, arg, fn.argTypes[i] ?? arg.scalar.type));
  if (isPopulateRecord(name)) return populatedRow(ctx, fn, bound);
  return addSetCall(binder, call, withResultRows(ctx, fn), bound);
}

function populatedRow(ctx: BindContext, fn: SetCallRel['fn'], args: readonly Scalar[]): Scalar {
  const { name, resultType, volatility } = fn;
  const rows = resultRowsOf(fn);
  const impl: ScalarImpl = (values, context) => {
    const [row = null] = rows(values, context);
    return row;
  };
  const call = callOf(name, resultType, args, impl, false);
  const stable = call.kind === 'call' ? { ...call, fn: { ...call.fn, volatility } } : call;
  return withDomainChecks(ctx, stable, resultType);
}

/** Wraps a scalar value as a set-returning call that yields a single row. */
export function singleRowCall(ctx: BindContext, name: string, value: Scalar): SetCallRel {
  const fn: SetCallRel['fn'] = {
    name,
    argTypes: [value.type],
    resultType: value.type,
    volatility: 'immutable',
    rows: (values) => values,
  };
  return { column: ctx.newColumn(name, value.type), fn, args: [value] };
}

export function addSetCall(
  binder: ExprBinder,
  { name, position }: FunctionCall,
  fn: SetCallRel['fn'],
  args: readonly Scalar[],
): Scalar {
  const { ctx, scope } = binder;
  if (scope.setCalls === undefined) throw misplaced(ctx, scope.clause, position);
  return scope.setCalls.add(binder, collatedSetCall(ctx, name, fn, args), position);
}

/** Binds conditionally evaluated operands, such as those of CASE, and rejects set-returning calls in them. */
export function withoutSetCalls<T>(binder: ExprBinder, place: string, bind: () => T): T {
  const { ctx, scope } = binder;
  const known = scope.setCalls?.positions.length ?? 0;
  const bound = bind();
  const position = scope.setCalls?.positions[known];
  if (position !== undefined) throw misplaced(ctx, place, position);
  return bound;
}

/** The clause name for the arguments of an aggregate, where another aggregate is not allowed. */
export const AGGREGATE_ARGUMENT = 'aggregate arguments';

function misplaced(ctx: BindContext, clause: string, position: number): Error {
  switch (clause) {
    case AGGREGATE_ARGUMENT: {
      const message = 'aggregate function calls cannot contain set-returning function calls';
      return ctx.refused(message, position, HINT);
    }
    case 'functions in FROM':
      return ctx.refused('set-returning functions must appear at top level of FROM', position);
    case 'CASE':
    case 'COALESCE':
      return ctx.refused(`set-returning functions are not allowed in ${clause}`, position, HINT);
    default: {
      const place = clause.startsWith('window ') ? 'window definitions' : clause;
      return ctx.refused(`set-returning functions are not allowed in ${place}`, position);
    }
  }
}
