/**
 * `json_to_record`, `json_populate_record` and their set and jsonb variants, which convert JSON objects to rows. The
 * columns come from a column definition list or from a base row. Keys that match no column are ignored. A column
 * without a key keeps its value in the base row.
 */
import { notSupported, SqlError, invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { countElements, listArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type { ReadContext } from '../../types/format-context.ts';
import type { JsonValue } from '../../types/json/json-document.ts';
import { jsonReaderFor } from '../../types/json/json-value.ts';
import {
  JSONB,
  JSON_TYPE,
  RECORD,
  elementOf,
  fieldsOf,
  isArrayType,
  BOOL,
} from '../../types/sql-type.ts';
import { formatJsonb } from '../../types/json/jsonb-text.ts';
import type { ScalarImpl } from '../function-types.ts';
import type { EvalContext } from '../eval-context.ts';
import { isDataError } from './path-values.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { decodeText } from '../../types/text-format.ts';
import { kindNameOf } from './json-functions.ts';
import { countNodes } from './step-counter.ts';
import type { SetEntry, FunctionEntry } from '../function-entry.ts';
import { recordSetEntry, typedEntry } from '../function-entry.ts';

/**
 * Converts a JSON value to a column's type. For a composite column, `base` supplies the fields that the object lacks.
 */
type Convert = (value: JsonValue, ctx: ReadContext, base?: Datum) => Datum;

/** Returns the converter for a column type. `name` is the object key, for error messages. */
function converterFor(type: SqlType, name: string): Convert {
  if (isArrayType(type)) {
    const read = scalarReader(elementOf(type));
    return (value, ctx) => {
      if (value.kind === 'null') return null;
      // A JSON string is parsed as an array literal.
      if (value.kind === 'string') return decodeText(type, value.shown ?? '', ctx);
      return new ArrayReader(name, (element) => read(element, ctx)).read(value);
    };
  }
  return scalarReader(type);
}

/** Converts the result of an SQL/JSON query function. With `isUnquoted`, the type's input function reads every item. */
export function itemConverter(
  type: SqlType,
  isUnquoted: boolean,
): (item: JsonbNode, ctx: ReadContext) => Datum {
  if (isUnquoted) return (item, ctx) => decodeText(type, item.shown ?? 'null', ctx);
  if (type.name === 'jsonb') return (item) => item.datum;
  if (isArrayType(type)) {
    const read = scalarReader(elementOf(type));
    return (item, ctx) => new ArrayReader(undefined, (element) => read(element, ctx)).read(item);
  }
  if (type.name !== 'record') return (item, ctx) => decodeText(type, formatJsonb(item), ctx);
  const read = rowReader(type);
  return (item, ctx) => read(mustBeObject(item), ctx);
}

function scalarReader(type: SqlType): Convert {
  if (type.name === 'record') {
    const read = rowReader(type);
    return (value, ctx, base = null) => {
      if (value.kind === 'null') return null;
      if (value.kind === 'string') return decodeText(type, value.shown ?? '', ctx);
      return read(mustBeObject(value), ctx, base as ArrayValue | null);
    };
  }
  const keepsQuotes = type.name === 'json' || type.name === 'jsonb';
  return (value, ctx) => {
    if (value.shown === null) return null;
    const isQuoted = keepsQuotes && value.kind === 'string';
    return decodeText(type, isQuoted ? JSON.stringify(value.shown) : value.shown, ctx);
  };
}

/**
 * Converts nested JSON arrays to a multidimensional SQL array. The depth of the first non-array element sets the number
 * of dimensions.
 */
class ArrayReader {
  readonly #name: string | undefined;
  readonly #element: (value: JsonValue) => Datum;
  readonly #lengths: number[] = [];
  readonly #elements: Datum[] = [];
  #dimensions: number | undefined;

  constructor(name: string | undefined, element: (value: JsonValue) => Datum) {
    this.#name = name;
    this.#element = element;
  }

  read(value: JsonValue): Datum {
    this.#level(value, []);
    if (this.#elements.length === 0) return listArray([]);
    const lowerBounds = this.#lengths.map(() => 1);
    countElements(this.#lengths, lowerBounds);
    return { lengths: this.#lengths, lowerBounds, elements: this.#elements };
  }

  #level(value: JsonValue, path: readonly number[]): void {
    const depth = path.length;
    if (value.kind !== 'array') throw this.#noArray(path);
    let count = 0;
    for (const member of value.elements()) {
      countNodes(1);
      const isLeaf = this.#dimensions === undefined && member.kind !== 'array';
      if (isLeaf) this.#dimensions = depth + 1;
      if (this.#dimensions === depth + 1) this.#elements.push(this.#element(member));
      else this.#level(member, [...path, count]);
      count++;
    }
    this.#lengths[depth] ??= count;
    if (this.#lengths[depth] === count) return;
    throw new SqlError(SQLSTATE.INVALID_TEXT_REPRESENTATION, 'malformed JSON array', {
      detail: 'Multidimensional arrays must have sub-arrays with matching dimensions.',
    });
  }

  #noArray(path: readonly number[]): SqlError {
    const element =
      path.length === 0 ? 'value' : `array element ${path.map((i) => `[${i}]`).join('')}`;
    return new SqlError(SQLSTATE.INVALID_TEXT_REPRESENTATION, 'expected JSON array', {
      hint: this.#name && `See the ${element} of key "${this.#name}".`,
    });
  }
}

type ReadRow = (value: JsonValue, ctx: ReadContext, base?: ArrayValue | null) => Datum;

function rowReader(type: SqlType): ReadRow {
  const fields = fieldsOf(type).map((field) => ({
    name: field.name,
    convert: converterFor(field.type, field.name),
  }));
  return (value, ctx, base) =>
    listArray(
      fields.map(({ name, convert }, i) => {
        const member = value.find(name);
        const had = base?.elements[i] ?? null;
        return member === undefined ? had : convert(member, ctx, had);
      }),
    );
}

function mustBeObject(value: JsonValue): JsonValue {
  const kind = kindNameOf(value);
  if (kind === 'object') return value;
  throw invalidParameterValue(
    `cannot call populate_composite on ${kind === 'array' ? 'an array' : 'a scalar'}`,
  );
}

function withoutDefinitions(name: string): never {
  throw notSupported(
    `could not determine row type for result of ${name}`,
    'Provide a non-null record argument, or call the function in the FROM clause using a column definition list.',
  );
}

/**
 * Builds the record functions for json or jsonb. `oneRow` converts an object, and `manyRows` converts an array of
 * objects.
 */
function recordsOf(type: SqlType): readonly SetEntry[] {
  const read = jsonReaderFor(type);
  const oneRow = (row: SqlType) => {
    const toRow = rowReader(row);
    return (value: Datum, ctx: ReadContext, base: ArrayValue | null): readonly Datum[] => {
      if (value === null) return [base];
      return [toRow(mustBeObject(read(value)), ctx, base)];
    };
  };
  const manyRows = (row: SqlType, name: string) => {
    const toRow = rowReader(row);
    return function* (value: Datum, ctx: ReadContext, base: ArrayValue | null): Iterable<Datum> {
      if (value === null) return;
      const array = read(value);
      const kind = kindNameOf(array);
      if (kind !== 'array') {
        const plain = kind === 'object' ? 'an object' : 'a scalar';
        throw invalidParameterValue(
          `cannot call ${name} on ${type === JSONB ? 'a non-array' : plain}`,
        );
      }
      for (const element of array.elements()) {
        if (element.kind !== 'object') {
          throw invalidParameterValue(`argument of ${name} must be an array of objects`);
        }
        yield toRow(element, ctx, base);
      }
    };
  };
  const options = { volatility: 'stable', isStrict: false } as const;
  const kinds = [
    { suffix: '', rowsOf: oneRow },
    { suffix: 'set', rowsOf: manyRows },
  ];
  return kinds.flatMap(({ suffix, rowsOf }): SetEntry[] => {
    const [to, populate] = ['to', 'populate'].map((verb) => `${type.name}_${verb}_record${suffix}`);
    const [toName = '', populateName = ''] = [to, populate];
    return [
      recordSetEntry(
        toName,
        [type],
        RECORD,
        {
          of: (row) => {
            const rows = rowsOf(row, toName);
            return (value, ctx) => rows(value, ctx, null);
          },
          refuse: () => withoutDefinitions(toName),
        },
        options,
      ),
      recordSetEntry(
        populateName,
        ['anyelement', type],
        'anyelement',
        {
          of: (row) => {
            if (row.name !== 'record') throw noRow(populateName);
            const rows = rowsOf(row, populateName);
            return (base, value, ctx) => rows(value, ctx, base as ArrayValue | null);
          },
          refuse: () => withoutDefinitions(populateName),
        },
        options,
      ),
    ];
  });
}

function noRow(name: string): SqlError {
  const message = `first argument of ${name} must be a row type`;
  return new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
}

/**
 * Returns true for `json_populate_record` and `jsonb_populate_record`. They are scalar functions, but are listed as set
 * functions because FROM can give them a column definition list.
 */
export function isPopulateRecord(name: string): boolean {
  return name === 'json_populate_record' || name === 'jsonb_populate_record';
}

export const JSON_RECORDS: readonly SetEntry[] = [...recordsOf(JSON_TYPE), ...recordsOf(JSONB)];

/** Implements `jsonb_populate_record_valid`. `check` throws if a row violates a domain. */
export function recordValidator(
  type: SqlType,
  check?: ScalarImpl,
): (base: Datum, value: Datum, ctx: EvalContext) => boolean {
  if (type.name !== 'record') throw noRow('jsonb_populate_record');
  const read = rowReader(type);
  return (base, value, ctx) => {
    if (value === null) return true;
    try {
      const row = read(mustBeObject(JsonbNode.of(value)), ctx, base as ArrayValue | null);
      check?.([row], ctx);
      return true;
    } catch (error) {
      if (isDataError(error)) return false;
      throw error;
    }
  };
}

export const RECORD_VALIDITY: FunctionEntry = typedEntry(
  'jsonb_populate_record_valid',
  ['anyelement', JSONB],
  BOOL,
  ([type]) => recordValidator(type),
  { volatility: 'stable', isStrict: false },
);
