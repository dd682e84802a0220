/** ANALYZE: computes statistics about each table's rows and stores them in its descriptor. */
import type { Steps } from '../../../base/steps.ts';
import type { RelationDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { TableBuilder } from '../../catalog/tables/table-builder.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { childIdsOf, isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';

interface AnalyzeRelations {
  /** The relations that the user may analyze. Relations other than tables are skipped. */
  readonly relations: readonly RelationDescriptor[];
  /** The current time in Unix milliseconds. */
  readonly nowMs: number;
}

export function* analyzeRelations(
  editor: SchemaEditor,
  { relations, nowMs }: AnalyzeRelations,
): Steps<void> {
  // The loop adds partitions to this set and visits them too.
  const ids = new Set(relations.map(({ id }) => id));
  for (const id of ids) {
    const table = yield* editor.ports.catalog.descriptorInTxn(id);
    if (table?.kind !== 'table') continue;
    yield* analyzeTable(editor, table, nowMs);
    if (isPartitioned(table)) for (const partition of childIdsOf(table)) ids.add(partition);
  }
}

function* analyzeTable(editor: SchemaEditor, table: TableDescriptor, nowMs: number): Steps<void> {
  const statistics = yield* editor.ports.rows.statistics(table);
  const builder = TableBuilder.change(table);
  builder.statistics = statistics;
  builder.analyses = { count: (table.analyses?.count ?? 0) + 1, lastMs: nowMs };
  yield* editor.write(builder.finish());
}
