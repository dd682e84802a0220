/** Replaces the OIDs in the structures that many kinds of descriptors contain, for a copy of a database or a restore. */
import { descriptorOf } from '../catalog/routines/called-routines.ts';
import type { Callee } from '../catalog/routines/derived-routines.ts';
import type { ViewUse } from '../catalog/descriptors.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import type { ConfigurationDescriptor } from '../catalog/types/search-objects.ts';
import { mapDictionaries } from '../catalog/types/search-objects.ts';
import type { IdMap } from '../ddl/object-kind.ts';
import type { DomainDefinition, Embedded, SqlType } from '../types/sql-type.ts';
import { isType, mapFields } from '../types/user-types.ts';
import type { Enumeration } from '../types/enumeration.ts';
import { enumOidOf } from '../types/enumeration.ts';

/** Returns a map that looks ids up in `find`, and derives the OIDs of array types from those of their elements. */
export function idMapOf(find: (id: number) => number | undefined): IdMap {
  return (id) => {
    const own = enumOidOf(id);
    return id + (find(own) ?? own) - own;
  };
}

/** Replaces the OID of a part, and that of the part in a parent table from which it was copied. */
export function remapPart<
  T extends { readonly oid?: number | undefined; readonly parentOid?: number | undefined },
>(part: T, ids: IdMap): T {
  const { oid, parentOid } = part;
  return {
    ...part,
    ...(oid && { oid: ids(oid) }),
    ...(parentOid && { parentOid: ids(parentOid) }),
  };
}

export function remapLabels<T extends Enumeration>(type: T, ids: IdMap): T {
  return { ...type, labels: type.labels.map((label) => remapPart(label, ids)) };
}

export function remapType(type: SqlType, ids: IdMap): SqlType {
  const { oid, element, fields, domain, collation, multirange, subtype, enumeration } = type;
  return {
    ...type,
    oid: ids(oid),
    ...(element && { element: remapType(element, ids) }),
    ...(subtype && { subtype: remapType(subtype, ids) }),
    ...(enumeration && { enumeration: remapLabels(enumeration, ids) }),
    ...(fields && { fields: remapFields(fields, ids) }),
    ...(domain && { domain: remapDomain(domain, ids) }),
    ...(collation && { collation: { ...collation, oid: ids(collation.oid) } }),
    ...(multirange && { multirange: { ...multirange, oid: ids(multirange.oid) } }),
  };
}

export function remapTypes(
  types: readonly Embedded[] | undefined,
  ids: IdMap,
): readonly Embedded[] | undefined {
  return types?.map((each) =>
    isType(each) ? remapType(each, ids) : remapRoutine(descriptorOf(each), ids),
  );
}

export function remapFields<T extends { readonly type: SqlType }>(
  fields: readonly T[],
  ids: IdMap,
): T[] {
  return mapFields(fields, (type) => remapType(type, ids));
}

export function remapDomain<T extends DomainDefinition & { readonly oid?: number }>(
  domain: T,
  ids: IdMap,
): T {
  return {
    ...remapPart(domain, ids),
    base: remapType(domain.base, ids),
    defaultTypes: remapTypes(domain.defaultTypes, ids),
    checks: domain.checks.map((check) => ({
      ...remapPart(check, ids),
      types: remapTypes(check.types, ids),
    })),
  };
}

export function remapUses<
  T extends {
    readonly relationId: number;
    readonly keyOid?: number | undefined;
    readonly indexOid?: number | undefined;
  },
>(uses: readonly T[], ids: IdMap): T[] {
  return uses.map((use) => ({
    ...use,
    relationId: ids(use.relationId),
    ...(use.keyOid && { keyOid: ids(use.keyOid) }),
    ...(use.indexOid && { indexOid: ids(use.indexOid) }),
  }));
}

/** Remaps a query, condition or routine body whose names were resolved when it was stored. */
export function remapStoredSql<T extends { readonly uses: readonly ViewUse[] }>(
  stored: T | undefined,
  ids: IdMap,
): T | undefined {
  return stored && { ...stored, uses: remapUses(stored.uses, ids) };
}

export function remapRoutine(routine: RoutineDescriptor, ids: IdMap): RoutineDescriptor {
  const { aggregate, operator, cast } = routine;
  const callee = (each: Callee): Callee => ({ ...each, oid: ids(each.oid) });
  return {
    ...routine,
    id: ids(routine.id),
    extensionOid: routine.extensionOid && ids(routine.extensionOid),
    parameters: remapFields(routine.parameters, ids).map((each) => {
      return { ...each, defaultUses: each.defaultUses && remapUses(each.defaultUses, ids) };
    }),
    result: remapType(routine.result, ids),
    resolved: remapStoredSql(routine.resolved, ids),
    aggregate: aggregate && {
      ...aggregate,
      step: callee(aggregate.step),
      final: aggregate.final && callee(aggregate.final),
      stateType: remapType(aggregate.stateType, ids),
    },
    operator: operator && callee(operator),
    cast: cast && { ...cast, by: cast.by && callee(cast.by) },
  };
}

export function remapConfiguration(
  configuration: ConfigurationDescriptor,
  ids: IdMap,
): ConfigurationDescriptor {
  const mappings = mapDictionaries(configuration.mappings, (each) => ({
    ...each,
    oid: ids(each.oid),
  }));
  return { ...configuration, id: ids(configuration.id), mappings };
}
