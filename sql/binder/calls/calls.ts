/** Binds calls of functions, aggregates and window functions. */
import { must } from '../../../base/assert.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type { AggregateCallRel, SortKeyRel, WindowCallRel } from '../../algebra/rel.ts';
import { callDetail, writtenKey } from '../../algebra/scalar-key.ts';
import { copiesIn, valueKey } from '../value-keys.ts';
import { columnsIn, isVolatile, scalarsOfCall } from '../../algebra/walk.ts';
import { undefinedFunction } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { isExtensionFunction } from '../../functions/extension-functions.ts';
import { isUnsupportedFunction } from '../../functions/unsupported-functions.ts';
import {
  isAggregateName,
  resolveAggregate,
  resolveHypothetical,
} from '../../functions/aggregates/aggregates.ts';
import type { ResolvedAggregate } from '../../functions/function-types.ts';
import {
  isFunctionStyleCast,
  hasFunction,
  isScalarFunctionName,
  isSetFunctionName,
  resolveFunction,
  isVariadicAny,
} from '../../functions/scalar-functions.ts';
import {
  isWindowFunctionName,
  resolveWindowFunction,
} from '../../functions/windows/window-functions.ts';
import type { FunctionCall, SqlValueFunction } from '../../parser/ast/ast.ts';
import { INT4, TEXT, isArrayType } from '../../types/sql-type.ts';
import { displayName, typeByName } from '../../types/type-registry.ts';
import type { BindContext } from '../bind-context.ts';
import {
  collatedFunction,
  isImplicitCollate,
  columnType,
  sharedCollation,
  withCollationOf,
  comparedBy,
  sortedBy,
} from '../expressions/collations.ts';
import type { Placed } from '../expressions/coerce.ts';
import {
  coerceArgument,
  coerceBoolean,
  coerceExplicit,
  constant,
  resolveUnknownAsText,
} from '../expressions/coerce.ts';
import { withDomainChecks } from '../expressions/domain-values.ts';
import { bindJsonQuery, isJsonQuery } from '../json/json-queries.ts';
import { isSqlJsonAggregate, isSqlJsonCall, isSqlJsonName } from '../../parser/ast/json-calls.ts';
import { withRecordChecks } from '../json/json-results.ts';
import { bindJsonConstructor } from '../json/json-constructors.ts';
import { specializedInputTest } from './input-tests.ts';
import { bindExtensionCast } from './extension-calls.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { bindSortItem, requireComparable } from '../expressions/expr-binder.ts';
import type { AggregateCollector } from '../scope.ts';
import { argumentsInOrder } from './named-arguments.ts';
import { bindOrderedSet } from './ordered-sets.ts';
import { AGGREGATE_ARGUMENT, bindSetCall } from './set-calls.ts';
import { startOf } from '../start-of.ts';
import { bindWindowCall } from '../queries/windows.ts';
import { fieldNamed } from '../expressions/rows.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { namedIfPrinted } from '../named-oids.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { bindRoutineCall, withRoutines } from './routine-calls.ts';
import { bindRangeConstructor } from './range-constructors.ts';
import type { ResolveAggregate } from './user-aggregates-operators.ts';
import { bindUserAggregate, meansAggregate } from './user-aggregates-operators.ts';
import { withConfiguration } from './search-calls.ts';
import { bindSequenceName } from './sequence-calls.ts';
import { SEQUENCE_FUNCTIONS } from '../../parser/names/relation-names.ts';
import { withCollation } from '../../algebra/collated.ts';

export function bindCall(binder: ExprBinder, call: FunctionCall): Scalar {
  const ofRoutines = (routines: readonly RoutineDescriptor[]): Scalar => {
    if (meansAggregate(binder, call, routines)) {
      return bindUserAggregate(binder, call, routines, (resolve) =>
        bindAnyAggregate(binder, call, resolve),
      );
    }
    const bound = bindRoutineCall(binder, call, routines);
    refuseAggregateSyntax(binder, call);
    return bound;
  };
  const cast = bindExtensionCast(binder, call);
  if (cast !== undefined) {
    refuseAggregateSyntax(binder, call);
    return cast;
  }
  return withRoutines(binder, call, ofRoutines, () => {
    const made = bindRangeConstructor(binder, call);
    if (made !== undefined) refuseAggregateSyntax(binder, call);
    return made ?? (isSqlJsonCall(call) ? bindSqlJson(binder, call) : bindSystemCall(binder, call));
  });
}

