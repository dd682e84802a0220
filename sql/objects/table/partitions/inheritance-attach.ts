/** ATTACH and DETACH PARTITION, INHERIT and NO INHERIT, and ALTER INDEX ... ATTACH PARTITION. */
import { must } from '../../../../base/assert.ts';
import type { Steps } from '../../../../base/steps.ts';
import type { TableDescriptor } from '../../../catalog/descriptors.ts';
import { namedIndexes } from '../../../catalog/descriptors.ts';
import {
  childIdsOf,
  isParent,
  isPartition,
  isPartitioned,
} from '../../../catalog/partitions/inheritance-tree.ts';
import { SqlError, syntaxError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { InheritanceAction } from '../../../parser/ast/ast-partition.ts';
import type { QualifiedName } from '../../../parser/ast/ast.ts';
import {
  referencesToAncestors,
  updateReferencedTables,
  verifyReference,
} from '../constraints/foreign-keys.ts';
import { inheritedTwice } from './inheritance-create.ts';
import { fenceNewChild, requireTokenToDetach } from './inheritance-fencing.ts';
import { changeTable, descendantsOf, link, tableWithId, unlink } from './inheritance-links.ts';
import { propagateToChildren } from './inheritance-propagation.ts';
import { requireCompatibleChild, inheritableChecks, wrongTable } from './inheritance-rules.ts';
import { boundOf } from './partition-bounds.ts';
import type { IndexOf } from './partition-parts.ts';
import { isSameIndex } from './partition-parts.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { checkTriggersAllowParent } from '../../trigger/trigger-rules.ts';
import { inheritMode } from './inheritance-modes.ts';
import { moveAttached } from './partition-moves.ts';

export function* applyInheritanceAction(
  editor: SchemaEditor,
  table: TableDescriptor,
  action: InheritanceAction,
): Steps<void> {
  const { change } = action;
  if ((change === 'attach' || change === 'detach') && !isPartitioned(table)) {
    const message = `table "${table.name}" is not partitioned`;
    throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
  }
  const other = yield* editor.requireTable(action.other);
  if (change === 'attach') yield* attach(editor, table, other, action);
  else if (change === 'detach') yield* detach(editor, table, other, action);
  else if (isPartition(table)) throw wrongTable('cannot change inheritance of a partition');
  else if (change === 'inherit') yield* inherit(editor, other, table);
  else {
    if (!childIdsOf(other).includes(table.id)) {
      const message = `relation "${other.name}" is not a parent of relation "${table.name}"`;
      throw new SqlError(SQLSTATE.UNDEFINED_TABLE, message);
    }
    yield* requireTokenToDetach(editor, other, table.id);
    yield* unlink(editor, other.id, table.id);
  }
}

function* attach(
  editor: SchemaEditor,
  parent: TableDescriptor,
  child: TableDescriptor,
  { bound: spec }: InheritanceAction,
): Steps<void> {
  if (spec === undefined) throw syntaxError('a partition needs FOR VALUES or DEFAULT');
  yield* editor.requireOwner(child);
  editor.requireNotInUse(child, 'ALTER TABLE');
  if (isPartition(child)) throw wrongTable(`"${child.name}" is already a partition`);
  if ((child.family?.parentIds.length ?? 0) > 0) {
    throw wrongTable('cannot attach inheritance child as partition');
  }
  if (isParent(child) && !isPartitioned(child)) {
    throw wrongTable('cannot attach inheritance parent as partition');
  }
  yield* rejectInheritanceCycle(editor, parent, child);
  const bound = yield* boundOf({ editor, parent, name: child.name, spec });
  requireCompatibleChild(parent, child);
  checkTriggersAllowParent(child, 'a partition');
  const passed = inheritableChecks(parent).map(({ name }) => name);
  yield* changeTable(editor, child.id, (builder) => {
    builder.columns = builder.columns.map((column) => ({ ...column, isInherited: true }));
    builder.checks = builder.checks.map((check) => {
      return passed.includes(check.name) ? { ...check, isInherited: true } : check;
    });
  });
  yield* link(editor, parent.id, child.id, bound);
  yield* fenceNewChild(editor, parent, child.id);
  yield* inheritMode(editor, parent, child.id);
  // This gives the tables their bounds, from which their group follows.
  yield* propagateToChildren(editor);
  yield* moveAttached(editor, child.id);
}

function* rejectInheritanceCycle(
  editor: SchemaEditor,
  parent: TableDescriptor,
  child: TableDescriptor,
): Steps<void> {
  const below = [child, ...(yield* descendantsOf(editor, child))];
  if (!below.some(({ id }) => id === parent.id)) return;
  throw new SqlError(SQLSTATE.DUPLICATE_TABLE, 'circular inheritance not allowed', {
    detail: `"${parent.name}" is already a child of "${child.name}".`,
  });
}

function* detach(
  editor: SchemaEditor,
  parent: TableDescriptor,
  child: TableDescriptor,
  { concurrently }: InheritanceAction,
): Steps<void> {
  if (concurrently && parent.family?.children.at(-1)?.bound?.kind === 'default') {
    const message = 'cannot detach partitions concurrently when a default partition exists';
    throw new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
  }
  if (!childIdsOf(parent).includes(child.id)) {
    const message = `relation "${child.name}" is not a partition of relation "${parent.name}"`;
    throw new SqlError(SQLSTATE.UNDEFINED_TABLE, message);
  }
  editor.requireNotInUse(child, 'ALTER TABLE');
  const references = yield* referencesToAncestors(editor, child);
  yield* requireTokenToDetach(editor, parent, child.id);
  yield* unlink(editor, parent.id, child.id);
  // The inherited foreign keys are the table's own now, so writers of the referenced tables must learn of them.
  yield* updateReferencedTables(editor, child.foreignKeys, yield* tableWithId(editor, child.id));
  yield* propagateToChildren(editor);
  for (const { from, key } of references) {
    try {
      yield* verifyForeignKeyInPartitions(editor, from.id, key.oid);
      if (childIdsOf(from).includes(child.id)) yield* verifyKeyNamed(editor, child.id, key.name);
    } catch (error) {
      if (!(error instanceof SqlError) || error.sqlState !== SQLSTATE.FOREIGN_KEY_VIOLATION)
        throw error;
      const message = `removing partition "${child.name}" violates foreign key constraint "${key.name}"`;
      const detail =
        error.facts?.kind === 'missing key'
          ? `${error.facts.key} is still referenced from table "${from.name}".`
          : error.detail;
      throw new SqlError(error.sqlState, message, { detail });
    }
  }
}

/** Validates the foreign key `oid` against the rows of a table, or of all its partitions. */
function* verifyForeignKeyInPartitions(
  editor: SchemaEditor,
  tableId: number,
  oid: number | undefined,
): Steps<void> {
  const from = yield* tableWithId(editor, tableId);
  const key = from.foreignKeys.find((each) => each.oid === oid || each.parentOid === oid);
  if (key === undefined) return;
  yield* verifyReference(editor, { from, key });
  if (isPartitioned(from))
    for (const id of childIdsOf(from)) yield* verifyForeignKeyInPartitions(editor, id, key.oid);
}

function* verifyKeyNamed(editor: SchemaEditor, tableId: number, name: string): Steps<void> {
  const { foreignKeys } = yield* tableWithId(editor, tableId);
  const key = foreignKeys.find((each) => each.name === name);
  if (key !== undefined) yield* verifyForeignKeyInPartitions(editor, tableId, key.oid);
}

function* inherit(
  editor: SchemaEditor,
  parent: TableDescriptor,
  child: TableDescriptor,
): Steps<void> {
  if (isPartitioned(child)) throw wrongTable('cannot change inheritance of partitioned table');
  yield* editor.requireOwner(parent);
  if (isPartitioned(parent)) {
    throw wrongTable(`cannot inherit from partitioned table "${parent.name}"`);
  }
  if (isPartition(parent)) throw wrongTable('cannot inherit from a partition');
  yield* rejectInheritanceCycle(editor, parent, child);
  if (childIdsOf(parent).includes(child.id)) throw inheritedTwice(parent);
  requireCompatibleChild(parent, child);
  checkTriggersAllowParent(child, 'an inheritance child');
  yield* link(editor, parent.id, child.id);
  yield* fenceNewChild(editor, parent, child.id);
  yield* inheritMode(editor, parent, child.id);
}

function* indexNamed(editor: SchemaEditor, name: QualifiedName): Steps<IndexOf> {
  const found = yield* editor.find(name);
  if (found === undefined) throw yield* editor.notFoundError(name);
  const { kind, descriptor: table } = found;
  if (kind !== 'index' || table.kind !== 'table')
    throw wrongTable(`"${name.name}" is not an index`);
  yield* editor.requireOwner(table, { kind: 'index', name: name.name });
  return { table, index: must(namedIndexes(table).find((index) => index.name === name.name)) };
}

export function* attachIndex(
  editor: SchemaEditor,
  name: QualifiedName,
  { other }: InheritanceAction,
): Steps<void> {
  const whole = yield* indexNamed(editor, name);
  const part = yield* indexNamed(editor, other);
  if (part.index.parentOid === whole.index.oid) return;
  const error = indexAttachError(whole, part);
  if (error !== undefined) throw error;
  yield* changeTable(editor, part.table.id, (builder) => {
    builder.changeIndex(other.name, (index) => ({ ...index, parentOid: whole.index.oid }));
  });
  yield* markIndexValidIfComplete(editor, whole.table.id, whole.index.oid);
}

function indexAttachError(whole: IndexOf, part: IndexOf): SqlError | undefined {
  const message = `cannot attach index "${part.index.name}" as a partition of index "${whole.index.name}"`;
  const notYet = (detail: string): SqlError =>
    new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message, { detail });
  const unlike = (detail: string): SqlError =>
    new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message, { detail });
  if (!isPartitioned(whole.table)) {
    return wrongTable(`"${whole.index.name}" is not a partitioned index`);
  }
  if (namedIndexes(part.table).some(({ parentOid }) => parentOid === whole.index.oid)) {
    return notYet(`Another index is already attached for partition "${part.table.name}".`);
  }
  if (part.index.parentOid !== undefined) {
    return notYet(`Index "${part.index.name}" is already attached to another index.`);
  }
  if (!childIdsOf(whole.table).includes(part.table.id)) {
    return notYet(
      `Index "${part.index.name}" is not an index on any partition of table "${whole.table.name}".`,
    );
  }
  if (part.index.isBuilding === true) return notYet(`Index "${part.index.name}" is not valid yet.`);
  if (!isSameIndex(whole, part)) return unlike('The index definitions do not match.');
  if (!whole.index.isConstraint || part.index.isConstraint) return undefined;
  return unlike(
    `The index "${whole.index.name}" belongs to a constraint in table "${whole.table.name}" ` +
      `but no constraint exists for index "${part.index.name}".`,
  );
}

/**
 * Marks a partitioned index as valid if every partition has a valid index attached to it. Then repeats the test for the
 * parent index.
 */
function* markIndexValidIfComplete(
  editor: SchemaEditor,
  tableId: number,
  oid: number | undefined,
): Steps<void> {
  const table = yield* tableWithId(editor, tableId);
  const index = must(namedIndexes(table).find((each) => each.oid === oid));
  for (const id of childIdsOf(table)) {
    const part = namedIndexes(yield* tableWithId(editor, id)).find(
      (each) => each.parentOid === oid,
    );
    if (part === undefined || part.lacksParts === true) return;
  }
  yield* changeTable(editor, tableId, (builder) => {
    builder.changeIndex(index.name, (each) => ({ ...each, lacksParts: undefined }));
  });
  const [parentId] = table.family?.parentIds ?? [];
  if (parentId !== undefined && index.parentOid !== undefined) {
    yield* markIndexValidIfComplete(editor, parentId, index.parentOid);
  }
}
