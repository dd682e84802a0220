/** TRUNCATE. */
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { TableBuilder } from '../../catalog/tables/table-builder.ts';
import { notSupported, SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Truncate } from '../../parser/ast/ast-change.ts';
import { referencesTo, referencesToAncestors } from './constraints/foreign-keys.ts';
import { descendantsOf } from './partitions/inheritance-links.ts';
import { requireFencingToken } from './fenced-tables.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { restartSequence, sequencesOf } from '../sequence/stored-sequences.ts';

/**
 * Runs TRUNCATE by giving each table a new version with new, empty indexes. A transaction that read the old version
 * cannot commit afterwards.
 */
export function* truncate(editor: SchemaEditor, statement: Truncate): Steps<void> {
  const tables = yield* tablesToEmpty(editor, statement);
  yield* editor.ports.takeTurn(tables);
  yield* editor.ports.truncating(tables, () => empty(editor, tables, statement));
}

function* empty(
  editor: SchemaEditor,
  tables: readonly TableDescriptor[],
  statement: Truncate,
): Steps<void> {
  const { catalog } = editor.ports;
  for (const { id } of tables) {
    // Read the table again, because a TRUNCATE trigger may have changed it.
    const table = yield* catalog.descriptorInTxn(id);
    if (table?.kind !== 'table') continue;
    yield* requireFencingToken(editor, table);
    const builder = TableBuilder.change(table);
    builder.renewIndexes();
    yield* editor.write(builder.finish());
    yield* editor.discard(table, [table.primary, ...table.indexes]);
    if (!statement.restartIdentity) continue;
    for (const sequence of yield* sequencesOf(editor, table.columns)) {
      yield* restartSequence(editor, sequence);
    }
  }
}

/**
 * Returns the tables to truncate. CASCADE adds the tables that reference them by foreign key. Without CASCADE, such a
 * reference throws 0A000.
 */
function* tablesToEmpty(
  editor: SchemaEditor,
  { tables, cascade }: Truncate,
): Steps<readonly TableDescriptor[]> {
  const found = new Map<number, TableDescriptor>();
  for (const name of tables) {
    const table = yield* editor.requireTable(name);
    yield* editor.requirePrivilege(table, 'D', []);
    if (name.only === true && isPartitioned(table)) {
      throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, 'cannot truncate only a partitioned table', {
        hint: 'Do not specify the ONLY keyword, or use TRUNCATE ONLY on the partitions directly.',
      });
    }
    const below = name.only === true ? [] : yield* descendantsOf(editor, table);
    for (const each of [table, ...below]) found.set(each.id, each);
  }
  // The loop also visits the tables that it adds to the map.
  for (const table of found.values()) {
    const references = [
      ...(yield* referencesTo(editor, table)),
      ...(yield* referencesToAncestors(editor, table)),
    ];
    for (const { from } of references) {
      if (found.has(from.id)) continue;
      if (!cascade) {
        throw notSupported(
          'cannot truncate a table referenced in a foreign key constraint',
          `Truncate table "${from.name}" at the same time, or use TRUNCATE ... CASCADE.`,
        ).with({ detail: `Table "${from.name}" references "${table.name}".` });
      }
      yield* editor.requirePrivilege(from, 'D', []);
      for (const each of [
        from,
        ...(isPartitioned(from) ? yield* descendantsOf(editor, from) : []),
      ]) {
        editor.ports.notice('00000', `truncate cascades to table "${each.name}"`);
        found.set(each.id, each);
      }
    }
  }
  for (const table of found.values()) editor.requireNotInUse(table, 'TRUNCATE');
  return [...found.values()];
}
