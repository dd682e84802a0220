/**
 * What this node knows of the *keepers*: the nodes that serve ordered sequences in place of the catalog's leader
 * (keeper-appointments.ts). All of it is a hint. A wrong hint costs a round trip, and changes no value.
 */
import type { NodeId } from '../../base/ids.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import { LruCache } from '../../base/lru-cache.ts';
import type { Key } from '../../base/span.ts';
import type { SessionEnv } from '../exec/session-env.ts';
import { KeeperAppointments, TERM_MS } from './keeper-appointments.ts';
import type { Redirect, Routing } from './sequence-questions.ts';
import { threshold } from '../../base/thresholds.ts';

const HINTS_MAX = threshold('sequence-keepers.HINTS_MAX', 4096, 1);
/** Another keeper is forgotten when it has not served this node for this long. */
const HINT_MS = 30_000;
/** A keeper resigns after this many requests in a row from one other node, which is better served by loans. */
const LONE_REQUESTS = threshold('sequence-keepers.LONE_REQUESTS', 32, 2);

interface Hint {
  readonly keeper: NodeId;
  untilMs: number;
  /** If this node is the keeper: the sender of the last request, and how many it has sent in a row. */
  lastUser: NodeId | undefined;
  run: number;
}

export class SequenceKeepers {
  readonly appointments: KeeperAppointments;
  readonly #kv: KvClient;
  readonly #clock: SessionEnv['clock'];
  readonly #hints = new LruCache<Key, Hint>(HINTS_MAX.value);

  constructor(kv: KvClient, env: SessionEnv) {
    this.appointments = new KeeperAppointments(kv, env);
    this.#kv = kv;
    this.#clock = env.clock;
  }

  /** Returns the sequence's keeper, or else the leader of its range, if that is known. */
  serverOf(key: Key): NodeId | undefined {
    const leader = this.#kv.leaderOf(key);
    const isLeader = leader === this.#kv.nodeId;
    return (isLeader ? this.appointments.keeperOf(key) : this.#hint(key)?.keeper) ?? leader;
  }

  isKeeper(key: Key): boolean {
    return this.#hint(key)?.keeper === this.#kv.nodeId;
  }

  /** Returns undefined if this node must serve the request. */
  redirect(
    key: Key,
    { user, isAppointed, failed, weight }: Routing,
  ): Redirect | 'declined' | undefined {
    const self = this.#kv.nodeId;
    const isLeader = this.#kv.leaderOf(key) === self;
    if (isLeader) {
      if (failed !== undefined) this.appointments.dismiss(key, failed);
      const keeper = this.appointments.route(key, user);
      return keeper === undefined ? undefined : { keeper };
    }
    if (isAppointed === true) this.learn(key, self);
    // A delegate is no lone user.
    this.noteUse(key, weight === undefined ? user : self);
    return this.isKeeper(key) ? undefined : 'not keeper';
  }

  noteUse(key: Key, user: NodeId): void {
    const hint = this.#hint(key);
    if (hint?.keeper !== this.#kv.nodeId) return;
    hint.run = user === hint.lastUser && user !== hint.keeper ? hint.run + 1 : 0;
    hint.lastUser = user;
    if (hint.run >= LONE_REQUESTS.value) this.#hints.delete(key);
  }

  learn(key: Key, keeper: NodeId): void {
    const untilMs = this.#clock.monotonicMs() + (keeper === this.#kv.nodeId ? TERM_MS : HINT_MS);
    const hint = this.#hints.get(key);
    if (hint?.keeper === keeper) hint.untilMs = untilMs;
    else this.#hints.set(key, { keeper, untilMs, lastUser: undefined, run: 0 });
  }

  /** Notes that `node` is still the keeper, if it was known as that. */
  confirm(key: Key, node: NodeId): void {
    if (this.#hint(key)?.keeper === node) this.learn(key, node);
  }

  forget(key: Key, node: NodeId): void {
    if (this.#hints.get(key)?.keeper === node) this.#hints.delete(key);
    this.appointments.dismiss(key, node);
  }

  #hint(key: Key): Hint | undefined {
    const hint = this.#hints.get(key);
    return hint !== undefined && this.#clock.monotonicMs() < hint.untilMs ? hint : undefined;
  }
}
