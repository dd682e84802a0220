/** The gauge of a real process limits its forced collections. The heap and the clock are simulated. */
import { performance } from 'node:perf_hooks';
import v8 from 'node:v8';
import { expect, it, vi } from 'vitest';
import { V8HeapGauge } from '../../../base/env/node/heap/v8-heap-gauge.ts';

function heapOf(live: number) {
  const heap = { live, garbage: 0, nowMs: 0, collectingMs: 0 };
  const real = v8.getHeapStatistics();
  vi.spyOn(performance, 'now').mockImplementation(() => heap.nowMs);
  vi.spyOn(v8, 'getHeapStatistics').mockImplementation(() => ({
    ...real,
    used_heap_size: heap.live + heap.garbage,
  }));
  const gauge = new V8HeapGauge({ heapBytes: 100, totalBytes: Infinity }, undefined, () => {
    heap.garbage = 0;
    heap.nowMs += 200;
    heap.collectingMs += 200;
  });
  return { heap, gauge };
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
  while (heap.collectingMs < 1200) expect(gauge.hasRoomFor(30)).toBe(false);
  Object.assign(heap, { live: 20, garbage: 70 });
  expect(gauge.isExhausted()).toBeUndefined();
  heap.nowMs += 3000;
  expect(gauge.isExhausted()).toBe(false);
  expect(gauge.hasRoomFor(50)).toBe(true);
});
