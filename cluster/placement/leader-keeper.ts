/**
 * Keeps leaders where they should be (leader-choice.ts): every node looks now and then at the ranges that it leads, and
 * hands over those that another should lead. A table that prefers something, or has its own number of replicas,
 * and shares a range with others is cut out of it first.
 *
 * Nobody is handed anything who has just come back, nor by a leader that has just become one: a node that stops gives its
 * ranges away some time before it is gone, and one that falls over again and again would take them with it each time.
 * Clients that wander back and forth are followed once a minute at most, and only when they stay.
 */
import type { NodeId } from '../../src/base/ids.ts';
import type { Key } from '../../src/base/span.ts';
import type { Env } from '../../src/env/env.ts';
import { KvError } from '../../src/kv/kv-errors.ts';
import { TABLES_SPAN, tableSpan } from '../../src/kv/keyspace.ts';
import type { RaftGroup } from '../store/raft-group.ts';
import type { Store } from '../store/store.ts';
import type { Distances } from '../transport/distances.ts';
import type { Choice, LedRange, RangeUse } from './leader-choice.ts';
import { betterLeader, nextLeader } from './leader-choice.ts';
import type { LeaderWatch, RequestCounts } from './leader-watch.ts';
import type { RangeRules } from './range-rules.ts';
import { preferenceOf } from './range-rules.ts';

export interface KeeperPorts {
  readonly env: Env;
  readonly self: NodeId;
  readonly store: Store;
  readonly localityOf: (node: NodeId) => string | undefined;
  /** It is connected, as well as this node is, and its clock is believed. */
  readonly isFit: (peer: NodeId) => boolean;
  readonly rules: () => RangeRules;
  readonly splitAt: (key: Key) => Promise<void>;
  readonly distances: Distances;
}

const LOOK_MS = 1000;
/** How long a leader has led, and another has been connected, before the one hands over to the other. */
const STEADY_MS = 5000;
/** Entries that the other may lack: it gets them before it takes over, and nothing is served meanwhile. */
const LAG_MAX = 1000;
/** Ranges handed over at a look. */
const MOVES_MAX = 32;

/** Requests are counted for so long, */
const PERIOD_MS = 10_000;
/** say something when there were so many, */
const REQUESTS_MIN = 10;
/** have to say the same so many times in a row, */
const PERIODS_MIN = 3;
/** and move a range no sooner after the last time. */
const STAY_MS = 60_000;

export class LeaderKeeper {
  readonly #ports: KeeperPorts;
  readonly #upSinceMs = new Map<NodeId, number>();
  #lookedMs = Number.NEGATIVE_INFINITY;
  #periodSinceMs = Number.NEGATIVE_INFINITY;
  #isSplitting = false;
  /** As of the last look. */
  #rules: RangeRules = { preferences: new Map(), copies: new Map() };

  constructor(ports: KeeperPorts) {
    this.#ports = ports;
  }

  onPeerChange(peer: NodeId, isUp: boolean): void {
    if (isUp) this.#upSinceMs.set(peer, this.#ports.env.clock.monotonicMs());
    else this.#upSinceMs.delete(peer);
  }

