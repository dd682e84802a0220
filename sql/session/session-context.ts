/**
 * What the parts of one session share: its settings, its block, its prepared statements and portals, and the state of
 * the node that all sessions share. The session changes it; nothing here waits.
 */
import type { Timestamp } from '../../src/base/timestamp.ts';
import type { ScratchFiles } from '../../src/base/scratch.ts';
import type { DeferredPorts } from '../exec/deferred-constraints.ts';
import type { KvClient } from '../../src/kv/kv-client.ts';
import type { TableUse } from '../../src/kv/lock-queue.ts';
import type { TableLock } from './transaction-block.ts';
import { TransactionBlock } from './transaction-block.ts';
import type { CatalogCache } from '../catalog/catalog-cache.ts';
import type { ObjectIds } from '../schema/object-ids.ts';
import { TxnCatalog } from '../catalog/txn-catalog.ts';
import type { Rights } from '../catalog/roles/rights.ts';
import { rightsOf } from '../catalog/roles/rights.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { FIRST_ROLES, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import type { LeaderRuns } from './run/row-program.ts';
import type { NodeMemory } from '../exec/node-memory.ts';
import type { RelatedTables } from '../exec/referential-work.ts';
import type { SeededRandom } from '../functions/seeded-random.ts';
import { AdvisoryLocks } from './advisory-locks.ts';
import { ContentionRecord } from './run/contention-record.ts';
import type { NotificationQueue } from './notification-queue.ts';
import { Notifications } from './notifications.ts';
import { SessionPortals } from './session-portals.ts';
import type { PlanCache } from './run/plan-cache.ts';
import type { PointTexts } from './run/point-texts.ts';
import { relatedTables } from './run/related-tables.ts';
import type { SequenceAllocator } from './sequence-allocator.ts';
import type { SequenceReserves } from './sequence-reserves.ts';
import { SequenceState } from './sequence-state.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { SqlState } from '../errors/sqlstate.ts';
import type { ParsedStatement } from '../parser/ast-statement.ts';
import type {
  ClientRules,
  Notice,
  ResultSink,
  SessionEncryption,
  SessionOptions,
} from './session-api.ts';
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
import type { StatementPlanner } from '../plan/statement-planner.ts';
import { SLICE_MS, TimeSlice } from '../exec/time-slice.ts';
import type { ChangeCounts } from '../statistics/change-counts.ts';
import { rolesIn } from '../catalog/roles/databases.ts';
import type { StatementCounts } from './counted/statement-counts.ts';
import { isTemporary } from '../catalog/temporary/temporary-ids.ts';
import type { SequenceDescriptor } from '../catalog/descriptors.ts';
import { TemporaryStore } from '../catalog/temporary/temporary-store.ts';
import type { KeptPlans } from './run/temporary-plans.ts';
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

/** See `NodeDatabases`. */
export interface KnownDatabases {
  stateOf(database: number): SharedState;
  knowing(id: number): SharedState | undefined;
  having(id: number, signal: AbortSignal): Promise<SharedState | undefined>;
}

/** One for each database that a node works with; what does not depend on a catalog is the same in all. */
export interface SharedState {
  readonly databases: KnownDatabases;
  readonly kv: KvClient;
  readonly env: SessionEnv;
  /** Unix milliseconds. */
  readonly startedMs: number;
  readonly catalogCache: CatalogCache;
  /** Committed here, and not yet told to the cluster. */
  readonly changes: ChangeCounts;
  readonly statements: StatementCache;
  readonly statementCounts: StatementCounts;
  readonly plans: PlanCache;
  readonly pointTexts: PointTexts;
  readonly leaderRuns: LeaderRuns;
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
  readonly cacheMemory: CacheMemory;
  /** By process id. */
  readonly sessions: Map<number, KnownSession>;
}

