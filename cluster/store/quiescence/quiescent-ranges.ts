/**
 * Range quiescence: tracks which of this node's ranges are awake, and ticks only those. A range that has been idle for
 * a few seconds quiesces on its leader (`quiescent-leaders.ts`) and its followers (`quiescent-followers.ts`). It then
 * costs no messages or CPU time until something wakes it. Coalesced heartbeats keep its lease valid (LEASE-6).
 *
 * A proposal, a lock request or a Raft message wakes that range at all its replicas. All ranges between two nodes wake
 * when a coalesced heartbeat or its answer is lost, out of order, or missing for an election timeout. When a peer
 * disconnects or reconnects, the ranges led here that have a replica on it wake. A node that discovers that it has lost
 * data wakes all its ranges.
 */
import type { NodeId, RangeId } from '../../../base/ids.ts';
import type { Announcement } from '../../protocol/bodies/heartbeats.ts';
import type { Recipients } from '../../raft/leadership.ts';
import type { Transport } from '../../transport/transport.ts';
import { nextCampaigners } from '../campaigns.ts';
import type { RaftGroup } from '../raft-group.ts';
import type { HeartbeatPorts } from './coalesced-heartbeats.ts';
import { QuiescentFollowers } from './quiescent-followers.ts';
import { QuiescentLeaders } from './quiescent-leaders.ts';
import { MESSAGES } from '../../protocol/peer-messages.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface QuiescencePorts extends HeartbeatPorts {
  readonly transport: Pick<Transport, 'cast' | 'isUp' | 'register' | 'onPeerChange'>;
  readonly group: (range: RangeId) => RaftGroup | undefined;
  /** Returns true if this node is a voting member (NODE-1) and accepts Raft messages from `peer`. */
  readonly listensTo: (peer: NodeId) => boolean;
  /** Ticks without a new log entry before a range quiesces. */
  readonly idleTicks: number;
  /** Schedules the `Ready` loop for the range. */
  readonly schedule: (group: RaftGroup) => void;
  /** Called after a follower has answered a coalesced heartbeat. */
  readonly onAnswered: () => void;
}

/** Ticks between attempts to quiesce a range. */
const RETRY_TICKS = 5;
/**
 * With more awake ranges than this, as after a restart or a node failure, heartbeats are a significant load. Ranges
 * then quiesce sooner and elections are rate limited.
 */
const MANY_AWAKE_RANGES = threshold('quiescent-ranges.MANY_AWAKE_RANGES', 500, 1);
const CROWDED_IDLE_TICKS = 2;
/** Maximum number of ranges that quiesce in one tick. */
const OFFERS_MAX = threshold('quiescent-ranges.OFFERS_MAX', 1000, 1);
/** Quiescent ranges get leader maintenance only once per this many rounds. */
const QUIESCENT_MAINTENANCE_ROUNDS = 5;

interface Idleness {
  lastIndex: number;
  ticks: number;
}

export class QuiescentRanges {
  readonly #ports: QuiescencePorts;
  readonly #leaders: QuiescentLeaders;
  readonly #followers: QuiescentFollowers;
  readonly #awake = new Map<RaftGroup, Idleness>();
  /** Quiescent ranges that this node leads and whose GC threshold has not passed their newest version yet. */
  readonly #awaitingGc = new Set<RaftGroup>();
  readonly #watchers: ((group: RaftGroup) => void)[] = [];
  #onAnnouncement: ((from: NodeId, announcement: Announcement) => void) | undefined;
  #maintenanceRounds = 0;

  constructor(ports: QuiescencePorts) {
    this.#ports = ports;
    const both = {
      ...ports,
      onQuiesce: (group: RaftGroup) => this.#onQuiesced(group),
      onAwake: (group: RaftGroup) => this.add(group),
    };
    this.#leaders = new QuiescentLeaders(both);
    this.#followers = new QuiescentFollowers(both);
    const { transport, listensTo } = ports;
    transport.register(MESSAGES.quietBeat, (body, { from }) => {
      if (listensTo(from)) this.#followers.onHeartbeat(from, body);
      if (body.announcement !== undefined) this.#onAnnouncement?.(from, body.announcement);
    });
    transport.register(MESSAGES.quietAnswer, (body, { from }) => {
      if (!listensTo(from)) return;
      this.#leaders.onHeartbeatReply(from, body);
      ports.onAnswered();
    });
    transport.onPeerChange((peer, isUp) => {
      this.#leaders.onPeerChange(peer);
      if (!isUp) this.#followers.onPeerDown(peer);
    });
  }

