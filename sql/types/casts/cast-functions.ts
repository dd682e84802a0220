/** Chooses the function of each built-in cast, which is applied to a non-null datum. */
import { SqlError } from '../../errors/sql-error.ts';
import { trimBlanks } from '../compare.ts';
import { listArray, mapArray } from '../arrays/array.ts';
import { decodeArray } from '../arrays/array-text.ts';
import type { ArrayValue, Datum } from '../datum.ts';
import type { ReadContext } from '../format-context.ts';
import { applyIntervalModifier } from '../intervals/interval-fields.ts';
import { parseInterval } from '../intervals/interval-parse.ts';
import { JsonbNode } from '../json/jsonb-node.ts';
import { parseJsonb } from '../json/jsonb-writer.ts';
import {
  NUMERIC,
  TEXT,
  UNKNOWN,
  elementOf,
  fieldsOf,
  isArrayType,
  withModifier,
} from '../sql-type.ts';
import { categoryOf, displayName, factsOf, delimiterOf } from '../type-registry.ts';
import type { SqlType } from '../sql-type.ts';
import { textDecoderFor, textEncoderFor } from '../text-format.ts';
import { truncateName } from '../modules/strings.ts';
import { must } from '../../../base/assert.ts';
import { moduleCast } from '../modules/all-modules.ts';
import type { ModuleCast } from '../modules/type-module.ts';
import { isSameLayout, migrateValue } from '../user-types.ts';
import { multirangeOf, spansOf } from '../ranges/range.ts';
import { NamedOid } from '../datum.ts';
import { conversion } from './conversions.ts';
import { castToMixed } from '../records/mixed-records.ts';

export type CastFunction = (value: Datum, ctx: ReadContext) => Datum;

export const IDENTITY: CastFunction = (value) => value;

/**
 * Returns the conversion function for a cast that is known to exist (see casts.ts). An explicit cast truncates strings
 * that are too long.
 */
export function castFunction(from: SqlType, to: SqlType, isExplicit: boolean): CastFunction {
  if (to.name === 'array' && isArrayType(from)) {
    return castElements(castFunction(elementOf(from), elementOf(to), isExplicit));
  }
  if (from.name === 'record' && to.name === 'record') return castFields(from, to, isExplicit);
  if (from.oid === to.oid) return modifierFunction(from, to, isExplicit);
  if (to.name === 'unknown') return IDENTITY;
  if (from.name === 'unknown') return readText(to, isExplicit);
  const listed = moduleCast(from, to);
  if (listed !== undefined) return listedCast(listed, to, isExplicit);
  if (isOid(from) && isOid(to)) return IDENTITY;
  if (categoryOf(to) === 'S') return toStringType(from, to, isExplicit);
  if (categoryOf(from) === 'S') {
    return to.name === 'interval' ? readIntervalText(to) : readText(to, isExplicit);
  }
  if (to.name === 'multirange') return (value) => multirangeOf(spansOf(from, value));
  if (from.name === 'jsonb' || to.name === 'jsonb') return jsonCast(from, to);
  if (to.name === 'bool') return (value) => value !== 0;
  return conversion(from, to);
}

function listedCast({ convert }: ModuleCast, to: SqlType, isExplicit: boolean): CastFunction {
  const fit = modifierFunction(withModifier(to, -1), to, isExplicit);
  return convert === undefined ? fit : (value, ctx) => fit(convert(value, to.modifier), ctx);
}

function castElements(cast: CastFunction): CastFunction {
  if (cast === IDENTITY) return IDENTITY;
  return (value, ctx) =>
    mapArray(value as ArrayValue, (element) => (element === null ? null : cast(element, ctx)));
}