/** A session as others see it. */
export interface KnownSession {
  /** Its OID. */
  readonly database: number;
  readonly user: string;
  readonly remote: string | undefined;
  readonly encryption: SessionEncryption | undefined;
  /** Of the session, whatever SET ROLE has made of it. */
  readonly role: () => CurrentUser;
  cancel(): void;
  terminate(): void;
  readonly activity: () => SessionActivity;
  /** See `KvClient.txnIds`. */
  readonly lockOwners: () => readonly unknown[];
  /** What roles may do has changed. */
  readonly renewUser: () => void;
}

/** As pg_stat_activity says it. Times are Unix milliseconds. */
export interface SessionActivity {
  readonly state: 'active' | 'idle' | 'idle in transaction' | 'idle in transaction (aborted)';
  /** The last one, when idle. */
  readonly query: string;
  readonly applicationName: string;
  readonly startedMs: number;
  readonly queryMs: number;
  readonly transactionMs: number | undefined;
  readonly transaction: SeenTransaction | undefined;
  readonly indexBuild: IndexProgress | undefined;
}

/** Of CREATE INDEX beside writers. */
export interface IndexProgress {
  readonly tableId: number;
  readonly indexOid: number;
  /** Rows of the table that it has looked at. */
  readonly rowCount: number;
}

export interface SeenTransaction {
  readonly id: string;
  readonly uses: readonly TableUse[];
  readonly tableLocks: readonly TableLock[];
  readonly hasChanges: boolean;
}

export interface NewBlock {
  /** Missing: as the session has it. */
  readonly isReadOnly?: boolean | undefined;
  /** It will only read, whatever its mode; what only reads never loses. */
  readonly isQuery?: boolean;
  /** It reads the past. */
  readonly asOf?: Timestamp | undefined;
  /** In which nothing has run yet. */
  readonly insteadOf?: TransactionBlock;
}

