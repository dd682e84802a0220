/**
 * Turns the outcome of a path (sql-json-queries.ts) into the result of a query function or of a JSON_TABLE column. The
 * value is converted to the RETURNING type, and a failure changes the outcome's state to 'error'. COALESCE then replaces
 * an empty or failed outcome, so that a DEFAULT expression is evaluated only when it is needed.
 */
import type { Scalar, CallScalar } from '../../algebra/scalar.ts';
import { someScalar } from '../../algebra/walk.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { EvalContext } from '../../functions/eval-context.ts';
import type { ScalarImpl, ResolvedFunction } from '../../functions/function-types.ts';
import { isJsonType } from '../../functions/json/json-members.ts';
import { itemConverter, recordValidator } from '../../functions/json/json-records.ts';
import { isDataError } from '../../functions/json/path-values.ts';
import { FIXED_SETTINGS, outcome } from '../../functions/json/sql-json-queries.ts';
import type { OutcomeState, Selection } from '../../functions/json/sql-json-queries.ts';
import type { Expr, JsonBehavior, JsonClauses } from '../../parser/ast/ast.ts';
import { findCast } from '../../types/casts/casts.ts';
import { must } from '../../../base/assert.ts';
import { isStoredValue } from './json-formats.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import { parseJsonb } from '../../types/json/jsonb-writer.ts';
import {
  JSONB,
  TEXT,
  containsObjectNames,
  recordOf,
  typeOid,
  withoutDomain,
} from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { categoryOf, displayName } from '../../types/type-registry.ts';
import type { BindContext } from '../bind-context.ts';
import { callOf } from '../calls/call-of.ts';
import { constant, tryCoerce } from '../expressions/coerce.ts';
import { withDomainChecks } from '../expressions/domain-values.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { fieldAt } from '../expressions/rows.ts';

/** A query function, or a column of JSON_TABLE. */
export interface JsonResult {
  readonly name: Selection['name'];
  readonly column: string | undefined;
  readonly clauses: JsonClauses;
  readonly type: SqlType;
  readonly position: number;
}

const ALLOWED: Readonly<
  Record<Selection['name'], { actions: readonly string[]; columns: string }>
> = {
  JSON_EXISTS: { actions: ['error', 'true', 'false', 'unknown'], columns: 'EXISTS' },
  JSON_VALUE: { actions: ['error', 'null', 'default'], columns: 'scalar' },
  JSON_QUERY: {
    actions: ['error', 'null', 'empty array', 'empty object', 'default'],
    columns: 'formatted',
  },
};
const FIXED_VALUES: Partial<Record<JsonBehavior['action'], string>> = {
  true: 'true',
  false: 'false',
  'empty array': '[]',
  'empty object': '{}',
};

export function outcomeType(type: SqlType): SqlType {
  return recordOf([
    { name: 'state', type: TEXT },
    { name: 'value', type },
  ]);
}

/** Checks the clauses, and returns what the evaluation of the path must know about them. */
export function selectionOf(
  ctx: BindContext,
  { name, column, clauses, type, position }: JsonResult,
): Selection {
  const { wrapper = 'without', quotes, onEmpty, onError } = clauses;
  if (quotes === 'omit' && wrapper !== 'without') {
    const message = 'SQL/JSON QUOTES behavior must not be specified when WITH WRAPPER is used';
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, position);
  }
  const { actions, columns } = ALLOWED[name];
  for (const [clause, behavior] of Object.entries({ 'ON EMPTY': onEmpty, 'ON ERROR': onError })) {
    if (behavior === undefined || actions.includes(behavior.action)) continue;
    const list = actions
      .join(', ')
      .toUpperCase()
      .replace(/\w+$/, 'or $&')
      .replace('DEFAULT', '$& expression');
    const message = `invalid ${clause} behavior${column === undefined ? '' : ` for column "${column}"`}`;
    const detail = `Only ${list} is allowed in ${clause} for ${column === undefined ? `${name}()` : `${columns} columns`}.`;
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, message, behavior.position, { detail });
  }
  const isSqlText = name === 'JSON_VALUE' && !isJsonType(type) && ctx.checkerOf(type) === undefined;
  return {
    name,
    column,
    wrapper,
    isSqlText,
    throwsOnEmpty: onEmpty?.action === 'error',
    throwsOnError: onError?.action === 'error',
  };
}

