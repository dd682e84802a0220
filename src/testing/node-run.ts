/**
 * One incarnation of a node, from start to crash: the production node running on in-memory ports. It works on a copy of
 * the given storage, so any work that continues after the crash has no visible effect.
 */
import { osUserName } from '../../base/env/node/os-user.ts';
import type { TransactionObserver } from '../../sql/session/node/transaction-observer.ts';
import { Counters } from '../../base/counters.ts';
import { nodeId } from '../../base/ids.ts';
import type { Env, Network, Random, Scheduler } from '../../base/env/env.ts';
import type { StreamSocket } from '../../base/env/sockets.ts';
import type { NodeConfig, NodeSettings } from '../app/node/config.ts';
import { DEFAULT_SETTINGS } from '../app/node/config.ts';
import { QuorateNode } from '../app/node/quorate-node.ts';
import { SimDisk } from '../app/sim/disk.ts';
import type { MemoryStores } from '../app/sim/memory-stores.ts';
import { MemoryScratch } from '../app/sim/memory-scratch.ts';
import { NO_USAGE, silentLogger, sleepWith } from '../app/sim/world.ts';
import type { MembershipRecord } from '../../cluster/membership/membership-record.ts';
import { NodeMemory } from '../../sql/exec/node-memory.ts';
import type { SessionEnv } from '../../sql/exec/session-env.ts';
import { FIRST_DATABASE_NAMES } from '../../sql/functions/system/databases.ts';
import { Planner } from '../../sql/plan/planner.ts';
import { GarbageSweeper } from '../../sql/objects/table/indexes/garbage-sweeper.ts';
import type { Learned } from '../../sql/node/session-factory.ts';
import { SqlSessionFactory } from '../../sql/node/session-factory.ts';
import { MemEngine } from '../../storage/engine/mem-engine.ts';
import type { ClusterNetwork } from './cluster-network.ts';
import type { ClientSocket, ClientSocketHandlers } from './memory-socket.ts';
import { MemorySocket } from './memory-socket.ts';
import type { Timeline } from './timeline.ts';
import { ResponsiveClock } from '../../base/responsive-clock.ts';

/** The complete durable state of a node. */
export interface Storage {
  readonly disk: SimDisk;
  readonly engine: MemEngine;
  readonly roster: MembershipRecord | undefined;
}

export interface NodeEnvironment {
  readonly size: number;
  readonly timeline: Timeline;
  readonly network: ClusterNetwork;
  readonly random: Random;
  readonly observer: TransactionObserver | undefined;
  readonly stores: MemoryStores;
  readonly dateOffsetMs: () => number;
  /** Called whenever the node writes to a client, which may acknowledge a commit. */
  readonly onAnswer: () => void;
  readonly onFatal: (error: unknown) => void;
}

export interface NodePast {
  /** The monotonic time at which the node's previous incarnation ended. */
  readonly aloneSinceMs: number;
  /** What the node inherits. Where the entries disagree, the last one counts. */
  readonly learned: readonly Learned[];
}

/** An image is taken without a checkpoint if the forks have at most this many bytes to replay. */
const REPLAY_BYTES_MAX = 64 << 10;

/** Log segments are small, because every start reads the whole log. Most tests never fill the memtable. */
const SETTINGS: NodeSettings = {
  ...DEFAULT_SETTINGS,
  logSegmentBytes: 16 << 10,
  memoryTableBytes: 4 << 20,
  checkpointSpreadMs: 0,
  // Disable the clock guard: all nodes share one wall clock, and it can jump forward.
  maxClockAheadMs: Number.MAX_SAFE_INTEGER,
};

export function emptyStorage(): Storage {
  return { disk: new SimDisk(), engine: new MemEngine(), roster: undefined };
}

export class NodeRun {
  readonly #id: number;
  readonly #environment: NodeEnvironment;
  readonly #disk: SimDisk;
  readonly #engine: MemEngine;
  #membership: MembershipRecord | undefined;
  readonly #sockets = new Set<MemorySocket>();
  #accept: ((socket: StreamSocket) => void) | undefined;
  readonly counters = new Counters();
  #node: QuorateNode | undefined;
  #sessions: SqlSessionFactory | undefined;
  #isAlive = true;

  constructor(id: number, around: NodeEnvironment, storage: Storage, past: NodePast) {
    this.#id = id;
    this.#environment = around;
    this.#disk = storage.disk.copy();
    this.#engine = storage.engine.copy();
    this.#membership = storage.roster;
    this.#start(past).catch(this.#onFatal);
  }

  /** Whether the node accepts clients. */
  get isReady(): boolean {
    return this.#node?.acceptsClients === true;
  }

