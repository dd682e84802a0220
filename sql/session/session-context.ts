/**
 * The state shared by the parts of one session: its settings, transaction block, prepared statements and portals, plus
 * the node state that all sessions share. The session mutates it, and nothing here waits for I/O.
 */
import type { Timestamp } from '../../src/base/timestamp.ts';
import type { ScratchFiles } from '../../src/base/scratch.ts';
import type { DeferredPorts } from '../exec/constraints/deferred-constraints.ts';
import type { KvClient } from '../../src/base/kv/kv-client.ts';
import type { TableUse } from '../../src/base/kv/lock-queue.ts';
import type { TableLock } from './transaction-block.ts';
import { TransactionBlock } from './transaction-block.ts';
import type { CatalogCache } from '../catalog/catalog-cache.ts';
import type { ObjectIds } from '../schema/object-ids.ts';
import { TxnCatalog } from '../catalog/txn-catalog.ts';
import type { RolePrivileges } from '../catalog/roles/role-privileges.ts';
import { privilegesOfRole } from '../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { INITIAL_ROLES, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import type { LeaderRunBackoff } from './run/row-program.ts';
import type { NodeMemory } from '../exec/node-memory.ts';
import type { RunQueue } from '../exec/run-queue.ts';
import type { RelatedTables } from '../exec/constraints/referential-ports.ts';
import type { SeededRandom } from '../functions/math/seeded-random.ts';
import { AdvisoryLocks } from './advisory-locks.ts';
import type { Replayer } from './conflicts/replay.ts';
import { StatementRecorder } from './conflicts/statement-recorder.ts';
import type { FirstRuns } from './conflicts/first-runs.ts';
import type { LearnedReads } from './conflicts/learned-reads.ts';
import type { Fingerprints } from './conflicts/statement-advisor.ts';
import { ContentionRecord } from './run/contention-record.ts';
import type { NotificationQueue } from './notification-queue.ts';
import { Notifications } from './notifications.ts';
import { SessionPortals } from './session-portals.ts';
import type { PlanCache } from './run/plan-cache.ts';
import type { PointTexts } from './run/point-texts.ts';
import type { UnnamedStatements } from './run/unnamed-statements.ts';
import { relatedTables } from './run/related-tables.ts';
import type { SequenceAllocator } from './sequences/sequence-allocator.ts';
import type { SequenceReserves } from './sequences/sequence-reserves.ts';
import { SequenceState } from './sequences/sequence-state.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { SqlState } from '../errors/sqlstate.ts';
import type { ParsedStatement } from '../parser/ast/ast-statement.ts';
import type { ClientRules, ResultSink, SessionEncryption, SessionOptions } from './session-api.ts';
import type { Notice } from '../errors/notice.ts';
import { MessageTime } from './message-time.ts';
import type { SessionEnv } from './session-env.ts';
import { microsOfTimestamp } from './session-env.ts';
import { MESSAGE_LEVELS } from './settings/setting-definitions.ts';
import type { CurrentUser } from './session-user.ts';
import { SessionUser } from './session-user.ts';
import { Settings } from './settings/settings.ts';
import type { StatementCache } from './run/statement-cache.ts';
import type { RowSource } from '../exec/operators/scan-operators.ts';
import { openSystemRows } from './system-rows.ts';
import type { SystemCatalogs } from './system-rows.ts';
import type { Execution } from '../plan/execution.ts';
import type { StatementPlanner } from '../plan/statement-planner.ts';
import { SLICE_MS, TimeSlice } from '../exec/time-slice.ts';
import type { ChangeCounts } from '../statistics/change-counts.ts';
import { rolesIn } from '../catalog/roles/databases.ts';
import type { BlockStatement } from './conflicts/block-statement.ts';
import type { ConflictStats } from './stats/conflict-stats.ts';
import type { StatementStats } from './stats/statement-stats.ts';
import { isTemporary } from '../catalog/temporary/temporary-ids.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import { TemporaryStore } from '../catalog/temporary/temporary-store.ts';
import type { PlanCaches } from './run/temporary-plans.ts';
import { temporaryPlans } from './run/temporary-plans.ts';
import type { RoutineRunner } from './routines/routine-runner.ts';
import { must } from '../../src/base/assert.ts';
import { TriggerRunner } from './routines/trigger-runner.ts';
import { isHeapExhausted } from '../../src/base/heap-gauge.ts';
import { heapExhausted } from '../errors/out-of-memory.ts';
import type { CacheMemory } from './run/cache-memory.ts';
import { SessionMemory } from './session-memory.ts';
import { SessionStatements } from './session-statements.ts';
import type { CallRunner } from '../functions/offloaded-call.ts';
import { SessionOffloader } from './session-offloader.ts';
import type { CtidNumbers } from './ctid-numbers.ts';
import type { ExportedSnapshot } from './exported-snapshots.ts';

