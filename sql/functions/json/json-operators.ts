/**
 * The json and jsonb operators other than comparisons. Their implementations also back the equivalent named functions.
 */
import type { Datum } from '../../types/datum.ts';
import { jsonReaderFor } from '../../types/json/json-value.ts';
import type { JsonValue } from '../../types/json/json-value.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import { BOOL, INT4, JSONB, JSONPATH, JSON_TYPE, TEXT } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { BinaryImpl } from '../function-types.ts';
import { TEXT_ARRAY } from '../text/text-lists.ts';
import { concatenateJsonb, withoutKey, withoutKeys, withoutIndex } from './jsonb-change.ts';
import { containsJsonb } from './jsonb-containment.ts';
import { deletePath } from './jsonb-set.ts';
import { follow, pathOf, stepsOf } from './json-path.ts';
import { PATH_EXISTS, PATH_MATCHES } from './path-functions.ts';
import { countNodes } from './step-counter.ts';

interface JsonOperator {
  readonly symbol: string;
  readonly types: readonly [SqlType, SqlType, SqlType];
  readonly implFor: () => BinaryImpl;
}

function operator(
  symbol: string,
  types: readonly [SqlType, SqlType, SqlType],
  impl: BinaryImpl,
): JsonOperator {
  return { symbol, types, implFor: () => impl };
}

/** Looks up an array element for `->`. As in PostgreSQL, a jsonb scalar acts as an array of one element. */
function elementOf(value: JsonValue, place: number): JsonValue | undefined {
  const isScalar = value instanceof JsonbNode && !value.isContainer;
  return isScalar && (place === 0 || place === -1) ? value : value.findElement(place);
}

type Find = (value: JsonValue, by: Datum) => JsonValue | undefined;

const FINDERS: readonly (readonly [string, SqlType, Find])[] = [
  ['->', TEXT, (value, key) => value.find(key as string)],
  ['->', INT4, (value, place) => elementOf(value, place as number)],
  ['#>', TEXT_ARRAY, (value, path) => follow(value, stepsOf(path))],
];

function accessors(type: SqlType): readonly JsonOperator[] {
  const read = jsonReaderFor(type);
  return FINDERS.flatMap(([symbol, by, find]) => [
    operator(symbol, [type, by, type], (value, key) => find(read(value), key)?.datum ?? null),
    operator(`${symbol}>`, [type, by, TEXT], (value, key) => find(read(value), key)?.shown ?? null),
  ]);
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
function hasKeys(quantifier: 'some' | 'every'): BinaryImpl {
  return (value, keys) => {
    const node = JsonbNode.of(value);
    const names = stepsOf(keys).filter((key) => key !== null);
    if (node.kind !== 'array') return names[quantifier]((key) => hasKey(node, key));
    countNodes(names.length);
    const missing = new Set(names);
    for (const each of node.elements()) if (each.kind === 'string') missing.delete(each.text);
    return names[quantifier]((key) => !missing.has(key));
  };
}

const ofNodes =
  (impl: (left: JsonbNode, right: JsonbNode) => Datum): BinaryImpl =>
  (left, right) =>
    impl(JsonbNode.of(left), JsonbNode.of(right));

export const JSON_OPERATORS: readonly JsonOperator[] = [
  ...accessors(JSON_TYPE),
  ...accessors(JSONB),
  operator('@>', [JSONB, JSONB, BOOL], ofNodes(containsJsonb)),
  operator(
    '<@',
    [JSONB, JSONB, BOOL],
    ofNodes((part, whole) => containsJsonb(whole, part)),
  ),
  operator('@?', [JSONB, JSONPATH, BOOL], PATH_EXISTS),
  operator('@@', [JSONB, JSONPATH, BOOL], PATH_MATCHES),
  operator('?', [JSONB, TEXT, BOOL], (value, key) => hasKey(JsonbNode.of(value), key as string)),
  operator('?|', [JSONB, TEXT_ARRAY, BOOL], hasKeys('some')),
  operator('?&', [JSONB, TEXT_ARRAY, BOOL], hasKeys('every')),
  operator('||', [JSONB, JSONB, JSONB], ofNodes(concatenateJsonb)),
  operator('-', [JSONB, TEXT, JSONB], (value, key) => {
    return withoutKey(JsonbNode.of(value), key as string);
  }),
  operator('-', [JSONB, INT4, JSONB], (value, place) => {
    return withoutIndex(JsonbNode.of(value), place as number);
  }),
  operator('-', [JSONB, TEXT_ARRAY, JSONB], (value, keys) => {
    return withoutKeys(JsonbNode.of(value), pathOf(keys));
  }),
  operator('#-', [JSONB, TEXT_ARRAY, JSONB], (value, path) => {
    return deletePath(JsonbNode.of(value), pathOf(path));
  }),
];
