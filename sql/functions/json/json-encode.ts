/**
 * Converts SQL values of any type to JSON by PostgreSQL's rules. Numbers and booleans become JSON numbers and booleans.
 * Dates and timestamps become ISO 8601 strings. Arrays become arrays, rows become objects, and json is unchanged. Any
 * other value becomes a string of its text form.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type { FormatContext } from '../../types/format-context.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import type { JsonbEntry, JsonbWriter, WriteJsonb } from '../../types/json/jsonb-writer.ts';
import { writeJson } from '../../types/json/jsonb-writer.ts';
import { JSON_TYPE, elementOf, fieldsOf, isArrayType } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { textEncoderFor } from '../../types/text-format.ts';
import { moduleCast } from '../../types/modules/all-modules.ts';
import { byVariant } from '../../types/records/mixed-records.ts';

type Category = 'boolean' | 'number' | 'time' | 'json' | 'jsonb' | 'array' | 'record' | 'text';

/** Converts a datum to JSON text. SQL NULL becomes JSON `null`. */
export type ToJson = (datum: Datum, ctx: FormatContext) => string;
export type ToJsonb = (datum: Datum, ctx: FormatContext) => WriteJsonb;

function categoryOf(type: SqlType): Category {
  if (isArrayType(type)) return 'array';
  if (moduleCast(type, JSON_TYPE) !== undefined) return 'json';
  switch (type.name) {
    case 'bool':
      return 'boolean';
    case 'int2':
    case 'int4':
    case 'int8':
    case 'float4':
    case 'float8':
    case 'numeric':
      return 'number';
    case 'date':
    case 'timestamp':
    case 'timestamptz':
      return 'time';
    case 'json':
    case 'jsonb':
    case 'record':
      return type.name;
    default:
      return 'text';
  }
}

