/** Tests what `quorate upgrade status` concludes from the nodes' statuses. */
import { expect, it } from 'vitest';
import type { NodeStatus } from '../../../src/app/admin/status.ts';
import { upgradeProgressOf } from '../../../src/app/admin/upgrade-progress.ts';

const OLD = { version: 5, clusterVersion: 5, storedFormat: 5, autoFinalize: true };
const NEW = { version: 6, clusterVersion: 5, storedFormat: 5, autoFinalize: true };
const PREPARED = { ...NEW, storedFormat: 6 };
const FINAL = { ...PREPARED, clusterVersion: 6 };

it.each([
  ['before the upgrade', [OLD, OLD], 'finalized', [null, null]],
  ['beside an old node', [NEW, OLD], 'mixed', [5, null]],
  [
    'beside a refused node of version 4',
    [NEW, { ...OLD, version: 4, clusterVersion: 4 }],
    'mixed',
    [5, null],
  ],
  ['with a hold', [NEW, { ...NEW, autoFinalize: false }], 'held', [5, 5]],
  ['with a member that is down', [NEW], 'pending', [5, null]],
  ['with a prepared node', [NEW, PREPARED], 'pending', [5, null]],
  ['while a node has not heard of the finalization', [FINAL, NEW], 'finalized', [null, null]],
])('%s', (_, reports: readonly Partial<NodeStatus>[], phase, returns) => {
  const progress = upgradeProgressOf(
    reports.map((report, i) => {
      const peers = [{ nodeId: 2 - i, host: 'h', isUp: true }];
      return { address: 'h', status: { ...report, nodeId: i + 1, peers } as unknown as NodeStatus };
    }),
  );
  expect(progress?.phase).toBe(phase);
  expect(progress?.nodes.map(({ canReturnTo }) => canReturnTo)).toEqual(returns);
});
