/** Operators and functions of the extension hstore. */
import { must } from '../../../src/base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { EMPTY_ARRAY, listArray, mapArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { parseJsonb } from '../../types/json/jsonb-writer.ts';
import {
  HSTORE,
  hstoreAsJson,
  hstoreOf,
  hstoreOfArray,
  pairOf,
  pairsOfHstore,
} from '../../types/modules/hstore.ts';
import type { Pair } from '../../types/modules/hstore.ts';
import { BOOL, JSONB, JSON_TYPE, RECORD, TEXT, fieldsOf, recordOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { decodeText, encodeText } from '../../types/text-format.ts';
import { entry, typedEntry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { BinaryImpl } from '../function-types.ts';
import type { SetEntry } from '../set-functions.ts';
import { TEXT_ARRAY } from '../text/text-lists.ts';
import { infix } from './function-group.ts';
import type { FunctionGroup } from './function-group.ts';
import { unmixed } from '../../types/records/mixed-records.ts';

type Given = Datum | undefined;

const mapOf = (store: Given): ReadonlyMap<Given, string | null> => new Map(pairsOfHstore(store));
const valueAt = (store: Given, key: Given): Datum => mapOf(store).get(key) ?? null;
const keysOf = (store: Given): Datum[] => pairsOfHstore(store).map(([key]) => key);
const valuesOf = (store: Given): Datum[] => pairsOfHstore(store).map(([, value]) => value);
const asArray = (store: Given): Datum => listArray(pairsOfHstore(store).flat());

function listed(keys: Given): Datum[] {
  return (keys as ArrayValue).elements.filter((key) => key !== null);
}

function asMatrix(store: Given): Datum {
  const pairs = pairsOfHstore(store);
  if (pairs.length === 0) return EMPTY_ARRAY;
  return { lengths: [pairs.length, 2], lowerBounds: [1, 1], elements: pairs.flat() };
}

function filtered(store: Given, isKept: (pair: Pair) => boolean): Datum {
  return JSON.stringify(pairsOfHstore(store).filter(isKept));
}

function withKeys(store: Given, keys: readonly Given[], areKept: boolean): Datum {
  const named = new Set(keys);
  return filtered(store, ([key]) => named.has(key) === areKept);
}

function isIn(store: Given): (pair: Pair) => boolean {
  const values = mapOf(store);
  return ([key, value]) => values.get(key) === value;
}

/** Builds an operator that tests whether an hstore has all, or any, of the keys in an array. */
function hasKeys(how: 'every' | 'some'): BinaryImpl {
  return (store, keys) => {
    const values = mapOf(store);
    return listed(keys)[how]((key) => values.has(key));
  };
}

/**
 * Each entry lists the symbol, the equivalent function, the right operand type, the result type and the implementation.
 */
const OPERATORS: readonly (readonly [string, string, SqlType, SqlType, BinaryImpl])[] = [
  ['->', 'fetchval', TEXT, TEXT, valueAt],
  [
    '->',
    'slice_array',
    TEXT_ARRAY,
    TEXT_ARRAY,
    (store, keys) => {
      const values = mapOf(store);
      return mapArray(keys as ArrayValue, (key) => values.get(key) ?? null);
    },
  ],
  ['||', 'hs_concat', HSTORE, HSTORE, (a, b) => hstoreOf([b, a].flatMap(pairsOfHstore))],
  ['?', 'exist', TEXT, BOOL, (store, key) => mapOf(store).has(key)],
  ['?&', 'exists_all', TEXT_ARRAY, BOOL, hasKeys('every')],
  ['?|', 'exists_any', TEXT_ARRAY, BOOL, hasKeys('some')],
  ['@>', 'hs_contains', HSTORE, BOOL, (a, b) => pairsOfHstore(b).every(isIn(a))],
  ['<@', 'hs_contained', HSTORE, BOOL, (a, b) => pairsOfHstore(a).every(isIn(b))],
  ['-', 'delete', TEXT, HSTORE, (store, key) => withKeys(store, [key], false)],
  ['-', 'delete', TEXT_ARRAY, HSTORE, (store, keys) => withKeys(store, listed(keys), false)],
  [
    '-',
    'delete',
    HSTORE,
    HSTORE,
    (a, b) => {
      const isInOther = isIn(b);
      return filtered(a, (pair) => !isInOther(pair));
    },
  ],
];

function ofArrays([keys, values]: readonly Datum[]): Datum {
  if (keys === null) return null;
  const [a, b] = [keys as ArrayValue, (values ?? undefined) as ArrayValue | undefined];
  if (a.lengths.length > 1 || (b?.lengths.length ?? 0) > 1) {
    throw new SqlError('2202E', 'wrong number of array subscripts');
  }
  const boundsOf = ({ lengths, lowerBounds }: ArrayValue): string => [lengths, lowerBounds].join();
  if (b !== undefined && boundsOf(a) !== boundsOf(b)) {
    throw new SqlError('2202E', 'arrays must have same bounds');
  }
  return hstoreOf(a.elements.map((key, i) => pairOf(key, b?.elements[i])));
}

const OF_ROW = typedEntry(
  'hstore',
  [RECORD],
  HSTORE,
  ([type]) =>
    ([given = null], ctx) => {
      const row = given === null ? { type: must(type), value: null } : unmixed(must(type), given);
      const pairs = fieldsOf(row.type).map((field, i) => {
        const value = (row.value as ArrayValue | null)?.elements[i] ?? null;
        return pairOf(field.name, value === null ? null : encodeText(field.type, value, ctx));
      });
      return hstoreOf(pairs);
    },
  { isStrict: false, volatility: 'stable' },
);

/** Implements `populate_record`, which replaces each field of a row whose name is a key of the hstore. */
function populating(type: SqlType): BinaryImpl {
  if (type.name !== 'record') throw new SqlError('42804', 'first argument must be a rowtype');
  return (row, store, ctx) => {
    if (store === null) return row;
    const values = mapOf(store);
    const fields = fieldsOf(type).map((field, i) => {
      const text = values.get(field.name);
      if (text === undefined) return (row as ArrayValue | null)?.elements[i] ?? null;
      return text === null ? null : decodeText(field.type, text, ctx);
    });
    return listArray(fields);
  };
}

/** Converts an hstore value to JSON. Text that looks like a number or a boolean (`t`, `f`) is not quoted. */
function toLooseJson(value: string): string {
  if (value === 't' || value === 'f') return String(value === 't');
  return /^-?(0|[1-9]\d*)(\.\d+)?(e[+-]?\d+)?$/i.test(value) ? value : JSON.stringify(value);
}

function ofOne(name: string, result: SqlType, of: (store: Datum) => Datum): FunctionEntry {
  return entry(name, [HSTORE], result, ([store = null]) => of(store));
}

function setOf(name: string, resultType: SqlType, of: (store: Given) => Datum[]): SetEntry {
  const rows: SetEntry['rows'] = ([store]) => of(store);
  return { name, argTypes: [HSTORE], resultType, volatility: 'immutable', rows };
}

const NOT_STRICT = { isStrict: false };
const PAIR = recordOf(['key', 'value'].map((name) => ({ name, type: TEXT })));

export const HSTORE_GROUP: FunctionGroup = {
  operators: [
    ...OPERATORS.map(([symbol, , right, result, impl]) =>
      infix(symbol, [HSTORE, right, result], impl),
    ),
    {
      symbol: '#=',
      types: ['anyelement', HSTORE, 'anyelement'],
      implFor: populating,
      isStrict: false,
      volatility: 'stable',
    },
  ],
  prefixOperators: [
    { symbol: '%%', types: [HSTORE, TEXT_ARRAY], impl: asArray },
    { symbol: '%#', types: [HSTORE, TEXT_ARRAY], impl: asMatrix },
  ],
  functions: [
    ...OPERATORS.map(([, name, right, result, impl]) =>
      entry(name, [HSTORE, right], result, ([a = null, b = null], ctx) => impl(a, b, ctx)),
    ),
    entry(
      'hstore',
      [TEXT, TEXT],
      HSTORE,
      ([key, value]) => (key === null ? null : hstoreOf([pairOf(key, value)])),
      NOT_STRICT,
    ),
    entry('hstore', [TEXT_ARRAY], HSTORE, ([array]) => hstoreOfArray(array)),
    entry('hstore', [TEXT_ARRAY, TEXT_ARRAY], HSTORE, ofArrays, NOT_STRICT),
    OF_ROW,
    typedEntry(
      'populate_record',
      ['anyelement', HSTORE],
      'anyelement',
      ([type]) => {
        const populate = populating(must(type));
        return ([row = null, store = null], ctx) => populate(row, store, ctx);
      },
      { isStrict: false, volatility: 'stable' },
    ),
    entry('defined', [HSTORE, TEXT], BOOL, ([store, key]) => valueAt(store, key) !== null),
    entry('slice', [HSTORE, TEXT_ARRAY], HSTORE, ([of, keys]) => withKeys(of, listed(keys), true)),
    ofOne('akeys', TEXT_ARRAY, (store) => listArray(keysOf(store))),
    ofOne('avals', TEXT_ARRAY, (store) => listArray(valuesOf(store))),
    ofOne('hstore_to_array', TEXT_ARRAY, asArray),
    ofOne('hstore_to_matrix', TEXT_ARRAY, asMatrix),
    ...(
      [
        ['', JSON.stringify],
        ['_loose', toLooseJson],
      ] as const
    ).flatMap(([suffix, show]) => [
      ofOne(`hstore_to_json${suffix}`, JSON_TYPE, (store) => hstoreAsJson(store, show)),
      ofOne(`hstore_to_jsonb${suffix}`, JSONB, (store) => parseJsonb(hstoreAsJson(store, show))),
    ]),
  ],
  sets: [
    setOf('skeys', TEXT, keysOf),
    setOf('svals', TEXT, valuesOf),
    setOf('each', PAIR, (store) => pairsOfHstore(store).map((pair) => listArray(pair))),
  ],
  subscripts: [
    {
      type: HSTORE,
      index: TEXT,
      part: TEXT,
      read: ([store, key]) => valueAt(store, key),
      write([store, key, value]) {
        if (key === null)
          throw new SqlError('22004', 'hstore subscript in assignment must not be null');
        return hstoreOf([pairOf(key, value), ...pairsOfHstore(store ?? '[]')]);
      },
    },
  ],
};

const NAMES = new Set(
  [...must(HSTORE_GROUP.functions), ...must(HSTORE_GROUP.sets)].map(({ name }) => name),
);

export function isHstoreFunction(name: string): boolean {
  return NAMES.has(name);
}
