/** The rows of `pg_depend`: the edges that the descriptors declare, and those that follow from names and keys. */
import { must } from '../../../base/assert.ts';
import type {
  Address,
  CatalogAddress,
  Dependency,
  DependencyType,
} from '../../catalog/dependencies.ts';
import { distinctEdges } from '../../catalog/dependencies.ts';
import type { Descriptor, TableDescriptor, TypeDescriptor } from '../../catalog/descriptors.ts';
import { isOwnable, namedIndexes } from '../../catalog/descriptors.ts';
import { mayNameRelations, placesOf, relationTextsOf } from '../../catalog/named-relations.ts';
import { NO_SCHEMA } from '../../catalog/publications.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import { resolvedBodyOf } from '../../catalog/routines/routines.ts';
import { CLASS, classOf } from '../../catalog/system/oids.ts';
import { LANGUAGE_OIDS } from '../../catalog/system/built-in-rows.ts';
import type { SystemRow } from '../../catalog/system/system-row.ts';
import { isSystemRelation } from '../../catalog/system/system-table.ts';
import { kindAt, referencesOf } from '../../ddl/object-kind.ts';
import { isFixedOid } from '../../types/enumeration.ts';
import { standardBodyOf, usedByDefaults } from '../deparse/standard-bodies.ts';
import type { RelationFacts } from '../relation-facts.ts';
import type { SchemaSnapshot } from '../schema-snapshot.ts';

/** The values of `deptype`. PostgreSQL has no counterpart of embedded copies. */
const LETTERS: Readonly<Record<DependencyType, string | undefined>> = {
  normal: 'n',
  auto: 'a',
  internal: 'i',
  extension: 'e',
  'partition parent': 'P',
  'partition table': 'S',
  embedded: undefined,
};

export function depends(
  object: CatalogAddress,
  on: CatalogAddress,
  type: DependencyType = 'normal',
): SystemRow {
  const [classid, objid, objsubid = 0] = object;
  const [refclassid, refobjid, refobjsubid = 0] = on;
  return { classid, objid, objsubid, refclassid, refobjid, refobjsubid, deptype: LETTERS[type] };
}

/** Yields the rows of a descriptor's edges. */
export function* declaredRows(holder: Descriptor, schema: SchemaSnapshot): Iterable<SystemRow> {
  const shown = (address: Address): CatalogAddress => {
    const found = address.id === holder.id ? holder : schema.descriptor(address.id);
    return kindAt(schema.kinds, address, found).catalogAddress(address, found);
  };
  // The columns that a foreign key references come from `ReferencedKey`, which changes less often than their table.
  const isOfKey = ({ from, to, type }: Dependency): boolean =>
    from.kind === 'constraint' &&
    to.kind === 'column' &&
    type === 'normal' &&
    holder.kind === 'table' &&
    holder.foreignKeys.some(({ oid }) => oid === from.part);
  for (const edge of distinctEdges(referencesOf(schema.kinds, holder))) {
    if (LETTERS[edge.type] !== undefined && !isOfKey(edge))
      yield depends(shown(edge.from), shown(edge.to), edge.type);
  }
}

/**
 * Adds the ids of the relations that a descriptor names in strings, for data of an older release that no DDL statement
 * has migrated yet.
 */
function linked(holder: Descriptor, schema: SchemaSnapshot): Descriptor {
  if (!mayNameRelations(holder)) return holder;
  const namedRelations = [...relationTextsOf(holder)].flatMap((text) => {
    const { schemas, name } = placesOf(holder, text);
    const [found] = schemas.flatMap((each) => schema.named(each, name) ?? []);
    return found === undefined || found.kind === 'index' ? [] : { text, relationId: found.id };
  });
  return namedRelations.length === 0 ? holder : { ...holder, namedRelations };
}

export function* relationDependencyRows(
  facts: RelationFacts,
  schema: SchemaSnapshot,
): Iterable<SystemRow> {
  const { relation, namespace, others, referencedKeys } = facts;
  if (isSystemRelation(relation)) return;
  yield depends([CLASS.relation, relation.id], [CLASS.schema, namespace]);
  yield* declaredRows(linked(relation, schema), schema);
  if (relation.kind === 'table') yield* partitionKeyRows(relation, others);
  for (const [i, { oid }] of relation.kind === 'table' ? relation.foreignKeys.entries() : []) {
    const own: CatalogAddress = [CLASS.constraint, must(oid)];
    const { tableId, indexOid, numbers } = must(referencedKeys[i]);
    for (const number of numbers) yield depends(own, [CLASS.relation, tableId, number]);
    if (indexOid !== undefined) yield depends(own, [CLASS.relation, indexOid]);
  }
}

/** A partition's key constraint is attached to the parent's, as its index is. */
function* partitionKeyRows(
  table: TableDescriptor,
  others: RelationFacts['others'],
): Iterable<SystemRow> {
  const parent = others.get(table.family?.parentIds[0] ?? 0);
  if (parent?.kind !== 'table') return;
  for (const { parentOid, constraintOid } of namedIndexes(table)) {
    const original = namedIndexes(parent).find(({ oid }) => oid === parentOid)?.constraintOid;
    if (original === undefined || constraintOid === undefined) continue;
    yield depends(
      [CLASS.constraint, constraintOid],
      [CLASS.constraint, original],
      'partition parent',
    );
    yield depends([CLASS.constraint, constraintOid], [CLASS.relation, table.id], 'partition table');
  }
}

export function* typeDependencyRows(
  type: TypeDescriptor,
  namespace: number,
  schema: SchemaSnapshot,
): Iterable<SystemRow> {
  const own: CatalogAddress = [CLASS.type, type.id];
  if (!isFixedOid(type.id)) yield depends(own, [CLASS.schema, namespace]);
  if (type.attributes !== undefined) yield depends([CLASS.relation, type.id], own, 'internal');
  yield* declaredRows(linked(type, schema), schema);
}

export function* routineDependencyRows(
  routine: RoutineDescriptor,
  schema: SchemaSnapshot,
): Iterable<SystemRow> {
  const own: CatalogAddress = [classOf(routine), routine.id];
  if (routine.word !== 'cast') yield depends(own, [CLASS.schema, schema.schemaOid(routine.schema)]);
  if (routine.language === 'plpgsql') yield depends(own, [CLASS.language, LANGUAGE_OIDS.plpgsql]);
  yield* declaredRows(routine, schema);
  const unresolved =
    resolvedBodyOf(routine) === undefined ? standardBodyOf(schema, routine) : undefined;
  for (const used of [...(unresolved?.uses ?? []), ...usedByDefaults(schema, routine)])
    yield depends(own, used);
}

/** Yields the rows of the kinds that need nothing but their edges and their schema, such as collations. */
export function* otherDependencyRows(schema: SchemaSnapshot): Iterable<SystemRow> {
  for (const object of schema.nonRelations.descriptors) {
    if (!isOwnable(object) || ['type', 'routine', 'publication'].includes(object.kind)) continue;
    if (object.schema !== NO_SCHEMA)
      yield depends([classOf(object), object.id], [CLASS.schema, schema.schemaOid(object.schema)]);
    yield* declaredRows(object, schema);
  }
}