/** Looks up per-database state. Implemented by `NodeDatabases`. */
export interface KnownDatabases {
  stateOf(database: number): SharedState;
  cachedStateWith(id: number): SharedState | undefined;
  findStateWith(id: number, signal: AbortSignal): Promise<SharedState | undefined>;
}

/**
 * The state that a node's sessions in one database share. Fields that do not depend on a catalog are the same objects
 * for all databases.
 */
export interface SharedState {
  readonly databases: KnownDatabases;
  readonly kv: KvClient;
  readonly env: SessionEnv;
  /** Start time of the node, in Unix milliseconds. */
  readonly startedMs: number;
  readonly catalogCache: CatalogCache;
  /** Counts of row changes committed on this node and not yet reported to the cluster. */
  readonly changes: ChangeCounts;
  readonly statements: StatementCache;
  readonly statementCounts: StatementStats;
  readonly conflictCounts: ConflictStats;
  readonly plans: PlanCache;
  readonly pointTexts: PointTexts;
  readonly unnamed: UnnamedStatements;
  readonly learnedReads: LearnedReads;
  readonly fingerprints: Fingerprints;
  readonly firstRuns: FirstRuns;
  readonly leaderRuns: LeaderRunBackoff;
  readonly sequences: SequenceAllocator;
  readonly reserves: SequenceReserves;
  readonly objectIds: ObjectIds;
  readonly notifications: NotificationQueue;
  readonly planner: StatementPlanner;
  readonly systemCatalogs: SystemCatalogs;
  readonly clientRules: ClientRules | undefined;
  readonly scratch: ScratchFiles | undefined;
  readonly callRunner: CallRunner | undefined;
  readonly memory: NodeMemory;
  readonly runQueue: RunQueue;
  readonly cacheMemory: CacheMemory;
  /** The node's sessions, by process id. */
  readonly sessions: Map<number, KnownSession>;
}

/** A session as other sessions can see and signal it. */
export interface KnownSession {
  /** OID of the session's database. */
  readonly database: number;
  readonly user: string;
  readonly remote: string | undefined;
  readonly encryption: SessionEncryption | undefined;
  /** Returns the session user, ignoring SET ROLE. */
  readonly role: () => CurrentUser;
  cancel(): void;
  terminate(): void;
  readonly activity: () => SessionActivity;
  /** Returns the objects that own the session's locks, as keys for `KvClient.txnIds`. */
  readonly lockOwners: () => readonly unknown[];
  /** Makes the session resolve its user again, after roles or privileges have changed. */
  readonly renewUser: () => void;
}

/** A session's activity, as `pg_stat_activity` shows it. Times are Unix milliseconds. */
export interface SessionActivity {
  readonly state: 'active' | 'idle' | 'idle in transaction' | 'idle in transaction (aborted)';
  /** The running query, or the last one if the session is idle. */
  readonly query: string;
  readonly applicationName: string;
  readonly startedMs: number;
  readonly queryMs: number;
  readonly transactionMs: number | undefined;
  readonly transaction: ReportedTransaction | undefined;
  readonly indexBuild: IndexProgress | undefined;
}

/** Progress of a CREATE INDEX that runs concurrently with writers. */
export interface IndexProgress {
  readonly tableId: number;
  readonly indexOid: number;
  /** Number of table rows scanned so far. */
  readonly rowCount: number;
}

export interface ReportedTransaction {
  readonly id: string;
  readonly uses: readonly TableUse[];
  readonly tableLocks: readonly TableLock[];
  readonly hasChanges: boolean;
  readonly exported?: ExportedSnapshot | undefined;
}

export interface NewBlock {
  /** Defaults to the session's `default_transaction_read_only`. */
  readonly isReadOnly?: boolean | undefined;
  /**
   * True if the transaction will only read, whatever its access mode. Such a transaction never has a serialization
   * conflict.
   */
  readonly isQuery?: boolean;
  /** The timestamp of a historical transaction (AS OF SYSTEM TIME). */
  readonly asOf?: Timestamp | undefined;
  /** The transaction block that the new one replaces. No query may have run in it yet. */
  readonly insteadOf?: TransactionBlock;
}

/** Maps severities to their level in `client_min_messages`, where the names differ. INFO is always sent. */
const LEVELS: Partial<Record<Notice['severity'], string>> = { INFO: 'error', DEBUG: 'debug1' };

