/** Chooses the order in which a new index column is stored. */
import { SINCE } from '../../../../base/version.ts';
import type { IndexColumn, TableDescriptor } from '../../../catalog/descriptors.ts';
import { indexedType } from '../../../catalog/tables/index-classes.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import type { Collation } from '../../../types/text/collation.ts';
import { isDefaultCollation } from '../../../types/text/collation.ts';
import { keyCollation, naturalCollation } from '../../../catalog/tables/key-collations.ts';

/** `given` is the collation of a COLLATE clause. While an older release runs, all keys are in code point order. */
export function collatedKey(
  editor: SchemaEditor,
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
  // A node can see a database locale or a nondeterministic collation before it sees the new cluster version.
  const isUpgraded =
    table.collation !== undefined ||
    collation?.isNondeterministic === true ||
    editor.ports.clusterVersion() >= SINCE.newerSql;
  return { ...key, collation: isUpgraded ? collation : undefined };
}
