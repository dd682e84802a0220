/** `pg_get_catalog_foreign_keys`: the foreign key relationships between the tables of `pg_catalog`. */
import { listArray } from '../../types/arrays/array.ts';
import { columnOfText } from '../../types/column-text.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { REGCLASS, recordOf } from '../../types/sql-type.ts';
import REFERENCES from './data/catalog-references.json' with { type: 'json' };
import type { CatalogContext } from '../eval-context.ts';
import type { SetEntry } from '../function-entry.ts';
import { setEntry } from '../function-entry.ts';

function* references({ objectNames }: CatalogContext): Iterable<ArrayValue> {
  const columnsOf = (text: string): Datum[] => {
    const [table = '', columns = ''] = text.split(/[.[?]/);
    return [
      objectNames.oidOf(REGCLASS.oid, `pg_catalog.pg_${table}`),
      listArray(columns.split(',')),
    ];
  };
  for (const [key, referring] of Object.entries(REFERENCES.data)) {
    for (const each of referring.split(' ')) {
      yield listArray([
        ...columnsOf(each),
        ...columnsOf(key),
        each.includes('[]'),
        each.includes('?'),
      ]);
    }
  }
}

const COLUMNS =
  'fktable:regclass fkcols:text[] pktable:regclass pkcols:text[] is_array:bool is_opt:bool';

export const CATALOG_REFERENCES: SetEntry = setEntry(
  'pg_get_catalog_foreign_keys',
  [],
  recordOf(COLUMNS.split(' ').map(columnOfText)),
  (ctx) => [...references(ctx)],
  { volatility: 'stable' },
);
