/**
 * Wraps the real network, clock and disk of a demo's node with fault injection. It injects only faults that the
 * protocol must tolerate anyway: lost or delayed frames, slow syncs, and a wrong wall clock. The monotonic clock and
 * the timers, on which leases depend, are never changed.
 */
import type { NodeId } from '../../../../base/ids.ts';
import type { Disk, DiskFile } from '../../../../base/env/disk.ts';
import type { Clock, Network, Scheduler } from '../../../../base/env/env.ts';
import { NO_FAULTS, isCut } from '../faults.ts';
import type { Faults } from '../cluster-snapshot.ts';

/** Limit on the bytes of delayed frames. Further frames are dropped. */
const DELAYED_BYTES_MAX = 64 << 20;

export class FaultyPorts {
  faults: Faults = NO_FAULTS;
  /** If true, no frames are sent or received, except for those already in flight. */
  isSilent = false;
  readonly #self: number;
  readonly #scheduler: Scheduler;
  #delayedBytes = 0;

  constructor(self: number, scheduler: Scheduler) {
    this.#self = self;
    this.#scheduler = scheduler;
  }

  clock(real: Clock): Clock {
    return {
      wallMs: () => real.wallMs() + (this.faults.clockOffsetsMs[this.#self] ?? 0),
      monotonicMs: () => real.monotonicMs(),
      bootMs: () => real.bootMs(),
    };
  }

  /**
   * Wraps the network. A cut link keeps its TCP connection, like an unplugged cable, so the nodes have to detect the
   * failure by timeout.
   */
  network(real: Network): Network {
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
        if (!this.#passes(to)) return;
        if (this.faults.delayMs === 0) real.send(to, frame);
        else this.#sendLater(real, to, frame);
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

  #sendLater(real: Network, to: NodeId, frame: Uint8Array): void {
    if (this.#delayedBytes > DELAYED_BYTES_MAX) return;
    this.#delayedBytes += frame.length;
    this.#scheduler.after(this.faults.delayMs, () => {
      this.#delayedBytes -= frame.length;
      real.send(to, frame);
    });
  }

  disk(real: Disk): Disk {
    return {
      list: () => real.list(),
      open: async (name) => this.#file(await real.open(name)),
      create: async (name, sizeBytes) => this.#file(await real.create(name, sizeBytes)),
      replace: (name, bytes) => real.replace(name, bytes),
      readAll: (name) => real.readAll(name),
      rename: (from, to) => real.rename(from, to),
      remove: (name) => real.remove(name),
    };
  }

  #file(real: DiskFile): DiskFile {
    return {
      name: real.name,
      size: () => real.size(),
      read: (offset, length) => real.read(offset, length),
      readInto: (offset, into) => real.readInto(offset, into),
      sync: () => this.#slowly(real.sync()),
      writeDurably: (offset, bytes) => this.#slowly(real.writeDurably(offset, bytes)),
      close: () => real.close(),
    };
  }

  #slowly(durable: Promise<void>): Promise<void> {
    const delayMs = this.faults.diskDelaysMs[this.#self] ?? 0;
    return delayMs === 0 ? durable : durable.then(() => this.#scheduler.sleep(delayMs));
  }
}
