/**
 * The running nodes of one test cluster, with their shared timeline and network. The nodes start from an image: the
 * storage of all nodes at one instant, as a power failure would leave it. Images are copy-on-write, so taking one
 * copies no data. Faults take effect immediately, and `settle` waits until the nodes have reacted to them.
 */

import { MemoryStores } from '../app/sim/memory-stores.ts';
import { must } from '../../base/assert.ts';
import type { Random } from '../../base/env/env.ts';
import { nodeId } from '../../base/ids.ts';
import type { Learned } from '../../sql/node/session-factory.ts';
import { DatabaseError } from './database-error.ts';
import { ClusterNetwork } from './cluster-network.ts';
import type { ClientSocket, ClientSocketHandlers } from './memory-socket.ts';
import type { Storage, NodeEnvironment } from './node-run.ts';
import { NodeRun, emptyStorage } from './node-run.ts';
import { yieldToEventLoop } from './real-time.ts';
import type { Pace } from './timeline.ts';
import { Timeline } from './timeline.ts';

export interface Image {
  /** The storage of each node. Node `n` is at index `n - 1`. */
  storages: readonly Storage[];
  /**
   * Whether the logs still have entries to replay. The first cluster started from the image replays them and updates
   * the image for all later ones.
   */
  isRaw: boolean;
  /**
   * What the running nodes had learned. Every new node inherits all of it, because a node may not have told the others
   * yet. The first node comes last, because it serves most clients and so has the best counts.
   */
  readonly learned: readonly Learned[];
}

export interface ClusterRuntimeOptions {
  readonly pace: Pace;
  readonly wallMs: number;
  readonly dateOffsetMs: number;
  readonly random: Random;
  readonly observer?: NodeEnvironment['observer'];
}

/**
 * The time at which each node's previous incarnation is assumed to have ended. Nodes started from an image need not
 * wait for old leases to expire, so they may hold elections immediately.
 */
const LONG_AGO_MS = -10_000;
const SETTLE_MAX_MS = 30_000;
/**
 * Time for a node to notice that it has lost its majority. It reports this after one second, and a leader steps down
 * within two.
 */
const NOTICE_MS = 2500;

export function emptyImage(size: number): Image {
  return { storages: Array.from({ length: size }, emptyStorage), isRaw: false, learned: [] };
}

export class ClusterRuntime {
  readonly timeline: Timeline;
  readonly network: ClusterNetwork;
  readonly nodes: readonly number[];
  /** The date that SQL shows, minus the nodes' wall clock. That clock versions the data, so it never goes back. */
  dateOffsetMs: number;
  readonly #environment: NodeEnvironment;
  readonly #runs = new Map<number, NodeRun>();
  /** Storage and crash time of each node that is down. */
  readonly #crashed = new Map<number, { readonly storage: Storage; readonly sinceMs: number }>();
  readonly #origin: Image;
  /**
   * Cached result of `image`. Cleared whenever a node answers a client, because the answer may acknowledge a commit.
   */
  #image: Promise<Image> | undefined;
  /** The first fatal error of a node or of this harness. */
  #failure: Error | undefined;

  constructor(
    image: Image,
    { pace, wallMs, dateOffsetMs, random, observer }: ClusterRuntimeOptions,
  ) {
    const onFatal = (cause: unknown): void => {
      this.#failure ??= new Error(`the cluster has failed: ${String(cause)}`, { cause });
      this.close();
    };
    this.#origin = image;
    this.dateOffsetMs = dateOffsetMs;

    this.timeline = new Timeline(pace, wallMs, onFatal);
    this.nodes = image.storages.map((_, i) => i + 1);
    this.network = new ClusterNetwork(this.timeline, this.nodes);
    this.#environment = {
      size: image.storages.length,
      timeline: this.timeline,
      network: this.network,
      random,
      observer,
      stores: new MemoryStores(),
      dateOffsetMs: () => this.dateOffsetMs,
      onAnswer: () => (this.#image = undefined),
      onFatal,
    };
    const past = { aloneSinceMs: LONG_AGO_MS, learned: image.learned };
    for (const [i, storage] of image.storages.entries()) {
      this.#runs.set(i + 1, new NodeRun(i + 1, this.#environment, storage, past));
    }
  }

