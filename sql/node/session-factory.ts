/**
 * Assembles the SQL layer of a node, and creates its sessions. It owns what they share, such as plans and catalog
 * caches, and connects them to the features above them.
 */
import type { LearnedReads } from '../../base/kv/reservations.ts';
import { cancellationOf } from '../../base/cancellation.ts';
import type { LearnedContention } from '../../base/contention/contention-tracker.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { isPromise } from '../../base/maybe-promise.ts';
import type { Publishers } from '../../base/publishers.ts';
import type { ScratchFiles } from '../../base/scratch.ts';
import type { Backups } from '../../base/kv/backups.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { OpenTransactions } from '../../base/open-transactions.ts';
import { openTransactionsOf } from '../activity/open-transactions.ts';
import { CatalogInvalidator } from '../catalog/store/catalog-invalidator.ts';
import { terminated } from '../session/evaluation/backend-signals.ts';
import { CoordService } from '../coord-extension/coord-service.ts';
import { Fingerprints } from '../session/conflicts/fingerprints.ts';
import { admit, applicantOf, confirmRoles, databaseFor, knownRoles } from '../login/login.ts';
import { NotificationQueue } from '../notifications/notification-queue.ts';
import { initialSettings } from '../objects/role/role-settings.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import { NodeMemory } from '../exec/node-memory.ts';
import { RunQueue } from '../../base/run-queue.ts';
import { WatchFeeds } from '../coord/watch/feed-registry.ts';
import { ObjectIds } from '../ddl/object-ids.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { LeaderRunBackoff } from '../session/run/leader-backoff.ts';
import { ProgramServer } from '../programs/program-server.ts';
import { programHost } from './program-host.ts';
import { scanRunner } from '../session/run/scan-runner.ts';
import { PlanCache } from '../session/run/plan-cache.ts';
import { ProgramTexts } from '../session/run/program-texts.ts';
import { UnnamedStatements } from '../session/run/unnamed-statements.ts';
import { SequenceAllocator } from '../sequences/sequence-allocator.ts';
import { SequenceLeases } from '../sequences/sequence-leases.ts';
import { SequenceReserves } from '../sequences/sequence-reserves.ts';
import type {
  Applicant,
  ClientRules,
  Session,
  SessionFactory,
  SessionOptions,
} from '../session/session-api.ts';
import type { KnownSession } from '../activity/known-session.ts';
import type { SharedState } from '../session/node/shared-state.ts';
import type { SessionEnv } from '../exec/session-env.ts';
import { QuorateSession } from '../session/session.ts';
import { StatementCache } from '../session/run/statement-cache.ts';
import { SystemCatalogs } from '../session/catalog/system-catalogs.ts';
import type { StatementPlanner } from '../plan/statement-planner.ts';
import type { AutoAnalyzeOptions } from '../statistics/auto-analyze.ts';
import { AutoAnalyze } from '../statistics/auto-analyze.ts';
import { ChangeCounts } from '../statistics/change-counts.ts';
import { UsageCounts } from '../statistics/usage-counts.ts';
import { LongWork } from '../../base/long-work.ts';
import { databasesOf, rolesIn } from '../catalog/roles/databases.ts';
import { SystemTables } from '../pg-catalog/system-catalog.ts';
import { NodeDatabases } from './node-databases.ts';
import { ConflictStats } from '../session/stats/conflict-stats.ts';
import { StatementStats, statementStatsBytes } from '../activity/statement-stats.ts';
import { SqlInspector } from '../monitoring/sql-inspector.ts';
import { KeyCatalog } from '../coord-extension/key-catalog.ts';
import type { CallRunner } from '../functions/offloaded-call.ts';
import { NO_SESSION } from '../programs/no-session.ts';
import { filterDecoder } from '../plan/filters/filter-codec.ts';
import { SessionState } from '../session/state/session-state.ts';
import type { SubscriptionStatus } from '../../base/subscription-status.ts';
import { requireReplicationRole } from '../replication/slots/slot-access.ts';
import { answerPeers } from './answer-peers.ts';
import type { SubscriptionScheduler } from '../replication/subscriptions/subscription-scheduler.ts';
import type { Features } from '../session/node/features.ts';
import { BACKUP_STATEMENTS } from '../backup/all-statements.ts';
import { STATUS_STATEMENTS } from '../monitoring/status-statements.ts';
import { LIVE_ROWS } from '../monitoring/live-rows.ts';
import { coordFunction, runCoordScript } from '../coord-extension/all-functions.ts';
import { ReplicationService } from '../replication/replication-service.ts';
import { SUBSCRIPTION_STATEMENT } from '../replication/subscriptions/subscription-statements.ts';
import { subscribedTableRows } from '../replication/subscriptions/subscription-views.ts';
import { IdRegistry } from '../session/versions/id-registry.ts';
import { NodeRoles } from '../catalog/store/node-roles.ts';

