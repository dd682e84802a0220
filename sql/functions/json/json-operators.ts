/**
 * The json and jsonb operators other than comparisons. Their implementations also back the equivalent named functions.
 */
import type { ArrayValue, Value } from '../../types/datum.ts';
import { jsonReaderFor } from '../../types/json/json-value.ts';
import type { JsonValue } from '../../types/json/json-document.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import { BOOL, INT4, JSONB, JSONPATH, JSON_TYPE, TEXT } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { TEXT_ARRAY } from '../text/text-lists.ts';
import { concatenateJsonb, withoutKey, withoutKeys, withoutIndex } from './jsonb-change.ts';
import { containsJsonb } from './jsonb-containment.ts';
import { deletePath } from './jsonb-set.ts';
import { follow, pathOf } from './json-path.ts';
import { PATH_EXISTS, PATH_MATCHES } from './path-functions.ts';
import { countNodes } from './step-counter.ts';
import type { InfixOperator } from '../operators/operator-entry.ts';
import { infix } from '../operators/operator-entry.ts';

/** Looks up an array element for `->`. As in PostgreSQL, a jsonb scalar acts as an array of one element. */
function elementOf(value: JsonValue, place: number): JsonValue | undefined {
  const isScalar = value instanceof JsonbNode && !value.isContainer;
  return isScalar && (place === 0 || place === -1) ? value : value.findElement(place);
}

function accessors(type: SqlType): readonly InfixOperator[] {
  const read = jsonReaderFor(type);
  const accessor = <By extends Value>(
    symbol: string,
    by: SqlType<By>,
    find: (value: JsonValue, by: By) => JsonValue | undefined,
  ): InfixOperator[] => [
    infix(symbol, [type, by, type], (value, key) => find(read(value), key)?.datum ?? null),
    infix(`${symbol}>`, [type, by, TEXT], (value, key) => find(read(value), key)?.shown ?? null),
  ];
  return [
    ...accessor('->', TEXT, (value, key) => value.find(key)),
    ...accessor('->', INT4, elementOf),
    ...accessor('#>', TEXT_ARRAY, (value, path) => follow(value, path.elements)),
  ];
}

/**
 * Implements `?`. Returns true if `key` is a key of the object, a string element of the array, or equal to the string
 * scalar.
 */
export function hasKey(node: JsonbNode, key: string): boolean {
  if (node.kind === 'object') return node.indexOfKey(key) >= 0;
  if (node.kind === 'string') return node.text === key;
  if (node.kind !== 'array') return false;
  for (const each of node.elements()) if (each.kind === 'string' && each.text === key) return true;
  return false;
}

/** Builds `?|` or `?&`. NULLs in the array of keys are ignored. */
function hasKeys(
  quantifier: 'some' | 'every',
): (value: Uint8Array, keys: ArrayValue<string | null>) => boolean {
  return (value, keys) => {
    const node = JsonbNode.of(value);
    const names = keys.elements.filter((key) => key !== null);
    if (node.kind !== 'array') return names[quantifier]((key) => hasKey(node, key));
    countNodes(names.length);
    const missing = new Set(names);
    for (const each of node.elements()) if (each.kind === 'string') missing.delete(each.text);
    return names[quantifier]((key) => !missing.has(key));
  };
}

const ofNodes =
  <T>(impl: (left: JsonbNode, right: JsonbNode) => T) =>
  (left: Uint8Array, right: Uint8Array): T =>
    impl(JsonbNode.of(left), JsonbNode.of(right));

export const JSON_OPERATORS: readonly InfixOperator[] = [
  ...accessors(JSON_TYPE),
  ...accessors(JSONB),
  infix('@>', [JSONB, JSONB, BOOL], ofNodes(containsJsonb)),
  infix(
    '<@',
    [JSONB, JSONB, BOOL],
    ofNodes((part, whole) => containsJsonb(whole, part)),
  ),
  infix('@?', [JSONB, JSONPATH, BOOL], PATH_EXISTS),
  infix('@@', [JSONB, JSONPATH, BOOL], PATH_MATCHES),
  infix('?', [JSONB, TEXT, BOOL], (value, key) => hasKey(JsonbNode.of(value), key)),
  infix('?|', [JSONB, TEXT_ARRAY, BOOL], hasKeys('some')),
  infix('?&', [JSONB, TEXT_ARRAY, BOOL], hasKeys('every')),
  infix('||', [JSONB, JSONB, JSONB], ofNodes(concatenateJsonb)),
  infix('-', [JSONB, TEXT, JSONB], (value, key) => {
    return withoutKey(JsonbNode.of(value), key);
  }),
  infix('-', [JSONB, INT4, JSONB], (value, place) => {
    return withoutIndex(JsonbNode.of(value), place);
  }),
  infix('-', [JSONB, TEXT_ARRAY, JSONB], (value, keys) => {
    return withoutKeys(JsonbNode.of(value), pathOf(keys));
  }),
  infix('#-', [JSONB, TEXT_ARRAY, JSONB], (value, path) => {
    return deletePath(JsonbNode.of(value), pathOf(path));
  }),
];
