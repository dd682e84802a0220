/**
 * Chooses the keepers of sequences, at the leader of the catalog's range. The leader serves all sequences while that is
 * little work, because it can lend them. When several nodes keep it busy, it passes each sequence that they ask for to
 * one of the sequence's users. A user is known to be alive, and is near the clients.
 *
 * Appointments are only hints, and a new leader starts without any. Two nodes that both act as the keeper close each
 * other's reserves, which is slow but correct.
 */
import type { NodeId } from '../../base/ids.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { LruCache } from '../../base/lru-cache.ts';
import type { Key } from '../../base/span.ts';
import type { SessionEnv } from '../exec/session-env.ts';
import { threshold } from '../../base/thresholds.ts';

/** The leader is busy when it has had this many requests within `WINDOW_MS`, from at least `BUSY_NODES` other nodes. */
const BUSY_REQUESTS = threshold('keeper-appointments.BUSY_REQUESTS', 100, 2);
const BUSY_NODES = threshold('keeper-appointments.BUSY_NODES', 3, 1);
const WINDOW_MS = 1000;
/** The leader watches this many requests for a sequence, to learn its users. */
const WATCHED_REQUESTS = threshold('keeper-appointments.WATCHED_REQUESTS', 16, 2);
/** An appointment ends when its keeper has not asked for a lease for this long. */
export const TERM_MS = 3000;
/** The leader serves a sequence for at least this long after its keeper has failed or resigned. */
const PAUSE_MS = 2000;
const SEQUENCES_MAX = threshold('keeper-appointments.SEQUENCES_MAX', 4096, 1);

interface Appointment {
  /** Undefined during a pause. */
  keeper: NodeId | undefined;
  untilMs: number;
  /** The senders of the latest requests. */
  readonly users: NodeId[];
}

export class KeeperAppointments {
  readonly #kv: KvClient;
  readonly #clock: SessionEnv['clock'];
  readonly #sequences = new LruCache<Key, Appointment>(SEQUENCES_MAX.value);
  #window = { untilMs: Number.NEGATIVE_INFINITY, requests: 0, nodes: new Set<NodeId>() };

  constructor(kv: KvClient, { clock }: SessionEnv) {
    this.#kv = kv;
    this.#clock = clock;
  }

  keeperOf(key: Key): NodeId | undefined {
    const known = this.#sequences.get(key);
    return known !== undefined && this.#clock.monotonicMs() < known.untilMs
      ? known.keeper
      : undefined;
  }

  /** Counts a request of another node. Returns the keeper that must serve it, or undefined for this node. */
  route(key: Key, user: NodeId): NodeId | undefined {
    const nowMs = this.#clock.monotonicMs();
    let known = this.#sequences.get(key);
    if (known !== undefined && nowMs < known.untilMs) return known.keeper;
    if (!this.#isBusyWith(user, nowMs)) return undefined;
    if (known === undefined)
      this.#sequences.set(key, (known = { keeper: undefined, untilMs: nowMs, users: [] }));
    if (known.users.push(user) < WATCHED_REQUESTS.value) return undefined;
    const users = known.users.splice(0);
    if (!this.#canAppoint(key)) return undefined;
    known.keeper = this.#leastLoaded(key, users, nowMs);
    known.untilMs = nowMs + TERM_MS;
    return known.keeper;
  }

  /** Returns false if `node` is not the sequence's keeper. */
  extend(key: Key, node: NodeId): boolean {
    return this.#kv.leaderOf(key) === this.#kv.nodeId && this.#replace(key, node, node, TERM_MS);
  }

  dismiss(key: Key, node: NodeId): void {
    this.#replace(key, node, undefined, PAUSE_MS);
  }

  #replace(key: Key, node: NodeId, keeper: NodeId | undefined, forMs: number): boolean {
    if (this.keeperOf(key) !== node) return false;
    this.#sequences.set(key, { keeper, untilMs: this.#clock.monotonicMs() + forMs, users: [] });
    return true;
  }

  #isBusyWith(user: NodeId, nowMs: number): boolean {
    if (nowMs >= this.#window.untilMs)
      this.#window = { untilMs: nowMs + WINDOW_MS, requests: 0, nodes: new Set() };
    const { size } = this.#window.nodes.add(user);
    return ++this.#window.requests >= BUSY_REQUESTS.value && size >= BUSY_NODES.value;
  }

  /** Without leases, a keeper would have to read from this node for each request. */
  #canAppoint(key: Key): boolean {
    const kv = this.#kv;
    if (!kv.shortcuts['sequence-keepers']) return false;
    const trial = kv.leaseKeys([key], () => undefined);
    trial?.release();
    return trial !== undefined;
  }

  /** A replica of the catalog's range also serves the quorum clock, which counts as half a sequence. */
  #leastLoaded(key: Key, users: readonly NodeId[], nowMs: number): NodeId {
    const loads = new Map(this.#kv.replicasOf(key).map((node) => [node, 0.5]));
    const loadOf = (node: NodeId): number => loads.get(node) ?? 0;
    for (const { keeper, untilMs } of this.#sequences.values())
      if (keeper !== undefined && nowMs < untilMs) loads.set(keeper, loadOf(keeper) + 1);
    return users.reduce((best, node) => (loadOf(node) <= loadOf(best) ? node : best));
  }
}
