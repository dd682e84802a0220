/**
 * Creates and removes the links between parent and child tables. Both descriptors record a link, so both tables get a
 * new version when it is added or removed.
 */
import { must } from '../../../../base/assert.ts';
import type { Steps } from '../../../../base/steps.ts';
import type { TableDescriptor } from '../../../catalog/descriptors.ts';
import { storageIdOf } from '../../../catalog/descriptors.ts';
import { readDescendants } from '../../../catalog/partitions/inheritance-tree.ts';
import type { Bound, Child, Inheritance } from '../../../catalog/partitions/inheritance.ts';
import { partitionMapOf } from '../../../catalog/partitions/partition-map.ts';
import { TableBuilder } from '../../../catalog/tables/table-builder.ts';
import { SqlError, internalError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import { isTemporaryId } from '../../../catalog/temporary/temporary-ids.ts';
import { notSupported } from '../../../errors/sql-error.ts';
import { wait } from '../../../../base/steps.ts';
import { hasParentLock } from '../../../catalog/partitions/partition-groups.ts';

export const NO_INHERITANCE: Inheritance = { parentIds: [], children: [] };

/** Maximum number of direct children or partitions of one table. */
const CHILDREN_MAX = 4096;
const DEPTH_MAX = 32;

export function* tableWithId(editor: SchemaEditor, id: number): Steps<TableDescriptor> {
  const found = yield* editor.ports.catalog.descriptorInTxn(id);
  if (found?.kind === 'table') return found;
  throw internalError(`table ${id} of the inheritance tree does not exist`);
}

export function* parentsOf(editor: SchemaEditor, table: TableDescriptor): Steps<TableDescriptor[]> {
  const parents: TableDescriptor[] = [];
  for (const id of table.family?.parentIds ?? []) parents.push(yield* tableWithId(editor, id));
  return parents;
}

export function* descendantsOf(
  { ports }: SchemaEditor,
  table: TableDescriptor,
): Steps<TableDescriptor[]> {
  return [...(yield* readDescendants(table, (id) => ports.catalog.descriptorInTxn(id))).values()];
}

/**
 * Waits for the transactions that write through a partitioned table (RANGE-8). A schema change must do so before it
 * locks any partition, because they may still write to that one.
 */
export function* lockIfPartitioned({ ports }: SchemaEditor, table: TableDescriptor): Steps<void> {
  if (hasParentLock(table)) yield* wait(ports.txn.lockParent(storageIdOf(table), ports.lock));
}

/** Applies `change` to a table and writes the next version. An open table is written later by its ALTER TABLE. */
export function* changeTable(
  editor: SchemaEditor,
  id: number,
  change: (builder: TableBuilder) => void,
): Steps<void> {
  const open = editor.openTables.get(id);
  const builder = open ?? TableBuilder.change(yield* tableWithId(editor, id));
  change(builder);
  if (open === undefined) yield* editor.write(builder.finish());
}

export function changeInheritance(builder: TableBuilder, changes: Partial<Inheritance>): void {
  const family = { ...NO_INHERITANCE, ...builder.family, ...changes };
  const { key, parentIds, children } = family;
  const isAlone = key === undefined && parentIds.length + children.length === 0;
  builder.family = isAlone ? undefined : family;
}

/**
 * Makes one table a child of another. `bound` is given for a partition. Constraints, indexes and triggers propagate to
 * the child at the end of the statement (see inheritance-propagation.ts).
 */
export function* link(
  editor: SchemaEditor,
  parentId: number,
  childId: number,
  bound?: Bound,
): Steps<void> {
  const parent = yield* tableWithId(editor, parentId);
  if (isTemporaryId(parentId) !== isTemporaryId(childId)) {
    // PostgreSQL lets a temporary table inherit from any table, so that case is reported as unsupported rather than
    // invalid.
    if (bound === undefined && isTemporaryId(childId))
      throw notSupported(
        'cannot mix temporary and permanent tables in one inheritance or partition tree',
      );
    const [own, parents] = [childId, parentId].map((id) =>
      isTemporaryId(id) ? 'temporary' : 'permanent',
    );
    const message =
      bound === undefined
        ? `cannot inherit from temporary relation "${parent.name}"`
        : `cannot create a ${own} relation as partition of ${parents} relation "${parent.name}"`;
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
  }
  if ((yield* tableWithId(editor, childId)).traits?.ofTypeId !== undefined) {
    const message =
      bound === undefined
        ? 'cannot change inheritance of typed table'
        : 'cannot attach a typed table as partition';
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
  }
  const { children } = parent.family ?? NO_INHERITANCE;
  if (children.length >= CHILDREN_MAX) throw tooLarge(`more than ${CHILDREN_MAX} children`);
  const above = yield* countLevels(editor, parentId, (family) => family.parentIds);
  const below = yield* countLevels(editor, childId, (family) => family.children.map(idOf));
  if (above + below > DEPTH_MAX) throw tooLarge(`more than ${DEPTH_MAX} levels of children`);
  const child = { tableId: childId, bound };
  const next = bound === undefined ? -1 : firstPartitionAfter(parent, bound);
  yield* changeTable(editor, parentId, (builder) => {
    const all = children.toSpliced(next < 0 ? children.length : next, 0, child);
    changeInheritance(builder, { children: all });
  });
  yield* changeTable(editor, childId, (builder) => {
    changeInheritance(builder, { parentIds: [...(builder.family?.parentIds ?? []), parentId] });
  });
}

function idOf({ tableId }: Child): number {
  return tableId;
}

function tooLarge(what: string): SqlError {
  return new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, `a table cannot have ${what}`);
}

