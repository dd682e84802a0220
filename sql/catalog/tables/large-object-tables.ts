/**
 * The hidden tables that store a database's large objects. To ranges, backups and database copies they are ordinary
 * tables. Their names are in a namespace that SQL cannot reach, and each is that of the system catalog with the same
 * information.
 */
import type { Descriptor } from '../descriptors.ts';

export const LARGE_OBJECT_SCHEMA = 'pg_catalog';

/** The first `keyLength` columns are the primary key. Except in `roles`, it is also the key of the system catalog. */
export const LARGE_OBJECT_TABLES = {
  objects: {
    name: 'pg_largeobject_metadata',
    columns: 'oid:oid! owner:oid! acl:text size:int8!',
    keyLength: 1,
  },
  roles: { name: 'pg_shdepend', columns: 'role:oid! loid:oid!', keyLength: 2 },
  comments: {
    name: 'pg_description',
    columns: 'objoid:oid! classoid:oid! objsubid:int4! description:text!',
    keyLength: 3,
  },
  pages: { name: 'pg_largeobject', columns: 'loid:oid! pageno:int4! data:bytea!', keyLength: 2 },
} as const;

/** Returns the key name of such a table (namespaces.ts). No identifier contains NUL. */
export function hiddenName(name: string): string {
  return `\0large object table\0${name}`;
}

export function isLargeObjectTable(descriptor: Descriptor): boolean {
  return descriptor.kind === 'table' && descriptor.storesLargeObjects === true;
}
