/** The gauge of a real process limits its forced collections. The heap and the clock are simulated. */
import { performance } from 'node:perf_hooks';
import v8 from 'node:v8';
import { expect, it, vi } from 'vitest';
import { V8HeapGauge } from '../../../base/env/node/heap/v8-heap-gauge.ts';
import { NodeMemory } from '../../../sql/exec/node-memory.ts';

function heapOf(live: number) {
  const heap = { live, garbage: 0, nowMs: 0, collectingMs: 0 };
  const real = v8.getHeapStatistics();
  vi.spyOn(performance, 'now').mockImplementation(() => heap.nowMs);
  vi.spyOn(v8, 'getHeapStatistics').mockImplementation(() => ({
    ...real,
    used_heap_size: heap.live + heap.garbage,
  }));
  const crowding: string[] = [];
  const users = {
    caches: new NodeMemory().caches,
    onCrowding: (isCrowded: boolean) => void crowding.push(`${isCrowded} at ${heap.nowMs}`),
  };
  const gauge = new V8HeapGauge({ heapBytes: 100, totalBytes: Infinity }, users, () => {
    heap.garbage = 0;
    heap.nowMs += 200;
    heap.collectingMs += 200;
  });
  return { heap, gauge, crowding };
}

it('spends at most a tenth of a minute on collections, however often it refuses', () => {
  const { heap, gauge } = heapOf(90);
  for (; heap.nowMs < 60_000; heap.nowMs += 10) {
    expect(gauge.hasRoomFor(10)).toBe(false);
    expect(gauge.isTight()).toBe(true);
    expect(gauge.isExhausted()).not.toBe(false);
  }
  expect(heap.collectingMs).toBeGreaterThan(3000);
  expect(heap.collectingMs).toBeLessThanOrEqual(6000);
});

it('aborts no statement for garbage that it may not collect yet', () => {
  const { heap, gauge } = heapOf(70);
  for (; heap.collectingMs < 1200; heap.nowMs += 10) expect(gauge.hasRoomFor(30)).toBe(false);
  Object.assign(heap, { live: 20, garbage: 70 });
  heap.nowMs += 1000;
  expect(gauge.isExhausted()).toBeUndefined();
  heap.nowMs += 9000;
  expect(gauge.isExhausted()).toBe(false);
  expect(gauge.hasRoomFor(50)).toBe(true);
});

it('lets urgent work run on a heap on which other work waits', () => {
  const { heap, gauge } = heapOf(70);
  gauge.hasRoomFor(30);
  heap.garbage = 20;
  expect([gauge.isExhausted(), gauge.isExhausted(true)]).toEqual([undefined, false]);
  heap.garbage = 25;
  expect(gauge.isExhausted(true)).toBeUndefined();
});

it('waits for V8 to collect a crowded heap, and forces a collection only after half a second', () => {
  const { heap, gauge } = heapOf(70);
  heap.garbage = 20;
  expect([gauge.isExhausted(), gauge.hasRoomFor(1), gauge.isTight()]).toEqual([
    undefined,
    true,
    true,
  ]);
  heap.nowMs += 499;
  expect([gauge.isExhausted(), heap.collectingMs]).toEqual([undefined, 0]);
  heap.nowMs += 1;
  expect([gauge.isExhausted(), heap.collectingMs]).toEqual([false, 200]);
});

it('rests after long collections, and keeps time for a heap that overflows', () => {
  const { heap, gauge } = heapOf(70);
  const fill = (garbage: number, afterMs: number) => {
    Object.assign(heap, { garbage, nowMs: heap.nowMs + afterMs });
    return gauge.isExhausted();
  };
  expect([fill(25, 1), fill(25, 1), fill(25, 1)]).toEqual([false, false, undefined]);
  for (let i = 0; i < 3; i++) expect(fill(25, 600)).toBe(false);
  expect([fill(20, 1), fill(20, 600), fill(25, 0)]).toEqual([undefined, undefined, false]);
});

it('reports a crowded heap until it has had room for a while', () => {
  const { heap, gauge, crowding } = heapOf(50);
  for (const garbage of [0, 25, 0, 0, 0]) {
    Object.assign(heap, { garbage, nowMs: heap.nowMs + 6000 });
    gauge.isExhausted();
  }
  expect(crowding).toEqual(['true at 12000', 'false at 30000']);
});
