/**
 * What nodes of releases without the dependency graph need during a rolling upgrade. It is derived from the descriptors,
 * and this release never reads it.
 */
import type { Address, Dependency } from '../catalog/dependencies.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { typesEmbeddedIn } from '../catalog/types/embedded-types.ts';
import { ENUM_ARRAY_OID_OFFSET } from '../types/enumeration.ts';
import { userTypesIn } from '../types/user-types.ts';

const READERS: ReadonlySet<Address['kind']> = new Set(['rule', 'policy', 'trigger', 'routine']);

/**
 * Returns the ids under which older releases expect a descriptor in their `uses` keys: the objects that its stored SQL
 * names, and the array OIDs of the row types that it embeds.
 */
export function idsUsedBy(descriptor: Descriptor, edges: readonly Dependency[]): readonly number[] {
  const named = edges.filter(
    ({ from, to, type }) => type === 'normal' && READERS.has(from.kind) && to.id !== descriptor.id,
  );
  const rows = userTypesIn(typesEmbeddedIn(descriptor)).filter(
    ({ schema }) => schema !== undefined,
  );
  return [...named.map(({ to }) => to.id), ...rows.map(({ oid }) => ENUM_ARRAY_OID_OFFSET + oid)];
}

/**
 * Removes a sequence's list of the columns that use it, which this release does not maintain. Without the list, older
 * releases search all tables.
 */
export function withoutUserList(descriptor: Descriptor): Descriptor {
  if (!('usedBy' in descriptor)) return descriptor;
  const without = { ...descriptor, usedBy: undefined };
  return without;
}
