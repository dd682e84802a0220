/** Binds IS JSON and the SQL/JSON functions that build a value, including the two aggregates. */
import { must } from '../../../base/assert.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { resolveAggregate } from '../../functions/aggregates/aggregates.ts';
import type { ResolvedAggregate } from '../../functions/function-types.ts';
import { isJsonType, nullKey } from '../../functions/json/json-members.ts';
import type { MemberRules } from '../../functions/json/json-members.ts';
import type { FunctionCall, IsJson, JsonClauses } from '../../parser/ast/ast.ts';
import { isSqlJsonAggregate } from '../../parser/ast/json-calls.ts';
import { BOOL, JSONB, JSON_TYPE, TEXT, isUnknown } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { displayName, isStringCategory } from '../../types/type-registry.ts';
import { columnScalar } from '../bind-context.ts';
import type { BindContext } from '../bind-context.ts';
import { coerceExplicit, resolveUnknownAsText, tryCoerce } from '../expressions/coerce.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { withOidNames } from '../named-oids.ts';
import {
  bindInput,
  bindReturning,
  decoded,
  hasImmutableJson,
  parsedInput,
  recoded,
  sqlJsonCall,
  printable,
} from './json-formats.ts';
import type { JsonInput } from './json-formats.ts';

type Resolve = (types: readonly SqlType[]) => ResolvedAggregate;

export function bindIsJson(
  binder: ExprBinder,
  { operand, itemType, isUnique, negated }: IsJson,
): Scalar {
  const { ctx } = binder;
  const { scalar, position } = decoded(ctx, bindInput(binder, operand));
  if (!isJsonType(scalar.type) && !isStringCategory(scalar.type)) {
    const message = `cannot use type ${displayName(scalar.type)} in IS JSON predicate`;
    throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, position);
  }
  const test = sqlJsonCall('IS_JSON', { itemType, isUnique }, [scalar], {
    type: BOOL,
    isStrict: true,
  });
  return negated ? { kind: 'not', type: BOOL, operand: test } : test;
}

/** `bindAggregate` binds the call as an ordinary aggregate or window function. */
export function bindJsonConstructor(
  binder: ExprBinder,
  call: FunctionCall,
  bindAggregate: (resolve: Resolve) => Scalar,
): Scalar {
  const { ctx } = binder;
  const { name, json = {}, position } = call;
  const returning = bindReturning(ctx, json, true);
  const input = (): JsonInput => bindInput(binder, must(call.args[0]));
  if (name === 'json') return bindParse(ctx, input(), json);
  if (name === 'json_serialize') return bindSerialize(ctx, input(), returning ?? TEXT, position);
  if (name === 'json_scalar') {
    const value = printable(binder, input().scalar);
    return sqlJsonCall('JSON_SCALAR', {}, [value], {
      type: JSON_TYPE,
      isStrict: true,
      isImmutable: hasImmutableJson(value),
    });
  }
  const isObject = name.startsWith('json_object');
  const rulesFor = (types: readonly SqlType[]): MemberRules => ({
    isJsonb: (returning === undefined ? types : [returning]).some(
      (type) => type.name === 'jsonb' && type.domain === undefined,
    ),
    skipsNulls: json.onNull === undefined ? !isObject : json.onNull === 'absent',
    isUnique: json.isUnique === true,
  });
  const resolve: Resolve = (types) => {
    const { isJsonb, skipsNulls, isUnique } = rulesFor(types);
    const parts = [
      isJsonb ? 'jsonb' : 'json',
      isObject && 'object',
      'agg',
      isUnique && 'unique',
      skipsNulls && 'strict',
    ];
    const aggregate = resolveAggregate(
      parts.filter(Boolean).join('_'),
      types.map((type) => (isUnknown(type) ? TEXT : type)),
    );
    if (!isObject || isJsonb) return aggregate;
    const step: ResolvedAggregate['step'] = (state, args) => {
      if (args[0] === null) throw nullKey();
      return aggregate.step(state, args);
    };
    return { ...aggregate, step };
  };
  const ofValues = (): Scalar => {
    const args = call.args.map((arg, i) => {
      const value = resolveUnknownAsText(ctx, binder.placed(arg));
      return isObject && i % 2 === 0 ? withOidNames(value) : printable(binder, value);
    });
    const rules = rulesFor(args.map(({ type }) => type));
    const traits = {
      type: rules.isJsonb ? JSONB : JSON_TYPE,
      isImmutable: args.every(hasImmutableJson),
    };
    return sqlJsonCall(isObject ? 'JSON_OBJECT' : 'JSON_ARRAY', rules, args, traits);
  };
  const value = isSqlJsonAggregate(name)
    ? bindAggregate(resolve)
    : json.source === undefined
      ? ofValues()
      : bindArrayOfQuery(binder, call, resolve);
  return returning === undefined ? value : returnedAs(ctx, value, returning, position);
}

function returnedAs(ctx: BindContext, value: Scalar, type: SqlType, position: number): Scalar {
  const scalar =
    type.name === 'bytea' ? recoded('convert_to', returnedAs(ctx, value, TEXT, position)) : value;
  const coerced = tryCoerce(ctx, { scalar, position }, type, 'assignment');
  if (coerced !== undefined) return coerced;
  const message = `cannot cast type ${displayName(value.type)} to ${displayName(type)}`;
  throw ctx.error(SQLSTATE.CANNOT_COERCE, message, position);
}

function bindParse(ctx: BindContext, input: JsonInput, { isUnique }: JsonClauses): Scalar {
  const text = decoded(ctx, input);
  const { scalar, position } = text;
  if (isUnique !== true) return coerceExplicit(ctx, text, JSON_TYPE, position);
  if (isStringCategory(scalar.type))
    return sqlJsonCall('JSON', {}, [scalar], { type: JSON_TYPE, isStrict: true });
  throw ctx.error(
    SQLSTATE.DATATYPE_MISMATCH,
    'cannot use non-string types with WITH UNIQUE KEYS clause',
    position,
  );
}

function bindSerialize(
  ctx: BindContext,
  input: JsonInput,
  type: SqlType,
  position: number,
): Scalar {
  const value = parsedInput(ctx, input);
  if (type.name === 'bytea' || isStringCategory(type))
    return returnedAs(ctx, value, type, position);
  const message = `cannot use type ${displayName(type)} in RETURNING clause of JSON_SERIALIZE()`;
  throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, position, {
    hint: 'Try returning a string type or bytea.',
  });
}

function bindArrayOfQuery(
  { ctx, scope }: ExprBinder,
  { name, json, position }: FunctionCall,
  resolve: Resolve,
): Scalar {
  const { query, format } = must(json?.source);
  const {
    rel,
    columns: [only, other],
  } = ctx.bindQuery(query, scope);
  if (only === undefined || other !== undefined)
    throw ctx.error(SQLSTATE.SYNTAX_ERROR, 'subquery must return only one column', position);
  const scalar = columnScalar(only);
  const element =
    format === undefined ? withOidNames(scalar) : parsedInput(ctx, { scalar, position, format });
  const aggregate = resolve([element.type]);
  const column = ctx.newColumn(name, aggregate.resultType);
  const call = {
    column,
    aggregate,
    args: [element],
    filter: undefined,
    isDistinct: false,
    orderBy: [],
  };
  return {
    kind: 'subquery',
    mode: 'scalar',
    type: column.type,
    query: { kind: 'aggregate', input: rel, groupBy: [], calls: [call] },
    column: columnScalar(column),
    comparisons: [],
  };
}
