/** Where `fenced_by` may be set, and the fencing token that DDL needs if it changes the rows of such a table. */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { ForeignKeyDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { FENCED_BY, fencedBy } from '../../catalog/tables/fenced-by.ts';
import { kindOf, materializedOf } from '../../catalog/tables/table-kinds.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { COORD } from '../../coord/coord-schema.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { missingToken } from '../../exec/tables/lock-guard.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';

/** Validates a table whose descriptor is being written. `before` is undefined for a new table. */
export function* checkFencedTable(
  editor: SchemaEditor,
  before: TableDescriptor | undefined,
  table: TableDescriptor,
): Steps<void> {
  if (fencedBy(table) === undefined) return;
  const isNewlyFenced = fencedBy(before) === undefined;
  if (isNewlyFenced) yield* requireFenceable(editor, table);
  for (const key of table.foreignKeys) {
    if (isNewlyFenced || before?.foreignKeys.some(({ oid }) => oid === key.oid) !== true)
      yield* rejectActionFromCoord(editor, table, key);
  }
}

function* requireFenceable(editor: SchemaEditor, table: TableDescriptor): Steps<void> {
  const refusal = (what: string): SqlError =>
    new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `cannot set ${FENCED_BY} on ${what} "${table.name}"`, {
      hint: 'Only permanent and unlogged tables can be fenced.',
    });
  if (isTemporary(table)) throw refusal('temporary table');
  if (materializedOf(table) !== undefined) throw refusal(kindOf(table));
  if ((yield* editor.catalog.entries.extensions()).some(({ name }) => name === COORD)) return;
  throw new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `${FENCED_BY} requires the extension "${COORD}"`,
    { hint: `Run CREATE EXTENSION ${COORD} in this database.` },
  );
}

/** The transaction that ends a lease has no fencing token, so it could never carry out such an action. */
function* rejectActionFromCoord(
  editor: SchemaEditor,
  table: TableDescriptor,
  { name, onDelete, referencedTableId }: ForeignKeyDescriptor,
): Steps<void> {
  if (onDelete === 'no action' || onDelete === 'restrict') return;
  const referenced = yield* editor.descriptor(referencedTableId);
  if (referenced?.kind !== 'table' || referenced.extensionOid === undefined) return;
  throw new SqlError(
    SQLSTATE.INVALID_TABLE_DEFINITION,
    `table "${table.name}" cannot have both ${FENCED_BY} and foreign key "${name}" to ${COORD}.${referenced.name}`,
    {
      detail: 'The ON DELETE action would run without a fencing token when a lease ends.',
      hint: 'Keep the ephemeral rows in a table that is not fenced.',
    },
  );
}

/** Throws 55Q01 unless the transaction may change the rows of the table. */
export function* requireFencingToken(
  { ports: { lockGuard } }: SchemaEditor,
  table: TableDescriptor,
  action: 'load' | 'drop' = 'load',
): Steps<void> {
  const lock = fencedBy(table);
  if (lock === undefined) return;
  const isAllowed =
    lockGuard !== undefined &&
    ((yield* wait(lockGuard.hasToken(lock))) || (yield* lockGuard.isRestoring(table, action)));
  if (!isAllowed) throw missingToken(table, lock);
}

/** Like `requireFencingToken`, for a statement that changes nothing in an empty table. */
export function* requireTokenUnlessEmpty(
  editor: SchemaEditor,
  table: TableDescriptor,
  action?: 'drop',
): Steps<void> {
  if (fencedBy(table) === undefined || (yield* editor.ports.rows.isEmpty(table))) return;
  yield* requireFencingToken(editor, table, action);
}

/** Without the extension, a fenced table could never be written. CASCADE must not remove the protection either. */
export function* requireNoFencedTables(editor: SchemaEditor): Steps<void> {
  for (const table of yield* editor.catalog.scans.all()) {
    if (table.kind !== 'table' || fencedBy(table) === undefined) continue;
    throw new SqlError(
      SQLSTATE.DEPENDENT_OBJECTS_STILL_EXIST,
      `cannot drop extension ${COORD} because table ${editor.displayName(table)} has ${FENCED_BY}`,
      { hint: `Use ALTER TABLE ... RESET (${FENCED_BY}) first.` },
    );
  }
}
