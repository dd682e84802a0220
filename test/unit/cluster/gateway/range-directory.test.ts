/** Tests the gateway's range cache as it learns range descriptors one by one. */
import { expect, it } from 'vitest';
import { RangeDirectory } from '../../../../cluster/gateway/routing/range-directory.ts';
import type { RangeDescriptor } from '../../../../cluster/protocol/range-descriptor.ts';
import { firstReplicas } from '../../../../cluster/protocol/range-descriptor.ts';
import { nodeId, rangeId } from '../../../../base/ids.ts';
import { KEY_MAX, KEY_MIN, key } from '../../../../base/span.ts';

const NODES = [nodeId(1)];

function range(id: number, text: string, generation: number): RangeDescriptor {
  const span = { start: key(text.charAt(0)), end: key(text.charAt(1)) };
  return { rangeId: rangeId(id), generation, ...span, ...firstReplicas(NODES) };
}

it('guesses the adjacent range for a gap, and drops ranges that were merged away', () => {
  const directory = new RangeDirectory(NODES);
  const believed = (): string =>
    directory
      .covering({ start: KEY_MIN, end: KEY_MAX })
      .map(({ rangeId: id, generation }) => (generation === 0 ? `${id}?` : id))
      .join(' ');
  expect(directory.byId(1)?.generation).toBe(0);
  directory.learn([range(5, 'km', 3)]);
  expect(believed()).toBe('5? 5 5?');
  directory.learn([range(2, 'bd', 3), range(4, 'fh', 3)]);
  expect(believed()).toBe('2? 2 2? 4 4? 5 5?');
  expect(directory.guessesNextTo(range(4, 'fh', 3)).map(({ start }) => start)).toEqual(['d', 'h']);
  expect(directory.byId(4)?.start).toBe('f');
  directory.learn([range(2, 'bh', 5), range(4, 'fh', 4)]);
  expect(believed()).toBe('2? 2 2? 5 5?');
  expect([directory.byId(2)?.end, directory.byId(4)]).toEqual(['h', undefined]);
});
