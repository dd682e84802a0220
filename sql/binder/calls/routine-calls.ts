/**
 * Binds calls of user-defined functions and procedures. If a built-in function has the same name, user-defined routines
 * are looked up only in three cases: the catalog reports the name as overloaded (system-overloads.ts), no built-in
 * overload matches, or the built-in function belongs to an extension.
 */
import { must } from '../../../base/assert.ts';
import type { SetCallRel } from '../../algebra/rel.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { hasSubquery } from '../../algebra/walk.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import type { RoutineCall } from '../../algebra/routine-call.ts';
import {
  type RoutineDescriptor,
  type RoutineParameter,
  isEventTriggerFunction,
} from '../../catalog/routines/routines.ts';
import { isInput, isOutput, isTriggerFunction } from '../../catalog/routines/routines.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { isAggregateName } from '../../functions/aggregates/aggregates.ts';
import { extensionOfFunction } from '../../functions/extension-functions.ts';
import type { ResolvedSetFunction } from '../../functions/function-types.ts';
import { isScalarFunctionName, isSetFunctionName } from '../../functions/scalar-functions.ts';
import { isWindowFunctionName } from '../../functions/windows/window-functions.ts';
import type { Expr, FunctionCall, FunctionTable } from '../../parser/ast/ast.ts';
import { parseExpression } from '../../parser/parse.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { isSqlJsonCall } from '../../parser/ast/json-calls.ts';
import { noteBuiltInMember } from './extension-calls.ts';
import { nativeRoutine, isBuiltInMember } from '../../extensions/all-extensions.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { JSON_TYPE, RECORD } from '../../types/sql-type.ts';
import { typeByName } from '../../types/type-registry.ts';
import type { BindContext } from '../bind-context.ts';
import { callOf } from './call-of.ts';
import type { Placed } from '../expressions/coerce.ts';
import { coerceArgument, tryCoerce } from '../expressions/coerce.ts';
import { withCollationOf } from '../expressions/collations.ts';
import { definedType, rowType } from '../queries/column-definitions.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { tryEmbedBody, tryInline } from './inlining.ts';
import { mayBeLookup } from './lookup-functions.ts';
import { checkArgumentNames } from './named-arguments.ts';
import { chooseRoutine } from './routine-choice.ts';
import { Scope } from '../scope.ts';
import { addSetCall } from './set-calls.ts';
import { type Rebind, writtenAs } from '../written-forms.ts';
import { routineScalar, signatureOf } from './routine-scalars.ts';
import {
  prefersUserRoutine,
  prefersUserRoutineToExtension,
  matchesUserRoutine,
} from './system-overloads.ts';

type Routines = readonly RoutineDescriptor[];

export function isSystemFunctionName(name: string): boolean {
  const isFunction = isScalarFunctionName(name) || isSetFunctionName(name);
  return isFunction || isAggregateName(name) || isWindowFunctionName(name);
}

/**
 * Calls that matched no built-in function. Later binds try user-defined routines first, so that nested calls are not
 * bound twice at every level.
 */
const callsWithoutBuiltIn = new WeakSet<FunctionCall>();

/**
 * The arguments of the functions that turn any value into JSON. A function that returns plain `record` can be such an
 * argument: it converts its row to JSON itself, while the row's type is still known (compile-results.ts).
 */
const jsonArguments = new WeakSet<Expr>();
const TO_JSON = /^(?:to_jsonb?|jsonb?_(?:build_object|build_array|agg))$/;

/**
 * Binds a call with `ofRoutines` if it refers to user-defined routines, and with `ofSystem` otherwise. If the first
 * choice has no matching overload, it may fall back to the other.
 */
