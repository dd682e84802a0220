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

it('a disk and its copy do not see the later writes and faults of each other', async () => {
  const disk = new SimDisk();
  const file = await disk.create('file', 2);
  await file.writeDurably(0, Buffer.from('aa'));
  const [written, flipped, untouched] = [disk.copy(), disk.copy(), disk.copy()];
  await file.writeDurably(0, Buffer.from('b'));
  await (await written.open('file')).writeDurably(1, Buffer.from('c'));
  flipped.flipBit('file', 0, 2);
  const contents = [disk, written, flipped, untouched].map((each) => each.readAll('file'));
  expect((await Promise.all(contents)).map(String)).toEqual(['ba', 'ac', 'ea', 'aa']);
});
