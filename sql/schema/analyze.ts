/** ANALYZE: keeps with each table what its rows are like. */
import type { Steps } from '../../src/base/steps.ts';
import type { RelationDescriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { TableBuilder } from '../catalog/table-builder.ts';
import type { SchemaEditor } from './schema-change.ts';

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
  for (const { id } of relations) {
    const table = yield* editor.ports.catalog.descriptorInTxn(id);
    if (table?.kind === 'table') yield* analyzeTable(editor, table, nowMs);
  }
}

function* analyzeTable(editor: SchemaEditor, table: TableDescriptor, nowMs: number): Steps<void> {
  const statistics = yield* editor.ports.rows.statistics(table);
  const builder = TableBuilder.change(table);
  builder.statistics = statistics;
  builder.analyses = { count: (table.analyses?.count ?? 0) + 1, lastMs: nowMs };
  yield* editor.writeTable(builder.finish());
}