/** Severities that are called otherwise among the values of `client_min_messages`. */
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
  /** The node's, until the session has temporary objects. */
  kept: KeptPlans;
  block: TransactionBlock | undefined;
  readonly triggers = new TriggerRunner(this);
  /** Given by the session, which has what runs their statements. */
  runner: RoutineRunner | undefined;
  /** Of the running message. */
  sink: ResultSink | undefined;
  /** What is running must not be run a second time: set for each message. */
  pin: () => void = () => undefined;
  /** The text that is being run, or was last. */
  query = '';
  indexBuild: IndexProgress | undefined;
  readonly startedMs: number;
  /** After setseed(). */
  random: SeededRandom | undefined;
  readonly contention = new ContentionRecord();
  readonly openSystemRows = (): RowSource => openSystemRows(this);
  /** For foreign keys. */
  readonly related: RelatedTables;
  /** Lets the event loop turn. Ends the statement if the heap is nearly full, whatever the budgets say. */
  readonly pause = (): Promise<void> => {
    if (isHeapExhausted()) this.abort(heapExhausted());
    return new Promise((resolve) => this.shared.env.scheduler.defer(resolve));
  };
  readonly slice: TimeSlice;
  readonly offloader: SessionOffloader | undefined;
  /** The node's; behind a meter while a statement is measured. */
  scratch: ScratchFiles | undefined;
  #ownSequences: SequenceAllocator | undefined;
  #abort = new AbortController();
  #followerRead: { readonly statementMs: number; readonly micros: bigint } | undefined;
  /** The last that were known. */
  #roles: RolesDescriptor;

  constructor(
    shared: SharedState,
    options: SessionOptions,
    serverSettings?: ReadonlyMap<string, string>,
  ) {
    this.shared = shared;
    this.options = options;
    this.#roles = rolesIn(FIRST_ROLES, shared.catalogCache.database);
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
    this.sequences = new SequenceState((sequence) => this.allocatorOf(sequence));
    this.related = relatedTables(this);
    this.advisory = new AdvisoryLocks(this);
    this.notifications = new Notifications(this);
  }

  /** The session has ended. */
  releaseMemory(): void {
    this.prepared.clear();
    this.temporary.close();
    if (this.kept !== this.shared) this.kept.plans.clear();
    this.keptMemory.end();
  }

  allocatorOf(sequence: SequenceDescriptor): SequenceAllocator {
    const { sequences } = this.shared;
    if (!isTemporary(sequence)) return sequences;
    return (this.#ownSequences ??= sequences.keptIn(this.temporary.sequenceStates));
  }

  /** For what a node does without a client. */
  static ofNobody(shared: SharedState): SessionContext {
    return new SessionContext(shared, {
      user: '',
      database: '',
      processId: 0,
      onFatal: () => undefined,
      parameters: new Map(),
    });
  }

  get routines(): RoutineRunner {
    return must(this.runner, 'routines run for a client');
  }

  /** As this session sees them now. */
  get roles(): RolesDescriptor {
    const known = this.shared.catalogCache.byId(ROLES_ID);
    if (known?.kind === 'roles') this.#roles = known;
    return this.block?.catalog.ownRoles ?? this.#roles;
  }

  /** The rights of the role that the client acts as, even within a SECURITY DEFINER function. Undefined for a superuser. */
  get clientRights(): Rights | undefined {
    const { clientUser, user } = this.settings.config;
    const limited = [clientUser, user].find(({ isSuperuser }) => !isSuperuser);
    return limited && rightsOf(this.roles, limited.oid);
  }

  /** Aborted by cancel, by statement_timeout and by the end of the session. */
  get signal(): AbortSignal {
    return this.#abort.signal;
  }

  abort(reason: unknown): void {
    this.#abort.abort(reason);
  }

  /** A new signal, once what the last one aborted is over. */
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
    { isQuery = false, asOf, insteadOf, ...modes }: NewBlock = {},
  ): TransactionBlock {
    const { kv, catalogCache } = this.shared;
    const { txnMaxBytes, isDefaultReadOnly } = this.settings.config;
    const isReadOnly = asOf !== undefined || (modes.isReadOnly ?? isDefaultReadOnly);
    const hasLostLately = !isQuery && !isReadOnly && this.contention.hasLostLately;
    const { group } = this.advisory;
    const txn = kv.begin({ txnMaxBytes, signal: this.signal, hasLostLately, group, asOf });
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

  /** The transaction in which policies read while the session's own reads the past. Undefined if it does not. */
  presentBlock(): TransactionBlock | undefined {
    const { block } = this;
    if (block?.asOf === undefined) return undefined;
    return (block.present ??= this.newBlock(false, { isReadOnly: true }));
  }

  /** The newest time at which this node reads by itself, microseconds since 2000-01-01 UTC: one for a message. */
  followerReadMicros(): bigint {
    const { statementMs } = this.time;
    if (this.#followerRead?.statementMs !== statementMs) {
      const micros = microsOfTimestamp(this.shared.kv.closedTime());
      this.#followerRead = { statementMs, micros };
    }
    return this.#followerRead.micros;
  }

  /** Of something that has no sink at hand: an expression, a setting. */
  warn(sqlState: SqlState, message: string): void {
    if (this.sink !== undefined) this.notice(this.sink, { severity: 'WARNING', sqlState, message });
  }

  /** What the parser has to say of a message. */
  noteCutNames(sink: Pick<ResultSink, 'notice'>, [first]: readonly ParsedStatement[]): void {
    for (const message of first?.cutNames ?? []) {
      this.notice(sink, { severity: 'NOTICE', sqlState: SQLSTATE.NAME_TOO_LONG, message });
    }
  }

  notice(sink: Pick<ResultSink, 'notice'>, notice: Notice): void {
    const level = LEVELS[notice.severity] ?? notice.severity.toLowerCase();
    const min = this.settings.config.minMessageLevel;
    if (MESSAGE_LEVELS.indexOf(level) >= MESSAGE_LEVELS.indexOf(min)) sink.notice(notice);
  }
}
