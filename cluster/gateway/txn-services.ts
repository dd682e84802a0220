/** What the transactions of a node share. */
import type { AttemptId, NodeId, RangeId } from '../../src/base/ids.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { addMs } from '../../src/base/timestamp.ts';
import { makeAttemptId } from '../../src/base/ids.ts';
import type { Env } from '../../src/env/env.ts';
import type { NodeInfo } from '../../src/kv/kv-client.ts';
import type { Hlc } from '../clock/hlc.ts';
import type { QuorumClock } from '../clock/quorum-clock.ts';
import type { DiskWatch } from '../space/disk-watch.ts';
import type { RangeRouter } from './routing/range-router.ts';
import type { RangeSender } from './routing/range-sender.ts';
import type { ContentionGate } from './contention-gate.ts';
import type { DeadlockDetector } from './locks/deadlock.ts';
import type { ContendedTables } from './contended-tables.ts';
import type { LockCensus } from './locks/lock-census.ts';
import type { LeaderScans } from './reads/leader-scans.ts';
import type { OpenSnapshots } from './reads/open-snapshots.ts';
import type { WriteRoom } from './page-store.ts';
import type { PeerQuestions } from './peer-questions.ts';
import type { Recovery } from './recovery.ts';
import type { SchemaNews } from './schema-news.ts';
import type { OwnVersions } from './unchanged-rows.ts';
import type { WakeUps } from './locks/wake-ups.ts';
import type { OwnReplicas } from './reads/follower-reads.ts';

export interface TxnServices {
  readonly self: NodeId;
  readonly env: Env;
  readonly hlc: Hlc;
  readonly clock: QuorumClock;
  readonly router: RangeRouter;
  readonly sender: RangeSender;
  readonly replicas: OwnReplicas;
  readonly versions: OwnVersions;
  readonly closedTimes: {
    everywhere(): Timestamp;
    /** Up to where the range can be read here whoever leads it (TXN-19); 0: it is not known. */
    of(range: RangeId): Timestamp;
  };
  readonly recovery: Recovery;
  readonly deadlocks: DeadlockDetector;
  readonly census: LockCensus;
  readonly ids: IdSource;
  readonly schemaNews: SchemaNews;
  readonly questions: PeerQuestions;
  readonly leaderScans: LeaderScans;
  readonly gate: ContentionGate;
  readonly contendedTables: ContendedTables;
  readonly snapshots: OpenSnapshots;
  readonly wakeUps: WakeUps;
  readonly writeRoom: WriteRoom;
  readonly disks: DiskWatch;
  /** All members, as this one knows them. */
  readonly nodes: () => readonly NodeInfo[];
}

/** Ids of transactions and of their attempts: the HLC now, this node, a counter. */
export class IdSource {
  readonly #self: NodeId;
  readonly #hlc: Hlc;
  #counter = 0;

  constructor(self: NodeId, hlc: Hlc) {
    this.#self = self;
    this.#hlc = hlc;
  }

  /** `aheadMs`: of an attempt that needs so long to come to its prepare, which the horizon must not pass (TXN-12). */
  next(aheadMs = 0): AttemptId {
    this.#counter = (this.#counter + 1) % 0x100000000;
    return makeAttemptId(addMs(this.#hlc.read(), aheadMs), this.#self, this.#counter);
  }
}

/** How often a range may have moved before a request gives up, and the pause before it looks again. */
export const MOVES_MAX = 50;
export const MOVED_PAUSE_MS = 5;

/** A request to a range waits this long for an answer that needs replication, and no lock. */
export const REQUEST_TIMEOUT_MS = 8000;
