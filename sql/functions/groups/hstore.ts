/** Operators and functions of the extension hstore. */
import { must } from '../../../base/assert.ts';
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
import { withRecentResults } from '../../types/recent-values.ts';
import type { Pair } from '../../types/modules/hstore.ts';
import { BOOL, JSONB, JSON_TYPE, RECORD, TEXT, fieldsOf, recordOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { decodeText, encodeText } from '../../types/text-format.ts';
import { entry, setEntry, typedEntry } from '../function-entry.ts';
import { TEXT_ARRAY } from '../text/text-lists.ts';
import { subscripts } from './function-group.ts';
import type { FunctionGroup } from './function-group.ts';
import { unmixed } from '../../types/records/mixed-records.ts';
import type { InfixOperator } from '../operators/operator-entry.ts';
import { functionOfOperator, infix, prefix, typedInfix } from '../operators/operator-entry.ts';
import type { ReadContext } from '../../types/format-context.ts';

type Texts = ArrayValue<string | null>;

const mapOf = withRecentResults(
  (store: string): ReadonlyMap<string | null, string | null> => new Map(pairsOfHstore(store)),
);
const valueAt = (store: string, key: string): string | null => mapOf(store).get(key) ?? null;
const keysOf = (store: string): string[] => pairsOfHstore(store).map(([key]) => key);
const valuesOf = (store: string): (string | null)[] =>
  pairsOfHstore(store).map(([, value]) => value);
const asArray = (store: string): ArrayValue => listArray(pairsOfHstore(store).flat());

function listed(keys: Texts): string[] {
  return keys.elements.filter((key) => key !== null);
}

function asMatrix(store: string): ArrayValue {
  const pairs = pairsOfHstore(store);
  if (pairs.length === 0) return EMPTY_ARRAY;
  return { lengths: [pairs.length, 2], lowerBounds: [1, 1], elements: pairs.flat() };
}

function filtered(store: string, isKept: (pair: Pair) => boolean): string {
  return JSON.stringify(pairsOfHstore(store).filter(isKept));
}

function withKeys(store: string, keys: readonly string[], areKept: boolean): string {
  const named = new Set(keys);
  return filtered(store, ([key]) => named.has(key) === areKept);
}

function isIn(store: string): (pair: Pair) => boolean {
  const values = mapOf(store);
  return ([key, value]) => values.get(key) === value;
}

/** Builds an operator that tests whether an hstore has all, or any, of the keys in an array. */
function hasKeys(how: 'every' | 'some'): (store: string, keys: Texts) => boolean {
  return (store, keys) => {
    const values = mapOf(store);
    return listed(keys)[how]((key) => values.has(key));
  };
}

/** The operators, each with the name of the function that does the same. */
const OPERATORS: readonly (readonly [string, InfixOperator])[] = [
  ['fetchval', infix('->', [HSTORE, TEXT, TEXT], valueAt)],
  [
    'slice_array',
    infix('->', [HSTORE, TEXT_ARRAY, TEXT_ARRAY], (store, keys) => {
      const values = mapOf(store);
      return mapArray(keys, (key) => values.get(key) ?? null);
    }),
  ],
  [
    'hs_concat',
    infix('||', [HSTORE, HSTORE, HSTORE], (a, b) => hstoreOf([b, a].flatMap(pairsOfHstore))),
  ],
  ['exist', infix('?', [HSTORE, TEXT, BOOL], (store, key) => mapOf(store).has(key))],
  ['exists_all', infix('?&', [HSTORE, TEXT_ARRAY, BOOL], hasKeys('every'))],
  ['exists_any', infix('?|', [HSTORE, TEXT_ARRAY, BOOL], hasKeys('some'))],
  ['hs_contains', infix('@>', [HSTORE, HSTORE, BOOL], (a, b) => pairsOfHstore(b).every(isIn(a)))],
  ['hs_contained', infix('<@', [HSTORE, HSTORE, BOOL], (a, b) => pairsOfHstore(a).every(isIn(b)))],
  ['delete', infix('-', [HSTORE, TEXT, HSTORE], (store, key) => withKeys(store, [key], false))],
  [
    'delete',
    infix('-', [HSTORE, TEXT_ARRAY, HSTORE], (store, keys) => withKeys(store, listed(keys), false)),
  ],
  [
    'delete',
    infix('-', [HSTORE, HSTORE, HSTORE], (a, b) => {
      const isInOther = isIn(b);
      return filtered(a, (pair) => !isInOther(pair));
    }),
  ],
];

function ofArrays(keys: Texts | null, values: Texts | null): string | null {
  if (keys === null) return null;
  if (keys.lengths.length > 1 || (values?.lengths.length ?? 0) > 1) {
    throw new SqlError('2202E', 'wrong number of array subscripts');
  }
  const boundsOf = ({ lengths, lowerBounds }: ArrayValue): string => [lengths, lowerBounds].join();
  if (values !== null && boundsOf(keys) !== boundsOf(values)) {
    throw new SqlError('2202E', 'arrays must have same bounds');
  }
  return hstoreOf(keys.elements.map((key, i) => pairOf(key, values?.elements[i])));
}

const OF_ROW = typedEntry(
  'hstore',
  [RECORD],
  HSTORE,
  ([type]) =>
    (given, ctx) => {
      const row = given === null ? { type, value: null } : unmixed(type, given);
      const pairs = fieldsOf(row.type).map((field, i) => {
        const value = (row.value as ArrayValue | null)?.elements[i] ?? null;
        return pairOf(field.name, value === null ? null : encodeText(field.type, value, ctx));
      });
      return hstoreOf(pairs);
    },
  { isStrict: false, volatility: 'stable' },
);

/** Implements `populate_record`, which replaces each field of a row whose name is a key of the hstore. */
function populating(type: SqlType): (row: Datum, store: string | null, ctx: ReadContext) => Datum {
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

const NOT_STRICT = { isStrict: false };
const PAIR = recordOf(['key', 'value'].map((name) => ({ name, type: TEXT })));

export const HSTORE_GROUP: FunctionGroup = {
  operators: [
    ...OPERATORS.map(([, operator]) => operator),
    typedInfix('#=', ['anyelement', HSTORE, 'anyelement'], populating, {
      isStrict: false,
      volatility: 'stable',
    }),
  ],
  prefixOperators: [
    prefix('%%', [HSTORE, TEXT_ARRAY], asArray),
    prefix('%#', [HSTORE, TEXT_ARRAY], asMatrix),
  ],
  functions: [
    ...OPERATORS.map(([name, operator]) => functionOfOperator(name, operator)),
    entry(
      'hstore',
      [TEXT, TEXT],
      HSTORE,
      (key, value) => (key === null ? null : hstoreOf([pairOf(key, value)])),
      NOT_STRICT,
    ),
    entry('hstore', [TEXT_ARRAY], HSTORE, (array) => hstoreOfArray(array)),
    entry('hstore', [TEXT_ARRAY, TEXT_ARRAY], HSTORE, ofArrays, NOT_STRICT),
    OF_ROW,
    typedEntry(
      'populate_record',
      ['anyelement', HSTORE],
      'anyelement',
      ([type]) => populating(type),
      { isStrict: false, volatility: 'stable' },
    ),
    entry('defined', [HSTORE, TEXT], BOOL, (store, key) => valueAt(store, key) !== null),
    entry('slice', [HSTORE, TEXT_ARRAY], HSTORE, (of, keys) => withKeys(of, listed(keys), true)),
    entry('akeys', [HSTORE], TEXT_ARRAY, (store) => listArray(keysOf(store))),
    entry('avals', [HSTORE], TEXT_ARRAY, (store) => listArray(valuesOf(store))),
    entry('hstore_to_array', [HSTORE], TEXT_ARRAY, asArray),
    entry('hstore_to_matrix', [HSTORE], TEXT_ARRAY, asMatrix),
    ...(
      [
        ['', JSON.stringify],
        ['_loose', toLooseJson],
      ] as const
    ).flatMap(([suffix, show]) => [
      entry(`hstore_to_json${suffix}`, [HSTORE], JSON_TYPE, (store) => hstoreAsJson(store, show)),
      entry(`hstore_to_jsonb${suffix}`, [HSTORE], JSONB, (store) =>
        parseJsonb(hstoreAsJson(store, show)),
      ),
    ]),
  ],
  sets: [
    setEntry('skeys', [HSTORE], TEXT, keysOf),
    setEntry('svals', [HSTORE], TEXT, valuesOf),
    setEntry('each', [HSTORE], PAIR, (store) =>
      pairsOfHstore(store).map((pair) => listArray(pair)),
    ),
  ],
  subscripts: [
    subscripts([HSTORE, TEXT, TEXT], valueAt, (store, key, value) => {
      if (key === null)
        throw new SqlError('22004', 'hstore subscript in assignment must not be null');
      return hstoreOf([pairOf(key, value), ...pairsOfHstore(store ?? '[]')]);
    }),
  ],
};

const NAMES = new Set(
  [...must(HSTORE_GROUP.functions), ...must(HSTORE_GROUP.sets)].map(({ name }) => name),
);

export function isHstoreFunction(name: string): boolean {
  return NAMES.has(name);
}
