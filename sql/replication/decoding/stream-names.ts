/**
 * Names the objects in values of `regclass` and similar types, because an OID means nothing on another server. The
 * names come from the catalog as of the commit, and are qualified unless they are in `pg_catalog`. A stream follows
 * neither schemas nor roles, so only the built-in ones have names.
 */
import type { DatabaseFeed } from '../../feed/database-feed.ts';
import { CatalogObjectNames } from '../../pg-catalog/lookups/object-names.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import type { ObjectNames } from '../../types/format-context.ts';
import type { Timestamp } from '../../../base/timestamp.ts';

/** Printing a name needs no privilege. */
const NO_USER = { oid: 0, name: '', isConnectedTo: () => false };

/** The catalog is indexed only when a value needs a name, and once for each of its versions. */
export function streamNames(
  builtIns: () => SchemaSnapshot,
  feed: () => Pick<DatabaseFeed<unknown>, 'catalogTs' | 'descriptors'>,
): Pick<ObjectNames, 'nameOf'> {
  let known: { readonly ts: Timestamp; readonly names: CatalogObjectNames } | undefined;
  return {
    nameOf(type, oid) {
      const { catalogTs: ts, descriptors } = feed();
      if (known?.ts !== ts) {
        const objects = [...descriptors].filter(([, { kind }]) => kind !== 'roles');
        known = {
          ts,
          names: new CatalogObjectNames(builtIns().with(new Map(objects)), [], NO_USER),
        };
      }
      return known.names.nameOf(type, oid);
    },
  };
}
