/** Tests commits that wait for free space on a small disk. */
import { expect, it } from 'vitest';
import { DiskMonitor } from '../../../../cluster/space/disk-monitor.ts';
import { nodeId } from '../../../../base/ids.ts';
import { SimClock, SimProcess, SimWorld } from '../../../../src/app/sim/world.ts';

const MIB = 2 ** 20;

it('fails a commit with disk_full if it waits too long for another that never ends', async () => {
  const world = new SimWorld(1);
  const self = nodeId(1);
  const { env } = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
  const disks = new DiskMonitor({
    env,
    self,
    transport: { register: () => undefined, cast: () => undefined, isUp: () => true },
    gossip: { isSparse: false, reportMs: 500, report: () => undefined, onReport: () => undefined },
    peers: () => [],
    space: () => ({ freeBytes: 90 * MIB, sizeBytes: 100 * MIB }),
    unflushedBytes: () => 0,
    isFreeing: () => false,
    voterSets: () => [[self]],
    onFull: () => undefined,
  });
  disks.start();
  const admit = (): Promise<unknown> =>
    disks.admit([self], 10 * MIB, { checkLive: () => undefined });
  void admit();
  let refusal: unknown;
  admit().catch((error: unknown) => (refusal = error));
  await world.run(30_000);
  expect(refusal).toBeUndefined();
  await world.run(40_000);
  expect(refusal).toMatchObject({ code: 'disk_full' });
});