  /** The coalesced heartbeats of this node, for the rounds of closed timestamps. */
  get beats(): Pick<QuiescentLeaders, 'beatTicks' | 'followers' | 'beatTo'> {
    return this.#leaders;
  }

  /** Sets the handler for the closed timestamps that arrive in coalesced heartbeats. */
  onAnnouncement(handler: (from: NodeId, announcement: Announcement) => void): void {
    this.#onAnnouncement = handler;
  }

  get awakeCount(): number {
    return this.#awake.size;
  }

  awake(): Iterable<RaftGroup> {
    return this.#awake.keys();
  }

  /**
   * Returns the ranges that are due for leader maintenance: all awake ranges, and periodically the quiescent ones whose
   * GC threshold still has to rise.
   */
  dueForMaintenance(): RaftGroup[] {
    const isAgeingDue = ++this.#maintenanceRounds % QUIESCENT_MAINTENANCE_ROUNDS === 0;
    return [...this.#awake.keys(), ...(isAgeingDue ? this.#awaitingGc : [])];
  }

  /** Registers a callback for every range that is added or wakes. */
  onAwake(watcher: (group: RaftGroup) => void): void {
    this.#watchers.push(watcher);
  }

  /**
   * Returns true if every follower of a quiescent range has answered a coalesced heartbeat sent after `monotonicMs`.
   */
  isAnsweredSince(monotonicMs: number): boolean {
    return this.#leaders.isAnsweredSince(monotonicMs);
  }

  /** Tracks a new or woken range as awake. */
  add(group: RaftGroup): void {
    this.#awake.set(group, { lastIndex: group.raft.lastIndex, ticks: 0 });
    this.#awaitingGc.delete(group);
    for (const watch of this.#watchers) watch(group);
  }

  /** Stops tracking a range that is being removed from this node. */
  delete(group: RaftGroup): void {
    group.wake();
    this.#awake.delete(group);
  }

  wakeAll(): void {
    this.#leaders.wakeAll();
    this.#followers.wakeAll();
  }

  /** A tick that is not counted sends heartbeats, but does not add to the silence of a peer that is up (NODE-3). */
  tick(isCounted: boolean): void {
    const isCrowded = this.#awake.size > MANY_AWAKE_RANGES.value;
    const idleTicks = Math.min(this.#ports.idleTicks, isCrowded ? CROWDED_IDLE_TICKS : Infinity);
    const campaigners = isCrowded ? nextCampaigners(this.#awake.keys()) : undefined;
    let offers = 0;
    for (const [group, idleness] of this.#awake) {
      const overdue = countIdle(idleness, group) - idleTicks;
      const isDue = overdue >= 0 && overdue % RETRY_TICKS === 0 && offers < OFFERS_MAX.value;
      if (isDue && this.#leaders.offer(group)) offers++;
      else group.tick(campaigners?.has(group) ?? true, isCounted || this.#lacksLeader(group));
      if (group.hasWork()) this.#ports.schedule(group);
    }
    this.#followers.tick(isCounted);
    this.#leaders.tick(isCounted);
  }

  /** A range whose leader is unknown or disconnected has nothing to wait for, so its election is never stretched. */
  #lacksLeader({ raft: { isLeader, leader } }: RaftGroup): boolean {
    return !isLeader && (leader === undefined || !this.#ports.transport.isUp(leader));
  }

  /** Sends heartbeats for the ranges now, without waking those that are quiescent. */
  sendHeartbeats(groups: readonly RaftGroup[], to: Recipients = 'all'): void {
    let followers: Set<NodeId> | undefined;
    for (const group of groups) {
      if (this.#awake.has(group)) {
        group.heartbeat(to);
        this.#ports.schedule(group);
      } else for (const { peer } of group.raft.recipients(to)) (followers ??= new Set()).add(peer);
    }
    if (followers !== undefined)
      for (const peer of followers) this.#leaders.beatTo(peer, undefined);
  }

  #onQuiesced(group: RaftGroup): void {
    const { raft, state } = group;
    this.#awake.delete(group);
    if (raft.isLeader && state.maxTs > state.threshold) this.#awaitingGc.add(group);
    if (group.hasWork()) this.#ports.schedule(group);
  }
}

/** Counts a tick, and returns for how many earlier ticks this node has led the range without a new log entry. */
function countIdle(idleness: Idleness, { raft }: RaftGroup): number {
  if (!raft.isLeader || raft.lastIndex !== idleness.lastIndex) {
    idleness.lastIndex = raft.lastIndex;
    idleness.ticks = 0;
  }
  return idleness.ticks++;
}
