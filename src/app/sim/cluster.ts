/**
 * Runs a whole cluster in one process over simulated ports. The nodes, Raft logs and MVCC stores are the production
 * code, on disks that crash and a network that fails.
 */
import type { DiskSpace } from '../../../cluster/placement/disk-space.ts';
import { QuorateNode } from '../node/quorate-node.ts';
import { DEFAULT_SETTINGS } from '../node/config.ts';
import type { Admission } from '../node/node-ports.ts';
import type { MembershipRecord } from '../../../cluster/membership/membership-record.ts';
import type { NodeConfig, NodeSettings } from '../node/config.ts';
import { must, InvariantViolation } from '../../../base/assert.ts';
import type { NodeId } from '../../../base/ids.ts';
import { nodeId } from '../../../base/ids.ts';
import type { Network } from '../../../base/env/env.ts';
import type { KvClient } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { Planner } from '../../../sql/plan/planner.ts';
import { SqlSessionFactory } from '../../../sql/node/session-factory.ts';
import { EngineError } from '../../../storage/engine/engine.ts';
import { LogCorruption } from '../../../storage/raftlog/recovery.ts';
import type { StatementWatcher } from './client.ts';
import { CrashEngine } from './crash-engine.ts';
import { PublisherClient } from '../client/publisher/publisher-client.ts';
import { SimDialers } from './dialer.ts';
import { SimDisk } from './disk.ts';
import { MemoryScratch } from './memory-scratch.ts';
import { MemoryStores } from './memory-stores.ts';
import { SimSwitch } from './switch.ts';
import { TimedEngine } from './timed-engine.ts';
import type { Delay, SimWorld } from './world.ts';
import { NO_USAGE, SimClock, SimProcess } from './world.ts';

const JOIN_MAX_MS = 10_000;
/**
 * Simulated time allowed for an operation such as a shutdown. Without group commit, transferring 200 leaderships takes
 * minutes of syncs on a slow disk.
 */
const WORK_MAX_MS = 600_000;

export interface Machine {
  readonly id: NodeId;
  disk: SimDisk;
  engine: CrashEngine;
  readonly clock: SimClock;
  /** Draws the duration of each disk sync. */
  syncDelayMs: (() => number) | undefined;
  /** Draws the duration of each read, each directory change, and each half of a write to the storage engine. */
  storageDelayMs: (() => number) | undefined;
  /** Settings for this node's next start, which override the cluster-wide ones. */
  settings: Partial<NodeSettings>;
  /** The disk size that is reported to the node. It does not limit writes. */
  diskSpace?: DiskSpace;
  /** Simulates `quorate accept-loss`: the node may continue with the data it still has. */
  isLossAccepted: boolean;
  /** True if disk failures were injected. A fatal error is then expected, and counts as a crash rather than a bug. */
  isDoomed: boolean;
  /** True if stored data was deliberately corrupted. A fatal error that reports corruption is then expected. */
  isDamaged: boolean;
  /** True if the node will not be started again, because it found corruption or was destroyed. */
  isLost: boolean;
  /** The cluster's reply when this node joined. Undefined for a founding member. */
  readonly admission: Admission | undefined;
  /** The membership record that the node has saved durably. */
  roster: MembershipRecord | undefined;
  isRemoved: boolean;
  process: SimProcess | undefined;
  /** When the machine's last process exited, by its own monotonic clock. */
  aloneSinceMs: number;
  node: QuorateNode | undefined;
  /** The scratch files of the last process. */
  scratch?: MemoryScratch | undefined;
  sessions: SqlSessionFactory | undefined;
}

export interface DiskCopy {
  readonly disk: SimDisk;
  readonly engine: CrashEngine;
}

export interface ClusterOptions {
  readonly size: number;
  readonly settings?: Partial<NodeSettings>;
  /** Maximum initial offset of a node's wall clock, in either direction. */
  readonly skewMaxMs?: number;
  /** Maximum relative error of a node's clock rate, in either direction. */
  readonly rateErrorMax?: number;
  /** Gives each machine its own host name, so that placement can take the distances between them into account. */
  readonly isApart?: boolean;
  /** Gives the nodes scratch files, so that data that does not fit in memory can spill. */
  readonly hasScratch?: boolean;
  /** The backup stores, if they are shared with another cluster. */
  readonly stores?: MemoryStores;
}