export function bindResult(binder: ExprBinder, result: JsonResult, found: Scalar): Scalar {
  const {
    clauses: { onEmpty, onError },
    name,
    type,
  } = result;
  const isExists = name === 'JSON_EXISTS';
  const fallbacks = {
    empty: isExists ? undefined : bindFallback(binder, result, 'ON EMPTY', onEmpty),
    error: bindFallback(
      binder,
      result,
      'ON ERROR',
      onError ?? (isExists ? { action: 'false', position: 0 } : undefined),
    ),
  };
  const throws = onError?.action === 'error';
  // Without a fallback, nothing reads the state after the conversion.
  const isLast = fallbacks.empty === undefined && fallbacks.error === undefined;
  const made: (state: OutcomeState, value?: Datum) => Datum = isLast
    ? (_state, value = null) => value
    : outcome;
  const { convert, call } = conversion(
    binder,
    result,
    omitsQuotes(result) && !(name === 'JSON_VALUE' && isJsonType(type)),
  );
  let value = call(
    throws ? 'RETURNING' : 'TRY_RETURNING',
    isLast ? type : outcomeType(type),
    found,
    ([given = null], ctx) => {
      const [state, item = null] = (given as ArrayValue).elements;
      if (state !== 'found') return made(state as OutcomeState);
      try {
        return made('found', convert(item, ctx));
      } catch (error) {
        if (throws || !isDataError(error)) throw error;
        return made('error');
      }
    },
  );
  for (const state of ['empty', 'error'] as const) {
    const fallback = fallbacks[state];
    if (fallback !== undefined) value = replaced(value, state, fallback);
  }
  return isLast ? value : fieldAt(value, 1);
}

function omitsQuotes({ name, clauses }: JsonResult): boolean {
  return name === 'JSON_VALUE' || clauses.quotes === 'omit';
}

function replaced(value: Scalar, state: OutcomeState, fallback: Scalar): Scalar {
  const { type } = value;
  const word = state.toUpperCase();
  const operands = [
    callOf(`UNLESS_${word}`, type, [value], ([given = null]) =>
      (given as ArrayValue).elements[0] === state ? null : given,
    ),
    callOf(`ON_${word}`, type, [fallback], ([given]) => outcome('found', given), false),
  ];
  return { kind: 'coalesce', type, operands };
}

interface Conversion {
  /** Converts a jsonb value or NULL to the result type, and checks its domains. */
  readonly convert: (item: Datum, ctx: EvalContext) => Datum;
  readonly checked: (value: Datum, ctx: EvalContext) => Datum;
  /** Builds a call whose implementation uses `convert`. */
  readonly call: (name: string, resultType: SqlType, arg: Scalar, impl: ScalarImpl) => Scalar;
}

function conversion(
  binder: ExprBinder,
  { name: of, type }: Pick<JsonResult, 'name' | 'type'>,
  isUnquoted: boolean,
): Conversion {
  const base = withoutDomain(type);
  const check = domainCheckOf(binder.ctx, type);
  const read =
    of === 'JSON_EXISTS' && base.name === 'int4'
      ? ({ kind }: JsonbNode): Datum => Number(kind === 'true')
      : itemConverter(base, isUnquoted);
  // PostgreSQL lets an index or a generated column return dates and times, although their input depends on the session.
  const isFixed = isStoredValue(binder) && 'DT'.includes(categoryOf(base.element ?? base));
  const isImmutable =
    (isFixed || findCast(TEXT, base, 'explicit')?.isImmutable === true) &&
    check?.volatility !== 'stable';
  const checked: Conversion['checked'] = (value, ctx) =>
    check === undefined ? value : check.impl([value], ctx);
  return {
    checked,
    convert: (item, ctx) =>
      checked(item === null ? null : read(JsonbNode.of(item), isFixed ? FIXED_SETTINGS : ctx), ctx),
    call: (name, resultType, arg, impl) => ({
      kind: 'call',
      type: resultType,
      args: [arg],
      fn: {
        ...check,
        name,
        options: JSON.stringify([typeOid(type), type.modifier, isUnquoted, isFixed]),
        argTypes: [arg.type],
        resultType,
        isStrict: false,
        volatility: isImmutable ? 'immutable' : 'stable',
        asksForNames: check?.asksForNames === true || containsObjectNames(base),
        impl,
      },
    }),
  };
}

