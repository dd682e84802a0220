/** Chooses the order in which a new index column is stored. */
import type { IndexColumn, TableDescriptor } from '../../../catalog/descriptors.ts';
import { indexedType } from '../../../catalog/tables/index-classes.ts';
import type { Collation } from '../../../types/text/collation.ts';
import { isDefaultCollation } from '../../../types/text/collation.ts';
import { keyCollation, naturalCollation } from '../../../catalog/tables/key-collations.ts';

/** `given` is the collation of a COLLATE clause. */
export function collatedKey(
  table: Pick<TableDescriptor, 'columns' | 'collation'>,
  key: IndexColumn,
  method?: string,
  given?: Collation,
): IndexColumn {
  const wanted = given ?? naturalCollation(table, indexedType(table, key));
  const collation = keyCollation(
    isDefaultCollation(wanted) ? table.collation : wanted,
    key,
    method,
  );
  return Object.assign({}, key, { collation });
}