export class EmbeddedCluster {
  readonly world: SimWorld;
  readonly net: SimSwitch;
  readonly dialers: SimDialers;
  readonly stores: MemoryStores;
  readonly machines: Machine[];
  readonly fatal: unknown[] = [];
  /** Total number of node starts in this cluster. */
  boots = 0;
  /** One in this many new sessions asks for SERIALIZABLE, so that its blocks are not sealed. With 0, none does. */
  serializableEvery = 0;
  #sessionCount = 0;
  /** Called with the node's id just before a client sends `COMMIT` to it. */
  onCommit: ((node: number) => void) | undefined;
  /** Called for each statement that a client sends. */
  onStatement: StatementWatcher | undefined;
  /** Called with each node that starts, before it applies any log entry. */
  onStart: ((node: QuorateNode) => void) | undefined;
  /** Called with each machine whose node has started. */
  readonly onStarted = new Set<(machine: Machine) => void>();
  readonly #options: ClusterOptions;
  #joins = 0;

  constructor(world: SimWorld, options: ClusterOptions) {
    this.world = world;
    this.net = new SimSwitch(world);
    this.dialers = new SimDialers(world);
    this.stores = options.stores ?? new MemoryStores();
    this.#options = options;
    this.machines = Array.from({ length: options.size }, (_, i) => this.#newMachine(i + 1));
  }

  #newMachine(id: number, admission?: Admission): Machine {
    const { world } = this;
    const options = this.#options;
    const around = (max: number): number => (world.random.next() - 0.5) * 2 * max;
    return {
      id: nodeId(id),
      disk: new SimDisk(),
      engine: new CrashEngine(),
      clock: new SimClock(world, {
        skewMs: around(options.skewMaxMs ?? 0),
        rate: 1 + around(options.rateErrorMax ?? 0),
      }),
      syncDelayMs: undefined,
      storageDelayMs: undefined,
      settings: {},
      isLossAccepted: false,
      isDoomed: false,
      isDamaged: false,
      isLost: false,
      admission,
      roster: admission?.roster,
      isRemoved: false,
      process: undefined,
      aloneSinceMs: 0,
      node: undefined,
      sessions: undefined,
    };
  }

  async start(): Promise<void> {
    for (const { id } of this.machines) await this.boot(id);
    const isReady = await this.world.run(30_000, () =>
      this.machines.every(({ node }) => node?.isReady === true),
    );
    if (!isReady) throw new Error('the cluster did not become ready');
  }

  /** Adds a machine: asks node `at` to admit it, then starts it. Throws `MembershipError` or `KvError`. */
  async join(at = must(this.alive()[0]).id): Promise<NodeId> {
    const admission = await this.admit(at);
    await this.boot(admission.id, admission);
    return admission.id;
  }

