/**
 * Wraps the real network, clock and disk of a demo's node with fault injection. It injects only faults that the
 * protocol must tolerate anyway: lost or delayed frames, slow syncs, and a wrong wall clock. The monotonic clock and
 * the timers, on which leases depend, are never changed.
 */
import type { NodeId } from '../../../../base/ids.ts';
import type { Disk } from '../../../../base/env/disk.ts';
import type { Clock, Network } from '../../../../base/env/env.ts';
import type { DelayPorts } from '../../../../base/env/node/latency/delayed-ports.ts';
import { delayedDisk, delayedNetwork } from '../../../../base/env/node/latency/delayed-ports.ts';
import { NO_FAULTS, isCut } from '../faults.ts';
import type { Faults } from '../cluster-snapshot.ts';

export class FaultyPorts {
  faults: Faults = NO_FAULTS;
  /** If true, no frames are sent or received, except for those already in flight. */
  isSilent = false;
  readonly #self: number;

  constructor(self: number) {
    this.#self = self;
  }

  clock(real: Clock): Clock {
    return {
      wallMs: () => real.wallMs() + (this.faults.clockOffsetsMs[this.#self] ?? 0),
      monotonicMs: () => real.monotonicMs(),
      bootMs: () => real.bootMs(),
      suspendedMs: () => real.suspendedMs?.() ?? 0,
    };
  }

  /**
   * Wraps the network. A cut link keeps its TCP connection, like an unplugged cable, so the nodes have to detect the
   * failure by timeout.
   */
  network(direct: Network, ports: DelayPorts): Network {
    const real = delayedNetwork(direct, () => this.faults.delayMs, ports);
    return {
      start: (handlers) =>
        real.start({
          introduction: handlers.introduction,
          onFrame: (from, frame) => {
            if (this.#passes(from)) handlers.onFrame(from, frame);
          },
          onPeerUp: (peer) => handlers.onPeerUp(peer),
          onPeerDown: (peer) => handlers.onPeerDown(peer),
        }),
      send: (to, frame) => {
        if (this.#passes(to)) real.send(to, frame);
      },
      setPeers: (membership) => real.setPeers?.(membership),
      setClusterVersion: (version) => real.setClusterVersion?.(version),
      stop: () => real.stop(),
    };
  }

  #passes(peer: NodeId): boolean {
    return (
      !this.isSilent && (this.faults.cuts.length === 0 || !isCut(this.faults, this.#self, peer))
    );
  }

  disk(real: Disk, ports: DelayPorts): Disk {
    return delayedDisk(real, () => this.faults.diskDelaysMs[this.#self] ?? 0, ports);
  }
}
