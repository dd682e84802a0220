/**
 * Distributes closed timestamps (TXN-19), so that any replica can serve historical reads without contacting the leader.
 * Twice a second, each node that leads ranges publishes its time to the quorum clock. It also announces which of its
 * ranges are closed at the previously published time, each as of a log entry.
 *
 * Most ranges are idle most of the time, so announcements are incremental. A range whose log entry is unchanged is left
 * out, and its closed timestamp advances with the node's (`closed-timestamp-registry.ts`). Quiescent ranges are not
 * even examined while their coalesced heartbeats are answered (LEASE-6). A node that misses an announcement requests a
 * full one.
 */
import type { NodeId, RangeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp, minTimestamp } from '../../base/timestamp.ts';
import type { Env } from '../../base/env/env.ts';
import type { Hlc } from '../clock/hlc.ts';
import type { QuorumClock } from '../clock/quorum-clock.ts';
import type { Published } from '../leader/reads/close-timestamp.ts';
import { tryCloseTimestamp } from '../leader/reads/close-timestamp.ts';
import type { Transport } from '../transport/transport.ts';
import type { Announcement, Position } from '../protocol/bodies/heartbeats.ts';
import { ClosedTimestampRegistry } from './closed-timestamp-registry.ts';
import type { RaftGroup } from './raft-group.ts';
import type { Store } from './store.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';

export interface ClosedTimestampsPorts {
  readonly env: Pick<Env, 'clock' | 'scheduler'>;
  readonly self: NodeId;
  readonly transport: Pick<Transport, 'register' | 'cast' | 'peersUp'>;
  readonly clock: Pick<QuorumClock, 'publishInBackground'>;
  readonly hlc: Hlc;
  readonly store: Pick<Store, 'group' | 'groups' | 'learnCommitted' | 'quiet'>;
  readonly onPublished: (ts: Timestamp) => void;
}

const ANNOUNCE_MS = 500;

export class ClosedTimestamps {
  readonly #ports: ClosedTimestampsPorts;
  readonly #registry: ClosedTimestampRegistry;
  #published: Published | undefined;
  #isPublishing = false;
  #lastTs = TS_ZERO;
  /**
   * The number of the next announcement. It starts at the first announced timestamp, so that a peer cannot mistake an
   * announcement after a restart for the successor of one from before it.
   */
  #number: number | undefined;
  #isWholeWanted = true;
  /** The ranges and log positions that this node has announced as closed. */
  readonly #announced = new Map<RangeId, Position>();
  /**
   * Ranges to examine in the next round. This excludes quiescent ranges that were already announced as closed, or that
   * another node leads.
   */
  readonly #toExamine = new Set<RaftGroup>();
  #everywhere = TS_ZERO;
  /** True if an announcement has arrived since `#everywhere` was computed. */
  #isEverywhereStale = true;
  #isStopped = false;

