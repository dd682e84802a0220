/**
 * Finds the foreign keys from and to a table, and makes sure that the descriptors of the two tables are consistent with
 * each other.
 */
import type { Steps } from '../../../base/steps.ts';
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { ForeignKeyDescriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import { isPartitioned, membersById } from '../../catalog/partitions/inheritance-tree.ts';
import { isConfirmedByPartitions } from '../../catalog/partitions/partition-groups.ts';
import {
  confirmPartitionTree,
  loadPartitionTree,
  referencedPartition,
} from './partition-references.ts';
import type { ForeignKeyLink } from './foreign-key-link.ts';
import { linkOf } from './foreign-key-link.ts';
import type { ReferentialPorts, RelatedTables } from './referential-ports.ts';
import { appended } from '../../../base/short-list.ts';

export class ReferentialLinks {
  readonly #ports: Pick<ReferentialPorts, 'tables' | 'txn'>;
  #trees: Map<TableDescriptor, Member> | undefined;
  #confirmed: Set<Member> | undefined;

  constructor(ports: Pick<ReferentialPorts, 'tables' | 'txn'>) {
    this.#ports = ports;
  }

  /** Returns the foreign keys that the table's own rows must satisfy, in creation order. */
  *outgoing(table: TableDescriptor): Steps<ForeignKeyLink[]> {
    let links: ForeignKeyLink[] = [];
    for (let i = 0; i < table.foreignKeys.length; i++) {
      const key = table.foreignKeys[i] as ForeignKeyDescriptor;
      if (key.isNotEnforced) continue;
      links = appended(
        links,
        this.#cachedLinkFrom(table, key) ?? (yield* this.#linkFrom(table, key)),
      );
    }
    return inCreationOrder(links);
  }

  /**
   * Returns the foreign keys that reference the table, in creation order. The copies that partitions inherit are left
   * out, because an action must run on the whole partitioned table to be able to move rows. `written` is the table or
   * partition whose rows change.
   */
  *incoming(table: TableDescriptor, written: TableDescriptor): Steps<ForeignKeyLink[]> {
    const links: ForeignKeyLink[] = [];
    for (const { from, key } of yield* keysTo(table, this.#ports.tables)) {
      const tree = yield* this.treeOf(table);
      if (tree && membersById(tree).get(written.id)?.table !== written) yield* this.confirm(tree);
      links.push(linkOf(from, key, table, tree));
    }
    return inCreationOrder(links);
  }

  /** Returns the current version of a foreign key, or undefined if the constraint or its table has been dropped. */
  *current(tableId: number, oid: number | undefined): Steps<ForeignKeyLink | undefined> {
    // Drop the cached partition trees, because a partition may have changed even if its parent has not.
    this.#trees = undefined;
    const from = yield* this.#ports.tables.byId(tableId);
    const key = from?.foreignKeys.find((each) => each.oid === oid);
    if (from === undefined || key === undefined || key.isNotEnforced) return undefined;
    const link = yield* this.#linkFrom(from, key);
    yield* this.confirm(link.tree);
    return link;
  }

  /**
   * Returns the partition tree of the table, or undefined if it is not partitioned. A request to a partition confirms
   * that partition's place in the tree (RANGE-7). A caller that relies on the whole set of partitions must `confirm`
   * it.
   */
  *treeOf(table: TableDescriptor): Steps<Member | undefined> {
    if (!isPartitioned(table)) return undefined;
    this.#trees ??= new Map();
    const tree = this.#trees.get(table) ?? (yield* loadPartitionTree(table, this.#ports.tables));
    this.#trees.set(table, tree);
    if (!isConfirmedByPartitions(tree)) yield* this.confirm(tree);
    return tree;
  }

  *confirm(tree: Member | undefined): Steps<void> {
    if (tree === undefined || this.#confirmed?.has(tree) === true) return;
    yield* confirmPartitionTree(tree, this.#ports.txn);
    (this.#confirmed ??= new Set()).add(tree);
  }

  /** Returns the result of `#linkFrom`, or undefined if that may have to wait or fail. */
  #cachedLinkFrom(table: TableDescriptor, key: ForeignKeyDescriptor): ForeignKeyLink | undefined {
    const { tables } = this.#ports;
    // Without a stamp, the transaction may see other descriptors than the newest ones.
    if (key.referencedTableId === table.id || tables.stampFor(table) === undefined)
      return undefined;
    const to = tables.cached(key.referencedTableId);
    return to && !isPartitioned(to) && agree(table, to) ? linkOf(table, key, to) : undefined;
  }

  *#linkFrom(table: TableDescriptor, key: ForeignKeyDescriptor): Steps<ForeignKeyLink> {
    const { tables } = this.#ports;
    const { referencedTableId: id } = key;
    if (id === table.id) return linkOf(table, key, table, yield* this.treeOf(table));
    const to = yield* tables.byId(id);
    if (to !== undefined && agree(table, to)) {
      return linkOf(table, key, to, isPartitioned(to) ? yield* this.treeOf(to) : undefined);
    }
    // The two descriptors disagree about the foreign key, so one of them is outdated.
    tables.forget(table.id);
    throw new SchemaMismatch(id, to?.version ?? 0);
  }
}

interface DeclaredKey {
  readonly from: TableDescriptor;
  readonly key: ForeignKeyDescriptor;
}

const loadedKeys = new WeakMap<
  TableDescriptor,
  { readonly stamp: object; readonly keys: readonly DeclaredKey[] }
>();

/** Returns the enforced foreign keys that reference the table, without the copies that partitions inherit. */
function* keysTo(table: TableDescriptor, tables: RelatedTables): Steps<readonly DeclaredKey[]> {
  const stamp = tables.stampFor(table);
  const known = loadedKeys.get(table);
  if (known !== undefined && known.stamp === stamp) return known.keys;
  const referring = [table];
  for (const { tableId, version } of table.referencedBy ?? []) {
    const from = yield* tables.byId(tableId);
    // An outdated descriptor of the referencing table may lack foreign keys, and this table's schema fence would not
    // reveal that.
    if (from === undefined || from.version < version) {
      if (from === undefined) tables.forget(table.id);
      throw new SchemaMismatch(tableId, version);
    }
    if (from.id !== table.id) referring.push(from);
  }
  const keys: DeclaredKey[] = [];
  for (const from of referring) {
    for (const key of from.foreignKeys) {
      if (key.referencedTableId !== table.id || key.parentOid !== undefined) continue;
      if (!key.isNotEnforced) keys.push({ from, key });
    }
  }
  if (stamp !== undefined) loadedKeys.set(table, { stamp, keys });
  return keys;
}

/**
 * Returns the foreign keys that the table's new rows must satisfy, without waiting. Returns undefined if a referenced
 * table's descriptor is not cached or is outdated. A link to a partitioned table leads to one partition
 * (`referencedPartition`).
 */
export function cachedLinksFrom(
  table: TableDescriptor,
  tables: RelatedTables,
): ForeignKeyLink[] | undefined {
  let links: ForeignKeyLink[] = [];
  if (table.foreignKeys.length === 0 || !areReferencesEnforced(table, tables)) return links;
  for (let i = 0; i < table.foreignKeys.length; i++) {
    const key = table.foreignKeys[i] as ForeignKeyDescriptor;
    const to = key.referencedTableId === table.id ? table : tables.cached(key.referencedTableId);
    if (to === undefined || (to !== table && !agree(table, to))) return undefined;
    const holder = isPartitioned(to) ? referencedPartition(table, key, to, tables) : to;
    if (holder === undefined) return undefined;
    links = appended(links, linkOf(table, key, holder, undefined, to.name));
  }
  return links;
}

export function areReferencesEnforced(table: TableDescriptor, tables: RelatedTables): boolean {
  return table.ignoresForeignKeys !== true && !tables.triggers.isReplica;
}

/** A table's `referencedBy` as a map, because it lists every partition of a referencing table. */
const referrerVersions = new WeakMap<TableDescriptor, ReadonlyMap<number, number>>();

/** Returns whether the referenced table's descriptor knows this version of the referencing table. */
function agree(from: TableDescriptor, to: TableDescriptor): boolean {
  let versions = referrerVersions.get(to);
  if (versions === undefined) {
    versions = new Map(to.referencedBy?.map(({ tableId, version }) => [tableId, version]));
    referrerVersions.set(to, versions);
  }
  return (versions.get(from.id) ?? Infinity) <= from.version;
}

/** The links are nearly always in order, and `sort` allocates about a kilobyte however few they are. */
function inCreationOrder(links: ForeignKeyLink[]): ForeignKeyLink[] {
  for (let i = 1; i < links.length; i++)
    if (byCreation(links[i - 1] as ForeignKeyLink, links[i] as ForeignKeyLink) > 0)
      return links.sort(byCreation);
  return links;
}

function byCreation(a: ForeignKeyLink, b: ForeignKeyLink): number {
  return (a.key.oid ?? 0) - (b.key.oid ?? 0);
}
