/**
 * Distributes closed timestamps (TXN-19), so that any replica can serve historical reads without contacting the leader.
 * Twice a second, each node that leads ranges publishes its time to the quorum clock. It also announces which of its
 * ranges are closed at the previously published time, each as of a log entry.
 *
 * Most ranges are idle most of the time, so announcements are incremental. A range whose log entry is unchanged is left
 * out, and its closed timestamp advances with the node's (`closed-timestamp-registry.ts`). Quiescent ranges are not
 * even examined while their coalesced heartbeats are answered (LEASE-6). A node that misses an announcement requests a
 * full one.
 *
 * In a large cluster, the announcements go only to the followers, inside the coalesced heartbeats that confirm the next
 * one. A node whose ranges are all quiescent does not publish, so that the acceptors need not answer every node. It
 * closes its ranges at a publication that it has learned by gossip (LEASE-7), and is up to a second further behind.
 */
import type { NodeId, RangeId } from '../../base/ids.ts';
import { lazy } from '../../base/lazy.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { TS_ZERO, maxTimestamp, minTimestamp } from '../../base/timestamp.ts';
import type { Env } from '../../base/env/env.ts';
import type { Hlc } from '../clock/hlc.ts';
import type { QuorumClock } from '../clock/quorum-clock.ts';
import type { Gossip } from '../gossip/gossip.ts';
import { allAcceptors } from '../clock/acceptors.ts';
import { TOPICS } from '../protocol/gossip-topics.ts';
import { replicaNodesOf } from '../protocol/range-descriptor.ts';
import type { Published } from '../leader/reads/close-timestamp.ts';
import { tryCloseTimestamp } from '../leader/reads/close-timestamp.ts';
import type { Transport } from '../transport/transport.ts';
import type { Announcement, Position } from '../protocol/bodies/heartbeats.ts';
import { ClosedTimestampRegistry } from './closed-timestamp-registry.ts';
import type { RaftGroup } from './raft-group.ts';
import type { Store } from './store.ts';
import { TICK_MS } from '../../base/responsive-clock.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';

export interface ClosedTimestampsPorts {
  readonly env: Pick<Env, 'clock' | 'scheduler'>;
  readonly self: NodeId;
  readonly transport: Pick<Transport, 'register' | 'cast' | 'peersUp'>;
  readonly gossip: Gossip;
  readonly clock: Pick<QuorumClock, 'publishInBackground' | 'acceptors'>;
  readonly hlc: Hlc;
  readonly store: Pick<Store, 'group' | 'groups' | 'learnCommitted' | 'quiet'>;
  readonly onPublished: (ts: Timestamp) => void;
}

const ANNOUNCE_MS = 500;
/** An idle node publishes for itself if gossip has brought no newer publication for this long. */
const GOSSIP_STALLED_MS = 1500;
/** A heartbeat confirms a publication only if it leaves strictly later. */
const BEAT_DELAY_MS = 1;

