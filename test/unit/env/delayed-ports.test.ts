/** Tests the emulated latency of the network and the disk, and the timer beneath them. */
import { describe, expect, it } from 'vitest';
import { Counters } from '../../../base/counters.ts';
import type { Disk, DiskFile } from '../../../base/env/disk.ts';
import type { Network, NetworkHandlers } from '../../../base/env/env.ts';
import { delayedDisk, delayedNetwork } from '../../../base/env/node/latency/delayed-ports.ts';
import type { DelayTimer } from '../../../base/env/node/latency/precise-timer.ts';
import { preciseTimer } from '../../../base/env/node/latency/precise-timer.ts';
import { nodeId } from '../../../base/ids.ts';

const PEER = nodeId(2);

class ManualTimer implements DelayTimer {
  #nowMs = 0;
  #tasks: { dueMs: number; fn: () => void }[] = [];

  nowMs(): number {
    return this.#nowMs;
  }

  at(dueMs: number, fn: () => void): void {
    this.#tasks.push({ dueMs, fn });
  }

  advanceTo(nowMs: number): void {
    this.#nowMs = nowMs;
    const due = this.#tasks.filter(({ dueMs }) => dueMs <= nowMs);
    this.#tasks = this.#tasks.filter(({ dueMs }) => dueMs > nowMs);
    for (const { fn } of due.sort((a, b) => a.dueMs - b.dueMs)) fn();
  }
}

async function networkWith(delay: { ms: number }) {
  const ports = { timer: new ManualTimer(), counters: new Counters() };
  const events: string[] = [];
  let wire!: NetworkHandlers;
  const real: Network = {
    start: (handlers) => Promise.resolve(void (wire = handlers)),
    send: () => void events.push('sent'),
    stop: () => Promise.resolve(),
  };
  const network = delayedNetwork(real, () => delay.ms, ports);
  await network.start({
    introduction: { own: () => '', refusalOf: () => undefined },
    onFrame: (_from, frame) => void events.push(`frame ${frame[0]}`),
    onPeerUp: () => void events.push('up'),
    onPeerDown: () => void events.push('down'),
  });
  return { ...ports, network, wire, events };
}

describe('a delayed network', () => {
  it('sends at once, delays what it receives, and counts the real delay', async () => {
    const { network, wire, events, timer, counters } = await networkWith({ ms: 0.25 });
    network.send(PEER, Uint8Array.of(0));
    wire.onFrame(PEER, Uint8Array.of(1));
    timer.advanceTo(0.2);
    expect(events).toEqual(['sent']);
    timer.advanceTo(0.75);
    expect(events).toEqual(['sent', 'frame 1']);
    expect(counters).toMatchObject({ delayedFrames: 1, delayedFrameMs: 0.75 });
  });

  it('keeps frames and connection events in order, also when the delay ends', async () => {
    const delay = { ms: 250 };
    const { wire, events, timer } = await networkWith(delay);
    wire.onPeerUp(PEER);
    wire.onFrame(PEER, Uint8Array.of(1));
    delay.ms = 0;
    wire.onFrame(PEER, Uint8Array.of(2));
    wire.onPeerDown(PEER);
    timer.advanceTo(249);
    expect(events).toEqual([]);
    timer.advanceTo(250);
    wire.onFrame(PEER, Uint8Array.of(3));
    expect(events).toEqual(['up', 'frame 1', 'frame 2', 'down', 'frame 3']);
  });

  it('drops frames beyond its limit, and all waiting frames when it stops', async () => {
    const { network, wire, events, timer } = await networkWith({ ms: 1 });
    const large = new Uint8Array(33 << 20);
    for (let i = 0; i < 3; i++) wire.onFrame(PEER, large);
    timer.advanceTo(1);
    wire.onFrame(PEER, Uint8Array.of(1));
    timer.advanceTo(2);
    wire.onFrame(PEER, Uint8Array.of(2));
    await network.stop();
    timer.advanceTo(3);
    expect(events).toEqual(['frame 0', 'frame 0', 'frame 1']);
  });
});

it('a delayed disk finishes a durable write only after the delay, and reports a failure', async () => {
  const ports = { timer: new ManualTimer(), counters: new Counters() };
  const real = {
    writeDurably: () => Promise.resolve(),
    sync: () => Promise.reject(new Error('broken')),
  } as unknown as DiskFile;
  const disk = { open: () => Promise.resolve(real) } as unknown as Disk;
  const file = await delayedDisk(disk, () => 0.5, ports).open('log');
  const written = file.writeDurably(0, Uint8Array.of(1));
  await expect(file.sync()).rejects.toThrow('broken');
  ports.timer.advanceTo(0.25);
  expect(ports.counters.delayedSyncs).toBe(0);
  ports.timer.advanceTo(0.5);
  await written;
  expect(ports.counters).toMatchObject({ delayedSyncs: 1, delayedSyncMs: 0.5 });
});

it('the precise timer runs tasks in the order of their times, and never early', async () => {
  const startMs = preciseTimer.nowMs();
  const ran: number[] = [];
  const delays = [20, 0.3, 0.05, 0.3, 2.5, 0];
  const tasks = delays.map(
    (delayMs, i) =>
      new Promise<boolean>((resolve) => {
        preciseTimer.at(startMs + delayMs, () => {
          ran.push(i);
          resolve(preciseTimer.nowMs() >= startMs + delayMs);
        });
      }),
  );
  expect(await Promise.all(tasks)).not.toContain(false);
  expect(ran).toEqual([5, 2, 1, 3, 4, 0]);
});