  constructor(ports: ClosedTimestampsPorts) {
    const { store, transport } = ports;
    this.#ports = ports;
    this.#registry = new ClosedTimestampRegistry((range) => store.group(range)?.replica);
    transport.register(MESSAGES.rangesClosed, (body, { from }) => this.#take(from, body));
    transport.register(MESSAGES.rangesMissed, () => {
      this.#isWholeWanted = true;
    });
    store.quiet.onAwake((group) => {
      this.#toExamine.add(group);
      // Update the replica's closed timestamp now. The range may be about to split, and both halves inherit the value.
      this.#registry.closedTs(group.rangeId);
    });
  }

  start(): void {
    if (this.#isStopped) return;
    this.#ports.env.scheduler.after(ANNOUNCE_MS, () => this.start());
    this.#announce();
    this.#publish();
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Returns the closed timestamp of the range's local replica, or 0 if it is unknown or there is no replica. */
  of(range: RangeId): Timestamp {
    return this.#registry.closedTs(range);
  }

  /** Returns the newest timestamp at which all local replicas are closed, or 0 if none is known yet. */
  everywhere(): Timestamp {
    if (!this.#isEverywhereStale) return this.#everywhere;
    let lowest: Timestamp | undefined;
    for (const { rangeId } of this.#ports.store.groups()) {
      const closedTs = this.of(rangeId);
      lowest = lowest === undefined ? closedTs : minTimestamp(lowest, closedTs);
    }
    this.#isEverywhereStale = false;
    return (this.#everywhere = maxTimestamp(this.#everywhere, lowest ?? TS_ZERO));
  }

  #publish(): void {
    const { clock, env, hlc, onPublished } = this.#ports;
    if (this.#isPublishing || !this.#isLeading()) return;
    this.#isPublishing = true;
    // The clock stands still while it is ahead of the wall clock, as after a restart. Idle feeds must still advance,
    // because leases expire only while they do.
    const ts = (this.#lastTs = hlc.read() > this.#lastTs ? hlc.read() : hlc.next());
    clock.publishInBackground(ts).then(
      () => {
        this.#isPublishing = false;
        this.#published = { ts, atMs: env.clock.monotonicMs() };
        onPublished(ts);
      },
      // No majority of the acceptors replied. The next round tries again.
      () => (this.#isPublishing = false),
    );
  }

  #isLeading(): boolean {
    return this.#announced.size > 0 || [...this.#toExamine].some(({ raft }) => raft.isLeader);
  }

  #announce(): void {
    const { self, store, transport, hlc } = this.#ports;
    for (const group of this.#toExamine) {
      const isGone = store.group(group.rangeId) !== group;
      const isOthers = isGone || (group.quiet !== undefined && !group.raft.isLeader);
      if (isOthers && !this.#announced.has(group.rangeId)) this.#toExamine.delete(group);
    }
    const published = isBroken('TXN-19') ? { ts: hlc.read(), atMs: 0 } : this.#published;
    this.#published = undefined;
    if (published === undefined) return;
    const { closed, open } = this.#changes(published);
    const isWhole = this.#isWholeWanted;
    this.#isWholeWanted = false;
    this.#number ??= published.ts;
    const announcement: Announcement = {
      number: this.#number++,
      ts: published.ts,
      isWhole,
      closed: isWhole ? [...this.#announced.values()] : closed,
      open: isWhole ? [] : open,
    };
    this.#take(self, announcement);
    for (const peer of transport.peersUp())
      transport.cast(peer, MESSAGES.rangesClosed, announcement);
  }

  /**
   * Returns the ranges whose closed state changed since the last announcement. A range that stayed quiescent can be
   * skipped. It has had no proposal, and it quiesced before this publication finished. Replies to a later coalesced
   * heartbeat therefore confirm its leadership too.
   */
  #changes(published: Published): Pick<Announcement, 'closed' | 'open'> {
    const { store } = this.#ports;
    if (!store.quiet.isAnsweredSince(published.atMs)) {
      for (const group of store.groups()) if (group.raft.isLeader) this.#toExamine.add(group);
    }
    const closed: Position[] = [];
    const open: RangeId[] = [];
    for (const group of this.#toExamine) {
      const { rangeId, replica } = group;
      const found = tryCloseTimestamp(replica, published);
      if (found === undefined) {
        if (this.#announced.delete(rangeId)) open.push(rangeId);
        continue;
      }
      if (group.quiet !== undefined) this.#toExamine.delete(group);
      if (this.#announced.get(rangeId)?.[1] === found.index) continue;
      const position: Position = [rangeId, found.index, found.term];
      this.#announced.set(rangeId, position);
      closed.push(position);
    }
    return { closed, open };
  }

  #take(from: NodeId, announcement: Announcement): void {
    const { store, transport, onPublished } = this.#ports;
    // Report the announced timestamp as published. A node that leads no range publishes nothing itself, and would
    // otherwise hold back all GC thresholds.
    onPublished(announcement.ts);
    if (!this.#registry.take(from, announcement)) {
      transport.cast(from, MESSAGES.rangesMissed, true);
      return;
    }
    this.#isEverywhereStale = true;
    for (const [id, index, term] of announcement.closed) store.learnCommitted(id, { index, term });
  }
}
