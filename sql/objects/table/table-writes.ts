/** What happens before and after each version of a table's descriptor is written. */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type {
  ColumnDescriptor,
  IndexDescriptor,
  TableDescriptor,
} from '../../catalog/descriptors.ts';
import { hasSameRowType } from '../../catalog/types/row-types.ts';
import { withOids } from '../../catalog/tables/part-oids.ts';
import { isScriptMember, withMembership } from '../extension/members.ts';
import { checkFencedTable } from './fenced-tables.ts';
import type { PreparedWrite } from '../../ddl/object-kind.ts';
import { keepsLabels } from '../../types/user-types.ts';
import { sameType } from '../../types/sql-type.ts';
import { updateReplicaCount } from './table-replicas.ts';
import { propagateTypeChange } from '../type/type-propagation.ts';
import { mayChangeRefusals } from '../../catalog/tables/replica-identity.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { noteRepublished } from '../publication/write-refusals.ts';
import { must } from '../../../base/assert.ts';
import type {
  DefinitionVersion,
  PartitionPlacement,
} from '../../catalog/partitions/inheritance.ts';
import { encodeDescriptor } from '../../catalog/store/descriptor-codec.ts';
import { lockIfPartitioned } from './partitions/inheritance-links.ts';

export function* beforeTableWrite(
  editor: SchemaEditor,
  before: TableDescriptor | undefined,
  given: TableDescriptor,
): Steps<PreparedWrite<TableDescriptor>> {
  const { catalog, txn, lock } = editor.ports;
  const numbered = yield* withOids(given, () => editor.newObjectId(given.schema));
  const table = withDefinition(editor, before, withMembership(editor, before, numbered));
  if (before === undefined) return { descriptor: table };
  if (editor.ports.isChanging(table.id) && !isSameShape(before, table))
    editor.requireNotInUse(table, 'alter');
  // A move has locked the table under its old storage id, and no other transaction knows the new one.
  if (before.storageId !== table.storageId) return { descriptor: table, skipsLock: true };
  // Any role may reference `coord.leases`, and its open transaction must not block leases and locks. So such changes
  // wait only for each other, and lock the table at their commit (member-commit.ts).
  const skipsLock = isScriptMember(before) && isSameShape(before, table);
  if (skipsLock) yield* wait(txn.lock([catalog.keys.descriptor(table.id)], undefined, lock));
  // ANALYZE changes no definition, so it need not wait for the writers of all partitions.
  if (before.analyses?.count === table.analyses?.count) yield* lockIfPartitioned(editor, before);
  // A change in an inheritance tree may read the rows of other tables, which this table's lock does not protect.
  const reusesLock = before.family === undefined && table.family === undefined;
  const keepsReads = onlyAdds(before, table);
  const addsColumns = table.columns.length > before.columns.length;
  return { descriptor: table, keepsReads, addsColumns, skipsLock, reusesLock };
}

export function* afterTableWrite(
  editor: SchemaEditor,
  before: TableDescriptor | undefined,
  after: TableDescriptor,
): Steps<void> {
  const { unsettled } = editor.ports;
  yield* checkFencedTable(editor, before, after);
  yield* updateReplicaCount(editor, before, after);
  if (after.family !== undefined && !unsettled.has(after.id)) unsettled.set(after.id, before);
  if (mayChangeRefusals(before, after)) noteRepublished(editor, after.id, before);
  if (before === undefined || !hasSameRowType(before, after))
    yield* propagateTypeChange(editor, before, after);
}

/** Gives a partitioned table the version of its definition, which its partitions then copy (RANGE-7). */
function withDefinition(
  { ports }: SchemaEditor,
  before: TableDescriptor | undefined,
  table: TableDescriptor,
): TableDescriptor {
  const { family, version } = table;
  if (family?.key === undefined) return table;
  const old = before?.family?.definition;
  let definition: DefinitionVersion | undefined;
  if (before !== undefined && old !== undefined) {
    const keepsReads = onlyAdds(before, {
      ...table,
      family: { ...family, children: must(before.family).children },
    });
    const readableFrom = keepsReads ? old.readableFrom : version;
    definition = hasSameDefinition(before, table) ? old : { version, readableFrom };
  } else if (ports.versionsDefinitions === true) definition = { version, readableFrom: version };
  return { ...table, family: { ...family, definition } };
}

function hasSameDefinition(before: TableDescriptor, after: TableDescriptor): boolean {
  const definitionOf = (table: TableDescriptor): Uint8Array =>
    encodeDescriptor({
      ...table,
      version: 0,
      statistics: undefined,
      analyses: undefined,
      // Partitions have their own copies of `referencedBy`, and of the `places` of their ancestors.
      referencedBy: undefined,
      family: { key: table.family?.key, parentIds: [], children: [] },
    });
  return Buffer.compare(definitionOf(before), definitionOf(after)) === 0;
}

/**
 * Returns true if both versions have the same columns, indexes and constraints, so that rows written under one are
 * valid under the other.
 */
function isSameShape(before: TableDescriptor, after: TableDescriptor): boolean {
  const shapeOf = ({ columns, primary, indexes, checks, foreignKeys }: TableDescriptor): string =>
    [columns, [primary, ...indexes]].map((all) => all.map(({ id }) => id)).join(';') +
    [...checks, ...foreignKeys].map(({ name }) => name).join();
  return shapeOf(before) === shapeOf(after);
}

/**
 * Returns true if the change only adds to the table. Anything read under the old descriptor then still exists, is
 * decoded the same way and is subject to the same row security.
 */
function onlyAdds(before: TableDescriptor, after: TableDescriptor): boolean {
  const isColumnKept = (column: ColumnDescriptor, ordinal: number): boolean => {
    const now = after.columns[ordinal];
    if (now === column) return true;
    if (now?.id !== column.id || now.name !== column.name) return false;
    if (now.generatedSql !== undefined && now.generatedSql !== column.generatedSql) return false;
    const isSameOrder = now.type.collation?.oid === column.type.collation?.oid;
    return isSameOrder && sameType(now.type, column.type) && keepsLabels(column.type, now.type);
  };
  const isIndexKept = ({ id }: IndexDescriptor): boolean =>
    after.indexes.some((index) => index.id === id);
  // A partition may have been read through an ancestor, whose own fence is then not in the read set (RANGE-7).
  const isPlaceKept = (place: PartitionPlacement, level: number): boolean =>
    readsThrough(place) === readsThrough(after.family?.places?.[level]);
  return (
    (before.family?.places ?? []).every(isPlaceKept) &&
    before.schema === after.schema &&
    before.name === after.name &&
    before.primary.id === after.primary.id &&
    before.rowSecurity === after.rowSecurity &&
    before.family?.children === after.family?.children &&
    before.columns.every(isColumnKept) &&
    before.indexes.every(isIndexKept)
  );
}

/** Returns a text that changes when earlier reads through this ancestor become invalid. */
function readsThrough(place: PartitionPlacement | undefined): string {
  return JSON.stringify([
    place?.parentId,
    place?.bound,
    place?.beside,
    place?.definition?.readableFrom,
  ]);
}
