/** Tests which contents a simulated disk can have after a crash. */
import { expect, it } from 'vitest';
import { SimDisk } from '../../../src/app/sim/disk.ts';
import { seededRandom } from '../../../src/app/sim/world.ts';

it('after a crash, an unsynced write never overwrites a later synced one', async () => {
  const left = new Set<string>();
  for (let seed = 1; seed <= 200; seed++) {
    const disk = new SimDisk();
    const file = await disk.create('file', 4);
    await file.writeDurably(0, Buffer.from('....'));
    disk.beforeSync = () => new Promise(() => undefined);
    void file.writeDurably(1, Buffer.from('aa'));
    disk.beforeSync = () => Promise.resolve();
    await file.writeDurably(2, Buffer.from('bb'));
    disk.crash(seededRandom(seed), 1);
    left.add(String(await disk.readAll('file')));
  }
  expect([...left].sort()).toEqual(['..bb', '.abb']);
});