export function withRoutines<T>(
  binder: ExprBinder,
  call: FunctionCall,
  ofRoutines: (routines: Routines) => T,
  ofSystem: () => T,
): T {
  const { ctx } = binder;
  const { schema, name, position } = call;
  if (TO_JSON.test(name)) for (const arg of call.args) jsonArguments.add(arg);
  if (schema === 'pg_catalog') return ofSystem();
  const named = (): Routines => ctx.at(position, () => ctx.catalog.routines?.(schema, name) ?? []);
  const find = (): Routines => named().filter((each) => !isBuiltInMember(each));
  const isKnown = isSystemFunctionName(name) || typeByName(name) !== undefined;
  if (isSqlJsonCall(call) && name !== 'json')
    return ctx.at(position, () => matchesUserRoutine(binder, call))
      ? ofRoutines(find())
      : ofSystem();
  const extension = extensionOfFunction(name);
  const isFirst =
    !isKnown ||
    callsWithoutBuiltIn.has(call) ||
    (extension === undefined
      ? schema !== undefined || prefersUserRoutine(binder, call, () => call, name)
      : ctx.at(position, () => prefersUserRoutineToExtension(binder, call, extension)));
  const [first, second] = isFirst ? [find(), undefined] : [[], find];
  if (extension !== undefined && ctx.notes !== undefined && first.length === 0)
    noteBuiltInMember(binder, call, named().filter(isBuiltInMember));
  const isUnfit = (error: unknown): error is SqlError =>
    error instanceof SqlError &&
    [SQLSTATE.UNDEFINED_FUNCTION, SQLSTATE.FEATURE_NOT_SUPPORTED].some((s) => s === error.code) &&
    error.position === error.withoutPosition().at(ctx.text, position).position;
  try {
    return first.length > 0 ? ofRoutines(first) : ofSystem();
  } catch (error) {
    if (!isUnfit(error)) throw error;
    if (first.length > 0 && isKnown && schema === undefined) return ofSystem();
    const routines = second?.() ?? [];
    if (routines.length === 0) throw error;
    callsWithoutBuiltIn.add(call);
    return ofRoutines(routines);
  }
}

interface BoundCall {
  readonly call: RoutineCall;
  /** The values of the input parameters, in declaration order and including defaults. */
  readonly args: readonly Scalar[];
  /** For each written argument, the index of its parameter. */
  readonly places: readonly number[];
}

function bindArguments(
  binder: ExprBinder,
  written: FunctionCall,
  routines: Routines,
  { word, known }: { word: RoutineDescriptor['word']; known?: readonly Placed[] | undefined },
): BoundCall {
  const { ctx } = binder;
  checkArgumentNames(ctx, written);
  const placed = known ?? written.args.map((arg) => binder.placed(arg));
  const given = placed.map(({ scalar }) => scalar.type);
  const typeOfDefault = (parameter: RoutineParameter): SqlType =>
    bindDefault(binder, parameter).value.scalar.type;
  const { call, places, isSpread, argTypes } = ctx.at(written.position, () =>
    chooseRoutine(ctx, routines, written, { given, word, typeOfDefault }),
  );
  const { routine, types } = call;
  if (ctx.caller?.privileges('f', routine).includes('X') === false) {
    throw permissionDenied(word, routine.name);
  }
  if (isTriggerFunction(routine) || isEventTriggerFunction(routine)) {
    throw new SqlError(
      SQLSTATE.FEATURE_NOT_SUPPORTED,
      'trigger functions can only be called as triggers',
    );
  }
  ctx.notes?.routine(written, routine);
  const values = placed.map((arg, i) => coerceArgument(ctx, arg, must(argTypes[i])));
  const args = routine.parameters.flatMap((parameter, at) => {
    if (!isInput(parameter)) return [];
    const type = must(types[at]);
    const own = values.filter((_value, i) => places[i] === at);
    if (isSpread && parameter.mode === 'variadic') {
      return callOf('array', type, own, (elements) => listArray(elements), false);
    }
    return own[0] ?? bindParameterDefault(binder, parameter, type);
  });
  const collated = types.map((type) => withCollationOf(ctx, type, values));
  const { isInPolicy, filtersPast, asOf } = ctx;
  return { call: { ...call, types: collated, isInPolicy, filtersPast, asOf }, args, places };
}

function bindDefault(
  binder: ExprBinder,
  { defaultSql, defaultUses }: RoutineParameter,
): { readonly ctx: BindContext; readonly value: Placed } {
  const sql = must(defaultSql);
  const ctx = binder.ctx.inStoredText(sql, defaultUses);
  ctx.observer = binder.ctx.observer;
  const scope = new Scope().in('DEFAULT expressions');
  return { ctx, value: binder.within(scope, ctx).placed(parseExpression(sql)) };
}

export function bindParameterDefault(
  binder: ExprBinder,
  parameter: RoutineParameter,
  type: SqlType,
): Scalar {
  try {
    const { ctx, value } = bindDefault(binder, parameter);
    return (
      tryCoerce(ctx, value, type, 'assignment') ?? must(tryCoerce(ctx, value, type, 'explicit'))
    );
  } catch (error) {
    throw error instanceof SqlError ? error.withoutPosition() : error;
  }
}