function castFields(from: SqlType, to: SqlType, isExplicit: boolean): CastFunction {
  if (to.variants !== undefined) return castToMixed(from, to.variants);
  if (to.relation === undefined) return IDENTITY;
  if (from.oid === to.oid) {
    return isSameLayout(from, to) ? IDENTITY : (value) => migrateValue(value, from, to);
  }
  const casts = fieldsOf(to).map(({ type }, i) =>
    castFunction(must(fieldsOf(from)[i]).type, type, isExplicit),
  );
  return (value, ctx) =>
    listArray(
      (value as ArrayValue).elements.map((field, i) =>
        field === null ? null : must(casts[i])(field, ctx),
      ),
    );
}

function readText(to: SqlType, isExplicit: boolean): CastFunction {
  if (to.name === 'array') {
    const element = elementOf(to);
    const delimiter = delimiterOf(element);
    // The length of a domain is checked when its text is read, before an explicit cast could truncate the value.
    const read = castFunction(UNKNOWN, element, isExplicit && element.domain === undefined);
    return (value, ctx) => decodeArray(value as string, (part) => read(part, ctx), delimiter);
  }
  const decode = textDecoderFor(to, isExplicit);
  return (value, ctx) => decode(value as string, ctx);
}

/**
 * Casts a non-literal string to `interval`. The string is parsed before the type's field restriction (`interval day`)
 * is applied, so a number without a unit means seconds.
 */
function readIntervalText(to: SqlType): CastFunction {
  return (value, ctx) =>
    applyIntervalModifier(parseInterval(value as string, ctx.intervalStyle), to.modifier);
}

/** Returns the cast from a type to itself, which only applies the target's type modifier. */
function modifierFunction(from: SqlType, to: SqlType, isExplicit: boolean): CastFunction {
  if (to.modifier < 0 || to.modifier === from.modifier) return IDENTITY;
  const { modifier } = factsOf(to);
  return modifier === undefined
    ? IDENTITY
    : (value) => modifier.fit(value, to.modifier, isExplicit);
}

function toStringType(from: SqlType, to: SqlType, isExplicit: boolean): CastFunction {
  const text = textOf(from, to);
  if (to.name === 'name') return (value, ctx) => truncateName(text(value, ctx) as string);
  const fit = modifierFunction(UNKNOWN, to, isExplicit);
  return fit === IDENTITY ? text : (value, ctx) => fit(text(value, ctx), ctx);
}

function textOf(from: SqlType, to: SqlType): CastFunction {
  if (from.name === 'bpchar') return (value) => trimBlanks(value as string);
  if (categoryOf(from) === 'S') return IDENTITY;
  if (from.name === 'bool' && to.name !== 'name')
    return (value) => (value === true ? 'true' : 'false');
  // A type's own cast to text, such as that of inet, also applies to citext.
  const toText = to.name === 'citext' ? moduleCast(from, TEXT) : undefined;
  if (toText !== undefined) return listedCast(toText, TEXT, true);
  if (from.name === 'reg') {
    return (value, ctx) =>
      value instanceof NamedOid ? value.name : ctx.objectNames.nameOf(from.oid, value as number);
  }
  return textEncoderFor(from);
}

/**
 * Casts between `json` and `jsonb` through their text. A `jsonb` boolean or number can also be cast to the matching SQL
 * type, and a JSON null then becomes NULL.
 */
function jsonCast(from: SqlType, to: SqlType): CastFunction {
  if (from.name === 'json') return (value) => parseJsonb(value as string);
  if (to.name === 'json') return textEncoderFor(from);
  const convert = to.name === 'bool' ? undefined : castFunction(NUMERIC, to, true);
  return (value, ctx) => {
    const node = JsonbNode.of(value);
    if (node.kind === 'null') return null;
    const isBool = node.kind === 'true' || node.kind === 'false';
    if (convert === undefined && isBool) return node.kind === 'true';
    if (convert !== undefined && node.kind === 'number') return convert(node.decimal, ctx);
    const kind = isBool ? 'boolean' : node.kind === 'number' ? 'numeric' : node.kind;
    const message = `cannot cast jsonb ${kind} to type ${displayName(to)}`;
    throw new SqlError('22023', message);
  };
}

function isOid({ name }: SqlType): boolean {
  return name === 'oid' || name === 'reg';
}