export interface SessionFactoryOptions {
  readonly planner: StatementPlanner;
  /**
   * Aliases of the first database, which apply unless another database has that name. If undefined, every unknown name
   * is an alias.
   */
  readonly databases?: readonly string[];
  /** Returns false until the cluster can serve requests. Until then, logins fail with 57P03. */
  readonly isReady?: () => boolean;
  /** The client authentication rules. Omitted if there are none that could be reloaded. */
  readonly clientRules?: ClientRules;
  /** Reports this node's status. Without it, `SHOW CLUSTER STATUS` fails. */
  readonly nodeStatus?: SharedState['nodeStatus'];
  /** Without it, `quorate_leader` reports no host and port for this node. */
  readonly sqlAddress?: SharedState['sqlAddress'];
  /** Spill files for data that does not fit in memory. Without them, such statements fail. */
  readonly scratch?: ScratchFiles;
  /** The node's backup service. Without it, the statements for backups and restores fail. */
  readonly backups?: Backups | undefined;
  /** The client for the publishers of subscriptions. Without it, this node cannot connect to them. */
  readonly publishers?: Publishers | undefined;
  /** Runs calls that would block the event loop. Without it, they are computed inline. */
  readonly callRunner?: CallRunner;
  /** The memory limit for all statements and sessions together. Without it, only `work_mem` bounds them. */
  readonly memory?: NodeMemory;
  readonly observer?: SharedState['observer'];
  /** The size of the plan cache. With 0, every statement is planned. */
  readonly plansMax?: number;
  /** Settings whose values this node determines, such as its connection limit and its port. */
  readonly serverSettings?: ReadonlyMap<string, string>;
}

/** What a node has learned about its workload, and keeps only in memory. */
export interface Learned {
  readonly contention: LearnedContention;
  readonly reads: LearnedReads;
}

export class SqlSessionFactory implements SessionFactory {
  /** The service that expires leases. The host must start it, and `stop` stops it. */
  readonly coord: CoordService;
  /** Runs subscriptions on this node. The host must start it, and `stop` stops it. */
  readonly subscriptions: SubscriptionScheduler;
  readonly #replication: ReplicationService;
  readonly #databases: NodeDatabases;
  readonly #invalidator: CatalogInvalidator;
  /** The state of the first database. */
  readonly #shared: SharedState;
  readonly #options: SessionFactoryOptions;

