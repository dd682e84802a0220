/**
 * Computes the cluster-wide low watermark for MVCC garbage collection: a timestamp below which no open or future
 * transaction reads.
 *
 * Twice a second, every node publishes its highest applied timestamp to the quorum clock, if it has risen. It also
 * gossips its oldest open snapshot (open-snapshots.ts). A report stays true forever, even across a restart, because new
 * snapshots are at or above every published timestamp. So reports may arrive late or out of order. In a large cluster,
 * they are rarer, and the published timestamps come from closed-timestamps.ts.
 *
 * A report is based on published timestamps, and not on the node's clock. A node whose clock was ahead could restart
 * with a lower one.
 *
 * A node that has been silent for `FORGET_MS` is ignored. By then its sessions have lost their locks, and most have
 * lost their clients. If one of them reads versions that have been collected, the read is rejected.
 */
import type { NodeId } from '../../../base/ids.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { minTimestamp } from '../../../base/timestamp.ts';
import type { Env } from '../../../base/env/env.ts';
import type { QuorumClock } from '../../clock/quorum-clock.ts';
import type { Gossip } from '../../gossip/gossip.ts';
import { TOPICS } from '../../protocol/gossip-topics.ts';
import type { OpenSnapshots } from './open-snapshots.ts';

const REPORT_MS = 500;
const FORGET_MS = 60_000;

export interface SnapshotFloorPorts {
  readonly env: Pick<Env, 'clock' | 'responsive' | 'scheduler'>;
  readonly gossip: Pick<Gossip, 'isSparse' | 'reportMs' | 'report' | 'onReport'>;
  readonly clock: Pick<QuorumClock, 'publishInBackground'>;
  readonly snapshots: OpenSnapshots;
  readonly peers: () => readonly NodeId[];
  /** Returns a timestamp at or above the highest one that this node has applied. */
  readonly appliedTs: () => Timestamp;
}

interface PeerReport {
  /** The oldest snapshot that the peer reported, or undefined before its first report. */
  readonly oldest: Timestamp | undefined;
  readonly atMs: number;
}

export class SnapshotFloor {
  readonly #ports: SnapshotFloorPorts;
  readonly #reports = new Map<NodeId, PeerReport>();
  #lastReport: { readonly oldest: Timestamp; readonly atMs: number } | undefined;
  #isPublishing = false;
  #isStopped = false;

  constructor(ports: SnapshotFloorPorts) {
    this.#ports = ports;
    this.#expectPeers();
    ports.gossip.onReport(TOPICS.oldestSnapshot, (node, oldest) => this.#note(node, oldest));
  }

  start(): void {
    if (this.#isStopped) return;
    const { env, gossip, snapshots } = this.#ports;
    env.scheduler.after(REPORT_MS, () => this.start());
    if (!gossip.isSparse) this.#publish();
    const oldest = snapshots.oldest();
    this.#expectPeers();
    this.#report(oldest);
  }

  /** A historical read can lower the oldest snapshot. That is reported without waiting for the interval. */
  #report(oldest: Timestamp): void {
    const { env, gossip } = this.#ports;
    const atMs = env.clock.monotonicMs();
    const last = this.#lastReport;
    // Half a period of tolerance keeps an early timer from skipping a report.
    const isDue = last === undefined || atMs - last.atMs > gossip.reportMs - REPORT_MS / 2;
    if (!isDue && oldest >= last.oldest) return;
    this.#lastReport = { oldest, atMs };
    gossip.report(TOPICS.oldestSnapshot, oldest);
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Returns the low watermark, or undefined while a peer that may have open transactions has not reported yet. */
  lowest(): Timestamp | undefined {
    const before = this.#ports.env.responsive.nowMs() - FORGET_MS;
    let lowest = this.#ports.snapshots.oldest();
    for (const { oldest, atMs } of this.#reports.values()) {
      if (atMs < before) continue;
      if (oldest === undefined) return undefined;
      lowest = minTimestamp(lowest, oldest);
    }
    return lowest;
  }

  /** Starts tracking new peers. Each gets `FORGET_MS` to send its first report. */
  #expectPeers(): void {
    const atMs = this.#ports.env.responsive.nowMs();
    for (const peer of this.#ports.peers()) {
      if (!this.#reports.has(peer)) this.#reports.set(peer, { oldest: undefined, atMs });
    }
  }

  #publish(): void {
    const { clock, snapshots, appliedTs } = this.#ports;
    const ts = appliedTs();
    if (this.#isPublishing || ts <= snapshots.published) return;
    this.#isPublishing = true;
    clock.publishInBackground(ts).then(
      () => {
        this.#isPublishing = false;
        snapshots.notePublished(ts);
      },
      // No majority replied. The next interval tries again.
      () => (this.#isPublishing = false),
    );
  }

  #note(peer: NodeId, oldest: Timestamp): void {
    this.#reports.set(peer, { oldest, atMs: this.#ports.env.responsive.nowMs() });
  }
}
