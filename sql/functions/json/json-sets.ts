/** Set-returning functions that produce one row per element or field of a json or jsonb value. */
import { listArray } from '../../types/arrays/array.ts';
import type { Datum } from '../../types/datum.ts';
import { jsonReaderFor } from '../../types/json/json-value.ts';
import type { JsonValue } from '../../types/json/json-value.ts';
import { JSONB, JSON_TYPE, TEXT, recordOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { SetEntry } from '../set-functions.ts';
import { invalid, kindNameOf } from './json-functions.ts';

/**
 * Returns the elements of an array. As in PostgreSQL, the error for a non-array is worded differently for json and
 * jsonb.
 */
function elementsOf(name: string, type: SqlType, value: JsonValue): Iterable<JsonValue> {
  const kind = kindNameOf(value);
  if (kind === 'array') return value.elements();
  throw invalid(
    type === JSONB
      ? `cannot extract elements from ${kind === 'object' ? 'an object' : 'a scalar'}`
      : `cannot call ${name} on a ${kind === 'object' ? 'non-array' : 'scalar'}`,
  );
}

function entriesOf(
  name: string,
  type: SqlType,
  value: JsonValue,
): Iterable<readonly [string, JsonValue]> {
  const kind = kindNameOf(value);
  if (kind === 'object') return value.entries();
  if (type === JSONB) throw invalid(`cannot call ${name} on a non-object`);
  const what = kind === 'array' ? 'an array as an object' : 'a scalar';
  throw invalid(`cannot deconstruct ${what}`);
}

function* namesOf(name: string, value: JsonValue): Iterable<string> {
  const kind = kindNameOf(value);
  if (kind !== 'object') {
    throw invalid(`cannot call ${name} on ${kind === 'array' ? 'an array' : 'a scalar'}`);
  }
  for (const [key] of value.entries()) yield key;
}

function setsOf(type: SqlType): readonly SetEntry[] {
  const read = jsonReaderFor(type);
  const shared = { argTypes: [type], volatility: 'immutable' } as const;
  const forms = [
    { suffix: '', result: type, show: (value: JsonValue): Datum => value.datum },
    { suffix: '_text', result: TEXT, show: (value: JsonValue): Datum => value.shown },
  ];
  return [
    ...forms.flatMap(({ suffix, result, show }): readonly SetEntry[] => {
      const elements = `${type.name}_array_elements${suffix}`;
      const each = `${type.name}_each${suffix}`;
      return [
        {
          ...shared,
          name: elements,
          resultType: result,
          columnName: 'value',
          *rows([value = null]) {
            for (const element of elementsOf(elements, type, read(value))) yield show(element);
          },
        },
        {
          ...shared,
          name: each,
          resultType: recordOf([
            { name: 'key', type: TEXT },
            { name: 'value', type: result },
          ]),
          *rows([value = null]) {
            for (const [key, member] of entriesOf(each, type, read(value))) {
              yield listArray([key, show(member)]);
            }
          },
        },
      ];
    }),
    {
      ...shared,
      name: `${type.name}_object_keys`,
      resultType: TEXT,
      rows: ([value = null]) => namesOf(`${type.name}_object_keys`, read(value)),
    },
  ];
}

export const JSON_SETS: readonly SetEntry[] = [...setsOf(JSON_TYPE), ...setsOf(JSONB)];