/** Binds a call of a user-defined function in an expression. `known` holds the arguments if they are already bound. */
export function bindRoutineCall(
  binder: ExprBinder,
  written: FunctionCall,
  routines: Routines,
  known?: readonly Placed[],
): Scalar {
  const { ctx } = binder;
  const { call, args } = bindArguments(binder, written, routines, { word: 'function', known });
  const { routine, result } = call;
  if (isUntypedRecord(result)) {
    if (jsonArguments.has(written) && routine.language === 'plpgsql' && !routine.returnsSet)
      return routineScalar(ctx, { ...call, result: JSON_TYPE }, args);
    throw ctx.refused(
      'function returning record called in context that cannot accept type record',
      written.position,
      'Call the function in FROM with a column definition list, or declare it with OUT parameters.',
    );
  }
  if (routine.returnsSet) return addSetCall(binder, written, setFunctionOf(ctx, call, args), args);
  return bindScalarCall(binder, call, args);
}

function bindScalarCall(binder: ExprBinder, call: RoutineCall, args: readonly Scalar[]): Scalar {
  const { ctx } = binder;
  const expression = tryInline(binder, call, args) ?? tryEmbedBody(binder, call, args);
  if (expression !== undefined) {
    ctx.noteInlined(call.routine);
    const head = `call ${signatureOf(call, args).name}`;
    return writtenAs(expression, head, args, rebindCall(call));
  }
  const scalar = routineScalar(ctx, call, args);
  if (scalar.kind === 'call' && call.asOf === undefined && mayBeLookup(call))
    ctx.lookups.set(scalar.fn, { ctx, call });
  return scalar;
}

function rebindCall(call: RoutineCall): Rebind {
  return (binder, args) => bindScalarCall(binder, call, args);
}

function isUntypedRecord({ oid, fields = [] }: SqlType): boolean {
  return oid === RECORD.oid && fields.length === 0;
}

/** Wraps a routine as a set-returning function. A scalar function yields its result as a single row. */
function setFunctionOf(
  ctx: BindContext,
  call: RoutineCall,
  args: readonly Scalar[],
): ResolvedSetFunction {
  const { isStrict, returnsSet, volatility } = call.routine;
  const native = nativeRoutine(call.routine)?.scalar?.implFor(call.types);
  ctx.noteRoutineCall(volatility);
  return {
    ...signatureOf(call, args),
    rows(values, evalContext) {
      if (isStrict && values.includes(null)) return returnsSet ? [] : [null];
      const result = native ? native(values, evalContext) : evalContext.callRoutine(call, values);
      return returnsSet ? ((result as ArrayValue | null)?.elements ?? []) : [result];
    },
  };
}

/** Binds a call of a user-defined function in FROM. `alias` names the output column unless an OUT parameter does. */
export function bindRoutineRows(
  binder: ExprBinder,
  {
    call: written,
    columnDefinitions,
  }: { call: FunctionCall } & Pick<FunctionTable, 'columnDefinitions'>,
  routines: Routines,
  alias: string,
): SetCallRel {
  const { ctx } = binder;
  const { call, args } = bindArguments(binder, written, routines, { word: 'function' });
  if (isUntypedRecord(call.result) && columnDefinitions.length === 0) {
    const message = 'a column definition list is required for functions returning "record"';
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, written.position);
  }
  const result = isUntypedRecord(call.result)
    ? rowType(ctx, columnDefinitions)
    : definedType(
        ctx,
        call.result,
        columnDefinitions,
        call.routine.parameters.filter(isOutput).length > 1,
      );
  const name = call.routine.parameters.find(isOutput)?.name ?? alias;
  return {
    column: ctx.newColumn(name, result),
    fn: setFunctionOf(ctx, { ...call, result }, args),
    args,
  };
}

export interface BoundProcedure extends Pick<BoundCall, 'call' | 'args'> {
  /** The output parameters, each with the argument expression that the CALL passes for it. */
  readonly outputs: readonly { readonly name: string; readonly expr: Expr | undefined }[];
}

export function bindProcedureCall(binder: ExprBinder, written: FunctionCall): BoundProcedure {
  const { ctx } = binder;
  const routines = ctx.catalog.routines?.(written.schema, written.name) ?? [];
  const inner = binder.within(new Scope().in('CALL arguments'));
  const { call, args, places } = bindArguments(inner, written, routines, { word: 'procedure' });
  if (args.some(hasSubquery)) {
    throw ctx.refused('cannot use subquery in CALL argument', written.position);
  }
  const outputs = call.routine.parameters.flatMap((parameter, at) => {
    const expr = written.args[places.indexOf(at)];
    return isOutput(parameter) ? [{ name: parameter.name ?? `$${at + 1}`, expr }] : [];
  });
  return { call, args, outputs };
}