  /** The fatal error that stopped all nodes, if there was one. */
  get failure(): Error | undefined {
    return this.#failure;
  }

  isUp(node: number): boolean {
    return this.#runs.has(node);
  }

  /** Counts the log entries that the running nodes have proposed. */
  proposedEntries(): number {
    return this.#runs.values().reduce((sum, { counters }) => sum + counters.raftProposed, 0);
  }

  /** Returns true if the node is running and connected to a majority. */
  canServe(node: number): boolean {
    return this.network.reachOf(node) * 2 > this.nodes.length;
  }

  /**
   * Returns the first node that can serve queries. If there is none, returns the first running node, which can at least
   * report an error.
   */
  bestNode(): number {
    const serving = this.nodes.find((node) => this.canServe(node));
    return serving ?? this.nodes.find((node) => this.isUp(node)) ?? 1;
  }

  /** Opens a connection to a node. Throws `DatabaseError` if the node is down. */
  connect(node: number, client: ClientSocketHandlers): ClientSocket {
    const line = this.#runs.get(node)?.connect(client);
    if (line !== undefined) return line;
    throw this.#failure ?? new DatabaseError('08001', `node ${node} is down`);
  }

  crash(node: number): void {
    const run = this.#runs.get(node);
    if (run === undefined) return;
    this.#runs.delete(node);
    this.#crashed.set(node, { storage: run.storage(), sinceMs: this.timeline.clock.monotonicMs() });
    run.kill();
    this.network.disconnect(nodeId(node));
  }

  /** Restarts a crashed node. Does nothing if the node is running. */
  start(node: number): void {
    const kept = this.#crashed.get(node);
    if (kept === undefined) return;
    this.#crashed.delete(node);
    const past = { aloneSinceMs: kept.sinceMs, learned: [] };
    this.#runs.set(node, new NodeRun(node, this.#environment, kept.storage, past));
  }

  /** Waits until the cluster is ready, and checkpoints a raw image. Must be called before any other use. */
  async open(): Promise<void> {
    const origin = this.#origin;
    await this.settle();
    if (!origin.isRaw) return;
    const isDone = trackSettled(Array.from(this.#runs.values(), (run) => run.checkpoint()));
    await this.timeline.settle(NOTICE_MS, isDone);
    origin.storages = this.#storages();
    origin.isRaw = false;
  }

  /**
   * Waits until every node in the majority is ready and knows a reachable leader for each range, and every other node
   * has noticed that it is in a minority.
   */
  async settle(): Promise<void> {
    const { clock } = this.timeline;
    const noticedMs = clock.monotonicMs() + NOTICE_MS;
    await this.timeline.settle(SETTLE_MAX_MS, () =>
      [...this.#runs].every(([node, run]) => {
        if (!this.canServe(node)) return clock.monotonicMs() >= noticedMs;
        return run.isReady && run.leaders().every((leader) => this.canServe(leader ?? 0));
      }),
    );
    if (this.#failure !== undefined) throw this.#failure;
  }

  /** Returns an image that contains every commit acknowledged to a client so far. */
  image(): Promise<Image> {
    return (this.#image ??= this.#takeImage());
  }

  async #takeImage(): Promise<Image> {
    const serving = [...this.#runs].filter(([node]) => this.canServe(node));
    const isDone = trackSettled(serving.map(([, run]) => run.prepareForImage()));
    // Usually there is nothing to prepare, and the nodes need not be woken.
    await yieldToEventLoop();
    if (!isDone()) await this.timeline.settle(NOTICE_MS, isDone);
    const learned = this.nodes
      .toReversed()
      .flatMap((node) => this.#runs.get(node)?.learned() ?? []);
    return { storages: this.#storages(), isRaw: true, learned };
  }

  #storages(): Storage[] {
    if (this.#failure !== undefined) throw this.#failure;
    return this.nodes.map(
      (node) => this.#runs.get(node)?.storage() ?? must(this.#crashed.get(node)).storage,
    );
  }

  close(): void {
    this.timeline.stop();
    for (const node of this.nodes) this.crash(node);
  }
}

/** Returns a function that reports whether all the promises have settled. */
function trackSettled(work: readonly Promise<void>[]): () => boolean {
  let isDone = false;
  void Promise.allSettled(work).then(() => (isDone = true));
  return () => isDone;
}
