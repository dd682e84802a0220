/** Binds what all SQL/JSON functions share: inputs with FORMAT JSON, the RETURNING clause, and the internal calls. */
import { must } from '../../../base/assert.ts';
import type { CallScalar, Scalar } from '../../algebra/scalar.ts';
import { invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { isJsonType } from '../../functions/json/json-members.ts';
import { sqlJsonImpl } from '../../functions/json/sql-json-calls.ts';
import type { SqlJsonName, SqlJsonOptions } from '../../functions/json/sql-json-calls.ts';
import { resolveFunction } from '../../functions/scalar-functions.ts';
import type { Expr, JsonClauses, JsonFormat } from '../../parser/ast/ast.ts';
import { findCast } from '../../types/casts/casts.ts';
import { withOidNames } from '../named-oids.ts';
import { DEFAULT_FORMAT } from '../../types/format-context.ts';
import { toJsonFor } from '../../functions/json/json-encode.ts';
import { JSON_TYPE, TEXT, UNKNOWN } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { categoryOf, isStringCategory } from '../../types/type-registry.ts';
import type { BindContext } from '../bind-context.ts';
import { callOf } from '../calls/call-of.ts';
import { coerceExplicit, resolveUnknownAsText } from '../expressions/coerce.ts';
import type { Placed } from '../expressions/coerce.ts';
import type { ExprBinder } from '../expressions/expr-binder.ts';
import { bindTypeName } from '../expressions/rows.ts';

export interface JsonInput extends Placed {
  readonly format: JsonFormat | undefined;
}

export function sqlJsonCall<Name extends SqlJsonName>(
  name: Name,
  given: SqlJsonOptions<Name>,
  args: readonly Scalar[],
  {
    type,
    isStrict = false,
    isImmutable = true,
  }: { type: SqlType; isStrict?: boolean; isImmutable?: boolean },
): CallScalar {
  const argTypes = args.map((arg) => arg.type);
  const options = JSON.stringify(given);
  const impl = sqlJsonImpl(name, options, argTypes);
  const volatility = isImmutable ? 'immutable' : 'stable';
  return {
    kind: 'call',
    type,
    args,
    fn: {
      name,
      options,
      argTypes,
      resultType: type,
      isStrict,
      volatility,
      impl,
      builtInImpl: impl,
    },
  };
}

/** Checks that the JSON form of a value is the same in every session. */
export function hasImmutableJson({ type }: Scalar): boolean {
  return findCast(type, TEXT, 'explicit')?.isImmutable === true;
}

/** Checks whether the expression belongs to an index, a partition key or a generated column. */
export function isStoredValue({ scope }: ExprBinder): boolean {
  return /^index |generation/.test(scope.clause);
}

/** Prepares a value for its conversion to JSON. In a stored value, floats and bytes have the default output format. */
export function printable(binder: ExprBinder, value: Scalar): Scalar {
  if (!isStoredValue(binder) || !['float4', 'float8', 'bytea'].includes(value.type.name))
    return withOidNames(value);
  const write = toJsonFor(value.type);
  return callOf('fixed json', JSON_TYPE, [value], ([given = null]) => write(given, DEFAULT_FORMAT));
}

/** Converts between `bytea` and text in UTF-8. */
export function recoded(name: 'convert_from' | 'convert_to', value: Scalar): Scalar {
  const { impl, resultType } = must(resolveFunction(name, [value.type, UNKNOWN]));
  return callOf(`${name} utf8`, resultType, [value], ([given = null], ctx) =>
    impl([given, 'UTF8'], ctx),
  );
}

/** Binds an argument without applying its FORMAT JSON clause. */
export function bindInput(binder: ExprBinder, expr: Expr): JsonInput {
  const format = expr.kind === 'json format' ? expr : undefined;
  const placed = binder.placed(format?.operand ?? expr);
  return { scalar: resolveUnknownAsText(binder.ctx, placed), position: placed.position, format };
}

/** Decodes a `bytea` input, and returns any other input unchanged. */
export function decoded(ctx: BindContext, { scalar, position, format }: JsonInput): Placed {
  const encoding = format?.encoding;
  if (scalar.type.name === 'bytea') {
    if (encoding !== undefined && encoding !== 'UTF8')
      throw invalidParameterValue(`invalid source encoding name "${encoding}"`);
    return { scalar: recoded('convert_from', scalar), position };
  }
  if (encoding === undefined) return { scalar, position };
  const message = 'JSON ENCODING clause is only allowed for bytea input type';
  throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, must(format).position);
}

/** Parses a string or `bytea` input as json. An input of type json or jsonb is unchanged. */
export function parsedInput(ctx: BindContext, input: JsonInput): Scalar {
  const text = decoded(ctx, input);
  const { scalar, position } = text;
  if (isJsonType(scalar.type)) return scalar;
  if (isStringCategory(scalar.type)) return coerceExplicit(ctx, text, JSON_TYPE, position);
  const message = `cannot use non-string types with ${input.format === undefined ? 'implicit' : 'explicit'} FORMAT JSON clause`;
  throw ctx.error(SQLSTATE.DATATYPE_MISMATCH, message, input.format?.position ?? position);
}

/** Returns the type in RETURNING, after checking its format. */
export function bindReturning(
  ctx: BindContext,
  { returning, format }: JsonClauses,
  isConstructor: boolean,
): SqlType | undefined {
  if (returning === undefined) return undefined;
  const type = bindTypeName(ctx, returning);
  ctx.notes?.type(returning, type);
  if (categoryOf(type) === 'P' || type.name === 'unknown')
    throw ctx.refused(
      'returning pseudo-types is not supported in SQL/JSON functions',
      returning.position,
    );
  if (format === undefined) return type;
  const { encoding, position } = format;
  const isBytes = type.name === 'bytea';
  if (!isConstructor && !isBytes && !isJsonType(type) && !isStringCategory(type))
    throw ctx.refused('cannot use JSON format with non-string output types', position);
  if (encoding === undefined) return type;
  if (!isBytes) throw ctx.refused('cannot set JSON encoding for non-bytea output types', position);
  if (encoding === 'UTF8') return type;
  throw ctx.refused('unsupported JSON encoding', position, 'Only UTF8 JSON encoding is supported.');
}
