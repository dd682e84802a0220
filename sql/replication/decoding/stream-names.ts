/**
 * Names the objects in values of `regclass` and similar types, because an OID means nothing on another server. The
 * names come from the catalog as of the commit, and are qualified unless they are in `pg_catalog`. A feed follows
 * neither schemas nor the roles of another database, so those are read for each commit that needs them.
 */
import { must } from '../../../base/assert.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { Descriptor, TableDescriptor } from '../../catalog/descriptors.ts';
import { ROLES_ID } from '../../catalog/roles/roles-descriptor.ts';
import { decodeSchema, type SchemaEntry } from '../../catalog/store/catalog-entries.ts';
import { DatabaseKeys, FIRST_KEYS } from '../../catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../../catalog/store/descriptor-codec.ts';
import type { DatabaseFeed } from '../../feed/database-feed.ts';
import { readNoLaterThan } from '../../feed/feed-snapshots.ts';
import type { RowChange } from '../../feed/row-change.ts';
import { CatalogObjectNames } from '../../pg-catalog/lookups/object-names.ts';
import type { SchemaSnapshot } from '../../pg-catalog/schema-snapshot.ts';
import { REGNAMESPACE, REGROLE, type SqlType } from '../../types/sql-type.ts';
import type { LogicalStreamOptions, LogicalStreamPorts } from './stream-api.ts';

/** Printing a name needs no privilege. */
const NO_USER = { oid: 0, name: '', isConnectedTo: () => false };

type Feed = Pick<DatabaseFeed<unknown>, 'catalogTs' | 'descriptors'>;

interface NamesAt {
  readonly ts: Timestamp;
  readonly names: CatalogObjectNames;
}

export class StreamNames {
  readonly #kv: LogicalStreamPorts['kv'];
  readonly #options: LogicalStreamOptions;
  readonly #feed: () => Feed;
  readonly #needsLoad = new WeakMap<TableDescriptor, boolean>();
  #objects: NamesAt | undefined;
  #schemasAndRoles: NamesAt | undefined;

  constructor(kv: LogicalStreamPorts['kv'], options: LogicalStreamOptions, feed: () => Feed) {
    this.#kv = kv;
    this.#options = options;
    this.#feed = feed;
  }

  /** Whether `load` must be called before the values of a change are printed. */
  mustLoad({ ts, table, oldTable }: RowChange): boolean {
    const needs = (each: TableDescriptor): boolean =>
      this.#needsLoad.getOrInsertComputed(each, hasSchemaOrRoleColumn);
    return (
      (needs(table) || (oldTable !== table && needs(oldTable))) && this.#schemasAndRoles?.ts !== ts
    );
  }

  async load(ts: Timestamp): Promise<void> {
    const { database, signal, builtIns } = this.#options;
    const keys = new DatabaseKeys(database);
    const snapshot = await readNoLaterThan(this.#kv, ts, signal, async (txn) => {
      const stored = await txn.get(FIRST_KEYS.descriptor(ROLES_ID), undefined);
      const roles = new Map<number, Descriptor>(stored && [[ROLES_ID, decodeDescriptor(stored)]]);
      const schemas: SchemaEntry[] = [];
      const cursor = txn.scan(keys.span('schemas'), undefined);
      for (let rows = await cursor.next(); rows !== undefined; rows = await cursor.next())
        for (const row of rows) schemas.push(decodeSchema(keys, row));
      return builtIns().with(roles, { schemas, extensions: [], comments: [] });
    });
    this.#schemasAndRoles = namesAt(ts, snapshot);
  }

  /** The catalog is indexed only when a value needs a name, and once for each of its versions. */
  nameOf(type: number, oid: number): string {
    if (isSchemaOrRole(type)) return must(this.#schemasAndRoles).names.nameOf(type, oid);
    const { catalogTs: ts, descriptors } = this.#feed();
    if (this.#objects?.ts !== ts) {
      const objects = [...descriptors].filter(([, { kind }]) => kind !== 'roles');
      this.#objects = namesAt(ts, this.#options.builtIns().with(new Map(objects)));
    }
    return this.#objects.names.nameOf(type, oid);
  }
}

function namesAt(ts: Timestamp, snapshot: SchemaSnapshot): NamesAt {
  return { ts, names: new CatalogObjectNames(snapshot, [], NO_USER) };
}

function isSchemaOrRole(type: number): boolean {
  return type === REGNAMESPACE.oid || type === REGROLE.oid;
}

function hasSchemaOrRoleColumn({ columns }: TableDescriptor): boolean {
  return columns.some(({ type }) => containsSchemaOrRole(type));
}

function containsSchemaOrRole(type: SqlType): boolean {
  const { oid, fields = [] } = type.element ?? type;
  return isSchemaOrRole(oid) || fields.some((field) => containsSchemaOrRole(field.type));
}
