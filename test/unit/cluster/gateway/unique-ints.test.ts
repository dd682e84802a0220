import { expect, it } from 'vitest';
import { nodeId } from '../../../../base/ids.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { TICKS_PER_MS } from '../../../../base/timestamp.ts';
import { UniqueInts } from '../../../../cluster/gateway/unique-ints.ts';

it('increases during a burst without reading the clock, and follows the clock afterwards', () => {
  const clock = { ms: 10, reads: 0 };
  const read = () => {
    clock.reads++;
    return (clock.ms * TICKS_PER_MS) as Timestamp;
  };
  const deferred: (() => void)[] = [];
  const ints = new UniqueInts(nodeId(3), { read }, { defer: (task) => void deferred.push(task) });
  const ids = Array.from({ length: 3000 }, () => ints.next());
  expect(ids.every((id, i) => id > (ids[i - 1] ?? 0n) && id % 4096n === 3n)).toBe(true);
  expect(clock.reads).toBeLessThan(100);
  clock.ms = 500;
  for (const task of deferred) task();
  expect(ints.next() >> 22n).toBe(500n);
});
