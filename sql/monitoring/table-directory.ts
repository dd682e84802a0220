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
import { visitRowsIn } from '../catalog/store/catalog-reads.ts';
import type { SharedState } from '../session/node/shared-state.ts';
import type { SessionTimer } from '../exec/session-env.ts';
import { BulkDecoder } from '../catalog/store/bulk-decoder.ts';
import { Charge } from '../../base/cache/cache-pool.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';

export interface DatabaseTables {
  readonly database: Database;
  /** In the order of their ids, which is also the order of their keys. */
  readonly tables: readonly TableDescriptor[];
  /** The names of the user-defined collations by OID, which index definitions need. */
  readonly collations: ReadonlyMap<number, string>;
}

interface CachedTables {
  readonly version: string;
  readonly bytes: number;
  readonly found: DatabaseTables;
}

export interface TableDirectory {
  readonly ts: Timestamp;
  readonly roles: RolesDescriptor;
  /** This array keeps its identity from one directory to the next while no schema changes. */
  readonly databases: readonly DatabaseTables[];
}

/** The descriptors are released if no tool has asked for them for this long. */
const KEPT_MS = 60_000;

export class TableDirectoryReader {
  readonly #ports: Pick<SharedState, 'catalogCache' | 'env' | 'kv'>;
  readonly #work: LongWork;
  /** The result of the last read, and its parts by database OID. */
  #last: { parts: ReadonlyMap<number, CachedTables>; directory: TableDirectory } | undefined;
  readonly #charge: Charge;
  #expiry: SessionTimer | undefined;

  constructor(ports: Pick<SharedState, 'catalogCache' | 'env' | 'kv'>) {
    this.#ports = ports;
    this.#work = new LongWork(ports.env);
    this.#charge = new Charge(ports.catalogCache.memory.catalogs, {
      evict: () => (this.#last = undefined),
    });
  }

  /**
   * Reads at `asOf`, or else at the present. Returns undefined if the catalog is unavailable or too large for the heap,
   * or if `signal` aborts.
   */
  async read(signal: AbortSignal, asOf?: Timestamp): Promise<TableDirectory | undefined> {
    const { kv, env } = this.#ports;
    this.#expiry?.cancel();
    this.#expiry = env.scheduler.after(KEPT_MS, () => this.#charge.evict());
    const txn = kv.begin({ txnMaxBytes: 1, signal, asOf });
    try {
      return await run(this.#directory(txn));
    } catch (error) {
      if (error instanceof KvError || signal.aborted) return undefined;
      if (error instanceof SqlError && error.sqlState === SQLSTATE.OUT_OF_MEMORY) return undefined;
      throw error;
    } finally {
      txn.rollback();
    }
  }

  /** Reads at the present, and keeps nothing for a later read. */
  readOnce(signal: AbortSignal): Promise<TableDirectory | undefined> {
    return this.read(signal).finally(() => {
      this.#expiry?.cancel();
      this.#charge.evict();
    });
  }

  *#directory(txn: KvTxn): Steps<TableDirectory> {
    const key = FIRST_KEYS.descriptor(ROLES_ID);
    const value = yield* wait(txn.get(key, undefined));
    const stored = value && this.#ports.catalogCache.decoded.of({ key, value });
    const roles = stored?.kind === 'roles' ? stored : INITIAL_ROLES;
    const all = databasesOf(roles);
    const versionKeys = all.map(({ oid }) => new DatabaseKeys(oid).key('version'));
    const found = yield* wait(txn.getMany(versionKeys, undefined));
    const last = this.#last;
    const parts = new Map<number, CachedTables>();
    const databases: DatabaseTables[] = [];
    const bulk = new BulkDecoder();
    let isSame = last?.directory.roles.version === roles.version;
    let bytes = 0;
    for (const [i, database] of all.entries()) {
      const version = Buffer.from(found[i] ?? []).toString('latin1');
      const known = last?.parts.get(database.oid);
      const part =
        known?.version === version
          ? known
          : { version, ...(yield* this.#tables(txn, database, bulk)) };
      parts.set(database.oid, part);
      databases.push({ ...part.found, database });
      isSame &&= part === known;
      bytes += part.bytes;
    }
    const ts = must(txn.snapshotTs);
    const directory = {
      ts,
      roles,
      databases: last && isSame ? last.directory.databases : databases,
    };
    this.#last = { parts, directory };
    this.#charge.resize(bytes);
    return directory;
  }

  *#tables(
    txn: KvTxn,
    database: Database,
    bulk: BulkDecoder,
  ): Steps<Omit<CachedTables, 'version'>> {
    const tables: TableDescriptor[] = [];
    const collations = new Map<number, string>();
    let bytes = 0;
    yield* visitRowsIn(txn, new DatabaseKeys(database.oid).span('descriptors'), ({ value }) => {
      const { descriptor, bytes: ownBytes } = bulk.decode(value);
      if (descriptor.kind === 'table') {
        tables.push(descriptor);
        bytes += ownBytes;
      } else if (descriptor.kind === 'collation') collations.set(descriptor.id, descriptor.name);
      return this.#work.yieldNow();
    });
    return { found: { database, tables, collations }, bytes };
  }
}