export class SessionContext {
  readonly shared: SharedState;
  readonly options: SessionOptions;
  readonly settings: Settings;
  readonly time: MessageTime;
  readonly keptMemory: SessionMemory;
  readonly prepared: SessionStatements;
  readonly portals: SessionPortals;
  readonly sequences: SequenceState;
  readonly advisory: AdvisoryLocks;
  readonly notifications: Notifications;
  readonly temporary: TemporaryStore;
  /** The plan caches to use. They are the node's shared ones until the session has temporary objects. */
  kept: PlanCaches;
  block: TransactionBlock | undefined;
  readonly triggers = new TriggerRunner(this);
  /** Runs routines. It is set by the session, which owns the `StatementRunner` that it needs. */
  runner: RoutineRunner | undefined;
  readonly recorder = new StatementRecorder(this);
  /** Replays a transaction block after a conflict. It is set by the session, like `runner`. */
  replayer: Replayer | undefined;
  /** The calls that a plan makes outside its transaction. A replay gets the same hidden row ids again. */
  readonly kvOfPlans: Execution['kv'] = {
    latestGet: (key, table, signal) => this.shared.kv.latestGet(key, table, signal),
    latestScan: (...request) => this.shared.kv.latestScan(...request),
    uniqueInt: () => this.recorder.draw('row id', () => this.shared.kv.uniqueInt()),
  };
  /** The result sink of the current message. */
  sink: ResultSink | undefined;
  /** Prevents an automatic retry of the running transaction. The session sets this callback for each message. */
  pin: () => void = () => undefined;
  /** The SQL text that is running, or that ran last. */
  query = '';
  /** The client's statement that is running, or that ran last. A new transaction attributes its first reads to it. */
  statement: BlockStatement | undefined;
  indexBuild: IndexProgress | undefined;
  readonly startedMs: number;
  /** The session's own random generator, once `setseed()` has been called. */
  random: SeededRandom | undefined;
  /** Created when the session first uses `ctid`. */
  ctids: CtidNumbers | undefined;
  readonly contention = new ContentionRecord();
  readonly openSystemRows = (): RowSource => openSystemRows(this);
  /** Access to the tables that foreign keys lead to. */
  readonly related: RelatedTables;
  /** Yields to the event loop. Also aborts the statement if the heap is nearly full, regardless of memory budgets. */
  readonly pause = (): Promise<void> => {
    if (isHeapExhausted()) this.abort(heapExhausted());
    return this.shared.runQueue.nextTurn();
  };
  readonly slice: TimeSlice;
  readonly offloader: SessionOffloader | undefined;
  /** The node's spill files. They are wrapped in a meter while a statement is being measured. */
  scratch: ScratchFiles | undefined;
  #ownSequences: SequenceAllocator | undefined;
  #abort = new AbortController();
  #followerRead: { readonly statementMs: number; readonly micros: bigint } | undefined;
  /** The most recently cached roles. */
  #roles: RolesDescriptor;

  constructor(
    shared: SharedState,
    options: SessionOptions,
    serverSettings?: ReadonlyMap<string, string>,
  ) {
    this.shared = shared;
    this.options = options;
    this.#roles = rolesIn(INITIAL_ROLES, shared.catalogCache.database);
    const user = new SessionUser(options.user, () => this.roles);
    this.keptMemory = new SessionMemory(shared.memory);
    this.prepared = new SessionStatements(this.keptMemory);
    this.portals = new SessionPortals(this.keptMemory);
    this.settings = new Settings(options.user, serverSettings, user, this.keptMemory);
    this.settings.onReported = (name, value) => this.sink?.parameter(name, value);
    this.time = new MessageTime(shared.env);
    this.slice = new TimeSlice(shared.env);
    this.scratch = shared.scratch;
    this.offloader = shared.callRunner && new SessionOffloader(shared.callRunner, this);
    this.startedMs = this.time.statementMs;
    this.kept = shared;
    this.temporary = new TemporaryStore(this.keptMemory, () => {
      this.kept = temporaryPlans(shared.catalogCache, this.temporary, shared.cacheMemory);
      this.settings.useTemporary();
    });
    this.sequences = new SequenceState((sequence) => this.allocatorOf(sequence), this.recorder);
    this.related = relatedTables(this);
    this.advisory = new AdvisoryLocks(this);
    this.notifications = new Notifications(this);
  }

  /** Releases the session's memory after it has ended. */
  releaseMemory(): void {
    this.prepared.clear();
    this.temporary.close();
    if (this.kept !== this.shared) {
      this.kept.plans.clear();
      this.kept.unnamed.clear();
    }
    this.keptMemory.end();
  }

