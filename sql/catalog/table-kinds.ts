/** What kind of relation a descriptor is to its users: how long it lasts, and whether a table is a materialized view. */
import type { Descriptor, MaterializedQuery } from './descriptors.ts';
import { isTemporary } from './temporary/temporary-ids.ts';

export function persistenceOf(relation: Descriptor): 'permanent' | 'unlogged' | 'temporary' {
  if (isTemporary(relation)) return 'temporary';
  return relation.kind === 'table' && relation.traits?.isUnlogged === true
    ? 'unlogged'
    : 'permanent';
}

/** Undefined: it is no materialized view. */
export function materializedOf(relation: Descriptor | undefined): MaterializedQuery | undefined {
  return relation?.kind === 'table' ? relation.traits?.materialized : undefined;
}
