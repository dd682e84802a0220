/**
 * Partition groups for tables that are created first and attached later, as `pg_dump` and many ORMs do. A table's id is
 * both its OID and the prefix of its keys, so ATTACH PARTITION cannot move the table. CREATE TABLE therefore guesses
 * the group, before it knows the bound.
 *
 * A table with the columns of a partitioned table is a *likely partition*. Its *label* is the part of its name that
 * tells it from its siblings: `orders_p3` and `customer_3` both have the label `3`. Tables with one label share a
 * group. ATTACH PARTITION and PARTITION OF then make the label and the bound two names of that group.
 *
 * A wrong guess affects only the placement of rows.
 */
import type { Steps } from '../../../../base/steps.ts';
import { wait } from '../../../../base/steps.ts';
import { groupStartOf, tablePrefix } from '../../../../base/kv/keyspace.ts';
import type { TableDescriptor } from '../../../catalog/descriptors.ts';
import { columnsByName } from '../../../catalog/descriptors.ts';
import { isPartition, isPartitioned } from '../../../catalog/partitions/inheritance-tree.ts';
import type { Bound } from '../../../catalog/partitions/inheritance.ts';
import { groupName, topmostBound } from '../../../catalog/partitions/partition-groups.ts';
import type { GroupNames } from '../../../ddl/object-ids.ts';
import type { Place } from '../../../ddl/object-kind.ts';
import type { SchemaEditor } from '../../../ddl/schema-editor.ts';
import type { CreateTable } from '../../../parser/ast/ast-schema.ts';

/** Returns the group of a table that is created without a parent, or undefined unless it is a likely partition. */
export function* likelyGroupOf(
  editor: SchemaEditor,
  statement: CreateTable,
  table: Place,
): Steps<GroupNames | undefined> {
  const { database } = editor.catalog;
  const candidates = yield* parentsWithSameColumns(editor, statement);
  let parent = likelyParentOf(table, candidates);
  if (parent === undefined) return undefined;
  // A name that has nothing of the parent's needs a number or a suffix. If the table is partitioned, it is another
  // parent.
  const hasLabel = statement.partitionBy === undefined && /[\d_]/.test(table.name);
  if (!hasLabel && !isNamedAfter(table, parent)) return undefined;
  // A subpartition belongs to the group of its parent, which may itself be a likely partition.
  let top = table;
  while (!isPartition(parent) && isInGroup(parent)) {
    candidates.delete(parent);
    const above = likelyParentOf(parent, candidates);
    if (above === undefined) break;
    [top, parent] = [parent, above];
  }
  const bound = topmostBound(parent);
  return { name: bound ? groupName(database, bound) : labelName(database, top, parent) };
}

/** Returns the group of a table that is created with PARTITION OF. */
export function groupOfPartition(
  database: number,
  table: Place,
  parent: TableDescriptor,
  bound: Bound,
): GroupNames {
  const above = topmostBound(parent);
  if (above !== undefined) return { name: groupName(database, above) };
  return { name: groupName(database, bound), alias: labelName(database, table, parent) };
}

/** Lets later partitions with this bound join the group of a likely partition that has been attached. */
export function* noteAttached(
  { catalog, ports }: SchemaEditor,
  table: TableDescriptor,
  parent: TableDescriptor,
  bound: Bound,
): Steps<void> {
  if (!isInGroup(table) || isInGroup(parent)) return;
  const name = labelName(catalog.database, table, parent);
  const alias = groupName(catalog.database, bound);
  yield* wait(ports.objectIds.addAlias({ name, alias }, table.id));
}

/** Considers the source of LIKE, and the tables that this node knows without a read of the catalog. */
function* parentsWithSameColumns(
  editor: SchemaEditor,
  { columns, like: [like] }: CreateTable,
): Steps<Set<TableDescriptor>> {
  const found = like && (yield* editor.find(like.source))?.descriptor;
  const source = found?.kind === 'table' ? found : undefined;
  const names = new Set(
    [...columns, ...(source ? columnsByName(source) : [])].map(({ name }) => name),
  );
  const parents = new Map<number, TableDescriptor>();
  for (const each of [...editor.catalog.knownDescriptors(), source]) {
    if (each?.kind !== 'table' || !isPartitioned(each) || editor.catalog.hasDropped(each.id))
      continue;
    const own = columnsByName(each);
    if (own.length === names.size && own.every(({ name }) => names.has(name)))
      parents.set(each.id, each);
  }
  return new Set(parents.values());
}

/** Prefers the longest name that the table's own name contains, and otherwise a table that is in no group. */
function likelyParentOf(
  table: Place,
  candidates: ReadonlySet<TableDescriptor>,
): TableDescriptor | undefined {
  const rank = (each: TableDescriptor): number =>
    (isNamedAfter(table, each) ? 2 * each.name.length : 0) + (isInGroup(each) ? 0 : 1);
  return [...candidates].sort((a, b) => rank(b) - rank(a) || a.id - b.id)[0];
}

function isNamedAfter(table: Place, parent: Place): boolean {
  return table.name.includes(parent.name);
}

function isInGroup({ id }: TableDescriptor): boolean {
  return groupStartOf(tablePrefix(id)) !== undefined;
}

/** The label is what the name adds to that of the parent: its numbers, or else its words, or else the schema. */
function labelName(database: number, table: Place, parent: Place): string {
  const rest = table.name.replace(parent.name, '_');
  const numbers = rest.match(/\d+/g)?.map((digits) => digits.replace(/^0+(?=\d)/, ''));
  const words = rest.split('_').filter((word) => word !== '');
  const label = numbers ?? (isNamedAfter(table, parent) ? words : words.slice(-1));
  return `${database} label ${label.join('_') || table.schema}`;
}
