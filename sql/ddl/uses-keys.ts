/**
 * The `uses` keys, in which version 3 looked up dependents. Nothing reads them now. They are still written because the
 * consistency check of version 4 reports missing ones, and can go when `OLDEST_PEER_VERSION` is 5.
 */
import type { Address, Dependency } from '../catalog/dependencies.ts';
import type { Descriptor } from '../catalog/descriptors.ts';
import { typesEmbeddedIn } from '../catalog/types/embedded-types.ts';
import { ENUM_ARRAY_OID_OFFSET } from '../types/enumeration.ts';
import { userTypesIn } from '../types/user-types.ts';

const READERS: ReadonlySet<Address['kind']> = new Set(['rule', 'policy', 'trigger', 'routine']);

/**
 * Returns the ids under which a descriptor has `uses` keys: the objects that its stored SQL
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
