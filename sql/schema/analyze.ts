/** ANALYZE: keeps with each table what its rows are like. */
import type { Steps } from '../../src/base/steps.ts';
import type { RelationDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import type { SchemaEditor } from './schema-change.ts';
import { childIdsOf, isPartitioned } from '../catalog/family-tree.ts';

export interface AnalyzeRelations {
  readonly kind: 'analyze';
  /** Those that the user may look at so; what is no table is passed over. */
  readonly relations: readonly RelationDescriptor[];
  /** Unix milliseconds. */
  readonly nowMs: number;
}

export function* analyzeRelations(
  editor: SchemaEditor,
  { relations, nowMs }: AnalyzeRelations,
): Steps<void> {
  // NB: grows on the way.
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
  yield* editor.writeTable(builder.finish());
}