function bindSqlJson(binder: ExprBinder, call: FunctionCall): Scalar {
  if (call.name === 'json_table') {
    const message =
      'JSON_TABLE cannot have WITH ORDINALITY or a column definition list, or be in ROWS FROM';
    throw binder.ctx.error(SQLSTATE.SYNTAX_ERROR, message, call.position);
  }
  if (!isSqlJsonAggregate(call.name)) refuseAggregateSyntax(binder, call);
  if (isJsonQuery(call)) return bindJsonQuery(binder, call);
  return bindJsonConstructor(binder, call, (resolve) => bindAnyAggregate(binder, call, resolve));
}

function bindSystemCall(binder: ExprBinder, call: FunctionCall): Scalar {
  const { ctx } = binder;
  const { name, position } = call;
  checkSchema(binder, call);
  if (name === 'merge_action' && call.args.length === 0) return bindMergeAction(binder, call);
  const isSet = isSetFunctionName(name);
  const { over } = call;
  if (call.withinGroup.length > 0) return bindOrderedAggregate(binder, call);
  if (isAggregateName(name))
    return bindAnyAggregate(binder, call, (types) => resolveAggregate(name, types));
  if (isWindowFunctionName(name)) {
    const bind = (): ReturnType<typeof windowParts> => windowParts(binder, call);
    if (over !== undefined) return bindWindowCall(binder, call, over, bind);
    bind();
    const message = `window function ${name} requires an OVER clause`;
    throw ctx.error(SQLSTATE.WRONG_OBJECT_TYPE, message, position);
  }
  const written = argumentsInOrder(binder, call);
  if (isSet) {
    const bound = bindSetCall(binder, call);
    refuseAggregateSyntax(binder, call);
    return bound;
  }
  const args = written.map((arg, i) =>
    i === 0 && SEQUENCE_FUNCTIONS.has(name) ? bindSequenceName(binder, arg) : binder.placed(arg),
  );
  const bound = fieldAsCall(binder, call, args) ?? bindFunction(binder, call, args);
  refuseAggregateSyntax(binder, call);
  return withConfiguration(ctx, bound, written[0]);
}

function bindMergeAction(binder: ExprBinder, call: FunctionCall): Scalar {
  refuseAggregateSyntax(binder, call);
  if (binder.scope.mergeAction !== undefined) return binder.scope.mergeAction;
  const message = 'MERGE_ACTION() can only be used in the RETURNING list of a MERGE command';
  throw binder.ctx.error(SQLSTATE.SYNTAX_ERROR, message, call.position);
}

/** Checks the schema qualifier of a call that matches no user-defined routine. */
export function checkSchema(
  binder: ExprBinder,
  { schema, name, args, position }: FunctionCall,
): void {
  const { ctx } = binder;
  const isOfSystem =
    schema === 'pg_catalog' ||
    isExtensionFunction(name) ||
    (schema === 'information_schema' && name.startsWith('_pg_'));
  if (schema === undefined || isOfSystem) return;
  if (ctx.catalog.hasSchema?.(schema) === false) {
    throw ctx.error(SQLSTATE.INVALID_SCHEMA_NAME, `schema "${schema}" does not exist`, position);
  }
  const types = args.map((arg) => displayName(binder.bind(arg).type));
  throw undefinedFunction(`${schema}.${name}(${types.join(', ')})`).at(ctx.text, position);
}

/** Binds functional field notation: `a(t)` means `t.a`, unless a function named `a` accepts the row. */
function fieldAsCall(
  binder: ExprBinder,
  call: FunctionCall,
  args: readonly Placed[],
): Scalar | undefined {
  const [row, other] = args;
  const isPlain = call.schema === undefined && !call.isVariadic && !call.isDistinct;
  if (!isPlain || row === undefined || other !== undefined) return undefined;
  const field = fieldNamed(row.scalar, call.name);
  const called = field && tryFunctionOf(binder, call.name, row);
  if (called === undefined)
    binder.ctx.usesField(row.scalar.type, call.name, {
      kind: 'function call',
      position: call.position,
    });
  return called ?? field;
}

