/** Set-returning functions that clients use to read the system catalogs, such as `pg_get_keywords` and `aclexplode`. */
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue, Datum, Value } from '../../types/datum.ts';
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
  arrayOf,
  recordOf,
} from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { EvalContext } from '../eval-context.ts';
import type { SetEntry } from '../set-functions.ts';
import { CATALOG_REFERENCES } from './catalog-references.ts';
import { aclItemsOf } from '../../types/modules/acl-item.ts';
import { PARTITION_SETS } from './partition-functions.ts';

const KEYWORD_KINDS = {
  unreserved: ['U', 'unreserved'],
  'column name': ['C', 'unreserved (cannot be function or type name)'],
  'type function': ['T', 'reserved (can be function or type name)'],
  reserved: ['R', 'reserved'],
} as const;

function field(name: string, type: SqlType): { readonly name: string; readonly type: SqlType } {
  return { name, type };
}

function* keywords(): Iterable<Datum> {
  for (const [word, kind] of [...KEYWORD_CLASSES].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    const [code, description] = KEYWORD_KINDS[kind];
    const isBare = !NEEDS_AS_WORDS.has(word);
    const label = isBare ? 'can be bare label' : 'requires AS';
    yield listArray([word, code.charCodeAt(0), isBare, description, label]);
  }
}

/** Splits each `name=value` element of an array into a row, for `pg_options_to_table`. */
function* options(list: Datum): Iterable<Datum> {
  for (const option of (list as ArrayValue).elements) {
    const [name = '', ...value] = (option as string).split('=');
    yield listArray([name, value.length === 0 ? null : value.join('=')]);
  }
}

function* numbered(array: Datum): Iterable<Datum> {
  for (const [i, element] of (array as ArrayValue).elements.entries()) {
    yield listArray([element, i + 1]);
  }
}

function* exploded(list: Datum, { objectNames }: EvalContext): Iterable<Datum> {
  for (const item of aclItemsOf(list as ArrayValue)) {
    for (const row of objectNames.privileges.explode(item)) yield listArray([...row]);
  }
}

const ARRAYS: readonly (readonly [SqlType, SqlType])[] = [
  [INT2VECTOR, INT2],
  ...[INT2, OID, TEXT].map((element) => [arrayOf<Value>(element) ?? element, element] as const),
];

export const CATALOG_SETS: readonly SetEntry[] = [
  CATALOG_REFERENCES,
  ...PARTITION_SETS,
  {
    name: 'pg_get_keywords',
    argTypes: [],
    volatility: 'stable',
    rows: keywords,
    resultType: recordOf([
      field('word', TEXT),
      field('catcode', CHAR),
      field('barelabel', BOOL),
      field('catdesc', TEXT),
      field('baredesc', TEXT),
    ]),
  },
  {
    name: 'pg_options_to_table',
    argTypes: [arrayOf(TEXT) ?? TEXT],
    volatility: 'stable',
    resultType: recordOf([field('option_name', TEXT), field('option_value', TEXT)]),
    rows: ([list = null]) => options(list),
  },
  {
    name: 'aclexplode',
    argTypes: [arrayOf(ACLITEM) ?? ACLITEM],
    volatility: 'stable',
    resultType: recordOf([
      field('grantor', OID),
      field('grantee', OID),
      field('privilege_type', TEXT),
      field('is_grantable', BOOL),
    ]),
    rows: ([list = null], ctx) => exploded(list, ctx),
  },
  ...ARRAYS.map(([array, element]): SetEntry => ({
    name: '_pg_expandarray',
    argTypes: [array],
    volatility: 'immutable',
    resultType: recordOf([field('x', element), field('n', INT4)]),
    rows: ([list = null]) => numbered(list),
  })),
];