  allocatorOf(sequence: SequenceDescriptor): SequenceAllocator {
    const { sequences } = this.shared;
    if (!isTemporary(sequence)) return sequences;
    return (this.#ownSequences ??= sequences.keptIn(this.temporary.sequenceStates));
  }

  static withoutClient(shared: SharedState): SessionContext {
    return new SessionContext(shared, {
      user: '',
      database: '',
      processId: 0,
      onFatal: () => undefined,
      parameters: new Map(),
    });
  }

  get routines(): RoutineRunner {
    return must(this.runner, 'routines can run only in a client session');
  }

  /** The roles as this session sees them, including its own uncommitted changes. */
  get roles(): RolesDescriptor {
    const known = this.shared.catalogCache.byId(ROLES_ID);
    if (known?.kind === 'roles') this.#roles = known;
    return this.block?.catalog.uncommittedRoles ?? this.#roles;
  }

  /**
   * The privileges of the role that the client acts as, even within a SECURITY DEFINER function. If that role is a
   * superuser, those of the current user. Undefined if both are superusers.
   */
  get clientPrivileges(): RolePrivileges | undefined {
    const { clientUser, user } = this.settings.config;
    const limited = [clientUser, user].find(({ isSuperuser }) => !isSuperuser);
    return limited && privilegesOfRole(this.roles, limited.oid);
  }

  /** Aborted by a cancel request, by `statement_timeout` and by the end of the session. */
  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  abort(reason: unknown): void {
    this.#abort.abort(reason);
  }

  /** Replaces an aborted signal with a new one. Call this after the aborted work has ended. */
  renewSignal(): void {
    if (!this.#abort.signal.aborted) return;
    this.#abort = new AbortController();
    this.block?.txn.listenTo(this.signal);
  }

  pauseIfDue(): Promise<void> | undefined {
    return this.slice.spentMs() >= SLICE_MS ? this.pause() : undefined;
  }

  newBlock(
    isExplicit: boolean,
    { isQuery = false, asOf, insteadOf, isReadOnly: isAskedReadOnly }: NewBlock = {},
  ): TransactionBlock {
    const { kv, catalogCache } = this.shared;
    const { txnMaxBytes, isDefaultReadOnly } = this.settings.config;
    const isReadOnly = asOf !== undefined || (isAskedReadOnly ?? isDefaultReadOnly);
    const hasLostLately = !isQuery && !isReadOnly && this.contention.hasRecentConflict;
    const { group } = this.advisory;
    const txn = kv.begin({ txnMaxBytes, signal: this.signal, hasLostLately, group, asOf });
    if (this.statement !== undefined) txn.beginStatement(this.statement);
    const catalog = new TxnCatalog(txn, kv, catalogCache, this, asOf !== undefined);
    const block = new TransactionBlock(
      {
        txn,
        catalog,
        startMs: insteadOf?.startMs ?? this.time.transactionMs,
        advisory: this.advisory,
        portals: this.portals,
        notifications: this.notifications,
        memory: this.keptMemory,
        deferredPorts: this.#deferredPorts,
      },
      insteadOf?.settingsAtBegin ?? this.settings.mark(),
      { isExplicit, isReadOnly, asOf },
    );
    if (this.temporary.isInUse) block.useTemporary(this.temporary);
    return block;
  }

  readonly #deferredPorts: DeferredPorts = () => ({
    workMemBytes: this.settings.config.workMemBytes,
    scratch: this.shared.scratch,
    memory: this.shared.memory.share(),
  });

  /**
   * In a historical transaction, returns the transaction in which row security policies read current data. Otherwise
   * returns undefined.
   */
  presentBlock(): TransactionBlock | undefined {
    const { block } = this;
    if (block?.asOf === undefined) return undefined;
    return (block.present ??= this.newBlock(false, { isReadOnly: true }));
  }

  /**
   * Returns the newest time at which this node can serve follower reads, in microseconds since 2000-01-01 UTC. It stays
   * the same throughout a message.
   */
  followerReadMicros(): bigint {
    const { statementMs } = this.time;
    if (this.#followerRead?.statementMs !== statementMs) {
      const micros = microsOfTimestamp(this.shared.kv.closedTime());
      this.#followerRead = { statementMs, micros };
    }
    return this.#followerRead.micros;
  }

  /** Sends a warning to the client, for code that has no sink of its own, such as an expression. */
  warn(sqlState: SqlState, message: string): void {
    if (this.sink !== undefined) this.notice(this.sink, { severity: 'WARNING', sqlState, message });
  }

  /** Sends the parser's notices about identifiers that were truncated. */
  reportTruncatedNames(
    sink: Pick<ResultSink, 'notice'>,
    [first]: readonly ParsedStatement[],
  ): void {
    for (const message of first?.cutNames ?? []) {
      this.notice(sink, { severity: 'NOTICE', sqlState: SQLSTATE.NAME_TOO_LONG, message });
    }
  }

  notice(sink: Pick<ResultSink, 'notice'>, notice: Notice): void {
    const level = LEVELS[notice.severity] ?? notice.severity.toLowerCase();
    // INFO messages are always sent, so the setting `info` has the same effect as `notice`.
    const { minMessageLevel } = this.settings.config;
    const min = minMessageLevel === 'info' ? 'notice' : minMessageLevel;
    if (MESSAGE_LEVELS.indexOf(level) >= MESSAGE_LEVELS.indexOf(min)) sink.notice(notice);
  }
}