/** Binds a call of a built-in function with one argument. Returns undefined if no function of that name accepts it. */
export function tryFunctionOf(binder: ExprBinder, name: string, arg: Placed): Scalar | undefined {
  const { type } = arg.scalar;
  if (!isCastCall(name, [type]) && !hasFunction(name, [type])) return undefined;
  return bindFunction(binder, { name, position: arg.position, isVariadic: false }, [arg]);
}

/**
 * Returns true if the call is a function-style cast. Rows are excluded, because `text(t)` and `t.name` are more likely
 * mistakes than casts.
 */
function isCastCall(name: string, types: readonly SqlType[]): boolean {
  const type =
    isScalarFunctionName(name) && hasFunction(name, types) ? undefined : typeByName(name);
  return type !== undefined && types[0]?.name !== 'record' && isFunctionStyleCast(type, types);
}

/** Binds a call of a built-in scalar function, or a function-style cast such as `int4('5')`. */
function bindFunction(
  { ctx }: ExprBinder,
  { name, position, isVariadic }: Pick<FunctionCall, 'name' | 'position' | 'isVariadic'>,
  args: readonly Placed[],
): Scalar {
  // `pg_collation_for` reports its argument's collation, so the derived collation must be part of the type.
  const types = args.map(({ scalar }) => {
    return name === 'pg_collation_for' ? columnType(ctx, scalar) : scalar.type;
  });
  const [first] = args;
  if (first !== undefined && isCastCall(name, types)) {
    return coerceExplicit(ctx, first, must(typeByName(name)), position);
  }
  const last = args.at(-1);
  if (isVariadic && last !== undefined && isVariadicAny(name)) {
    if (!isArrayType(last.scalar.type)) {
      const message = 'VARIADIC argument must be an array';
      throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, last.position);
    }
  }
  const fn = ctx.at(position, () => resolveFunction(name, types, isVariadic));
  if (fn === undefined) {
    if (isSqlJsonName(name) && args.length === 0)
      throw ctx.error(
        SQLSTATE.SYNTAX_ERROR,
        'syntax error at or near ")"',
        ctx.text.indexOf(')', position),
      );
    if (isUnsupportedFunction(name))
      throw ctx.refused(`function ${name} is not supported`, position);
    const signature = `${name}(${types.map(displayName).join(', ')})`;
    throw undefinedFunction(signature).at(ctx.text, position);
  }
  ctx.calls(fn);
  const bound = args.map((arg, i) => coerceArgument(ctx, arg, fn.argTypes[i] ?? arg.scalar.type));
  const call: Scalar = {
    kind: 'call',
    type: fn.resultType,
    fn: collatedFunction(ctx, specializedInputTest(ctx, fn, bound), bound),
    // `unaccent` does not print its dictionary, and must run without a session in the functions of indexes.
    args: name === 'unaccent' ? bound : namedIfPrinted(bound, fn.resultType),
  };
  if (name === 'jsonb_populate_record_valid') return withRecordChecks(ctx, call);
  // `populate_record` parses fields from text, so their domain constraints still have to be checked.
  return name === 'populate_record' ? withDomainChecks(ctx, call, call.type) : call;
}

export function refuseAggregateSyntax(binder: ExprBinder, call: FunctionCall): void {
  const { ctx } = binder;
  const { name, position } = call;
  const notAggregate = (what: string): Error =>
    ctx.error(
      SQLSTATE.WRONG_OBJECT_TYPE,
      `${what} specified, but ${name} is not an aggregate function`,
      position,
    );
  if (call.isStar) {
    throw ctx.error(
      SQLSTATE.WRONG_OBJECT_TYPE,
      `${name}(*) specified, but ${name} is not an aggregate function`,
      position,
    );
  }
  if (call.isDistinct) throw notAggregate('DISTINCT');
  if (call.orderBy.length > 0) throw notAggregate('ORDER BY');
  if (call.filter !== undefined) throw notAggregate('FILTER');
  if (call.over !== undefined) {
    throw ctx.error(
      SQLSTATE.WRONG_OBJECT_TYPE,
      `OVER specified, but ${name} is not a window function nor an aggregate function`,
      position,
    );
  }
}

interface AggregateParts {
  /** The arguments before coercion to the aggregate's parameter types. */
  readonly placed: readonly Placed[];
  readonly aggregate: ResolvedAggregate;
  readonly args: readonly Scalar[];
  readonly filter: Scalar | undefined;
}

