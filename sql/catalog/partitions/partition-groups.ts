/**
 * Partition groups, which keep a tenant's rows of several tables together. The partitions of a database that have the
 * same bound form a group. They get adjacent storage ids (`GROUP_IDS`), and placement splits ranges between groups.
 *
 * A partitioned table's own schema fence lies outside the groups. So that a statement need not visit that range, each
 * partition records the version of its parent's definition, and its fence confirms both tables (RANGE-7).
 */
import type { Descriptor, TableDescriptor } from '../descriptors.ts';
import type { Member } from './inheritance-tree.ts';
import { membersById } from './inheritance-tree.ts';
import type { Bound } from './inheritance.ts';
import { isTableOfView } from '../tables/triggered-views.ts';
import { isTemporary } from '../temporary/temporary-ids.ts';

/** Returns a text that is equal for equal bounds. The order of a list does not matter. */
export function boundText(bound: Bound): string {
  return JSON.stringify(bound.kind === 'list' ? bound.values.toSorted() : bound);
}

/** Names the group of the partitions whose topmost bound is `bound`. Further levels of partitioning do not matter. */
export function groupName(database: number, bound: Bound): string {
  return `${database} ${boundText(bound)}`;
}

/** Returns the bound that a partition, or its ancestor, has in the topmost partitioned table. */
export function topmostBound({ family }: TableDescriptor): Bound | undefined {
  return family?.places?.at(-1)?.bound;
}

/** Names the group that the object, or a copy of it, belongs to in `database`. Only a partition has one. */
export function partitionGroupOf(database: number, descriptor: Descriptor): string | undefined {
  const bound = descriptor.kind === 'table' ? topmostBound(descriptor) : undefined;
  return bound && groupName(database, bound);
}

/**
 * RANGE-7: returns true if the schema fence of `partition` also confirms `ancestor`, apart from its other partitions.
 * Both must come from one tree (`treeOf`), which has compared their bounds.
 */
export function confirms(partition: TableDescriptor, ancestor: TableDescriptor): boolean {
  const version = ancestor.family?.definition?.version;
  const place = partition.family?.places?.find(({ parentId }) => parentId === ancestor.id);
  return version !== undefined && place?.definition?.version === version;
}

/**
 * Returns true for a relation that is locked with `shareParents` and `lockParent` (RANGE-8), because its writers lock no
 * rows in it. That is a partitioned table, or a view with INSTEAD OF triggers.
 */
export function hasParentLock(table: TableDescriptor): boolean {
  return (table.family?.definition !== undefined || isTableOfView(table)) && !isTemporary(table);
}

/** Returns the object without its definition version, so that statements check the table's own fence. */
export function withoutDefinition<D extends Descriptor>(descriptor: D): D {
  if (descriptor.kind !== 'table' || descriptor.family?.definition === undefined) return descriptor;
  return { ...descriptor, family: { ...descriptor.family, definition: undefined } };
}

const confirmedTrees = new WeakMap<Member, boolean>();

/** Returns true if the fence of any one partition in the tree confirms all partitioned tables above it. */
export function isConfirmedByPartitions(tree: Member): boolean {
  let isConfirmed = confirmedTrees.get(tree);
  if (isConfirmed === undefined) {
    const members = membersById(tree);
    isConfirmed =
      tree.table.family?.definition !== undefined &&
      [...members.values()].every(({ table }) =>
        (table.family?.places ?? []).every(({ parentId }) => {
          const ancestor = members.get(parentId)?.table;
          return ancestor === undefined || confirms(table, ancestor);
        }),
      );
    confirmedTrees.set(tree, isConfirmed);
  }
  return isConfirmed;
}