  constructor(kv: KvClient, env: SessionEnv, options: SessionFactoryOptions) {
    this.#options = options;
    const sequenceLeases = new SequenceLeases(kv, env);
    const reserves = new SequenceReserves(kv, env);
    const memory = options.memory ?? new NodeMemory();
    const pool = memory.caches.statements;
    this.coord = new CoordService({ kv, env, stateOf: (oid) => this.#databases.stateOf(oid) });
    const features: Features = {
      statements: {
        ...BACKUP_STATEMENTS,
        ...STATUS_STATEMENTS,
        'create subscription': SUBSCRIPTION_STATEMENT,
        'alter subscription': SUBSCRIPTION_STATEMENT,
        'drop subscription': SUBSCRIPTION_STATEMENT,
      },
      serverSet: (name) => LIVE_ROWS[name] ?? this.#replication.serverSets[name],
      coordFunction,
      runCoordScript,
      openReplication: (ctx) => this.#replication.open(ctx),
      subscribedTableRows,
    };
    const nodeRoles = new NodeRoles(
      kv,
      (roles) => {
        for (const cache of this.#databases.caches()) cache.put(roles);
      },
      () => {
        for (const cache of this.#databases.caches()) cache.clear();
      },
    );
    const ofNode = {
      nodeRoles,
      coord: this.coord,
      kv,
      env,
      changes: new ChangeCounts(),
      usage: new UsageCounts(env.clock, memory),
      planner: options.planner,
      clientRules: options.clientRules,
      nodeStatus: options.nodeStatus,
      sqlAddress: options.sqlAddress,
      scratch: options.scratch,
      backups: options.backups,
      publishers: options.publishers,
      callRunner: options.callRunner,
      observer: options.observer,
      memory,
      runQueue: env.scheduler.runQueue ?? new RunQueue(env),
      startedMs: env.clock.wallMs(),
      statements: new StatementCache(pool),
      statementCounts: new StatementStats(env.clock, statementStatsBytes(memory.bytesMax), pool),
      conflictCounts: new ConflictStats(),
      fingerprints: new Fingerprints(pool),
      leaderRuns: new LeaderRunBackoff(),
      sessions: new Map<number, KnownSession>(),
      reserves,
      sequenceLeases,
      objectIds: new ObjectIds(kv),
      transactionIds: new IdRegistry(kv, env),
      notifications: new NotificationQueue(kv, env),
      features,
      watchFeeds: new WatchFeeds({
        kv,
        memory,
        scheduler: env.scheduler,
        scratch: options.scratch,
        onSchemaChange: (id, table) => this.#databases.forgetOlder(id, table?.version ?? Infinity),
      }),
    };
    const work = new LongWork(env);
    const systemTables = new SystemTables(work, env.counters);
    this.#databases = new NodeDatabases(memory.caches, nodeRoles, (catalogCache, databases) => ({
      databases,
      catalogCache,
      plans: new PlanCache(catalogCache, pool, this.#options.plansMax),
      programTexts: new ProgramTexts(pool),
      unnamed: new UnnamedStatements(pool),
      sequences: new SequenceAllocator({
        kv,
        env,
        database: catalogCache.database,
        keys: catalogCache.keys,
        reserves,
        leases: sequenceLeases,
      }),
      systemCatalogs: {
        15: new SystemCatalogs(work, systemTables, catalogCache, env.counters, 15),
        18: new SystemCatalogs(work, systemTables, catalogCache, env.counters, 18),
      },
      ...ofNode,
    }));
    this.#shared = this.#databases.first;
    this.#replication = new ReplicationService(this.#shared);
    this.subscriptions = this.#replication.subscriptions;
    this.#databases.onNewRoles = (roles) => {
      this.#shared.usage.keepDatabases(databasesOf(roles));
      this.coord.onRoles(roles);
      this.subscriptions.onRoles(roles);
    };
    this.#invalidator = new CatalogInvalidator(kv, env.scheduler, nodeRoles, () =>
      this.#databases.caches(),
    );
    kv.onSchemaChange((table) => this.#invalidator.invalidate(table));
    answerPeers(this.#shared);
    kv.onProgram(new ProgramServer(programHost(this.#shared), pool).run);
    kv.onScanProgram(scanRunner(this.#shared));
    kv.onReadFilter(filterDecoder(NO_SESSION));
  }

  /** Creates the service that keeps table statistics current. The caller must start it. */
  autoAnalyze(options: AutoAnalyzeOptions): AutoAnalyze {
    const { kv, env, changes, usage, scratch, memory } = this.#shared;
    return new AutoAnalyze(
      { kv, env, changes, usage, scratch, memory, catalogCache: this.#databases },
      options,
    );
  }

  learned(): Learned {
    const { contention, readEvidence } = this.#shared.kv;
    return { contention: contention.learned(), reads: readEvidence.copy() };
  }

  /** Takes over what a node with the same data has learned. */
  inherit({ contention, reads }: Learned): void {
    this.#shared.kv.contention.inherit(contention);
    this.#shared.kv.readEvidence.inherit(reads);
  }

  /** Releases all preallocated sequence values, so that a restart from the stored state leaves no gaps. */
  releaseSequenceReserves(): Promise<void> {
    return this.#shared.reserves.releaseAll();
  }

  subscriptionStatus(): readonly SubscriptionStatus[] {
    return this.subscriptions.status();
  }

  openTransactions(): OpenTransactions {
    const { sessions, kv, env } = this.#shared;
    return openTransactionsOf(sessions, kv, env.clock.wallMs());
  }

  drain(): Promise<void> {
    return this.subscriptions.drain();
  }

  async stop(): Promise<void> {
    const stopped = this.subscriptions.stop();
    this.coord.stop();
    this.#invalidator.stop();
    this.#shared.watchFeeds.close();
    this.#shared.sequenceLeases.stop();
    await Promise.all([
      stopped,
      this.#shared.reserves.stop(),
      this.#replication.activeSlots.whenClosed(),
    ]);
  }

  /** The node's SQL budget. */
  get memory(): NodeMemory {
    return this.#shared.memory;
  }

  /** Returns the catalog of etcd's keys in the database with this name. */
  keyCatalog(database: string): KeyCatalog {
    return new KeyCatalog(this.#shared, database, this.#options.databases ?? []);
  }

  inspector(): SqlInspector {
    return new SqlInspector(this.#databases);
  }

  confirmRoles(): Promise<void> {
    this.#checkReady();
    return confirmRoles(this.#shared);
  }

  applicant(user: string): MaybePromise<Applicant> {
    this.#checkReady();
    const roles = knownRoles(this.#shared);
    const { databases } = this.#options;
    if (!isPromise(roles)) return applicantOf(this.#shared, roles, user, databases);
    return roles.then((found) => applicantOf(this.#shared, found, user, databases));
  }

  /** Returns an object that is replaced when a role or database changes, or undefined if the roles must be read. */
  rolesVersion(): object | undefined {
    const { catalogCache, nodeRoles } = this.#shared;
    return nodeRoles.isStale ? undefined : catalogCache.byId(ROLES_ID);
  }

  async open(options: SessionOptions): Promise<Session> {
    this.#checkReady();
    return this.#open(options, await knownRoles(this.#shared));
  }

  #checkReady(): void {
    if (this.#options.isReady?.() !== false) return;
    throw new SqlError(SQLSTATE.CANNOT_CONNECT_NOW, 'the cluster is starting up', {
      severity: 'FATAL',
      hint: 'Try again shortly, or connect to another node.',
    });
  }

  #open(options: SessionOptions, known: RolesDescriptor): Session {
    const { user, parameters, defaults = [] } = options;
    const database = databaseFor(known, options, this.#options.databases);
    const roles = rolesIn(known, database.oid);
    const role = admit(this.#shared, roles, options, database);
    if (options.isReplication === true && role !== undefined)
      requireReplicationRole(roles, role, 'start walsender');
    const shared = this.#databases.stateOf(database.oid);
    shared.catalogCache.put(roles);
    const ctx = new SessionState(shared, options, {
      roleOid: role?.oid,
      serverSettings: this.#options.serverSettings,
    });
    const ofRole = initialSettings(roles, role?.oid ?? 0);
    ctx.settings.setDefaults(parameters, new Map([...defaults, ...ofRole]));
    const session = new QuorateSession(ctx);
    ctx.databaseCounts.sessions++;
    this.#shared.sessions.set(options.processId, {
      database: database.oid,
      user,
      remote: options.remote,
      encryption: options.encryption,
      role: () => ctx.settings.config.sessionUser,
      cancel: () => session.cancel(),
      terminate: () => options.onFatal(terminated()),
      activity: () => session.activity(),
      cancellation: () => cancellationOf(ctx.signal),
      lockOwners: () => [ctx.advisory.group, cancellationOf(ctx.signal)],
      renewUser: () => ctx.settings.renewUser(),
    });
    return session;
  }
}
