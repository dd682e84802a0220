import { expect, test } from 'vitest';
import type { Entry } from '../../../../cluster/raft/messages.ts';
import { ApplyQueue } from '../../../../cluster/store/apply-queue.ts';

function entries(first: number, count: number): Entry[] {
  const data = new Uint8Array(0);
  return Array.from({ length: count }, (_, at) => ({ index: first + at, term: 1, data }));
}

test('a queue that is never empty returns each entry once, in order', () => {
  const queue = new ApplyQueue();
  const taken: (number | undefined)[] = [];
  queue.add(entries(1, 5));
  for (let first = 6; first < 25_000; first += 100) {
    queue.add(entries(first, 100));
    for (let count = 0; count < 100; count++) taken.push(queue.take()?.index);
  }
  expect(taken).toEqual(entries(1, 25_000).map(({ index }) => index));
});
