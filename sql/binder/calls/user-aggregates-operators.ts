/**
 * Binds calls of user-defined aggregates and operators. A user-defined aggregate first collects its input rows as
 * `array_agg` does, honoring DISTINCT, ORDER BY, FILTER and OVER. Its transition and final functions run over those
 * rows when the result is needed.
 */
import { must } from '../../../base/assert.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { isVolatile } from '../../algebra/walk.ts';
import type { Callee } from '../../catalog/routines/derived-routines.ts';
import type { BoundUserAggregate, RoutineCall } from '../../algebra/routine-call.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { SqlError, undefinedFunction } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { resolveAggregate } from '../../functions/aggregates/aggregates.ts';
import type { ResolvedAggregate } from '../../functions/function-types.ts';
import type { BinaryOperation, Expr, FunctionCall, UnaryOperation } from '../../parser/ast/ast.ts';
import { nativeOperation } from './native-operators.ts';
import { inputTypes } from '../../catalog/routines/routines.ts';
import { nativeRoutine } from '../../extensions/all-extensions.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { UNKNOWN, recordOf, isUnknown } from '../../types/sql-type.ts';
import { coerceArgument, coerceExplicit, constant } from '../expressions/coerce.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { bindRoutineCall } from './routine-calls.ts';
import { chooseRoutine, haveSameArguments } from './routine-choice.ts';
import { routineScalar } from './routine-scalars.ts';
import { Scope } from '../scope.ts';
import { prefersUserRoutine } from './system-overloads.ts';
import { plainCall } from '../../parser/ast/nodes.ts';

type Routines = readonly RoutineDescriptor[];
export type ResolveAggregate = (types: readonly SqlType[]) => ResolvedAggregate;

/**
 * Binds a call of the function behind an aggregate or operator, with arguments that are already bound. A view records a
 * dependency on the aggregate or operator, not on this function.
 */
function bindCallee(
  binder: ExprBinder,
  callee: Callee,
  values: readonly Scalar[],
  position: number,
): Scalar {
  const { ctx } = binder;
  const columns = values.map((value, i) => {
    const name = `\0${i}`;
    return { name, column: ctx.newColumn(name, value.type), tableId: 0, columnNumber: 0, value };
  });
  const args = columns.map(({ name }): Expr => ({ kind: 'column ref', parts: [name], position }));
  const inner = binder.within(new Scope({ columns }), ctx.inText(ctx.text));
  inner.ctx.observer = ctx.observer;
  if (callee.name !== undefined)
    return inner.bind(plainCall('pg_catalog', callee.name, args, position));
  const routine = ctx.catalog.byId(callee.oid);
  if (routine?.kind !== 'routine') throw undefinedFunction(String(callee.oid));
  ctx.catalog.dependOn?.(routine);
  return bindRoutineCall(inner, plainCall(routine.schema, routine.name, args, position), [routine]);
}

/** Returns true if the call refers to an aggregate. If functions share the name, the argument types decide. */
export function meansAggregate(
  binder: ExprBinder,
  call: FunctionCall,
  routines: Routines,
): boolean {
  const count = routines.filter(({ word }) => word === 'aggregate').length;
  if (count === 0 || count === routines.length) return count > 0;
  const given = call.args.map((arg) => binder.bind(arg).type);
  const alike = routines.map((routine) => ({ ...routine, word: 'function' as const }));
  const { routine } = binder.ctx.at(call.position, () =>
    chooseRoutine(binder.ctx, alike, call, { given, word: 'function' }),
  ).call;
  return routine.aggregate !== undefined;
}

/**
 * Binds a call of a user-defined aggregate. `gather` binds the call as a regular aggregate, which it obtains from
 * `resolve`.
 */
export function bindUserAggregate(
  binder: ExprBinder,
  written: FunctionCall,
  routines: Routines,
  gather: (resolve: ResolveAggregate) => Scalar,
): Scalar {
  const { ctx } = binder;
  if (written.withinGroup.length > 0) {
    const message = `${written.name} is not an ordered-set aggregate, so it cannot have WITHIN GROUP`;
    throw ctx.error(SQLSTATE.WRONG_OBJECT_TYPE, message, written.position);
  }
  let chosen: RoutineCall | undefined;
  const gathered = gather((given) => {
    const { call, argTypes } = chooseRoutine(ctx, routines, written, { given, word: 'aggregate' });
    chosen = call;
    const native = nativeRoutine(call.routine)?.aggregate;
    if (native === undefined) return collectingAggregate(call.routine, argTypes);
    return resolveAggregate(`${call.routine.schema}.${native.name}`, argTypes, [native]);
  });
  const call = must(chosen);
  const { routine } = call;
  if (ctx.caller?.privileges('f', routine).includes('X') === false) {
    throw permissionDenied('aggregate', routine.name);
  }
  ctx.notes?.routine(written, routine);
  if (nativeRoutine(routine)) return gathered;
  const folding = foldingOf(binder, written, call);
  const volatility = [folding.step, folding.final].some(isVolatile) ? 'volatile' : 'stable';
  return routineScalar(ctx, { ...call, routine: { ...routine, volatility }, folding }, [gathered]);
}

