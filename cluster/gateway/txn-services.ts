/** The node-wide services that all transactions of a gateway share. */
import type { NodeId, RangeId } from '../../base/ids.ts';
import type { ContentionTracker } from '../../base/contention/contention-tracker.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { Env } from '../../base/env/env.ts';
import type { NodeInfo } from '../../base/kv/kv-client.ts';
import type { Hlc } from '../clock/hlc.ts';
import type { QuorumClock } from '../clock/quorum-clock.ts';
import type { DiskMonitor } from '../space/disk-monitor.ts';
import type { RangeRouter } from './routing/range-router.ts';
import type { BulkWindow } from './commit/bulk-window.ts';
import type { DeadlockDetector } from './locks/deadlock.ts';
import type { LockCensus } from './locks/lock-census.ts';
import type { FeedReaderPorts } from '../feed/feed-reader.ts';
import type { LeaderScans } from './reads/leader-scans.ts';
import type { OpenSnapshots } from './reads/open-snapshots.ts';
import type { OpeningRounds } from './reads/gateway-rounds.ts';
import type { SpillOptions } from './writes/page-store.ts';
import type { PeerQuestions } from './peer-questions.ts';
import type { CommitSender } from './commit/commit-sender.ts';
import type { PrepareNotices } from './commit/prepare-notices.ts';
import type { Recovery } from './commit/recovery.ts';
import type { SchemaInvalidations } from './schema-invalidations.ts';
import type { LocalVersions } from './writes/unchanged-rows.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import type { Shortcuts } from '../../base/shortcuts.ts';
import type { ReadLeases } from './reads/read-leases.ts';
import type { ParentLocks } from './locks/parent-locks.ts';
import type { WitnessStorage } from './locks/witness-storage.ts';
import type { AdvisoryLockMonitor } from './locks/advisory-lock-monitor.ts';
import type { Transport } from '../transport/transport.ts';
import type { HotSpans } from './reservations/hot-spans.ts';
import type { ReadEvidence } from './reservations/read-evidence.ts';
import type { IdSource } from './id-source.ts';
import type { LocalReplicas } from './reads/local-replicas.ts';

export interface TxnServices {
  readonly self: NodeId;
  readonly env: Env;
  readonly shortcuts: Shortcuts;
  readonly usesLeases: boolean;
  readonly hlc: Hlc;
  readonly clock: QuorumClock;
  readonly router: RangeRouter;
  readonly replicas: LocalReplicas;
  readonly openingRounds: OpeningRounds;
  readonly versions: LocalVersions;
  readonly closedTimes: {
    everywhere(): Timestamp;
    /**
     * Returns the closed timestamp up to which the local replica can serve reads without the leader (TXN-19), or 0 if
     * it is unknown.
     */
    of(range: RangeId): Timestamp;
  };
  readonly readLeases: ReadLeases;
  readonly commits: CommitSender;
  readonly notices: PrepareNotices;
  readonly recovery: Recovery;
  readonly deadlocks: DeadlockDetector;
  readonly census: LockCensus;
  readonly parentLocks: ParentLocks;
  readonly advisoryLocks: AdvisoryLockMonitor;
  readonly ids: IdSource;
  readonly schemaInvalidations: SchemaInvalidations;
  readonly witnessStorage: WitnessStorage;
  /** The cluster version. */
  readonly version: { readonly current: number };
  readonly questions: PeerQuestions;
  readonly leaderScans: LeaderScans;
  readonly feeds: FeedReaderPorts;
  readonly contention: ContentionTracker;
  readonly readEvidence: ReadEvidence;
  readonly hotSpans: HotSpans;
  readonly bulkWindow: BulkWindow;
  readonly snapshots: OpenSnapshots;
  readonly transport: Transport;
  readonly peers: () => readonly NodeId[];
  readonly writeRoom: SpillOptions;
  readonly disks: DiskMonitor;
  /** Returns the cluster's members as this node knows them. */
  readonly nodes: () => readonly NodeInfo[];
}

/** The timeout for a range request that may wait for replication, but not for a lock. */
export const REQUEST_TIMEOUT_MS = MESSAGES.range.timeoutMs;