/** Binds the value of an ON EMPTY or ON ERROR clause. Returns undefined if the outcome's own NULL will do. */
function bindFallback(
  binder: ExprBinder,
  result: JsonResult,
  clause: string,
  behavior: JsonBehavior | undefined,
): Scalar | undefined {
  const { ctx } = binder;
  const { type } = result;
  const { action = 'null', value: expr } = behavior ?? {};
  const text = FIXED_VALUES[action];
  const given =
    expr === undefined
      ? constant(JSONB, text === undefined ? null : parseJsonb(text))
      : bindDefault(binder, expr);
  const isNull = given.kind === 'constant' && given.value === null;
  if (action === 'error' || (isNull && type.domain === undefined)) return undefined;
  if (!isNull && typeOid(given.type) === typeOid(type) && type.modifier < 0) return given;
  const isBoolean = given.type.name === 'bool' && type.name !== 'int4';
  const isJson = expr === undefined || isNull || isBoolean || given.type.name === 'jsonb';
  const value = isJson ? given : castDefault(ctx, given, withoutDomain(type), expr.position);
  if (!isJson && type.domain === undefined) return value;
  const { convert, checked, call } = conversion(binder, result, omitsQuotes(result));
  return call(isJson ? 'RETURNING' : 'DEFAULT', type, value, ([item = null], context) => {
    try {
      if (!isJson) return checked(item, context);
      return convert(typeof item === 'boolean' ? parseJsonb(String(item)) : item, context);
    } catch (error) {
      if (!isDataError(error)) throw error;
      const message = `could not coerce ${clause} expression (${action.toUpperCase()}) to the RETURNING type`;
      throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, message, { detail: error.message });
    }
  });
}

function castDefault(ctx: BindContext, scalar: Scalar, type: SqlType, position: number): Scalar {
  // An explicit cast would silently truncate a string or a bit string.
  const context = 'SV'.includes(categoryOf(type)) ? 'assignment' : 'explicit';
  const coerced = tryCoerce(ctx, { scalar, position }, type, context);
  if (coerced !== undefined) return coerced;
  const message = `cannot cast behavior expression of type ${displayName(scalar.type)} to ${displayName(type)}`;
  throw ctx.error(SQLSTATE.CANNOT_COERCE, message, position);
}

const DEFAULT_KINDS: ReadonlySet<Expr['kind']> = new Set([
  'number',
  'string',
  'bit string',
  'boolean',
  'null',
  'function call',
  'unary',
  'binary',
  'like',
  'cast',
  'collate',
]);

function bindDefault(binder: ExprBinder, expr: Expr): Scalar {
  const { scalar, position } = binder.placed(expr);
  const fail = (message: string): SqlError =>
    binder.ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, position);
  if (binder.scope.setCalls?.isIn(scalar) === true)
    throw fail('DEFAULT expression must not return a set');
  if (!DEFAULT_KINDS.has(expr.kind) || scalar.kind === 'column')
    throw fail(
      'can only specify a constant, non-aggregate function, or operator expression for DEFAULT',
    );
  if (someScalar(scalar, ({ kind }) => kind === 'column'))
    throw fail('DEFAULT expression must not contain column references');
  return scalar;
}

function domainCheckOf(ctx: BindContext, type: SqlType): ResolvedFunction | undefined {
  const checked = withDomainChecks(ctx, constant(withoutDomain(type), null), type);
  return checked.kind === 'call' ? checked.fn : undefined;
}

/** Makes a call of `jsonb_populate_record_valid` check the domains of the row as well. */
export function withRecordChecks(ctx: BindContext, call: CallScalar): Scalar {
  const type = must(call.fn.argTypes[0]);
  const check = domainCheckOf(ctx, type);
  const asksForNames = check?.asksForNames === true || containsObjectNames(type);
  const isValid = recordValidator(type, check?.impl);
  const impl: ScalarImpl = ([base = null, value = null], context) => isValid(base, value, context);
  return { ...call, fn: { ...check, ...call.fn, asksForNames, impl } };
}
