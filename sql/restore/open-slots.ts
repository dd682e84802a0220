/**
 * Invalidates the replication slots that miss restored rows. The rows are loaded before their tables exist, so no slot
 * decodes them, but it would decode their later changes. An empty table counts too: DROP TABLE is not decoded either,
 * so a consumer may still have the rows of its predecessor.
 *
 * A pgoutput slot sends only published tables. It stays valid if no publication includes a restored table.
 */
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { coversSchema, isPublishable } from '../catalog/publications.ts';
import {
  invalidateForRestore,
  lossOf,
  readSlots,
  slotDefinitions,
} from '../catalog/replication/slot-rows.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import type { RestoreTarget } from '../parser/ast/ast-restore.ts';
import type { Restore, TableLoad } from './restore-plan.ts';

/** Runs in the publishing transaction, so a slot that it does not see has the rows in its snapshot. */
export function* invalidateSlots(
  editor: SchemaEditor,
  { warnings }: Restore,
  target: RestoreTarget,
  restored: readonly TableLoad[],
): Steps<void> {
  const { txn } = editor.ports;
  const tables = restored.filter(({ after }) => isPublishable(after));
  if (tables.length === 0) return;
  const names = (yield* wait(slotDefinitions(txn))).map(({ name }) => name);
  if (names.length === 0) return;
  // A restored cluster brings its own publications.
  const mayBePublished = target.kind !== 'tables' || (yield* isAnyPublished(editor, tables));
  for (const slot of yield* wait(readSlots(txn, names))) {
    const [first, ...others] = tables.filter((each) => each.database === slot.database);
    if (first === undefined || (yield* wait(lossOf(txn, slot))) !== undefined) continue;
    const more = others.length === 0 ? '' : ` and ${others.length} more`;
    const problem = `does not receive the restored rows of table "${first.after.name}"${more}`;
    if (slot.plugin === 'pgoutput' && !mayBePublished) {
      warnings.set(
        `replication slot "${slot.name}" ${problem}`,
        "The table is in no publication. If you add it to one, empty the consumer's copy and copy the table again.",
      );
      continue;
    }
    yield* wait(invalidateForRestore(txn, slot));
    warnings.set(
      `replication slot "${slot.name}" is invalidated, because it ${problem}`,
      "Drop the slot, create it again, and let the consumer copy the tables from the new slot's snapshot.",
    );
  }
}

/** No publication lists a restored table, because the table has a new OID. */
function* isAnyPublished(editor: SchemaEditor, tables: readonly TableLoad[]): Steps<boolean> {
  return (yield* editor.catalog.scans.all()).some(
    (each) =>
      each.kind === 'publication' &&
      (each.isForAllTables || tables.some(({ after }) => coversSchema(each, after.schema))),
  );
}
