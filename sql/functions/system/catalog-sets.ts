/** Set-returning functions that clients use to read the system catalogs, such as `pg_get_keywords` and `aclexplode`. */
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Value, Datum } from '../../types/datum.ts';
import { KEYWORD_CLASSES, NEEDS_AS_WORDS } from '../../parser/lexer/keywords.ts';
import {
  ACLITEM,
  BOOL,
  CHAR,
  INT2,
  INT2VECTOR,
  INT4,
  OID,
  TEXT,
  recordOf,
  INT8,
  REGCLASS,
} from '../../types/sql-type.ts';
import { arrayOf } from '../../types/type-registry.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { CatalogContext, EvalContext } from '../eval-context.ts';
import { CATALOG_REFERENCES } from './catalog-references.ts';
import { aclItemsOf } from '../../types/modules/acl-item.ts';
import { PARTITION_SETS } from './partition-functions.ts';
import { must } from '../../../base/assert.ts';
import type { SetEntry } from '../function-entry.ts';
import { setEntry } from '../function-entry.ts';
import { PUBLICATION_SETS } from './publication-functions.ts';
import { SqlError } from '../../errors/sql-error.ts';

const KEYWORD_KINDS = {
  unreserved: ['U', 'unreserved'],
  'column name': ['C', 'unreserved (cannot be function or type name)'],
  'type function': ['T', 'reserved (can be function or type name)'],
  reserved: ['R', 'reserved'],
} as const;

function field(name: string, type: SqlType): { readonly name: string; readonly type: SqlType } {
  return { name, type };
}

function* keywords(): Iterable<ArrayValue> {
  for (const [word, kind] of [...KEYWORD_CLASSES].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    const [code, description] = KEYWORD_KINDS[kind];
    const isBare = !NEEDS_AS_WORDS.has(word);
    const label = isBare ? 'can be bare label' : 'requires AS';
    yield listArray([word, code.charCodeAt(0), isBare, description, label]);
  }
}

/** Splits each `name=value` element of an array into a row, for `pg_options_to_table`. */
function* options(list: ArrayValue<string | null>): Iterable<ArrayValue> {
  for (const option of list.elements) {
    if (option === null)
      throw new SqlError('22004', 'null array element not allowed in this context');
    const [name = '', ...value] = option.split('=');
    yield listArray([name, value.length === 0 ? null : value.join('=')]);
  }
}

function* numbered(array: ArrayValue): Iterable<ArrayValue> {
  for (const [i, element] of array.elements.entries()) {
    yield listArray([element, i + 1]);
  }
}

function* exploded(list: ArrayValue, { objectNames }: CatalogContext): Iterable<ArrayValue> {
  for (const item of aclItemsOf(list)) {
    for (const row of objectNames.privileges.explode(item)) yield listArray([...row]);
  }
}

const ARRAYS: readonly (readonly [SqlType<ArrayValue>, SqlType])[] = [
  [INT2VECTOR, INT2],
  ...[INT2, OID, TEXT].map((element) => [must(arrayOf<Value>(element)), element] as const),
];

export const CATALOG_SETS: readonly SetEntry[] = [
  CATALOG_REFERENCES,
  ...PARTITION_SETS,
  ...PUBLICATION_SETS,
  setEntry(
    'pg_get_sequence_data',
    [REGCLASS],
    recordOf([
      { name: 'last_value', type: INT8 },
      { name: 'is_called', type: BOOL },
    ]),
    (oid, ctx) => [listArray(sequenceData(ctx, oid))],
    { volatility: 'volatile' },
  ),
  setEntry(
    'pg_get_keywords',
    [],
    recordOf([
      field('word', TEXT),
      field('catcode', CHAR),
      field('barelabel', BOOL),
      field('catdesc', TEXT),
      field('baredesc', TEXT),
    ]),
    keywords,
    { volatility: 'stable' },
  ),
  setEntry(
    'pg_options_to_table',
    [must(arrayOf(TEXT))],
    recordOf([field('option_name', TEXT), field('option_value', TEXT)]),
    (list) => options(list),
    { volatility: 'stable' },
  ),
  setEntry(
    'aclexplode',
    [must(arrayOf(ACLITEM))],
    recordOf([
      field('grantor', OID),
      field('grantee', OID),
      field('privilege_type', TEXT),
      field('is_grantable', BOOL),
    ]),
    (list, ctx) => exploded(list, ctx),
    { volatility: 'stable' },
  ),
  ...ARRAYS.map(([array, element]): SetEntry =>
    setEntry(
      '_pg_expandarray',
      [array],
      recordOf([field('x', element), field('n', INT4)]),
      (list) => numbered(list),
    ),
  ),
];

/** pg_dump calls this for every sequence, so one that the user may not read gives NULLs instead of an error. */
function sequenceData({ objectNames, sequences }: EvalContext, oid: number): Datum[] {
  if (objectNames.privileges.has('sequence', undefined, oid, 'SELECT') !== true)
    return [null, null];
  const { last, isCalled } = sequences.row(objectNames.nameOf(REGCLASS.oid, oid), 'r');
  return [last, isCalled];
}
