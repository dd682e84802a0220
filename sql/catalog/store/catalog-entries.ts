/** The catalog entries that are not descriptors: schemas, extensions and comments. */
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import { derivedSchemaOid } from '../tables/part-oids.ts';
import type { DatabaseKeys } from './catalog-keys.ts';
import { FIRST_OBJECT_ID } from './catalog-keys.ts';

/** Schemas that always exist. */
export const SYSTEM_SCHEMAS: readonly string[] = ['pg_catalog', 'information_schema'];
/**
 * The schema that every database starts with. It has no stored entry at first, so dropping it stores the marker
 * `DROPPED`.
 */
export const FIRST_SCHEMA = 'public';
export const DROPPED = 'dropped';

export interface SchemaEntry {
  readonly name: string;
  readonly oid: number;
  readonly comment?: string | undefined;
  /** True for the marker of a dropped `public` schema, which would otherwise exist implicitly. */
  readonly isDropped?: boolean;
}

const BUILT_IN_SCHEMAS: readonly SchemaEntry[] = [
  { name: 'pg_catalog', oid: 11 },
  { name: 'public', oid: 2200, comment: 'standard public schema' },
  { name: 'information_schema', oid: 13207 },
];

/** Returns the schemas that exist, given the stored entries. A built-in schema always has its fixed OID. */
export function withBuiltInSchemas(stored: readonly SchemaEntry[]): readonly SchemaEntry[] {
  const builtIn = BUILT_IN_SCHEMAS.map((schema): SchemaEntry => {
    const output = stored.find(({ name }) => name === schema.name);
    return output === undefined ? schema : { ...output, oid: schema.oid };
  });
  const others = stored.filter(({ name }) => builtIn.every((each) => each.name !== name));
  return [...builtIn, ...others].filter(({ isDropped }) => isDropped !== true);
}

export interface ExtensionEntry {
  readonly name: string;
  readonly oid: number;
  readonly schema: string;
}

/** A comment on an object, identified by the object's OID and the OID of its catalog table. */
export interface CatalogComment {
  readonly catalog: number;
  readonly object: number;
  readonly text: string | undefined;
}

export function decodeSchema(keys: DatabaseKeys, { key, value }: KvRow): SchemaEntry {
  const name = keys.nameOf(key);
  const [number = '', ...words] = Buffer.from(value).toString('utf8').split(' ');
  if (number === DROPPED) return { name, oid: 0, isDropped: true };
  const oid = Number(number);
  const comment = words.length === 0 ? undefined : words.join(' ');
  return { name, oid: oid < FIRST_OBJECT_ID ? derivedSchemaOid(name) : oid, comment };
}

export function decodeExtension(keys: DatabaseKeys, { key, value }: KvRow): ExtensionEntry {
  const [oid = '', ...schema] = Buffer.from(value).toString('utf8').split(' ');
  return { name: keys.nameOf(key), oid: Number(oid), schema: schema.join(' ') };
}

export function decodeComment({ value }: KvRow): CatalogComment {
  const [catalog, object, ...words] = Buffer.from(value).toString('utf8').split(' ');
  return { catalog: Number(catalog), object: Number(object), text: words.join(' ') };
}
