/**
 * Emulates a slower network and a slower disk, for `--rtt`, `--sync-delay` and the faults of a demo. The node's
 * counters record the delays that really occurred, so that a benchmark can report them beside the requested ones.
 */
import type { Counters } from '../../../counters.ts';
import type { Disk, DiskFile } from '../../disk.ts';
import type { Network } from '../../env.ts';
import type { DelayTimer } from './precise-timer.ts';

/** The delays that a node adds, in milliseconds. */
export interface Latency {
  /** Added to a round trip between two nodes. Each of them adds half. */
  readonly rttMs: number;
  /** Added to each durable write in the directory of the Raft log. */
  readonly syncDelayMs: number;
}

export interface DelayPorts {
  readonly timer: DelayTimer;
  readonly counters: Counters;
}

/** Limit on the bytes of delayed frames. Further frames are dropped, as by a full queue in a network. */
const DELAYED_BYTES_MAX = 64 << 20;

/**
 * Delays all that the network reports, and keeps its order. The receiver adds the delay, because a frame that waited at
 * its sender could not leave while the sender's event loop is busy or blocked in a sync.
 */
export function delayedNetwork(
  real: Network,
  delayMs: () => number,
  { timer, counters }: DelayPorts,
): Network {
  let waitingCount = 0;
  let waitingBytes = 0;
  let lastDueMs = 0;
  let isStopped = false;
  const isDirect = (): boolean => waitingCount === 0 && delayMs() === 0;
  const later = (report: () => void): void => {
    waitingCount++;
    lastDueMs = Math.max(lastDueMs, timer.nowMs() + delayMs());
    timer.at(lastDueMs, () => {
      waitingCount--;
      if (!isStopped) report();
    });
  };
  return {
    start: (handlers) =>
      real.start({
        introduction: handlers.introduction,
        onFrame: (from, frame) => {
          if (isDirect()) {
            handlers.onFrame(from, frame);
            return;
          }
          if (waitingBytes > DELAYED_BYTES_MAX) return;
          const receivedMs = timer.nowMs();
          waitingBytes += frame.length;
          later(() => {
            waitingBytes -= frame.length;
            counters.delayedFrames++;
            counters.delayedFrameMs += timer.nowMs() - receivedMs;
            handlers.onFrame(from, frame);
          });
        },
        onPeerUp: (peer) =>
          isDirect() ? handlers.onPeerUp(peer) : later(() => handlers.onPeerUp(peer)),
        onPeerDown: (peer) =>
          isDirect() ? handlers.onPeerDown(peer) : later(() => handlers.onPeerDown(peer)),
      }),
    send: (to, frame) => real.send(to, frame),
    setPeers: (membership) => real.setPeers?.(membership),
    setClusterVersion: (version) => real.setClusterVersion?.(version),
    stop: () => {
      isStopped = true;
      return real.stop();
    },
  };
}

/** Makes each sync and each durable write of a file take longer. The event loop is not blocked during the delay. */
export function delayedDisk(
  real: Disk,
  delayMs: () => number,
  { timer, counters }: DelayPorts,
): Disk {
  const wait = (): Promise<void> =>
    new Promise((resolve) => {
      const syncedMs = timer.nowMs();
      timer.at(syncedMs + delayMs(), () => {
        counters.delayedSyncs++;
        counters.delayedSyncMs += timer.nowMs() - syncedMs;
        resolve();
      });
    });
  const slowly = (durable: Promise<void>): Promise<void> =>
    delayMs() === 0 ? durable : durable.then(wait);
  const delayed = (file: DiskFile): DiskFile => ({
    name: file.name,
    size: () => file.size(),
    read: (offset, length) => file.read(offset, length),
    readInto: (offset, into) => file.readInto(offset, into),
    sync: () => slowly(file.sync()),
    writeDurably: (offset, bytes) => slowly(file.writeDurably(offset, bytes)),
    close: () => file.close(),
  });
  return {
    list: () => real.list(),
    open: async (name, isReadOnly) => delayed(await real.open(name, isReadOnly)),
    create: async (name, sizeBytes) => delayed(await real.create(name, sizeBytes)),
    replace: (name, bytes) => real.replace(name, bytes),
    readAll: (name) => real.readAll(name),
    rename: (from, to) => real.rename(from, to),
    remove: (name) => real.remove(name),
  };
}