const JSON_NUMBER = /^-?\d/;
const ESCAPED = /["\\\x00-\x1f\ud800-\udfff]/;

/** Equals `JSON.stringify`, which takes longer to start than to quote a short text. */
export function jsonString(text: string): string {
  return ESCAPED.test(text) ? JSON.stringify(text) : `"${text}"`;
}

/** Returns a function that formats a scalar as text, without JSON quoting. */
function scalarTextOf(type: SqlType, category: Category): ToJson {
  if (category === 'boolean') return (datum) => (datum === true ? 'true' : 'false');
  const encode = textEncoderFor(type);
  if (category !== 'time') return encode;
  return (datum, ctx) =>
    isoText(encode(datum, ctx.dateStyle === 'ISO' ? ctx : { ...ctx, dateStyle: 'ISO' }));
}

/** Returns a function that gives the JSON text of a value whose type is json or jsonb, or has a cast to json. */
function jsonTextOf(type: SqlType): ToJson {
  const convert = moduleCast(type, JSON_TYPE)?.convert;
  if (convert === undefined) return textEncoderFor(type);
  return (datum) => convert(datum, -1) as string;
}

/** Converts ISO-style timestamp output to ISO 8601: a `T` precedes the time, and the zone offset includes minutes. */
export function isoText(text: string): string {
  if (!text.includes(':')) return text;
  if (text.endsWith(' BC')) return `${isoText(text.slice(0, -' BC'.length))} BC`;
  const sign = text.charAt(text.length - '+00'.length);
  const whole = text.replace(' ', 'T');
  return sign === '+' || sign === '-' ? `${whole}:00` : whole;
}

/**
 * Returns the JSON converter for a type. `between` separates the top-level members of an array or row. Nested members
 * are always separated by a comma.
 */
export function toJsonFor(type: SqlType, between = ','): ToJson {
  const category = categoryOf(type);
  const orNull =
    (write: ToJson): ToJson =>
    (datum, ctx) =>
      datum === null ? 'null' : write(datum, ctx);
  switch (category) {
    case 'json':
    case 'jsonb':
      return orNull(jsonTextOf(type));
    case 'array': {
      const write = toJsonFor(elementOf(type));
      return orNull((datum, ctx) => {
        const array = datum as ArrayValue;
        return (
          nested(
            array,
            (element) => write(element, ctx),
            (members, depth) => {
              return `[${members.join(depth === 0 ? between : ',')}]`;
            },
          ) ?? '[]'
        );
      });
    }
    case 'record': {
      if (type.variants !== undefined)
        return orNull(byVariant(type.variants, (each) => toJsonFor(each, between)));
      const fields = fieldsOf(type).map(({ name, type: of }) => {
        return { name: JSON.stringify(name), write: toJsonFor(of) };
      });
      return orNull((datum, ctx) => {
        const { elements } = datum as ArrayValue;
        const members = fields.map(({ name, write }, i) => {
          return `${name}:${write(elements[i] ?? null, ctx)}`;
        });
        return `{${members.join(between)}}`;
      });
    }
    default: {
      const words = scalarTextOf(type, category);
      if (category === 'boolean') return orNull(words);
      return orNull((datum, ctx) => {
        const text = words(datum, ctx);
        return category === 'number' && JSON_NUMBER.test(text) ? text : jsonString(text);
      });
    }
  }
}

export function toJsonbFor(type: SqlType): ToJsonb {
  const category = categoryOf(type);
  const orNull =
    (write: ToJsonb): ToJsonb =>
    (datum, ctx) =>
      datum === null ? (out) => out.scalar('null') : write(datum, ctx);
  switch (category) {
    case 'json': {
      const textOf = jsonTextOf(type);
      return orNull((datum, ctx) => writeJson(textOf(datum, ctx)));
    }
    case 'jsonb':
      return orNull((datum) => {
        const node = JsonbNode.of(datum);
        return (out) => out.copy(node);
      });
    case 'array': {
      const write = toJsonbFor(elementOf(type));
      return orNull((datum, ctx) => {
        const members =
          (of: readonly WriteJsonb[]): WriteJsonb =>
          (out) =>
            out.array(of);
        return (
          nested(datum as ArrayValue, (element) => write(element, ctx), members) ?? members([])
        );
      });
    }
    case 'record': {
      if (type.variants !== undefined) return orNull(byVariant(type.variants, toJsonbFor));
      const fields = fieldsOf(type).map(({ name, type: of }) => ({ name, write: toJsonbFor(of) }));
      return orNull((datum, ctx) => {
        const { elements } = datum as ArrayValue;
        const entries = fields.map(({ name, write }, i): JsonbEntry => {
          return [name, write(elements[i] ?? null, ctx)];
        });
        return (out) => out.object(entries);
      });
    }
    default: {
      const words = scalarTextOf(type, category);
      return orNull((datum, ctx) => {
        const text = words(datum, ctx);
        return (out) => writeScalarText(out, category, text);
      });
    }
  }
}

function writeScalarText(out: JsonbWriter, category: Category, text: string): number {
  if (category === 'boolean') return out.scalar(text === 'true' ? 'true' : 'false');
  return category === 'number' && JSON_NUMBER.test(text) ? out.number(text) : out.string(text);
}

/** Returns a function that converts a value to an object key. That function throws if the type is not scalar. */
export function toKeyFor(type: SqlType): ToJson {
  const category = categoryOf(type);
  switch (category) {
    case 'json':
    case 'jsonb':
    case 'array':
    case 'record':
      return () => {
        const message = 'key value must be scalar, not array, composite, or json';
        throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
      };
    default:
      return scalarTextOf(type, category);
  }
}

/** Folds a multidimensional array into nested lists, one level per dimension. Returns undefined for an empty array. */
function nested<T>(
  { lengths, elements }: ArrayValue,
  element: (datum: Datum) => T,
  join: (members: readonly T[], depth: number) => T,
): T | undefined {
  if (lengths.length === 1) return join(elements.map(element), 0);
  let at = 0;
  const level = (depth: number): T => {
    if (depth === lengths.length) return element(elements[at++] ?? null);
    return join(
      Array.from({ length: lengths[depth] ?? 0 }, () => level(depth + 1)),
      depth,
    );
  };
  return lengths.length === 0 ? undefined : level(0);
}