/** Resolves an aggregate and binds its arguments with `inner`, and its FILTER clause with `binder`. */
function aggregateParts(
  binder: ExprBinder,
  inner: ExprBinder,
  call: FunctionCall,
  resolve: ResolveAggregate,
): AggregateParts {
  const { ctx } = binder;
  if (call.argNames.length > 0) {
    throw ctx.refused('named arguments are not supported for aggregate functions', call.position);
  }
  const { name, position } = call;
  const isExtreme = name === 'min' || name === 'max';
  const placed = call.args.map((arg): Placed => {
    const value = inner.placed(arg);
    if (!isExtreme) return value;
    const { scalar } = value;
    if (scalar.type.name === 'unknown') return value;
    return { ...value, scalar: withCollation(scalar, sharedCollation(ctx, [scalar])) };
  });
  if (!call.isStar && placed.length === 0) {
    throw name === 'count'
      ? ctx.error(
          SQLSTATE.WRONG_OBJECT_TYPE,
          'count(*) must be used to call a parameterless aggregate function',
          position,
        )
      : undefinedFunction(`${name}()`).at(ctx.text, position);
  }
  const types = placed.map(({ scalar }) => scalar.type);
  const aggregate = ctx.at(position, () => resolve(types));
  if (aggregate.ofSorted !== undefined) throw missingOrder(ctx, call);
  const args = placed.map((arg, i) =>
    resolveUnknownAsText(ctx, {
      scalar: coerceArgument(ctx, arg, aggregate.argTypes[i] ?? TEXT),
      position: arg.position,
    }),
  );
  return {
    placed,
    aggregate,
    args: namedIfPrinted(args, aggregate.resultType),
    filter: bindFilter(binder, call),
  };
}

function bindFilter(binder: ExprBinder, { filter }: FunctionCall): Scalar | undefined {
  if (filter === undefined) return undefined;
  const placed = binder.within(binder.scope.in('FILTER')).placed(filter);
  return coerceBoolean(binder.ctx, placed, 'FILTER');
}

function missingOrder(ctx: BindContext, { name, position }: FunctionCall): Error {
  const message = `WITHIN GROUP is required for ordered-set aggregate ${name}`;
  return ctx.error(SQLSTATE.WRONG_OBJECT_TYPE, message, position);
}

function windowParts(
  binder: ExprBinder,
  call: FunctionCall,
): Pick<WindowCallRel, 'fn' | 'args' | 'filter'> {
  const { ctx, scope } = binder;
  const { name, position } = call;
  if (call.argNames.length > 0) {
    throw ctx.refused('named arguments are not supported for window functions', position);
  }
  const placed = call.args.map((arg) => binder.placed(arg));
  const types = placed.map(({ scalar }) => scalar.type);
  if (resolveHypothetical(name, types) !== undefined) throw missingOrder(ctx, call);
  const fn = ctx.at(position, () => resolveWindowFunction(name, types));
  if (fn === undefined) {
    const signature = `${name}(${types.map(displayName).join(', ')})`;
    throw undefinedFunction(signature).at(ctx.text, position);
  }
  ctx.calls(fn);
  const args = placed.map((arg, i) => coerceArgument(ctx, arg, must(fn.argTypes[i])));
  const filter = call.filter && binder.within(scope.in('FILTER')).placed(call.filter).scalar;
  return { fn, args, filter };
}

/** Binds an aggregate call, either as a plain aggregate or, with OVER, as a window function. */
function bindAnyAggregate(
  binder: ExprBinder,
  call: FunctionCall,
  resolve: ResolveAggregate,
): Scalar {
  const { over } = call;
  if (over === undefined) return bindAggregate(binder, call, resolve);
  return bindWindowCall(binder, call, over, () => {
    const { aggregate, args, filter } = aggregateParts(binder, binder, call, resolve);
    binder.ctx.calls(aggregate);
    return { fn: aggregate, args, filter };
  });
}

function bindAggregate(binder: ExprBinder, call: FunctionCall, resolve: ResolveAggregate): Scalar {
  const { ctx, scope } = binder;
  const inner = binder.within(scope.in(AGGREGATE_ARGUMENT));
  const { placed, aggregate, args, filter } = aggregateParts(binder, inner, call, resolve);
  ctx.calls(aggregate, 'aggregate');
  const orderBy = call.orderBy.map((item) => bindSortItem(inner, item));
  checkDistinctOrder(binder, call, placed, orderBy);
  // With DISTINCT, an aggregate that keeps its rows also sorts them.
  const keyOf = aggregate.keepsRows ? sortedBy : comparedBy;
  const keys = call.isDistinct ? args.map((arg) => keyOf(ctx, arg)) : args;
  const parts = { aggregate, args: keys, filter, isDistinct: call.isDistinct, orderBy };
  return registerAggregate(binder, call, parts);
}

