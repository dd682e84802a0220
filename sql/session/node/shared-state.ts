/** The state that the sessions of a node share. */
import type { TransactionObserver } from './transaction-observer.ts';
import type { Publishers } from '../../../base/publishers.ts';
import type { ScratchFiles } from '../../../base/scratch.ts';
import type { Backups } from '../../../base/kv/backups.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import type { CatalogCache } from '../../catalog/store/catalog-cache.ts';
import type { ServerVersion } from '../../catalog/system/server-version.ts';
import type { CoordServices } from '../../coord/coord-services.ts';
import type { WatchFeeds } from '../../coord/watch/feed-registry.ts';
import type { ObjectIds } from '../../ddl/object-ids.ts';
import type { LeaderRunBackoff } from '../run/leader-backoff.ts';
import type { NodeMemory } from '../../exec/node-memory.ts';
import type { RunQueue } from '../../../base/run-queue.ts';
import type { Fingerprints } from '../conflicts/fingerprints.ts';
import type { NotificationQueue } from '../../notifications/notification-queue.ts';
import type { PlanCache } from '../run/plan-cache.ts';
import type { ProgramTexts } from '../run/program-texts.ts';
import type { UnnamedStatements } from '../run/unnamed-statements.ts';
import type { SequenceAllocator } from '../../sequences/sequence-allocator.ts';
import type { SequenceLeases } from '../../sequences/sequence-leases.ts';
import type { SequenceReserves } from '../../sequences/sequence-reserves.ts';
import type { ClientRules, NodeStatusReport, SqlAddress } from '../session-api.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import type { StatementCache } from '../run/statement-cache.ts';
import type { SystemCatalogs } from '../catalog/system-catalogs.ts';
import type { StatementPlanner } from '../../plan/statement-planner.ts';
import type { ChangeCounts } from '../../statistics/change-counts.ts';
import type { UsageCounts } from '../../statistics/usage-counts.ts';
import type { ConflictStats } from '../stats/conflict-stats.ts';
import type { StatementStats } from '../../activity/statement-stats.ts';
import type { CallRunner } from '../../functions/offloaded-call.ts';
import type { KnownSession } from '../../activity/known-session.ts';
import type { Features } from './features.ts';
import type { Descriptor } from '../../catalog/descriptors.ts';
import type { IdRegistry } from '../versions/id-registry.ts';
import type { NodeRoles } from '../../catalog/store/node-roles.ts';

/** Looks up per-database state. Implemented by `NodeDatabases`. */
export interface KnownDatabases {
  readonly first: SharedState;
  byId(id: number): Descriptor | undefined;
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
  readonly nodeRoles: NodeRoles;
  /** Counts of row changes committed on this node and not yet reported to the cluster. */
  readonly changes: ChangeCounts;
  readonly usage: UsageCounts;
  readonly statements: StatementCache;
  readonly statementCounts: StatementStats;
  readonly conflictCounts: ConflictStats;
  readonly plans: PlanCache;
  readonly programTexts: ProgramTexts;
  readonly unnamed: UnnamedStatements;
  readonly fingerprints: Fingerprints;
  readonly leaderRuns: LeaderRunBackoff;
  readonly sequences: SequenceAllocator;
  readonly reserves: SequenceReserves;
  readonly sequenceLeases: SequenceLeases;
  readonly objectIds: ObjectIds;
  readonly transactionIds: IdRegistry;
  readonly notifications: NotificationQueue;
  readonly coord: CoordServices;
  readonly watchFeeds: WatchFeeds;
  readonly features: Features;
  readonly planner: StatementPlanner;
  readonly systemCatalogs: Readonly<Record<ServerVersion, SystemCatalogs>>;
  readonly clientRules: ClientRules | undefined;
  readonly nodeStatus: (() => NodeStatusReport | undefined) | undefined;
  readonly sqlAddress: (() => SqlAddress | undefined) | undefined;
  readonly scratch: ScratchFiles | undefined;
  readonly backups: Backups | undefined;
  readonly publishers: Publishers | undefined;
  readonly callRunner: CallRunner | undefined;
  readonly observer: TransactionObserver | undefined;
  readonly memory: NodeMemory;
  readonly runQueue: RunQueue;
  /** The node's sessions, by process id. */
  readonly sessions: Map<number, KnownSession>;
}