function collectingAggregate(
  { schema, name }: RoutineDescriptor,
  argTypes: readonly SqlType[],
): ResolvedAggregate {
  const all = resolveAggregate('array_agg', [
    recordOf(argTypes.map((type) => ({ name: '', type }))),
  ]);
  return {
    ...all,
    name: `${schema}.${name}`,
    argTypes,
    // Copy the array, so that each row is a distinct object even if the aggregate has no arguments.
    step: (state, args) => all.step(state, [{ ...listArray([...args]) }]),
  };
}

function foldingOf(
  binder: ExprBinder,
  written: FunctionCall,
  call: RoutineCall,
): BoundUserAggregate {
  const { ctx } = binder;
  const { position } = written;
  const { routine, types, result } = call;
  const { step, final, initial, stateType, isFinalExtra } = must(routine.aggregate);
  // Resolve a polymorphic state type by treating it as the result type.
  const ofState = [{ ...routine, result: stateType }];
  const { result: type } = chooseRoutine(ctx, ofState, written, {
    given: types,
    word: 'aggregate',
  }).call;
  const parameter = (of: SqlType, index: number): Scalar => ({
    kind: 'parameter',
    type: of,
    index,
  });
  const as = (scalar: Scalar, to: SqlType): Scalar =>
    coerceExplicit(ctx, { scalar, position }, to, position);
  const state = parameter(type, 0);
  const extra = isFinalExtra ? types.map((each) => constant(each, null)) : [];
  return {
    initial: initial === undefined ? undefined : as(constant(UNKNOWN, initial), type),
    step: as(bindCallee(binder, step, [type, ...types].map(parameter), position), type),
    isStrict: step.isStrict,
    final: final ? as(bindCallee(binder, final, [state, ...extra], position), result) : state,
  };
}

/**
 * Operations that match no built-in operator. They skip the built-in attempt from then on, so nested operations are not
 * bound exponentially often.
 */
const withoutBuiltinOperator = new WeakSet<Expr>();

/**
 * Binds an operation with a built-in operator (`ofSystem`) or a user-defined one. The built-in is tried first, unless
 * the name is qualified or a user-defined operator takes precedence.
 */
export function withUserOperators(
  binder: ExprBinder,
  expr: BinaryOperation | UnaryOperation,
  ofSystem: () => Scalar,
): Scalar {
  const { schema, position } = expr;
  if (schema === 'pg_catalog') return ofSystem();
  const asCall = (): FunctionCall => plainCall(schema, expr.operator, operandsOf(expr), position);
  const isFirst =
    schema !== undefined ||
    withoutBuiltinOperator.has(expr) ||
    prefersUserRoutine(binder, expr, asCall, expr.operator);
  if (isFirst) return bindUserOperator(binder, expr) ?? ofSystem();
  try {
    return ofSystem();
  } catch (error) {
    const isMissing = error instanceof SqlError && error.sqlState === SQLSTATE.UNDEFINED_FUNCTION;
    const isHere =
      isMissing &&
      error.position === error.withoutPosition().at(binder.ctx.text, position).position;
    const bound = isHere ? bindUserOperator(binder, expr) : undefined;
    if (bound === undefined) throw error;
    withoutBuiltinOperator.add(expr);
    return bound;
  }
}

function operandsOf(expr: BinaryOperation | UnaryOperation): readonly Expr[] {
  return expr.kind === 'unary' ? [expr.operand] : [expr.left, expr.right];
}

function bindUserOperator(
  binder: ExprBinder,
  expr: BinaryOperation | UnaryOperation,
): Scalar | undefined {
  const { ctx } = binder;
  const { schema, operator, position } = expr;
  const all = ctx.catalog.routines?.(schema, operator) ?? [];
  const routines = all.filter(({ word }) => word === 'operator');
  if (routines.length === 0) return undefined;
  const operands = operandsOf(expr);
  const placed = operands.map((operand) => binder.placed(operand));
  const given = placed.map(({ scalar }) => scalar.type);
  // An untyped operand is first assumed to have the type of the other one.
  const alike = given.map((type, i) => (isUnknown(type) ? (given[1 - i] ?? type) : type));
  const isExact = routines.some((each) =>
    haveSameArguments({ argTypes: inputTypes(each) }, { argTypes: alike }),
  );
  const written = plainCall(schema, operator, operands, position);
  let chosen: ReturnType<typeof chooseRoutine>;
  try {
    chosen = chooseRoutine(ctx, routines, written, {
      given: isExact ? alike : given,
      word: 'operator',
    });
  } catch (error) {
    if (!(error instanceof SqlError)) throw error;
    if (error.sqlState === SQLSTATE.UNDEFINED_FUNCTION) return undefined;
    throw error.at(ctx.text, position);
  }
  const { routine } = chosen.call;
  ctx.notes?.routine(expr, routine);
  const values = placed.map((value, i) => coerceArgument(ctx, value, must(chosen.argTypes[i])));
  if (nativeRoutine(routine)) return nativeOperation(chosen.call, values);
  return bindCallee(binder, must(routine.operator), values, position);
}