  /** Adds a machine as `join` does, but does not start it. */
  async admit(at: NodeId): Promise<Admission> {
    const address = { host: this.#hostOf(this.machines.length + 1), peerPort: 1 + ++this.#joins };
    const { node, process } = this.at(at);
    const outcome: { admission?: Admission; error?: Error } = {};
    must(node)
      .join(address)
      .then(
        (admission) => (outcome.admission = admission),
        (error: unknown) => (outcome.error = error as Error),
      );
    await this.world.run(
      JOIN_MAX_MS,
      () => Object.keys(outcome).length > 0 || process?.isAlive !== true,
    );
    const { admission, error = new KvError('unavailable', `node ${at} is not responding`) } =
      outcome;
    if (admission === undefined) throw error;
    this.machines.push(this.#newMachine(admission.id, admission));
    return admission;
  }

  /** Kills a node permanently. */
  destroy(id: number): void {
    const machine = this.at(id);
    machine.isLost = true;
    if (machine.node !== undefined) this.#end(machine);
  }

  #hostOf(id: number): string {
    return this.#options.isApart === true ? `sim${id}` : 'sim';
  }

  /** Returns the defaults for a session that bypasses the SQL server, which would supply them. */
  sessionDefaults(): ReadonlyMap<string, string> {
    const bytes = this.#options.settings?.workMemBytes;
    return new Map(bytes === undefined ? [] : [['work_mem', String(bytes / 1024)]]);
  }

  /** Returns the startup parameters of a new session. */
  sessionParameters(): Map<string, string> {
    const isSerializable = ++this.#sessionCount % this.serializableEvery === 0;
    return new Map(isSerializable ? [['default_transaction_isolation', 'serializable']] : []);
  }

  at(id: number): Machine {
    return must(
      this.machines.find((machine) => machine.id === id),
      `node ${id} does not exist`,
    );
  }

  /** Returns the machines that have not been removed from the cluster. */
  members(): Machine[] {
    return this.machines.filter((machine) => !machine.isRemoved);
  }

  alive(): Machine[] {
    return this.machines.filter((machine) => machine.node !== undefined);
  }

  kv(id: number): KvClient | undefined {
    return this.at(id).node?.kv;
  }

  /** Starts a node. Returns false if the node finds its data corrupt and refuses to start. */
  async boot(id: number, admission?: Admission): Promise<boolean> {
    const machine = this.at(id);
    const process = new SimProcess(this.world, machine.clock);
    machine.isDoomed = false;
    this.boots++;
    machine.disk.beforeSync = () => this.#syncTime(machine, process);
    const storageTime: Delay = () => this.#delay(machine.storageDelayMs, process);
    machine.disk.afterRead = storageTime;
    machine.disk.beforeChange = storageTime;
    const members = this.machines.slice(0, this.#options.size).map((each) => {
      return { id: each.id, host: this.#hostOf(each.id), peerPort: 1 };
    });
    const config: NodeConfig = {
      nodeId: machine.id,
      clusterId: 'sim',
      host: 'sim',
      sqlPort: 1,
      httpPort: 1,
      peerPort: 1,
      members,
      roster: machine.roster,
      settings: {
        ...DEFAULT_SETTINGS,
        logSegmentBytes: 1 << 18,
        ...this.#options.settings,
        ...machine.settings,
      },
    };
    const scratch =
      this.#options.hasScratch === true ? { scratch: new MemoryScratch(storageTime) } : {};
    machine.scratch = scratch.scratch;
    const opening = QuorateNode.open(config, {
      env: process.env,
      network: guarded(this.net.network(machine.id), process),
      sockets: {
        ownNetworks: () => [],
        listen: (_address, accept) => {
          this.dialers.listen(id, process, accept);
          return Promise.resolve({ port: 1, close: () => Promise.resolve() });
        },
      },
      disk: machine.disk,
      engine: new TimedEngine(machine.engine, storageTime),
      ...scratch,
      backup: this.stores.ports(process.env.scheduler),
      usage: () => ({ ...NO_USAGE, disk: machine.diskSpace ?? NO_USAGE.disk }),
      makeSessions: (kv, _isReady, backups) => {
        machine.sessions = new SqlSessionFactory(kv, process.env, {
          planner: new Planner(),
          backups,
          sqlAddress: () => machine.node?.sqlAddress,
          publishers: new PublisherClient({
            dialer: this.dialers.dialerOf(process),
            scheduler: process.env.scheduler,
          }),
          ...scratch,
        });
        return machine.sessions;
      },
      aloneSinceMs: machine.aloneSinceMs,
      isLossAccepted: () => machine.isLossAccepted,
      admission,
      saveMembership: async (membership) => {
        await this.#syncTime(machine, process);
        if (process.isAlive) machine.roster = membership;
      },
      onRemoved: () => {
        if (!process.isAlive) return;
        machine.isRemoved = true;
        this.destroy(id);
      },
      onFatal: (error) => {
        if (!process.isAlive) return;
        const hasNoticed = machine.isDamaged && isDamage(error);
        machine.isLost ||= hasNoticed;
        if (machine.isDoomed || hasNoticed) this.crash(id);
        else this.fatal.push(error);
      },
    });
    const node = await this.world.settle(opening).catch((error: unknown) => {
      if (!machine.isDamaged || !isDamage(error)) throw error;
      machine.isLost = true;
      process.kill();
      return undefined;
    });
    if (node === undefined) return false;
    node.transport.onHandlerError = (error) => {
      if (process.isAlive && error instanceof InvariantViolation) this.fatal.push(error);
    };
    this.onStart?.(node);
    await this.world.settle(node.start());
    machine.process = process;
    machine.node = node;
    for (const listener of this.onStarted) listener(machine);
    return true;
  }

  /** Describes the state of every replica, for the report of a failed run. */
  describe(): string {
    const lines = this.machines.flatMap(({ id, node }) =>
      [...(node?.store.groups() ?? [])].map(({ state, raft, replica, data }) => {
        const { rangeId, generation } = state.descriptor;
        const { voters, outgoing, learners } = raft.configuration;
        const flags = [
          data.isBroken ? 'broken' : '',
          state.merges.begun > 0 ? 'merging' : '',
          state.merges.frozenBy > 0 ? 'frozen' : '',
          data.isInstalling ? 'installing' : '',
          replica.leaderState?.isServing === true ? 'serving' : '',
          replica.leaderState?.isTransferring === true ? 'transferring leadership' : '',
          replica.leaderState?.isSplitting === true ? 'splitting' : '',
        ];
        return (
          `node ${id} range ${rangeId} gen ${generation} on ${[voters, outgoing, learners].join('/')} ${raft.role} term ${raft.term} leader ` +
          `${raft.leader ?? '-'} log ${raft.firstIndex}..${raft.lastIndex} commit ` +
          `${raft.commitIndex} applied ${state.appliedIndex} prepared ${state.prepared.size} ` +
          flags.filter((flag) => flag !== '').join(', ')
        );
      }),
    );
    const waits = this.alive().flatMap(({ id, node }) => {
      return node?.waitsFor === undefined ? [] : `node ${id}: ${node.waitsFor}`;
    });
    return [...lines, ...waits].join('\n');
  }

  #syncTime({ syncDelayMs }: Machine, process: SimProcess): Promise<void> {
    process.cpu?.charge('sync');
    return this.#delay(syncDelayMs, process) ?? Promise.resolve();
  }

