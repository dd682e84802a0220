import { expect, it } from 'vitest';
import { nodeOfProcess, processIdOf } from '../../../base/process-ids.ts';

it.each([0, 1, 127, 128, 129, 4095])(
  'a process id identifies node %d and fits in 31 bits',
  (nodeId) => {
    for (const serial of [0, 1, 2 ** 18 - 2, 2 ** 18 - 1, 2 ** 23 - 2, 2 ** 23 - 1, 2 ** 40]) {
      const processId = processIdOf(nodeId, serial);
      expect(nodeOfProcess(processId)).toBe(nodeId);
      expect(processId).toBeGreaterThan(0);
      expect(processId).toBeLessThan(2 ** 31);
    }
  },
);

it('nodes below 128 allocate the same process ids as older releases', () => {
  expect([processIdOf(1, 0), processIdOf(1, 1), processIdOf(127, 0)]).toEqual([129, 257, 255]);
});
