/**
 * Moves leadership to the nodes that `leader-choice.ts` selects. Each node periodically checks the ranges that it
 * leads, and transfers those that another node should lead. If a table has its own leader preference or replication
 * factor and shares a range with other tables, it is first split into its own range.
 *
 * Leadership is not transferred to a node that has just reconnected, or by a leader that was just elected. Otherwise a
 * node that is shutting down would get back the ranges it just gave away, and a flapping node would interrupt its
 * ranges with every failure. Leadership follows client traffic to a distant node at most once a minute, and only after a
 * lasting shift. A transfer to a near node takes only milliseconds, so it comes sooner (gateway-moves.ts).
 */
import type { NodeId } from '../../base/ids.ts';
import type { Key } from '../../base/span.ts';
import type { Env } from '../../base/env/env.ts';
import { KvError } from '../../base/kv/kv-errors.ts';
import { TABLES_SPAN, tableSpan } from '../../base/kv/keyspace.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Store } from '../store/store.ts';
import type { Distances } from '../transport/distances.ts';
import type { Choice, LedRange, RangeUse } from './leader-choice.ts';
import { betterLeader, isEquallyNear, nextLeader } from './leader-choice.ts';
import { GatewayMoves } from './gateway-moves.ts';
import type { Transport } from '../transport/transport.ts';
import type { LeaderStats, RequestCounts } from './leader-stats.ts';
import { REQUESTS_MIN, countOf, mainGatewayIn } from './leader-stats.ts';
import type { RangeRules } from './range-rules.ts';
import { preferenceOf } from './range-rules.ts';
import { threshold } from '../../base/thresholds.ts';

export interface LeaderManagerPorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly store: Store;
  readonly signal: AbortSignal;
  readonly transport: Pick<Transport, 'ask' | 'register'>;
  readonly localityOf: (node: NodeId) => string | undefined;
  /**
   * Returns true if the peer reaches at least as many nodes as this node does, and its wall clock is trusted (CLOCK-4).
   */
  readonly isFit: (peer: NodeId) => boolean;
  readonly rules: () => RangeRules;
  readonly splitAt: (key: Key) => Promise<void>;
  readonly distances: Distances;
  /** The shortcut `gathered-leaders`. */
  readonly reportsPartners: boolean;
  /** Returns whether some members have no replica of the range. */
  readonly hasSpareNodes: (group: RaftGroup) => boolean;
}

const POLL_MS = 1000;
/** Before a transfer, the leader must have led and the target must have been connected for at least this long. */
const STEADY_MS = 5000;
/**
 * Maximum number of log entries that a transfer target may be behind. The range serves nothing while the target catches
 * up.
 */
const LAG_MAX = threshold('leader-manager.LAG_MAX', 1000, 4);
/** A target whose log is this far behind in time may have a hung disk, and could then not win its election. */
const LAG_MAX_MS = 1000;
/** Maximum number of leadership transfers started in one pass. */
const MOVES_MAX = threshold('leader-manager.MOVES_MAX', 32, 1);

/** Length of the period over which requests are counted. */
const PERIOD_MS = 10_000;
/** Number of consecutive periods whose traffic must favor another node before leadership is transferred. */
const PERIODS_MIN = 3;
/** Minimum time that a node leads a range before traffic can move the leadership again. */
const STAY_MS = 60_000;

export class LeaderManager {
  readonly #ports: LeaderManagerPorts;
  readonly #gatewayMoves: GatewayMoves;
  readonly #upSinceMs = new Map<NodeId, number>();
  #polledMs = Number.NEGATIVE_INFINITY;
  #periodSinceMs = Number.NEGATIVE_INFINITY;
  #isSplitting = false;
  /** The tables' placement rules, as read by the last pass. */
  #rules: RangeRules = { preferences: new Map(), copies: new Map() };

