/**
 * Reads the tables of all databases at one snapshot, for monitoring tools. A database's descriptors are read again only
 * after its schema version has changed.
 */
import { KvError } from '../../base/kv/kv-errors.ts';
import type { KvTxn } from '../../base/kv/kv-txn.ts';
import { LongWork } from '../../base/long-work.ts';
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { run, wait } from '../../base/steps.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { databasesOf } from '../catalog/roles/databases.ts';
import type { Database, RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { INITIAL_ROLES, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import { DatabaseKeys, FIRST_KEYS } from '../catalog/store/catalog-keys.ts';
import { DecodedDescriptors } from '../catalog/store/decoded-descriptors.ts';
import { rowsIn } from '../catalog/store/catalog-reads.ts';
import type { SharedState } from '../session/node/shared-state.ts';
import type { SessionTimer } from '../exec/session-env.ts';

export interface DatabaseTables {
  readonly database: Database;
  /** In the order of their ids, which is also the order of their keys. */
  readonly tables: readonly TableDescriptor[];
  /** The names of the user-defined collations by OID, which index definitions need. */
  readonly collations: ReadonlyMap<number, string>;
}

export interface TableDirectory {
  readonly ts: Timestamp;
  readonly roles: RolesDescriptor;
  /** This array keeps its identity from one directory to the next while no schema changes. */
  readonly databases: readonly DatabaseTables[];
}

/** The descriptors are released if no tool has asked for them for this long. */
const KEPT_MS = 60_000;

class Cache {
  readonly decoded = new DecodedDescriptors();
  /** The result of the last read, with the schema version of each database by its OID. */
  last: { versions: ReadonlyMap<number, string>; directory: TableDirectory } | undefined;
}

export class TableDirectoryReader {
  readonly #ports: Pick<SharedState, 'env' | 'kv'>;
  readonly #work: LongWork;
  #cache = new Cache();
  #expiry: SessionTimer | undefined;

  constructor(ports: Pick<SharedState, 'env' | 'kv'>) {
    this.#ports = ports;
    this.#work = new LongWork(ports.env);
  }

  /** Reads at `asOf`, or else at the present. Returns undefined if the catalog is unavailable or `signal` aborts. */
  async read(signal: AbortSignal, asOf?: Timestamp): Promise<TableDirectory | undefined> {
    const { kv, env } = this.#ports;
    this.#expiry?.cancel();
    this.#expiry = env.scheduler.after(KEPT_MS, () => (this.#cache = new Cache()));
    const txn = kv.begin({ txnMaxBytes: 1, signal, asOf });
    try {
      return await run(this.#directory(txn, this.#cache));
    } catch (error) {
      if (error instanceof KvError || signal.aborted) return undefined;
      throw error;
    } finally {
      txn.rollback();
    }
  }

  /** Reads at the present, and keeps nothing for a later read. */
  readOnce(signal: AbortSignal): Promise<TableDirectory | undefined> {
    return this.read(signal).finally(() => this.#expiry?.cancel());
  }

  *#directory(txn: KvTxn, cache: Cache): Steps<TableDirectory> {
    const key = FIRST_KEYS.descriptor(ROLES_ID);
    const value = yield* wait(txn.get(key, undefined));
    const stored = value && cache.decoded.of({ key, value }).descriptor;
    const roles = stored?.kind === 'roles' ? stored : INITIAL_ROLES;
    const all = databasesOf(roles);
    const versionKeys = all.map(({ oid }) => new DatabaseKeys(oid).key('version'));
    const found = yield* wait(txn.getMany(versionKeys, undefined));
    const versions = new Map(
      all.map(({ oid }, i) => [oid, Buffer.from(found[i] ?? []).toString('latin1')]),
    );
    const { last } = cache;
    const before = new Map(last?.directory.databases.map((each) => [each.database.oid, each]));
    const isCurrent = ({ oid }: Database): boolean => last?.versions.get(oid) === versions.get(oid);
    const databases: DatabaseTables[] = [];
    for (const database of all) {
      const known = isCurrent(database) ? before.get(database.oid) : undefined;
      databases.push(known ? { ...known, database } : yield* this.#tables(txn, database, cache));
    }
    const isSame = last?.directory.roles === roles && all.every(isCurrent);
    const ts = must(txn.snapshotTs);
    const directory = { ts, roles, databases: isSame ? last.directory.databases : databases };
    cache.last = { versions, directory };
    return directory;
  }

  *#tables(txn: KvTxn, database: Database, { decoded }: Cache): Steps<DatabaseTables> {
    const tables: TableDescriptor[] = [];
    const collations = new Map<number, string>();
    for (const row of yield* rowsIn(txn, new DatabaseKeys(database.oid).span('descriptors'))) {
      yield* this.#work.yieldNow();
      const { descriptor } = decoded.of(row);
      if (descriptor.kind === 'table') tables.push(descriptor);
      else if (descriptor.kind === 'collation') collations.set(descriptor.id, descriptor.name);
    }
    return { database, tables, collations };
  }
}
