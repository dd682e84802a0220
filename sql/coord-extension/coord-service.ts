/**
 * A node's background service for the `coord` extension. Once started, it expires leases and sweeps outcomes in every
 * database that has the extension. Its other calls work without a start, and cost nothing until they are used.
 */
import { cancellationOf } from '../../base/cancellation.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { KvTxn } from '../../base/kv/kv-txn.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { run, type Steps } from '../../base/steps.ts';
import { databasesOf } from '../catalog/roles/databases.ts';
import { NO_ROLE, type RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import type { CoordServices } from '../coord/coord-services.ts';
import type { CoordDatabase } from '../coord/coord-tables.ts';
import { DatabaseLeases } from '../coord/leases/database-leases.ts';
import type { CascadeOptions } from '../coord/leases/lease-ender.ts';
import { retrying, TXN_BYTES } from '../coord/leases/lease-tables.ts';
import { LOAD_LOCK_KEY } from '../coord/leases/loaded-leases.ts';
import { DatabaseLocks } from '../coord/locks/database-locks.ts';
import { OutcomeSweeper } from '../coord/outcomes/outcome-sweeper.ts';
import { SqlError } from '../errors/sql-error.ts';
import { advisoryLockName } from '../functions/system/advisory-functions.ts';
import { FIRST_DATABASE } from '../functions/system/databases.ts';
import type { Datum, Row } from '../types/datum.ts';
import { knownRoles } from '../login/login.ts';
import type { SharedState } from '../session/node/shared-state.ts';
import type { SessionEnv, SessionTimer } from '../exec/session-env.ts';
import { QuorateSession } from '../session/session.ts';
import type { SessionContext } from '../session/state/session-context.ts';
import { SessionState } from '../session/state/session-state.ts';
import { commitBlock } from '../session/statements/transaction-statements.ts';
import { nameIn } from '../session/transaction/advisory-locks.ts';
import { deleteLeases, dropPrivileges, runInternal } from './internal-statements.ts';

/** The roles are normally cached, and changes are announced. This check covers a start and a lost announcement. */
const ROLES_CHECK_MS = 1000;

export interface CoordServicePorts {
  readonly kv: KvClient;
  readonly env: SessionEnv;
  readonly stateOf: (databaseOid: number) => SharedState;
}

export interface CoordServiceOptions {
  /** Logs a failure of background work. */
  readonly warn: (message: string, error: unknown, databaseOid: number) => void;
}

interface DatabaseParts {
  readonly leases: DatabaseLeases;
  readonly locks: DatabaseLocks;
  /** Defined while the background work runs. */
  sweeper?: OutcomeSweeper | undefined;
}

export class CoordService implements CoordServices {
  readonly #ports: CoordServicePorts;
  readonly #stopping = new AbortController();
  readonly #parts = new Map<number, DatabaseParts>();
  #installed: readonly number[] = [];
  /** Undefined unless the service is running. */
  #options: CoordServiceOptions | undefined;
  #rolesVersion = -1;
  #timer: SessionTimer | undefined;

  constructor(ports: CoordServicePorts) {
    this.#ports = ports;
  }

  start(options: CoordServiceOptions): void {
    this.#options = options;
    void this.#checkRoles();
  }

  /** Ends the background work, and fails the calls that are running. */
  stop(): void {
    this.#options = undefined;
    this.#stopping.abort(new KvError('unavailable', 'the node is stopping'));
    this.#timer?.cancel();
    for (const parts of this.#parts.values()) suspend(parts);
  }

  /** The OIDs of the databases that have the extension. It is empty unless the service has been started. */
  get installed(): readonly number[] {
    return this.#installed;
  }

  database(databaseOid: number): CoordDatabase {
    const { kv, stateOf } = this.#ports;
    return {
      kv,
      // A database's state is replaced when the database is renamed.
      get catalogCache() {
        return stateOf(databaseOid).catalogCache;
      },
    };
  }

  leasesOf(databaseOid: number): DatabaseLeases {
    return this.#partsOf(databaseOid).leases;
  }

  locksOf(databaseOid: number): DatabaseLocks {
    return this.#partsOf(databaseOid).locks;
  }

  noteOutcomeWrite(databaseOid: number): void {
    this.#parts.get(databaseOid)?.sweeper?.noteWrite();
  }

  /**
   * Runs one statement as `runInternal` does, in a transaction of its own. It is repeated after a conflict or an
   * ambiguous commit.
   */
  query(
    databaseOid: number,
    text: string,
    parameters: readonly Datum[] = [],
    signal = this.#stopping.signal,
  ): Promise<Row[]> {
    return retrying(this.database(databaseOid), signal, () =>
      this.#inSession(databaseOid, { signal, lockTimeoutMs: 0, skipsRowLocks: false }, (ctx) =>
        runInternal(ctx, text, parameters),
      ),
    );
  }

  /** Starts and stops the work for each database, after a change of the roles descriptor. */
  onRoles(roles: RolesDescriptor): void {
    if (this.#options === undefined || roles.version <= this.#rolesVersion) return;
    this.#rolesVersion = roles.version;
    const databases = databasesOf(roles);
    this.#installed = databases.filter(({ hasCoord }) => hasCoord).map(({ oid }) => oid);
    for (const [oid, parts] of this.#parts) {
      if (!this.#installed.includes(oid)) suspend(parts);
      if (!databases.some((database) => database.oid === oid)) this.#parts.delete(oid);
    }
    for (const oid of this.#installed) {
      const parts = this.#partsOf(oid);
      parts.leases.startExpiry(() => parts.locks.closeFeed());
      parts.sweeper ??= new OutcomeSweeper(this.database(oid), this.#ports.env);
    }
  }

  async #checkRoles(): Promise<void> {
    const { env, stateOf } = this.#ports;
    try {
      this.onRoles(await knownRoles(stateOf(FIRST_DATABASE)));
    } catch (error) {
      // `knownRoles` reports an unavailable range as a `SqlError`.
      if (!(error instanceof SqlError))
        this.#options?.warn('could not read the databases', error, FIRST_DATABASE);
    }
    if (this.#options === undefined) return;
    this.#timer = env.scheduler.after(ROLES_CHECK_MS, () => void this.#checkRoles());
  }

  #partsOf(oid: number): DatabaseParts {
    const known = this.#parts.get(oid);
    if (known !== undefined) return known;
    const { kv, env, stateOf } = this.#ports;
    const loadLock = nameIn(oid, advisoryLockName(LOAD_LOCK_KEY));
    const ports = {
      database: this.database(oid),
      env,
      signal: this.#stopping.signal,
      warn: (message: string, error: unknown) => this.#options?.warn(message, error, oid),
      isLoadRunning: async () =>
        (await kv.listAdvisoryLocks()).some(({ name }) => name === loadLock),
    };
    const leases = new DatabaseLeases({
      ...ports,
      roles: () => knownRoles(stateOf(FIRST_DATABASE)),
      cascade: (options, prepare) => this.#inSession(oid, options, (ctx) => cascade(ctx, prepare)),
    });
    const parts = { leases, locks: new DatabaseLocks(ports) };
    this.#parts.set(oid, parts);
    return parts;
  }

  /** Runs `work` as one transaction of a new session, whose current user has no privileges. */
  async #inSession<T>(
    databaseOid: number,
    { signal, lockTimeoutMs, skipsRowLocks }: CascadeOptions,
    work: (ctx: SessionContext) => Steps<T>,
  ): Promise<T> {
    signal.throwIfAborted();
    const ctx = SessionState.withoutClient(this.#ports.stateOf(databaseOid), { roleOid: NO_ROLE });
    const session = new QuorateSession(ctx);
    const close = (): void => session.close();
    cancellationOf(signal).onCancel(close);
    try {
      ctx.beginBlock(false, { txnMaxBytes: TXN_BYTES, skipsRowLocks });
      await run(dropPrivileges(ctx, lockTimeoutMs));
      const result = await run(work(ctx));
      await run(commitBlock(ctx));
      return result;
    } finally {
      cancellationOf(signal).offCancel(close);
      close();
    }
  }
}

function suspend(parts: DatabaseParts): void {
  parts.leases.stopExpiry();
  parts.locks.closeFeed();
  parts.sweeper?.stop();
  parts.sweeper = undefined;
}

function* cascade(
  ctx: SessionContext,
  prepare: (txn: KvTxn) => Steps<readonly bigint[]>,
): Steps<void> {
  const ids = yield* prepare(ctx.ensureBlock().txn);
  if (ids.length > 0) yield* deleteLeases(ctx, ids);
}