  #delay(drawMs: (() => number) | undefined, process: SimProcess): Promise<void> | undefined {
    if (drawMs === undefined) return undefined;
    return new Promise((resolve) => {
      this.world.after(drawMs(), () => process.run(resolve));
    });
  }

  /** Runs the simulation until `work` finishes or the machine's process is killed. */
  async settleAt({ process }: Machine, work: Promise<unknown>): Promise<void> {
    await this.world.settle(Promise.race([work, process?.whenKilled]), WORK_MAX_MS);
  }

  /** Shuts a node down gracefully: clients are disconnected, work in progress finishes, and no written data is lost. */
  async stop(id: number): Promise<void> {
    const machine = this.at(id);
    machine.sessions = undefined;
    machine.process?.leave();
    try {
      if (machine.node !== undefined) await this.settleAt(machine, machine.node.stop());
    } catch (error) {
      if (!machine.isDoomed) throw error;
      // An injected disk failure interrupted the shutdown.
      this.crash(id);
      return;
    }
    this.#end(machine);
    machine.engine = machine.engine.crash(() => true);
  }

  #end(machine: Machine): void {
    machine.process?.kill();
    machine.clock.wake();
    machine.aloneSinceMs = machine.clock.monotonicMs();
    machine.node = undefined;
    machine.process = undefined;
    machine.sessions = undefined;
    this.net.disconnect(machine.id);
  }

  /** Kills a node as a power failure would. Each unsynced write survives with probability `keepRate`. */
  crash(id: number, keepRate = 0): void {
    const machine = this.at(id);
    this.#end(machine);
    machine.disk.crash(this.world.random, keepRate);
    machine.engine = machine.engine.crash(() => this.world.random.next() < keepRate);
  }

  /** Copies the disk of a node that is down. */
  copyDisk(id: number): DiskCopy {
    const machine = this.at(id);
    const copy = { disk: machine.disk.copy(), engine: machine.engine.crash(() => true) };
    machine.engine = machine.engine.crash(() => true);
    return copy;
  }

  /** Kills the node if it is running, and replaces its disk, by default with an empty one. */
  replaceDisk(id: number, by: DiskCopy = { disk: new SimDisk(), engine: new CrashEngine() }): void {
    const machine = this.at(id);
    if (machine.node !== undefined) this.#end(machine);
    machine.disk = by.disk;
    machine.engine = by.engine;
    machine.roster = machine.admission?.roster;
    machine.isLost = false;
  }
}

function isDamage(error: unknown): boolean {
  if (error instanceof EngineError) return error.code === 'engine_corrupt';
  return error instanceof LogCorruption;
}

/** Wraps a network so that its events wait while the process is paused or busy, and its calls take CPU time. */
function guarded(network: Network, process: SimProcess): Network {
  return {
    start: (handlers) =>
      network.start({
        introduction: handlers.introduction,
        onFrame: (from, frame) =>
          process.run(() => {
            process.cpu?.chargeRead(from);
            handlers.onFrame(from, frame);
          }),
        onPeerDown: (peer) => process.run(() => handlers.onPeerDown(peer)),
        onPeerUp: (peer) => process.run(() => handlers.onPeerUp(peer)),
      }),
    send: (to, frame) => {
      process.cpu?.charge('send');
      network.send(to, frame);
    },
    stop: () => network.stop(),
  };
}