  /** Returns the leader of each of the node's ranges, as far as this node knows. */
  leaders(): (number | undefined)[] {
    return Array.from(this.#node?.store.groups() ?? [], ({ raft }) => raft.leader);
  }

  /** Returns a copy of the node's storage, as a power failure would leave it. */
  storage(): Storage {
    return { disk: this.#disk.copy(), engine: this.#engine.copy(), roster: this.#membership };
  }

  learned(): Learned | undefined {
    return this.#sessions?.learned();
  }

  /**
   * Releases reserved sequence values, so that a node started from this storage continues its sequences without a gap.
   * Also takes a checkpoint if that node would have a long log to replay.
   */
  async prepareForImage(): Promise<void> {
    await this.#sessions?.releaseSequenceReserves();
    if ((this.#node?.mvcc.unflushed().bytes ?? 0) > REPLAY_BYTES_MAX) await this.checkpoint();
  }

  /** Takes a checkpoint, so that a node started from this storage has no log to replay. */
  async checkpoint(): Promise<void> {
    await this.#node?.store.checkpoints.takeNext();
  }

  /** Opens a client connection. Returns undefined if the node is not listening yet. */
  connect(client: ClientSocketHandlers): ClientSocket | undefined {
    if (this.#accept === undefined) return undefined;
    const { timeline, onAnswer } = this.#environment;
    const onClosed = (closed: MemorySocket): void => void this.#sockets.delete(closed);
    const socket = new MemorySocket({ node: this.#id, timeline, onAnswer, onClosed }, client);
    const accept = this.#accept;
    this.#sockets.add(socket);
    timeline.enter(this.#whileAlive(() => accept(socket)));
    return socket.line;
  }

  kill(): void {
    this.#isAlive = false;
    for (const socket of [...this.#sockets]) socket.cut();
  }

  readonly #onFatal = (error: unknown): void => {
    if (this.#isAlive) this.#environment.onFatal(error);
  };

  async #start({ aloneSinceMs, learned }: NodePast): Promise<void> {
    const { timeline, random, dateOffsetMs } = this.#environment;
    const scheduler = this.#scheduler();
    const env: Env = {
      clock: timeline.clock,
      responsive: new ResponsiveClock(timeline.clock, scheduler),
      random,
      scheduler,
      log: silentLogger,
      counters: this.counters,
    };
    const sqlEnv: SessionEnv = {
      ...env,
      clock: { ...env.clock, wallMs: () => env.clock.wallMs() + dateOffsetMs(), dateOffsetMs },
    };
    const scratch = new MemoryScratch();
    const node = await QuorateNode.open(this.#config(), {
      env,
      network: this.#network(),
      sockets: {
        ownNetworks: () => [],
        listen: (_, accept) => {
          this.#accept = accept;
          return Promise.resolve({ port: 0, close: () => Promise.resolve() });
        },
      },
      osUser: osUserName(),
      disk: this.#disk,
      engine: this.#engine,
      scratch,
      usage: () => NO_USAGE,
      backup: this.#environment.stores.ports(),
      makeSessions: (kv, isReady, backups) =>
        (this.#sessions = new SqlSessionFactory(kv, sqlEnv, {
          planner: new Planner(),
          databases: FIRST_DATABASE_NAMES,
          isReady,
          backups,
          scratch,
          memory: new NodeMemory(SETTINGS.statementsBytes),
          observer: this.#environment.observer,
        })),
      aloneSinceMs,
      // Clients use node 1 by default, and a statement costs much less when its gateway is the leader.
      preferredLeader: nodeId(1),
      isLossAccepted: () => false,
      saveMembership: (membership) => Promise.resolve(void (this.#membership = membership)),
      onRemoved: () =>
        this.#onFatal(new Error(`node ${this.#id} is no longer a member of the cluster`)),
      onFatal: this.#onFatal,
    });
    for (const each of learned) this.#sessions?.inherit(each);
    await node.start();
    this.#node = node;
    new GarbageSweeper(node.kv, env).start();
    this.#sessions?.autoAnalyze({ isAnalyzing: true, onError: () => undefined }).start();
    this.#sessions?.coord.start({ warn: () => undefined });
  }

  #config(): NodeConfig {
    const host = '127.0.0.1';
    const members = Array.from({ length: this.#environment.size }, (_, i) => {
      return { id: i + 1, host, peerPort: 0 };
    });
    return {
      nodeId: this.#id,
      clusterId: 'testing',
      host,
      sqlPort: 0,
      httpPort: 0,
      peerPort: 0,
      members,
      roster: this.#membership,
      settings: SETTINGS,
    };
  }

  /**
   * Returns the node's network port. An incarnation killed during startup must not start it, because that would replace
   * its successor's port.
   */
  #network(): Network {
    const port = this.#environment.network.network(nodeId(this.#id));
    return {
      ...port,
      start: (handlers) => (this.#isAlive ? port.start(handlers) : Promise.resolve()),
    };
  }

  #whileAlive(task: () => void): () => void {
    return () => {
      if (this.#isAlive) task();
    };
  }

  #scheduler(): Scheduler {
    const { timeline } = this.#environment;
    const after: Scheduler['after'] = (delayMs, task) =>
      timeline.after(delayMs, this.#whileAlive(task));
    return {
      after,
      defer: (task) => timeline.defer(this.#whileAlive(task)),
      deferLast: (task) => timeline.deferLast(this.#whileAlive(task)),
      sleep: sleepWith(after, () => this.#isAlive),
      // Admission control would make the order of concurrent statements depend on the machine's load.
      isPunctual: true,
    };
  }
}