  constructor(ports: LeaderManagerPorts) {
    this.#ports = ports;
    this.#gatewayMoves = new GatewayMoves({
      ...ports,
      mayLead: (group, node, counts) => this.#mayLeadForCpu(group, node, counts),
      transfer: (group, leader) =>
        this.#transferLeadership(group, { leader, why: 'most requests arrive through that node' }),
    });
  }

  onPeerChange(peer: NodeId, isUp: boolean): void {
    if (isUp) this.#upSinceMs.set(peer, this.#ports.env.clock.monotonicMs());
    else this.#upSinceMs.delete(peer);
  }

  /** Transfers the ranges that another node should lead. May be called often: it runs at most once per `POLL_MS`. */
  poll(): void {
    const { env, store, distances } = this.#ports;
    const now = env.clock.monotonicMs();
    if (now - this.#polledMs < POLL_MS) return;
    this.#polledMs = now;
    const isPeriodOver = now - this.#periodSinceMs >= PERIOD_MS;
    if (isPeriodOver) {
      this.#periodSinceMs = now;
      distances.renew();
    }
    this.#rules = this.#ports.rules();
    if (!this.#ports.signal.aborted) this.#gatewayMoves.poll([...store.quiet.awake()], now);
    let moves = 0;
    const isAllDue = isPeriodOver || this.#rules.preferences.size > 0;
    for (const group of isAllDue ? store.groups() : store.quiet.awake()) {
      const { leaderState: leader } = group.replica;
      if (leader?.isServing !== true || leader.isTransferring) continue;
      const { watch } = leader;
      watch.sinceMs ??= now;
      if (isPeriodOver) watch.endPeriod();
      if (now - watch.sinceMs < STEADY_MS || moves === MOVES_MAX.value) continue;
      // Without a leader preference only traffic matters, and its counts change only at the end of a period.
      if (!isPeriodOver && this.#preferenceOf(group).length === 0) continue;
      const choice = this.#betterLeader(group, now);
      if (!isDue(choice, watch, { now, isPeriodOver })) continue;
      this.#transferLeadership(group, choice);
      moves++;
    }
    if (!this.#isSplitting) void this.#isolateTables();
  }

  /** Chooses which node in `able` should lead the range when this node gives it up. */
  successorOf(group: RaftGroup, able: readonly NodeId[]): NodeId | undefined {
    const lagging = group.laggingFor(LAG_MAX_MS);
    const current = able.filter((peer) => !lagging.includes(peer));
    return nextLeader(this.#rangeAs(group, current.length > 0 ? current : able));
  }

  /**
   * Returns the nodes that could take over the range for load balancing, or undefined if the range has too little
   * traffic to tell. A node qualifies if it would not transfer the range away again, and is the gateway for at least
   * half as many requests as this node. With spare nodes, that is required only while this node is the main gateway.
   * Unless the planner knows which ranges commit together, no node qualifies if most commits span several ranges,
   * because the other participants may be led here.
   */
  transferTargetsOf(group: RaftGroup): readonly NodeId[] | undefined {
    const { env, self, reportsPartners, hasSpareNodes } = this.#ports;
    const counts = group.replica.leaderState?.watch.last;
    if (counts === undefined || countOf(counts) < REQUESTS_MIN) return undefined;
    if (!reportsPartners && counts.shared > counts.commits / 2) return [];
    const able = this.#eligibleFollowers(group, env.clock.monotonicMs());
    const range = this.#rangeAs(group, [...able, self]);
    const through = (node: NodeId): number => counts.requests.get(node) ?? 0;
    const isFree = reportsPartners && hasSpareNodes(group) && this.mainGatewayOf(group) !== self;
    return able.filter((leader) => {
      const isNear = isFree || through(leader) >= through(self) / 2;
      return isNear && betterLeader({ ...range, leader }) === undefined;
    });
  }

  /** Returns the node through which two thirds of the range's recent requests arrived, if there is one. */
  mainGatewayOf({ replica }: RaftGroup): NodeId | undefined {
    const counts = replica.leaderState?.watch.last;
    return counts && mainGatewayIn(counts);
  }

  /**
   * Starts a leadership transfer for load balancing. Returns false if this node does not lead the range or the target
   * cannot take over now.
   */
  transferTo(group: RaftGroup, to: NodeId): boolean {
    const { env, store } = this.#ports;
    const isAble = this.#eligibleFollowers(group, env.clock.monotonicMs()).includes(to);
    if (isAble) store.transferLeadership(group, to);
    return isAble;
  }

  #mayLeadForCpu(group: RaftGroup, node: NodeId, counts: RequestCounts): boolean {
    const { env, reportsPartners } = this.#ports;
    const { leaderState: leader } = group.replica;
    const now = env.clock.monotonicMs();
    if (!reportsPartners || leader?.isOpen !== true) return false;
    if (now - (leader.watch.sinceMs ?? now) < STEADY_MS) return false;
    return isEquallyNear(this.#rangeAs(group, this.#eligibleFollowers(group, now), counts), node);
  }

  #betterLeader(group: RaftGroup, now: number): Choice | undefined {
    const hasReason = this.#preferenceOf(group).length > 0 || this.#useOf(group) !== undefined;
    return hasReason
      ? betterLeader(this.#rangeAs(group, this.#eligibleFollowers(group, now)))
      : undefined;
  }

  #eligibleFollowers(group: RaftGroup, now: number): readonly NodeId[] {
    const { isFit } = this.#ports;
    const isSteady = (peer: NodeId): boolean =>
      now - (this.#upSinceMs.get(peer) ?? now) >= STEADY_MS;
    const lagging = group.laggingFor(LAG_MAX_MS);
    return group
      .followers(LAG_MAX.value)
      .filter((peer) => isSteady(peer) && !lagging.includes(peer) && isFit(peer));
  }

  #rangeAs(group: RaftGroup, able: readonly NodeId[], counts?: RequestCounts): LedRange {
    const { self: leader, localityOf } = this.#ports;
    const { rangeId, replicas } = group.state.descriptor;
    const voters = replicas.map((nodeId) => {
      return { nodeId, locality: localityOf(nodeId), canLead: able.includes(nodeId) };
    });
    const preference = this.#preferenceOf(group);
    return { rangeId, leader, voters, preference, use: this.#useOf(group, counts) };
  }

  #preferenceOf({ state }: RaftGroup): readonly string[] {
    return preferenceOf(this.#rules, state.descriptor);
  }

  #useOf({ replica }: RaftGroup, counts = replica.leaderState?.watch.last): RangeUse | undefined {
    if (counts === undefined || countOf(counts) < REQUESTS_MIN) return undefined;
    const { distances } = this.#ports;
    return { ...counts, roundTripMs: (one, other) => distances.roundTripMs(one, other) };
  }

  #transferLeadership(group: RaftGroup, { leader: to, why }: Omit<Choice, 'reason'>): void {
    this.#ports.env.log.info({ range: group.rangeId, to, why }, 'leaders: transferring leadership');
    this.#ports.store.transferLeadership(group, to);
  }

  /** Gives each table with placement rules its own ranges, by splitting at the start and the end of the table. */
  async #isolateTables(): Promise<void> {
    const { store, splitAt } = this.#ports;
    this.#isSplitting = true;
    const { preferences, copies } = this.#rules;
    try {
      for (const tableId of [...preferences.keys(), ...copies.keys()]) {
        const { start, end } = tableSpan(tableId);
        // Split at the end first. The new right half has no leader yet, and the second split does not need it.
        for (const at of [end, start]) {
          const group = store.groupAt(at);
          if (group?.raft.isLeader !== true || group.state.descriptor.start === at) continue;
          if (at !== TABLES_SPAN.end) await splitAt(at);
        }
      }
    } catch (error) {
      // A `KvError` means that the range is moving or a schema change is in progress. The next pass retries.
      if (!(error instanceof KvError)) throw error;
    } finally {
      this.#isSplitting = false;
    }
  }
}

/**
 * Returns true if leadership should be transferred now. A table's preference applies immediately. Traffic must have
 * favored another node for `PERIODS_MIN` periods, and this node must have led for `STAY_MS`.
 */
function isDue(
  choice: Choice | undefined,
  watch: LeaderStats,
  { now, isPeriodOver }: { readonly now: number; readonly isPeriodOver: boolean },
): choice is Choice {
  if (choice?.reason === 'preference') return true;
  if (!isPeriodOver) return false;
  watch.fartherCount = choice === undefined ? 0 : watch.fartherCount + 1;
  return watch.fartherCount >= PERIODS_MIN && now - (watch.sinceMs ?? now) >= STAY_MS;
}
