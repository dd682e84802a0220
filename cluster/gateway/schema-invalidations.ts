/**
 * Broadcasts cache invalidations after a schema change, before the change is acknowledged to its client. So a reachable
 * node's catalog cache is never older than a change that a client has seen.
 *
 * An unreachable node detects a changed table through its schema fence. Some changes involve no fence that a request
 * checks, such as a new enum label or a new name. The gateway therefore records which nodes have not acknowledged the
 * invalidation, and raises the revocation mark, which makes each node read its record (SCHEMA-2).
 *
 * A change can also commit without a broadcast: its gateway dies, or does not learn the outcome. The listeners are told
 * that the schema is *in doubt* in both cases. Gossip makes every node notice a dead peer, not only its neighbors.
 */
import type { NodeId } from '../../base/ids.ts';
import { TS_ZERO, type Timestamp } from '../../base/timestamp.ts';
import type { KvClient, SchemaListener } from '../../base/kv/kv-client.ts';
import { KvError, ignoreKvError } from '../../base/kv/kv-errors.ts';
import { missedInvalidationKey } from '../../base/kv/keyspace.ts';
import { runTransaction } from '../../base/kv/run-transaction.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { SAFE_DEFAULTS_VERSION } from '../../base/version.ts';
import type { TableFence } from '../../base/kv/kv-txn.ts';
import type { Transport } from '../transport/transport.ts';
import { MESSAGES } from '../protocol/peer-messages.ts';
import { LruCache } from '../../base/lru-cache.ts';
import { threshold } from '../../base/thresholds.ts';

/** Number of recently changed objects that are remembered for `changedSince`. */
const RECENT_MAX = threshold('schema-invalidations.RECENT_MAX', 1000, 1);
/** A peer that loses this many invalidations in a row is soon reported as down, and refreshes when it is back. */
const SENDS_MAX = 5;
/** Only the timestamp of a record matters. */
const MISSED = Uint8Array.of(1);
const RECORDS_BYTES = 1 << 20;

type Recorder = Pick<KvClient, 'begin' | 'clusterVersion' | 'revocations'>;

interface Invalidation {
  readonly tables: readonly TableFence[];
  readonly isInDoubt?: true;
}

export class SchemaInvalidations {
  readonly #transport: Transport;
  readonly #peers: () => readonly NodeId[];
  readonly #listeners: SchemaListener[] = [];
  readonly #now: () => Timestamp;
  readonly #kv: () => Recorder;
  /** The change has committed, so its client cannot cancel the records. */
  readonly #signal = new AbortController().signal;
  /** When this node last learned of a change to each object, by id, oldest first. */
  readonly #recent = new LruCache<number, { id: number; learnedAt: Timestamp }>(RECENT_MAX.value);

  constructor(
    transport: Transport,
    peers: () => readonly NodeId[],
    now: () => Timestamp,
    kv: () => Recorder,
  ) {
    this.#kv = kv;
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
   * Sends the invalidation to all peers. Resolves when each has acknowledged it, or is recorded as having missed it.
   * Throws `ambiguous` if neither is certain.
   */
  async broadcast(tables: readonly TableFence[]): Promise<void> {
    this.#remember(tables);
    const peers = this.#peers();
    const silent = await this.#send(peers, { tables });
    if (silent.length === 0 || tables.length === 0 || isBroken('SCHEMA-2')) return;
    if (this.#kv().clusterVersion() < SAFE_DEFAULTS_VERSION) return;
    try {
      await this.#recordMissed(silent);
    } catch (error) {
      ignoreKvError(error);
      this.broadcastDoubt();
      const message = 'the schema change has committed, but some nodes may not use it yet';
      throw new KvError('ambiguous', message, undefined, error);
    }
    // A latest read asks no acceptor, so its leader must have the mark. Any message carries it.
    const others = peers.filter((peer) => !silent.includes(peer));
    await this.#transport.askAll(others, MESSAGES.schemaChanged, { tables: [] });
  }

  async #recordMissed(nodes: readonly NodeId[]): Promise<void> {
    const kv = this.#kv();
    let recordedTs = TS_ZERO;
    const onCommit = (ts: Timestamp): void => void (recordedTs = ts);
    const options = { txnMaxBytes: RECORDS_BYTES, signal: this.#signal, onCommit };
    await runTransaction(kv, { ...options, retry: 'ambiguous' }, async (txn) => {
      for (const node of nodes) await txn.put(missedInvalidationKey(node), MISSED, undefined);
    });
    await kv.revocations.publish(recordedTs);
  }

  /** Tells all nodes, including this one, that the outcome of a schema change is unknown. */
  broadcastDoubt(): void {
    void this.#notifyListeners('in doubt');
    void this.#send(this.#peers(), { tables: [], isInDoubt: true });
  }

  /**
   * Returns the peers that have not acknowledged the first try. A relay can lose a message without any peer going down,
   * so more tries follow.
   */
  async #send(
    peers: readonly NodeId[],
    message: Invalidation,
    sends: number = 1,
  ): Promise<readonly NodeId[]> {
    const replies = await this.#transport.askAll(peers, MESSAGES.schemaChanged, message);
    const silent = peers.filter((_, at) => replies[at] === undefined);
    const missed = silent.filter((peer) => this.#transport.isUp(peer));
    if (missed.length > 0 && sends < SENDS_MAX) void this.#send(missed, message, sends + 1);
    return silent;
  }
}
