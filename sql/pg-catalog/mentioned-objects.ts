/**
 * Lists the other objects that the system catalog rows of an object are built from. For example, the dependency rows
 * of a view contain column numbers of its tables. The rows are rebuilt when one of these objects changes. Foreign keys
 * are tracked more precisely (referenced-keys.ts).
 */
import type { Descriptor, RelationDescriptor } from '../catalog/descriptors.ts';
import { asRelation } from '../catalog/descriptors.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { resolvedBodyOf, usesOfRoutine } from '../catalog/routines/routines.ts';
import { readByPolicies } from '../catalog/tables/row-security.ts';
import { definitionOf } from '../catalog/tables/table-kinds.ts';
import { enumOidOf } from '../types/enumeration.ts';
import { typeOid } from '../types/sql-type.ts';

/** Stands for every object, for a routine whose rows depend on what its names currently resolve to. */
export const ANY_OBJECT = 0;

export function mentionedIds(descriptor: Descriptor): number[] {
  if (descriptor.kind === 'routine') return [...mentionedByRoutine(descriptor)];
  if (descriptor.kind === 'publication')
    return descriptor.tables.flatMap((each) =>
      (each.columnIds ?? each.filter) ? each.tableId : [],
    );
  const relation = asRelation(descriptor);
  return relation === undefined ? [] : [...mentionedByRelation(relation)];
}

function* mentionedByRelation(relation: RelationDescriptor): Iterable<number> {
  if (relation.kind === 'sequence') return;
  for (const { relationId } of definitionOf(relation)?.uses ?? []) yield relationId;
  for (const { when } of relation.triggers ?? []) {
    for (const { relationId } of when?.uses ?? []) yield relationId;
  }
  if (relation.kind !== 'table') return;
  yield* relation.family?.parentIds ?? [];
  yield* readByPolicies(relation);
}

function* mentionedByRoutine(routine: RoutineDescriptor): Iterable<number> {
  for (const { relationId } of usesOfRoutine(routine)) yield relationId;
  if (routine.standardPath !== undefined && resolvedBodyOf(routine) === undefined) yield ANY_OBJECT;
  for (const { defaultSql, defaultUses, type } of routine.parameters) {
    if (defaultSql === undefined) continue;
    yield enumOidOf(typeOid(type));
    for (const { relationId } of defaultUses ?? []) yield relationId;
    // A default without a dependency list refers to objects by their qualified names (`usedByDefaults`).
    if (defaultUses === undefined && defaultSql.includes('.')) yield ANY_OBJECT;
  }
}
