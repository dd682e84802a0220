/** Tables and materialized views as catalog objects. */
import { addressAt, addressOf, dependency } from '../../catalog/dependencies.ts';
import type {
  ColumnDescriptor,
  IndexColumn,
  IndexDescriptor,
  TableDescriptor,
} from '../../catalog/descriptors.ts';
import { ownedSequenceIds, withOwnedSequences } from '../../catalog/descriptors.ts';
import { isPartition, childIdsOf } from '../../catalog/partitions/inheritance-tree.ts';
import type { Inheritance } from '../../catalog/partitions/inheritance.ts';
import { indexOfKey } from '../../catalog/partitions/partition-map.ts';
import { usesColumn } from '../../catalog/tables/index-parts.ts';
import { typesOfPartitionKey } from '../../catalog/types/embedded-types.ts';
import type { DescriptorKind, IdMap, CheckedCatalog } from '../../ddl/object-kind.ts';
import { removeReplicaCount } from './table-replicas.ts';
import {
  descriptorOperations,
  requireFreeRelationPlace,
  checkOwnerUnlessReassigned,
  replaceRelation,
} from '../common-operations.ts';
import { policyReferences, policyRoleReferences, remapPolicies } from '../policy/kind.ts';
import { removeRoleFromPolicies } from '../policy/policies.ts';
import { ofTypeDefinition, onExtension, onTypes } from '../references.ts';
import {
  remapConfiguration,
  remapStoredSql,
  remapType,
  remapTypes,
  remapUses,
  remapPart,
} from '../remap.ts';
import { ownerAndPrivileges } from '../role-references.ts';
import { statisticsReferences } from '../statistics/kind.ts';
import { remapTriggers, triggerReferences } from '../trigger/kind.ts';
import { ruleReferences } from '../view/kind.ts';
import { columnReferences } from './columns/kind.ts';
import { referencesToAncestors, updateReferencedTables } from './constraints/foreign-keys.ts';
import { constraintReferences } from './constraints/kind.ts';
import { indexReferences } from './indexes/kind.ts';
import { requireTokenToDrop } from './partitions/inheritance-fencing.ts';
import {
  lockIfPartitioned,
  parentsOf,
  removeChildFromParent,
} from './partitions/inheritance-links.ts';
import { confirms } from '../../catalog/partitions/partition-groups.ts';
import { afterTableWrite, beforeTableWrite } from './table-writes.ts';
import { sequencesOf } from '../sequence/stored-sequences.ts';
import { moveObject } from '../../ddl/alter-object.ts';
import { staleCopies } from '../stale-copies.ts';
import { nameEntriesOf } from '../../catalog/namespaces.ts';
import { hasWriteRefusals, writeRefusalsOf } from '../../catalog/tables/replica-identity.ts';
import { withRowRenamed } from '../../catalog/tables/own-references.ts';

export const TABLE_KIND: DescriptorKind<TableDescriptor> = {
  ...descriptorOperations('table'),
  checkOwner: checkOwnerUnlessReassigned,
  beforeWrite: beforeTableWrite,
  afterWrite: afterTableWrite,
  roleReferences: (table) => [...ownerAndPrivileges(table), ...policyRoleReferences(table)],
  removeRole: removeRoleFromPolicies,

  references(table) {
    const own = addressOf(table);
    const { family, traits } = table;
    const key = family?.key && indexOfKey(family.key);
    const keyColumns =
      key === undefined ? [] : table.columns.filter((each) => usesColumn(key, each));
    const onParent = isPartition(table) ? 'auto' : 'normal';
    return [
      ...ofTypeDefinition(table),
      ...(family?.parentIds ?? []).map((id) =>
        dependency(own, addressAt('relation', id), onParent),
      ),
      ...keyColumns.map(({ id }) => dependency(addressAt('column', table.id, id), own, 'internal')),
      ...onTypes(own, typesOfPartitionKey(table)),
      ...(traits?.ofTypeId === undefined
        ? []
        : [dependency(own, addressAt('type', traits.ofTypeId))]),
      ...columnReferences(table),
      ...indexReferences(table),
      ...constraintReferences(table),
      ...triggerReferences(table),
      ...policyReferences(table),
      ...statisticsReferences(table),
      ...ruleReferences(table),
      ...onExtension(table),
    ];
  },

  /** A foreign key to a partitioned table depends on all its partitions. */
  *impliedDependencies(editor, table) {
    return (yield* referencesToAncestors(editor, table)).map(({ from, key }) =>
      dependency(addressAt('constraint', from.id, key.oid), addressOf(table)),
    );
  },

  *checkMove(editor, table, to) {
    yield* requireFreeRelationPlace(editor, table, to);
    if (to.schema === table.schema) return;
    for (const [name, { kind }] of nameEntriesOf(table))
      if (kind === 'index') yield* editor.requireFreeName(to.schema, name);
  },

  /** The sequences that the columns own follow the table into another schema. */
  *replace(editor, before, after) {
    const { schema, name, columns } = after;
    yield* replaceRelation(editor, before, name === before.name ? after : withRowRenamed(after));
    if (schema === before.schema) return;
    for (const sequence of yield* sequencesOf(editor, columns)) {
      if (sequence.schema !== schema)
        yield* moveObject(editor, sequence, { schema, name: sequence.name });
    }
  },

  *check(table, catalog) {
    yield* staleCopies(table, catalog);
    yield* missingBackPointers(table, catalog);
    for (const { parentId } of table.family?.places ?? []) {
      const parent = catalog.byId(parentId);
      if (parent?.kind === 'table' && parent.family?.definition && !confirms(table, parent))
        yield `records an outdated definition of its ancestor "${parent.name}"`;
    }
    const refusals = writeRefusalsOf(table, catalog.ofKind('publication'), catalog.byId);
    if (!hasWriteRefusals(table, refusals))
      yield 'refuses other writes than its publications require';
  },

  *lockForDrop(editor, table, isWhole) {
    const parents = isWhole ? yield* parentsOf(editor, table) : [];
    for (const each of [...parents, table]) yield* lockIfPartitioned(editor, each);
  },

  *drop(editor, table, isDropped) {
    const stays = (id: number): boolean => !isDropped(addressAt('relation', id));
    editor.requireNotInUse(table, 'DROP TABLE');
    yield* requireTokenToDrop(editor, table, stays);
    yield* editor.remove(table);
    yield* removeReplicaCount(editor, table);
    yield* editor.discard(table, [table.primary, ...table.indexes]);
    const keys = table.foreignKeys.filter(({ referencedTableId }) => stays(referencedTableId));
    yield* updateReferencedTables(editor, keys, { ...table, foreignKeys: [] });
    for (const id of table.family?.parentIds.filter(stays) ?? [])
      yield* removeChildFromParent(editor, id, table.id);
  },

  remap(table, ids) {
    const { family, traits, rowSecurity, namedRelations } = table;
    const materialized = remapStoredSql(traits?.materialized, ids);
    return {
      ...table,
      id: ids(table.id),
      storageId: undefined,
      extensionOid: table.extensionOid && ids(table.extensionOid),
      columns: table.columns.map((column) => remapColumn(column, ids)),
      primary: remapIndex(table.primary, ids),
      indexes: table.indexes.map((index) => remapIndex(index, ids)),
      checks: table.checks.map((check) => ({
        ...remapPart(check, ids),
        types: remapTypes(check.types, ids),
      })),
      foreignKeys: table.foreignKeys.map((key) => ({
        ...remapPart(key, ids),
        referencedTableId: ids(key.referencedTableId),
      })),
      referencedBy: table.referencedBy && remapTableIds(table.referencedBy, ids),
      family: family && remapInheritance(family, ids),
      traits: traits && {
        ...traits,
        ofTypeId: traits.ofTypeId && ids(traits.ofTypeId),
        materialized: materialized && { ...materialized, ruleOid: ids(materialized.ruleOid) },
        columnGroups: traits.columnGroups?.map((group) => remapPart(group, ids)),
      },
      rowSecurity: rowSecurity && remapPolicies(rowSecurity, ids),
      triggers: remapTriggers(table, ids),
      namedRelations: namedRelations && remapUses(namedRelations, ids),
    };
  },
};

