/**
 * Broadcasts cache invalidations after a schema change, before the change is acknowledged to its client. So a reachable
 * node's catalog cache is never older than a change that a client has seen.
 *
 * This only spares clients errors and retries. Correctness rests on the schema fences, through which an unreachable
 * node detects the change later. Some changes involve no existing fence, such as a newly created name. To cover these,
 * a node invalidates its whole catalog cache when a peer reconnects.
 *
 * A change can also commit without a broadcast: its gateway dies, or does not learn the outcome. The listeners are told
 * that the schema is *in doubt* in both cases. Gossip makes every node notice a dead peer, not only its neighbors.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { SchemaListener } from '../../base/kv/kv-client.ts';
import type { TableFence } from '../../base/kv/kv-txn.ts';
import type { Transport } from '../transport/transport.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import { LruCache } from '../../base/lru-cache.ts';
import { threshold } from '../../base/thresholds.ts';

/** Number of recently changed objects that are remembered for `changedSince`. */
const RECENT_MAX = threshold('schema-invalidations.RECENT_MAX', 1000, 1);
/** A peer that loses this many invalidations in a row is soon reported as down, and refreshes when it is back. */
const SENDS_MAX = 5;

interface Invalidation {
  readonly tables: readonly TableFence[];
  readonly isInDoubt?: true;
}

export class SchemaInvalidations {
  readonly #transport: Transport;
  readonly #peers: () => readonly NodeId[];
  readonly #listeners: SchemaListener[] = [];
  readonly #now: () => Timestamp;
  /** When this node last learned of a change to each object, by id, oldest first. */
  readonly #recent = new LruCache<number, { id: number; learnedAt: Timestamp }>(RECENT_MAX.value);

  constructor(transport: Transport, peers: () => readonly NodeId[], now: () => Timestamp) {
    this.#now = now;
    this.#transport = transport;
    this.#peers = peers;
    transport.register(MESSAGES.schemaChanged, async ({ tables, isInDoubt }): Promise<true> => {
      if (isInDoubt === true) await this.#notifyListeners('in doubt');
      this.#remember(tables);
      await Promise.all(tables.map((table) => this.#notifyListeners(table)));
      return true;
    });
    transport.onPeerChange((_, isUp) => {
      void this.#notifyListeners(isUp ? undefined : 'in doubt');
    });
  }

  listen(listener: SchemaListener): void {
    this.#listeners.push(listener);
  }

  changedSince(ts: Timestamp): number[] {
    const ids: number[] = [];
    for (const { id, learnedAt } of this.#recent.values()) if (learnedAt >= ts) ids.push(id);
    return ids;
  }

  #remember(tables: readonly TableFence[]): void {
    const learnedAt = this.#now();
    for (const { tableId: id } of tables) this.#recent.set(id, { id, learnedAt });
  }

  async #notifyListeners(table: Parameters<SchemaListener>[0]): Promise<void> {
    await Promise.all(this.#listeners.map((listener) => listener(table)));
  }

  /**
   * Sends the invalidation to all peers. Resolves when each has acknowledged it, failed or timed out. Never rejects.
   */
  async broadcast(tables: readonly TableFence[]): Promise<void> {
    this.#remember(tables);
    await this.#send(this.#peers(), { tables });
  }

  /** Tells all nodes, including this one, that the outcome of a schema change is unknown. */
  broadcastDoubt(): void {
    void this.#notifyListeners('in doubt');
    void this.#send(this.#peers(), { tables: [], isInDoubt: true });
  }

  /** Resolves after the first try. A relay can lose a message without any peer going down, so more tries follow. */
  async #send(peers: readonly NodeId[], message: Invalidation, sends: number = 1): Promise<void> {
    const replies = await this.#transport.askAll(peers, MESSAGES.schemaChanged, message);
    const missed = peers.filter(
      (peer, at) => replies[at] === undefined && this.#transport.isUp(peer),
    );
    if (missed.length > 0 && sends < SENDS_MAX) void this.#send(missed, message, sends + 1);
  }
}
