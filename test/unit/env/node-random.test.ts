import { expect, it } from 'vitest';
import { nodeRandom } from '../../../base/env/node/node-random.ts';

it('never hands out the same or erased random bytes, across refills of its pool', () => {
  const sizes = Array.from({ length: 500 }, (_, i) => 16 + (i % 60));
  const drawn = sizes.map((size) => Buffer.from(nodeRandom.bytes(size)));
  expect(drawn.map(({ length }) => length)).toEqual(sizes);
  const ends = drawn.flatMap((bytes) => [bytes.subarray(0, 8), bytes.subarray(-8)]);
  expect(new Set(ends.map((bytes) => bytes.toString('hex'))).size).toBe(ends.length);
});