  /** To be called more often than it looks. */
  look(): void {
    const { env, store, distances } = this.#ports;
    const now = env.clock.monotonicMs();
    if (now - this.#lookedMs < LOOK_MS) return;
    this.#lookedMs = now;
    const isPeriodOver = now - this.#periodSinceMs >= PERIOD_MS;
    if (isPeriodOver) {
      this.#periodSinceMs = now;
      distances.renew();
    }
    this.#rules = this.#ports.rules();
    let moves = 0;
    const isAllDue = isPeriodOver || this.#rules.preferences.size > 0;
    for (const group of isAllDue ? store.groups() : store.quiet.awake()) {
      const { leaderState: leader } = group.replica;
      if (leader?.isServing !== true || leader.isHandingOver) continue;
      const { watch } = leader;
      watch.sinceMs ??= now;
      if (isPeriodOver) watch.endPeriod();
      if (now - watch.sinceMs < STEADY_MS || moves === MOVES_MAX) continue;
      // Use says something new only when it has been counted.
      if (!isPeriodOver && this.#preferenceOf(group).length === 0) continue;
      const choice = this.#betterLeader(group, now);
      if (!isDue(choice, watch, { now, isPeriodOver })) continue;
      this.#handOver(group, choice);
      moves++;
    }
    if (!this.#isSplitting) void this.#cutOut();
  }

  /** When this node gives the range up: who of these is to lead it. */
  successorOf(group: RaftGroup, able: readonly NodeId[]): NodeId | undefined {
    return nextLeader(this.#rangeAs(group, able));
  }

  /**
   * Of a range that is in use: who could be given it for the sake of balance. That is who would keep it, and has half as
   * many of its clients as this node at least; and nobody if most commits have other participants, which may be led here.
   */
  heirsOf(group: RaftGroup): readonly NodeId[] | undefined {
    const { env, self } = this.#ports;
    const counts = group.replica.leaderState?.watch.last;
    if (counts === undefined || countOf(counts) < REQUESTS_MIN) return undefined;
    if (counts.shared > counts.commits / 2) return [];
    const able = this.#able(group, env.clock.monotonicMs());
    const range = this.#rangeAs(group, [...able, self]);
    const through = (node: NodeId): number => counts.requests.get(node) ?? 0;
    return able.filter((leader) => {
      const isNear = through(leader) >= through(self) / 2;
      return isNear && betterLeader({ ...range, leader }) === undefined;
    });
  }

  /** For the sake of balance. False: it is not led here, or the other cannot take over now. */
  handTo(group: RaftGroup, to: NodeId): boolean {
    const { env, store } = this.#ports;
    const isAble = this.#able(group, env.clock.monotonicMs()).includes(to);
    if (isAble) store.handOver(group, to);
    return isAble;
  }

  #betterLeader(group: RaftGroup, now: number): Choice | undefined {
    const hasReason = this.#preferenceOf(group).length > 0 || this.#useOf(group) !== undefined;
    return hasReason ? betterLeader(this.#rangeAs(group, this.#able(group, now))) : undefined;
  }

  #able(group: RaftGroup, now: number): readonly NodeId[] {
    const { isFit } = this.#ports;
    const isSteady = (peer: NodeId): boolean =>
      now - (this.#upSinceMs.get(peer) ?? now) >= STEADY_MS;
    return group.followers(LAG_MAX).filter((peer) => isSteady(peer) && isFit(peer));
  }

  #rangeAs(group: RaftGroup, able: readonly NodeId[]): LedRange {
    const { self: leader, localityOf } = this.#ports;
    const { rangeId, replicas } = group.state.descriptor;
    const voters = replicas.map((nodeId) => {
      return { nodeId, locality: localityOf(nodeId), canLead: able.includes(nodeId) };
    });
    const preference = this.#preferenceOf(group);
    return { rangeId, leader, voters, preference, use: this.#useOf(group) };
  }

  #preferenceOf({ state }: RaftGroup): readonly string[] {
    return preferenceOf(this.#rules, state.descriptor);
  }

  #useOf({ replica }: RaftGroup): RangeUse | undefined {
    const counts = replica.leaderState?.watch.last;
    if (counts === undefined || countOf(counts) < REQUESTS_MIN) return undefined;
    const { distances } = this.#ports;
    return { ...counts, roundTripMs: (one, other) => distances.roundTripMs(one, other) };
  }

  #handOver(group: RaftGroup, { leader: to, why }: Choice): void {
    this.#ports.env.log.info({ range: group.rangeId, to, why }, 'leaders: another is to lead');
    this.#ports.store.handOver(group, to);
  }

  /** A range that holds a part of the table and more is cut where the table begins, and where it ends. */
  async #cutOut(): Promise<void> {
    const { store, splitAt } = this.#ports;
    this.#isSplitting = true;
    const { preferences, copies } = this.#rules;
    try {
      for (const tableId of [...preferences.keys(), ...copies.keys()]) {
        const { start, end } = tableSpan(tableId);
        // The end first: what was cut off has no leader yet, and the next cut does not need it.
        for (const at of [end, start]) {
          const group = store.groupAt(at);
          if (group?.raft.isLeader !== true || group.state.descriptor.start === at) continue;
          if (at !== TABLES_SPAN.end) await splitAt(at);
        }
      }
    } catch (error) {
      // The range moves, or a schema change is under way: at the next look.
      if (!(error instanceof KvError)) throw error;
    } finally {
      this.#isSplitting = false;
    }
  }
}

/** What the table prefers, at once; what its use asks for, when it has done so for a while and the range has stayed. */
function isDue(
  choice: Choice | undefined,
  watch: LeaderWatch,
  { now, isPeriodOver }: { readonly now: number; readonly isPeriodOver: boolean },
): choice is Choice {
  if (choice?.reason === 'preference') return true;
  if (!isPeriodOver) return false;
  watch.fartherCount = choice === undefined ? 0 : watch.fartherCount + 1;
  return watch.fartherCount >= PERIODS_MIN && now - (watch.sinceMs ?? now) >= STAY_MS;
}

function countOf({ requests }: RequestCounts): number {
  let count = 0;
  for (const times of requests.values()) count += times;
  return count;
}