export class ClosedTimestamps {
  readonly #ports: ClosedTimestampsPorts;
  readonly #registry: ClosedTimestampRegistry;
  #published: Published | undefined;
  /** The highest publication that gossip has brought, with the time of its arrival. */
  #gossiped: Published = { ts: TS_ZERO, atMs: -Infinity };
  /** The nodes that got the last announcement, in a large cluster. */
  #recipients = new Set<NodeId>();
  #isPublishing = false;
  #lastTs = TS_ZERO;
  /**
   * The number of the next announcement. It starts at a reading of the clock, so that a peer cannot mistake an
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
    store.quiet.onAnnouncement((from, body) => this.#take(from, body));
    ports.gossip.onOffer(TOPICS.published, (ts) => {
      this.#gossiped = { ts, atMs: ports.env.clock.monotonicMs() };
      // Quiescent ranges are closed without being examined, so their next writes must already get higher timestamps.
      ports.hlc.forward(ts);
      ports.onPublished(ts);
    });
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
    const { env, store, gossip, transport } = this.#ports;
    const roundMs = Math.max(ANNOUNCE_MS, store.quiet.beats.beatTicks * TICK_MS);
    env.scheduler.after(roundMs, () => this.start());
    if (gossip.isSparse) {
      if (!this.#isPublishing) void this.#runSparseRound();
      return;
    }
    const announcement = this.#announce();
    if (announcement !== undefined) {
      for (const peer of transport.peersUp())
        transport.cast(peer, MESSAGES.rangesClosed, announcement);
    }
    if (!this.#isPublishing && this.#isLeading()) void this.#publish();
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

  /** Announces the previous publication in the heartbeats that follow the next one. */
  async #runSparseRound(): Promise<void> {
    const { env, gossip, store, transport, self } = this.#ports;
    const recipients = new Set(store.quiet.beats.followers());
    for (const { raft, state } of this.#toExamine) {
      if (raft.isLeader) for (const node of replicaNodesOf(state.descriptor)) recipients.add(node);
    }
    recipients.delete(self);
    const announcement = this.#announce();
    const bodies = announcement && this.#bodiesFor(recipients, announcement);
    if (this.#mustPublish()) {
      await this.#publish();
      const ts = this.#published?.ts;
      if (ts !== undefined) gossip.offer(TOPICS.published, 0, { major: ts, minor: 0 }, ts);
    } else {
      // LEASE-7: the time is that of this round, not that of the publication, which this node cannot know.
      const atMs = isBroken('LEASE-7') ? 0 : env.clock.monotonicMs();
      this.#published = { ts: this.#gossiped.ts, atMs };
    }
    await env.scheduler.sleep(BEAT_DELAY_MS);
    if (this.#isStopped) return;
    for (const peer of recipients) {
      const body = bodies?.get(peer);
      if (!store.quiet.beats.beatTo(peer, body) && body !== undefined)
        transport.cast(peer, MESSAGES.rangesClosed, body);
    }
  }

  /** A node that did not get the last announcement gets a full one. */
  #bodiesFor(recipients: Set<NodeId>, announcement: Announcement): Map<NodeId, Announcement> {
    const known = this.#recipients;
    this.#recipients = recipients;
    const whole = lazy((): Announcement => {
      return { ...announcement, isWhole: true, closed: [...this.#announced.values()], open: [] };
    });
    return new Map([...recipients].map((peer) => [peer, known.has(peer) ? announcement : whole()]));
  }

  /** The acceptors supply the gossip, and a range that is being written should be closed with little lag. */
  #mustPublish(): boolean {
    const { env, clock, self } = this.#ports;
    return (
      allAcceptors(clock.acceptors).includes(self) ||
      env.clock.monotonicMs() - this.#gossiped.atMs > GOSSIP_STALLED_MS ||
      [...this.#toExamine].some(({ raft, quiet }) => raft.isLeader && quiet === undefined)
    );
  }

  /** Never rejects. */
  #publish(): Promise<void> {
    const { clock, env, hlc, onPublished } = this.#ports;
    this.#isPublishing = true;
    // The clock stands still while it is ahead of the wall clock, as after a restart. Idle feeds must still advance,
    // because leases expire only while they do.
    const ts = (this.#lastTs = hlc.read() > this.#lastTs ? hlc.read() : hlc.next());
    return clock.publishInBackground(ts).then(
      () => {
        this.#isPublishing = false;
        this.#published = { ts, atMs: env.clock.monotonicMs() };
        onPublished(ts);
      },
      // No majority of the acceptors replied. The next round tries again.
      () => void (this.#isPublishing = false),
    );
  }

  #isLeading(): boolean {
    return this.#announced.size > 0 || [...this.#toExamine].some(({ raft }) => raft.isLeader);
  }

  /** Closes the ranges at the last publication. Returns the announcement for the peers, if there is one. */
  #announce(): Announcement | undefined {
    const { self, store, hlc } = this.#ports;
    for (const group of this.#toExamine) {
      const isGone = store.group(group.rangeId) !== group;
      const isOthers = isGone || (group.quiet !== undefined && !group.raft.isLeader);
      if (isOthers && !this.#announced.has(group.rangeId)) this.#toExamine.delete(group);
    }
    const published = isBroken('TXN-19') ? { ts: hlc.read(), atMs: 0 } : this.#published;
    this.#published = undefined;
    if (published === undefined) return undefined;
    const { closed, open } = this.#changes(published);
    const isWhole = this.#isWholeWanted;
    this.#isWholeWanted = false;
    this.#number ??= hlc.read();
    const announcement: Announcement = {
      number: this.#number++,
      ts: published.ts,
      isWhole,
      closed: isWhole ? [...this.#announced.values()] : closed,
      open: isWhole ? [] : open,
    };
    this.#take(self, announcement);
    return announcement;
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
