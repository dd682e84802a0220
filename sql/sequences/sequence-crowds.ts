/**
 * Decides when the requests for an ordered sequence go through delegates (base/delegates.ts), and through which. The
 * sequence's server measures the crowd, and reports it with its values. The members of a group take turns as its
 * delegate. They derive the turn from the cluster's clock, so that they all change over together.
 *
 * The server's own sessions use a delegate too. They would otherwise run faster than all others and saturate the
 * server, for which every node waits.
 */
import { bulkSizes } from '../../base/bulk-sizes.ts';
import { crc32Text } from '../../base/checksum.ts';
import { CROWD_MS, CrowdMeter, groupOf } from '../../base/delegates.ts';
import type { NodeId } from '../../base/ids.ts';
import type { KvClient, NodeInfo } from '../../base/kv/kv-client.ts';
import { LruCache } from '../../base/lru-cache.ts';
import type { Key } from '../../base/span.ts';
import { unixMsOf } from '../../base/timestamp.ts';
import type { SessionEnv } from '../exec/session-env.ts';
import type { NumbersQuestion } from './sequence-questions.ts';
import { threshold } from '../../base/thresholds.ts';

/** A busy node asks for one sequence less often than for the clock, so the meter counts over longer periods. */
const METER_SLOWDOWN = 4;
const TURN_MS = 20;
/**
 * A group has up to this many times sqrt(N) members. The server cannot share its work as the delegates do, so few large
 * groups are better than sqrt(N) small ones.
 */
const GROUP_FACTOR = 5;
/** A node asks the servers directly for this long after a delegate has not replied. */
const PAUSE_MS = 2000;
/** How long the list of members is cached. */
const MEMBERS_MS = 250;
const CROWDS_MAX = threshold('sequence-crowds.CROWDS_MAX', 1024, 1);

interface Crowd {
  readonly server: NodeId;
  untilMs: number;
  turn: number;
  delegate: NodeId | undefined;
  /** The nodes whose requests this node has received as a delegate, and has not passed on yet. */
  readonly users: Set<NodeId>;
}

export class SequenceCrowds {
  readonly #kv: KvClient;
  readonly #clock: SessionEnv['clock'];
  readonly #meters = new LruCache<Key, CrowdMeter>(CROWDS_MAX.value);
  readonly #crowds = new LruCache<Key, Crowd>(CROWDS_MAX.value);
  #members: { readonly nodes: readonly NodeInfo[]; readonly untilMs: number } | undefined;
  #pausedUntilMs = Number.NEGATIVE_INFINITY;

  constructor(kv: KvClient, { clock }: SessionEnv) {
    this.#kv = kv;
    this.#clock = clock;
  }

  /** Counts a request at the sequence's server. If there is a crowd, returns for how long to use delegates. */
  measure(key: Key, { user, weight = 1 }: NumbersQuestion): number | undefined {
    const kv = this.#kv;
    if (this.#nodes().length < bulkSizes.crowdMembersMin.value) return undefined;
    if (!kv.shortcuts['sequence-keepers']) return undefined;
    let meter = this.#meters.get(key);
    if (meter === undefined)
      this.#meters.set(key, (meter = new CrowdMeter(() => this.#nodes().length)));
    const nowMs = this.#clock.monotonicMs();
    if (!meter.note(user, weight, nowMs / METER_SLOWDOWN)) return undefined;
    this.noteCrowd(key, kv.nodeId, CROWD_MS);
    return CROWD_MS;
  }

  noteCrowd(key: Key, server: NodeId, forMs: number): void {
    const untilMs = this.#clock.monotonicMs() + forMs;
    const crowd = this.#crowds.get(key);
    if (crowd?.server === server) crowd.untilMs = untilMs;
    else
      this.#crowds.set(key, { server, untilMs, turn: -1, delegate: undefined, users: new Set() });
  }

  /** A delegate reports only the remaining time, so that a crowd ends unless the server confirms it. */
  timeLeftMs(key: Key): number | undefined {
    const crowd = this.#current(key);
    return crowd && Math.floor(crowd.untilMs - this.#clock.monotonicMs());
  }

  /** Returns undefined if this node must ask the server. */
  delegateOf(key: Key): NodeId | undefined {
    const crowd = this.#current(key);
    if (crowd === undefined || this.#clock.monotonicMs() < this.#pausedUntilMs) return undefined;
    const turn = Math.floor(unixMsOf(this.#kv.now()) / TURN_MS);
    if (turn !== crowd.turn) {
      const candidates = this.#candidates(key, crowd.server);
      crowd.turn = turn;
      crowd.delegate = candidates[(turn + (crc32Text(key) >>> 0)) % candidates.length];
    }
    return crowd.delegate === this.#kv.nodeId ? undefined : crowd.delegate;
  }

  noteSilence(): void {
    this.#pausedUntilMs = this.#clock.monotonicMs() + PAUSE_MS;
  }

  noteUser(key: Key, user: NodeId): void {
    this.#crowds.get(key)?.users.add(user);
  }

  /** Returns the number of nodes for which this node's next request stands. */
  takeWeight(key: Key): number {
    const users = this.#crowds.get(key)?.users;
    const weight = Math.max(users?.size ?? 0, 1);
    users?.clear();
    return weight;
  }

  #candidates(key: Key, server: NodeId): readonly NodeId[] {
    const live = groupOf(this.#kv.nodeId, this.#nodes(), GROUP_FACTOR)
      .filter(({ nodeId, isUp }) => isUp && nodeId !== server)
      .map(({ nodeId }) => nodeId);
    // The replicas of the catalog's range already serve the quorum clock.
    const replicas = this.#kv.replicasOf(key);
    const preferred = live.filter((id) => !replicas.includes(id));
    return preferred.length > 0 ? preferred : live;
  }

  #current(key: Key): Crowd | undefined {
    const crowd = this.#crowds.get(key);
    return crowd !== undefined && this.#clock.monotonicMs() < crowd.untilMs ? crowd : undefined;
  }

  #nodes(): readonly NodeInfo[] {
    const nowMs = this.#clock.monotonicMs();
    if (this.#members === undefined || nowMs >= this.#members.untilMs)
      this.#members = { nodes: this.#kv.nodes(), untilMs: nowMs + MEMBERS_MS };
    return this.#members.nodes;
  }
}
