/** Set-returning functions that produce one row per element or field of a json or jsonb value. */
import { listArray } from '../../types/arrays/array.ts';
import type { Value } from '../../types/datum.ts';
import { jsonReaderFor } from '../../types/json/json-value.ts';
import type { JsonValue } from '../../types/json/json-document.ts';
import { JSONB, JSON_TYPE, TEXT, recordOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { kindNameOf } from './json-functions.ts';
import type { SetEntry } from '../function-entry.ts';
import { setEntry } from '../function-entry.ts';
import { invalidParameterValue } from '../../errors/sql-error.ts';

/**
 * Returns the elements of an array. As in PostgreSQL, the error for a non-array is worded differently for json and
 * jsonb.
 */
function elementsOf(name: string, type: SqlType, value: JsonValue): Iterable<JsonValue> {
  const kind = kindNameOf(value);
  if (kind === 'array') return value.elements();
  throw invalidParameterValue(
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
  if (type === JSONB) throw invalidParameterValue(`cannot call ${name} on a non-object`);
  const what = kind === 'array' ? 'an array as an object' : 'a scalar';
  throw invalidParameterValue(`cannot deconstruct ${what}`);
}

function* namesOf(name: string, value: JsonValue): Iterable<string> {
  const kind = kindNameOf(value);
  if (kind !== 'object') {
    throw invalidParameterValue(
      `cannot call ${name} on ${kind === 'array' ? 'an array' : 'a scalar'}`,
    );
  }
  for (const [key] of value.entries()) yield key;
}

function setsOf(type: SqlType): readonly SetEntry[] {
  const read = jsonReaderFor(type);
  const members = <T extends Value>(
    suffix: string,
    result: SqlType<T>,
    show: (value: JsonValue) => T | null,
  ): SetEntry[] => {
    const elements = `${type.name}_array_elements${suffix}`;
    const each = `${type.name}_each${suffix}`;
    const pair = recordOf([
      { name: 'key', type: TEXT },
      { name: 'value', type: result },
    ]);
    return [
      setEntry(
        elements,
        [type],
        result,
        function* (value) {
          for (const element of elementsOf(elements, type, read(value))) yield show(element);
        },
        { columnName: 'value' },
      ),
      setEntry(each, [type], pair, function* (value) {
        for (const [key, member] of entriesOf(each, type, read(value)))
          yield listArray([key, show(member)]);
      }),
    ];
  };
  const keys = `${type.name}_object_keys`;
  return [
    ...members('', type, (value) => value.datum),
    ...members('_text', TEXT, (value) => value.shown),
    setEntry(keys, [type], TEXT, (value) => namesOf(keys, read(value))),
  ];
}

export const JSON_SETS: readonly SetEntry[] = [...setsOf(JSON_TYPE), ...setsOf(JSONB)];