function bindOrderedAggregate(binder: ExprBinder, call: FunctionCall): Scalar {
  const inner = binder.within(binder.scope.in(AGGREGATE_ARGUMENT));
  const parts = { ...bindOrderedSet(inner, call), filter: bindFilter(binder, call) };
  binder.ctx.calls(parts.aggregate, 'aggregate');
  return registerAggregate(binder, call, parts);
}

/** Registers an aggregate call with its query level and returns its result column. Identical calls share one column. */
function registerAggregate(
  binder: ExprBinder,
  { name, position }: FunctionCall,
  parts: Omit<AggregateCallRel, 'column'>,
): Scalar {
  const collector = collectorOf(binder, scalarsOfCall(parts), position);
  const copies = copiesIn(binder);
  // Only direct arguments are evaluated after grouping, where equal values can differ.
  const keys = scalarsOfCall(parts).map((part) =>
    parts.direct?.includes(part) === true ? writtenKey(part) : valueKey(part, copies),
  );
  const key = `${callDetail(parts)}|${keys.join()}`;
  const type = withCollationOf(binder.ctx, parts.aggregate.resultType, parts.args);
  const column = binder.ctx.newColumn(name, type);
  // Volatile calls are evaluated separately, except that a sort key reuses the identical call in the select list.
  const isKey = ['ORDER BY', 'DISTINCT ON'].includes(binder.scope.clause);
  const shared = !isKey && scalarsOfCall(parts).some(isVolatile) ? undefined : collector.find(key);
  return shared ?? collector.add(key, { column, ...parts }, position);
}

/**
 * Returns the collector of the query level that owns an aggregate: the innermost query whose columns it references. In
 * an inner query, the aggregate of an outer query acts as an outer reference.
 */
export function collectorOf(
  { ctx, scope }: ExprBinder,
  parts: readonly Scalar[],
  position: number,
  what: 'aggregate functions' | 'grouping operations' = 'aggregate functions',
): AggregateCollector {
  const used = new Set<ColumnId>();
  for (const part of parts) columnsIn(part, used);
  const owner = scope.ownerOf(used) ?? scope;
  const { aggregates, clause } = owner;
  const nested = aggregates?.positionOf(used);
  if (aggregates !== undefined && nested === undefined) return aggregates;
  const message =
    nested !== undefined || clause === AGGREGATE_ARGUMENT
      ? 'aggregate function calls cannot be nested'
      : `${what} are not allowed in ${clause}`;
  throw ctx.error(SQLSTATE.GROUPING_ERROR, message, nested ?? position);
}

function checkDistinctOrder(
  { ctx, scope }: ExprBinder,
  call: FunctionCall,
  args: readonly Placed[],
  orderBy: readonly SortKeyRel[],
): void {
  if (!call.isDistinct) return;
  for (const { scalar, position } of args) requireComparable(ctx, scalar.type, position);
  // Compare with the arguments as written, before coercion to the aggregate's parameter types.
  const copies = copiesIn({ ctx, scope });
  const keys = new Set(args.map(({ scalar }) => valueKey(scalar, copies)));
  // At the limit of inlining, only one of two equal calls may have been inlined.
  const written = new Set(args.map(({ scalar }) => writtenKey(scalar)));
  const at = orderBy.findIndex(({ expr }) => {
    const key = isImplicitCollate(expr) ? expr.operand : expr;
    return !written.has(writtenKey(key)) && !keys.has(valueKey(key, copies));
  });
  if (at < 0) return;
  throw ctx.error(
    SQLSTATE.INVALID_COLUMN_REFERENCE,
    'in an aggregate with DISTINCT, ORDER BY expressions must appear in argument list',
    startOf(must(call.orderBy[at]).expr),
  );
}

export function bindValueFunction(binder: ExprBinder, expr: SqlValueFunction): Scalar {
  const { name, precision, position } = expr;
  const args: Placed[] =
    precision === undefined ? [] : [{ scalar: constant(INT4, precision), position }];
  return bindFunction(binder, { name, position, isVariadic: false }, args);
}