/** Counts the levels of the tree in the direction of `next`, including the table's own level. */
function* countLevels(
  editor: SchemaEditor,
  id: number,
  next: (family: Inheritance) => readonly number[],
): Steps<number> {
  let count = 0;
  for (let ids = new Set([id]); ids.size > 0; count++) {
    const further = new Set<number>();
    for (const each of ids) {
      const { family = NO_INHERITANCE } = yield* tableWithId(editor, each);
      for (const other of next(family)) further.add(other);
    }
    ids = further;
  }
  return count;
}

/** Returns the position of the first partition that sorts after `bound`, or -1 if there is none. */
function firstPartitionAfter(parent: TableDescriptor, bound: Bound): number {
  const map = partitionMapOf(parent);
  const startOf = (each: Bound): string =>
    map.spansOf(each).reduce<string>((least, { start }) => (start < least ? start : least), '\xff');
  const start = startOf(bound);
  return must(parent.family).children.findIndex((child) => {
    const other = must(child.bound);
    if (bound.kind !== 'hash' || other.kind !== 'hash') return startOf(other) > start;
    return (other.modulus - bound.modulus || other.remainder - bound.remainder) > 0;
  });
}

/** Removes a child from its parent's descriptor. The child's descriptor is not changed. */
export function* removeChildFromParent(
  editor: SchemaEditor,
  parentId: number,
  childId: number,
): Steps<void> {
  const parent = yield* editor.ports.catalog.descriptorInTxn(parentId);
  if (parent?.kind !== 'table') return;
  const children = (parent.family?.children ?? []).filter(({ tableId }) => tableId !== childId);
  yield* changeTable(editor, parentId, (builder) => changeInheritance(builder, { children }));
}

/**
 * Detaches a child from a parent. The columns, constraints and indexes that it inherited become its own, and inherited
 * triggers are removed.
 */
export function* unlink(editor: SchemaEditor, parentId: number, childId: number): Steps<void> {
  yield* removeChildFromParent(editor, parentId, childId);
  const child = yield* tableWithId(editor, childId);
  const others = (yield* parentsOf(editor, child)).filter(({ id }) => id !== parentId);
  yield* changeTable(editor, childId, (builder) => {
    changeInheritance(builder, { parentIds: others.map(({ id }) => id), places: undefined });
    makeOrphansLocal(builder, others);
    const own = <T>(part: T): T => ({ ...part, parentOid: undefined });
    builder.primary = own(builder.primary);
    builder.indexes = builder.indexes.map(own);
    builder.foreignKeys = builder.foreignKeys.map(own);
    const triggers = builder.triggers?.filter(({ parentOid }) => parentOid === undefined);
    builder.triggers = triggers?.length === 0 ? undefined : triggers;
  });
}

/** Marks inherited columns and CHECK constraints as local if none of `parents` has them any more. */
export function makeOrphansLocal(
  builder: Pick<TableBuilder, 'columns' | 'checks'>,
  parents: readonly TableDescriptor[],
): void {
  const owned = <T extends Inheritable>(parts: readonly T[], theirs: readonly T[]): T[] =>
    parts.map((part) => {
      const isLeft = part.isInherited === true && !theirs.some(({ name }) => name === part.name);
      return isLeft ? { ...part, isInherited: undefined } : part;
    });
  builder.columns = owned(
    builder.columns,
    parents.flatMap(({ columns }) => columns),
  );
  builder.checks = owned(
    builder.checks,
    parents.flatMap(({ checks }) => checks),
  );
}

interface Inheritable {
  readonly name: string;
  readonly isInherited?: boolean | undefined;
}
