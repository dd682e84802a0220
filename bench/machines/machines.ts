/**
 * Turns the nodes of a simulated cluster into machines: each gets a CPU of its own (cpu.ts), and clients reach it over
 * the wire protocol. The clients take no time.
 */
import { must } from '../../base/assert.ts';
import { ClientConnection } from '../../src/app/client/client-connection.ts';
import type { SystemCalls, TaskTimer } from '../../src/app/sim/cpu.ts';
import { SimCpu } from '../../src/app/sim/cpu.ts';
import { SimClock, SimProcess } from '../../src/app/sim/world.ts';
import type { Latency } from '../driver/latency.ts';
import { countersOf } from '../driver/observe.ts';
import { WireSession } from '../driver/session.ts';
import type { Observation } from '../driver/target.ts';
import type { SimulatedCluster } from '../layouts/simulated-cluster.ts';

/** `npm run bench -- scale --calibrate` compares the result with real processes on loopback. */
const SYSTEM_CALLS: SystemCalls = { send: 0.03, receive: 0.02, sync: 0.08, wake: 0.01 };

/** The network and the disk of one rack. */
const RACK: Latency = { rttMs: 0.2, syncDelayMs: 0.5 };

export class Machines {
  readonly simulated: SimulatedCluster;
  readonly #clients: SimProcess;

  constructor(simulated: SimulatedCluster) {
    const { world, dialers } = simulated.cluster;
    this.simulated = simulated;
    this.#clients = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
    const oneWayMs = RACK.rttMs / 2;
    dialers.links = { delayMinMs: oneWayMs, delayMaxMs: oneWayMs, packetBytes: 1 << 16 };
  }

  get count(): number {
    return this.simulated.cluster.machines.length;
  }

  /** Until this is called, the nodes' work takes no time. `added` is the latency beyond that of one rack. */
  startCpus(timer: TaskTimer, added: Latency = { rttMs: 0, syncDelayMs: 0 }): void {
    const { world, machines } = this.simulated.cluster;
    this.simulated.setLatency((RACK.rttMs + added.rttMs) / 2);
    for (const machine of machines) {
      machine.syncDelayMs = () => RACK.syncDelayMs + added.syncDelayMs;
      const cpu = (must(machine.process).cpu = new SimCpu(world, SYSTEM_CALLS, timer));
      machine.clock.cpuMs = () => cpu.busyMs;
    }
  }

  async connect(node: number): Promise<WireSession> {
    const dialer = this.simulated.cluster.dialers.dialerOf(this.#clients);
    const connection = new ClientConnection(
      (handlers) => {
        const socket = dialer.dial({ host: `sim${node}`, port: 1 }, handlers);
        const send = (bytes: Buffer): Promise<void> => {
          socket.write(bytes);
          return Promise.resolve();
        };
        return { ...socket, send };
      },
      { lost: (reason) => new Error(reason) },
    );
    const credentials = { user: 'quorate', password: undefined, allowsWeakMethods: false };
    const { error } = await connection.logIn(credentials, { database: 'quorate' });
    if (error !== undefined) throw error;
    return new WireSession(connection);
  }

  /** Advances virtual time until `work` is done with a new session on the first node. */
  withSession<T>(work: (session: WireSession) => Promise<T>): Promise<T> {
    const done = this.connect(1).then((session) => work(session).finally(() => session.close()));
    return this.simulated.run(done);
  }

  /** Besides a node's counters, it reports `socketWrites` to clients and to other nodes, and `diskSyncs`. */
  observe(): Observation[] {
    return this.simulated.cluster.machines.map(({ id, node, process }) => {
      const { busyMs, calls } = must(process?.cpu);
      const { counters, gauges } = countersOf(must(node).status());
      const all = { ...counters, socketWrites: calls.send, diskSyncs: calls.sync };
      return { name: `node ${id}`, cpuSeconds: busyMs / 1000, counters: all, gauges };
    });
  }
}

/** The counters that explain the cost of a transaction, by their column headings. */
export const TRAFFIC = {
  messages: 'netMessagesSent',
  'socket writes': 'socketWrites',
  'log entries': 'raftProposed',
  syncs: 'diskSyncs',
  'remote commits': 'rangePreparesRemote',
};

/** A longer task has probably met a garbage collection. */
const TASK_MAX_MS = 2;
/** Reading the CPU time takes a system call, so it is read about once in this time. */
const SAMPLE_MS = 0.5;

/** The clocks of the real machine, in milliseconds. */
export interface HostClocks {
  wallMs(): number;
  /** The CPU time of the main thread. */
  cpuMs(): number;
}

const HOST_CLOCKS: HostClocks = {
  wallMs: () => performance.now(),
  cpuMs: () => {
    // Linux updates a thread's time only at timer ticks, and when the thread asks for the time of its process.
    process.cpuUsage();
    const { user, system } = process.threadCpuUsage();
    return (user + system) / 1000;
  },
};

/**
 * Gives the tasks the time that they really take in this process, without the time in which other processes had its
 * core.
 *
 * All machines share one heap, so a collection is as long as all of theirs together. The excess of a long task is
 * therefore not charged to one machine at once. The following tasks of all machines pay it off, each by at most its own
 * duration.
 */
export class RealTime implements TaskTimer {
  readonly #host: HostClocks;
  #startMs = 0;
  #elapsedMs = 0;
  #owedMs = 0;
  /** Both clocks at the time when the CPU time was last read. */
  #sampledWallMs = -Infinity;
  #sampledCpuMs = 0;

  constructor(host = HOST_CLOCKS) {
    this.#host = host;
  }

  start(): void {
    this.#elapsedMs = 0;
    this.#startMs = this.#host.wallMs();
    if (this.#startMs - this.#sampledWallMs < SAMPLE_MS) return;
    this.#sample();
    this.#startMs = this.#sampledWallMs;
  }

  elapsed(): number {
    return Math.min(this.#runningMs(), TASK_MAX_MS);
  }

  stop(): number {
    const tookMs = this.#runningMs();
    const ownMs = Math.min(tookMs, TASK_MAX_MS);
    const paidMs = Math.min(this.#owedMs, ownMs);
    this.#owedMs += tookMs - ownMs - paidMs;
    return ownMs + paidMs;
  }

  /** Returns how long the thread has run since `start`. The result never decreases. */
  #runningMs(): number {
    let nowMs = this.#host.wallMs();
    if (nowMs - this.#sampledWallMs > 2 * SAMPLE_MS) {
      this.#startMs += this.#sample();
      nowMs = this.#sampledWallMs;
    }
    return (this.#elapsedMs = Math.max(this.#elapsedMs, nowMs - this.#startMs));
  }

  /** Returns the time since the previous sample in which the thread has not run. */
  #sample(): number {
    const [cpuMs, wallMs] = [this.#host.cpuMs(), this.#host.wallMs()];
    const lostMs = wallMs - this.#sampledWallMs - (cpuMs - this.#sampledCpuMs);
    [this.#sampledCpuMs, this.#sampledWallMs] = [cpuMs, wallMs];
    return Math.max(0, lostMs);
  }
}
