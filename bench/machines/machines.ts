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
import { WireSession } from '../driver/session.ts';
import type { SimulatedCluster } from '../layouts/simulated-cluster.ts';

/** `quorate bench scale --calibrate` compares the result with real processes on loopback. */
export const SYSTEM_CALLS: SystemCalls = { send: 0.03, receive: 0.02, sync: 0.08, wake: 0.01 };

/** The network and the disk of one rack. */
const RACK: Latency = { rttMs: 0.2, syncDelayMs: 0.5 };

export interface MachineUsage {
  readonly busyMs: number;
  /** To clients and to other nodes. */
  readonly socketWrites: number;
  readonly syncs: number;
  readonly messages: number;
  /** The log entries that the node has proposed. */
  readonly entries: number;
  /** The commit requests that the node has sent to other nodes. */
  readonly remoteCommits: number;
}

export function usageBetween(
  before: readonly MachineUsage[],
  after: readonly MachineUsage[],
): readonly MachineUsage[] {
  return after.map((usage, i) => {
    const since = (name: keyof MachineUsage): number => usage[name] - must(before[i])[name];
    return {
      busyMs: since('busyMs'),
      socketWrites: since('socketWrites'),
      syncs: since('syncs'),
      messages: since('messages'),
      entries: since('entries'),
      remoteCommits: since('remoteCommits'),
    };
  });
}

export class Machines {
  readonly simulated: SimulatedCluster;
  readonly #clients: SimProcess;

  constructor(simulated: SimulatedCluster) {
    const { world, dialers } = simulated.cluster;
    this.simulated = simulated;
    this.#clients = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
    dialers.links = {
      delayMinMs: RACK.rttMs / 2,
      delayMaxMs: RACK.rttMs / 2,
      packetBytes: 1 << 16,
    };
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
      must(machine.process).cpu = new SimCpu(world, SYSTEM_CALLS, timer);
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

  usage(): readonly MachineUsage[] {
    return this.simulated.cluster.machines.map(({ process, node }) => {
      const { busyMs, calls } = must(process?.cpu);
      const { counters } = must(node).env;
      return {
        busyMs,
        socketWrites: calls.send,
        syncs: calls.sync,
        messages: counters.netMessagesSent,
        entries: counters.raftProposed,
        remoteCommits: counters.rangePreparesRemote,
      };
    });
  }
}