/** Checks the links that both tables record, because statements need them without reading the dependency graph. */
function* missingBackPointers(table: TableDescriptor, { byId }: CheckedCatalog): Iterable<string> {
  const { id } = table;
  const tableOf = (other: number): TableDescriptor | undefined => {
    const found = byId(other);
    return found?.kind === 'table' ? found : undefined;
  };
  for (const { referencedTableId: other } of table.foreignKeys) {
    if (other !== id && !tableOf(other)?.referencedBy?.some(({ tableId }) => tableId === id))
      yield `is not listed by table ${other}, which it references`;
  }
  for (const other of table.family?.parentIds ?? []) {
    if (!tableOf(other)?.family?.children.some(({ tableId }) => tableId === id))
      yield `is not listed by its parent ${other}`;
  }
  for (const other of childIdsOf(table)) {
    if (!tableOf(other)?.family?.parentIds.includes(id))
      yield `lists table ${other}, which is not its child`;
  }
}

function remapColumn(column: ColumnDescriptor, ids: IdMap): ColumnDescriptor {
  return {
    ...withOwnedSequences(column, ownedSequenceIds(column).map(ids)),
    type: remapType(column.type, ids),
    defaultOid: column.defaultOid && ids(column.defaultOid),
    defaultTypes: remapTypes(column.defaultTypes, ids),
    configurations: column.configurations?.map((each) => remapConfiguration(each, ids)),
  };
}

function remapIndex(index: IndexDescriptor, ids: IdMap): IndexDescriptor {
  return {
    ...remapKey(remapPart(index, ids), ids),
    whereTypes: remapTypes(index.whereTypes, ids),
    constraintOid: index.constraintOid && ids(index.constraintOid),
    replacesOid: index.replacesOid && ids(index.replacesOid),
  };
}

function remapKey<T extends { readonly columns: readonly IndexColumn[] }>(key: T, ids: IdMap): T {
  const columns = key.columns.map(({ expression, collationId, ...column }) => ({
    ...column,
    collationId: collationId && ids(collationId),
    collation: column.collation && { ...column.collation, oid: ids(column.collation.oid) },
    expression: expression && {
      ...expression,
      type: remapType(expression.type, ids),
      types: remapTypes(expression.types, ids),
      configurations: expression.configurations?.map((each) => remapConfiguration(each, ids)),
    },
  }));
  return { ...key, columns };
}

function remapTableIds<T extends { readonly tableId: number }>(all: readonly T[], ids: IdMap): T[] {
  return all.map((each) => ({ ...each, tableId: ids(each.tableId) }));
}

function remapInheritance(
  { key, parentIds, children, places, definition }: Inheritance,
  ids: IdMap,
): Inheritance {
  return {
    key: key && remapKey(key, ids),
    definition,
    parentIds: parentIds.map(ids),
    children: remapTableIds(children, ids),
    places: places?.map((place) => ({
      ...place,
      parentId: ids(place.parentId),
      key: remapKey(place.key, ids),
      referrers: place.referrers && remapTableIds(place.referrers, ids),
    })),
  };
}
