/** Tests scratch files on the real file system: reading data back, cleanup, and a full disk. */
import fs from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { NodeScratchFiles } from '../../../base/env/node/disk/scratch-files.ts';
import { collector } from '../../../base/env/node/heap/collector.ts';
import { LACKS } from '../../support/systems.ts';
import { until } from '../../support/process-cluster.ts';

describe('scratch files', () => {
  let directory = '';
  beforeEach(async () => {
    directory = await fs.mkdtemp(path.join(os.tmpdir(), 'quorate-scratch-'));
  });
  afterEach(() => fs.rm(directory, { recursive: true }));

  it('return what was appended, and leave no directory entry behind', async () => {
    const own = path.join(directory, 'scratch');
    await fs.mkdir(own);
    await fs.writeFile(path.join(own, '1'), 'left by an earlier process');
    const scratch = new NodeScratchFiles(own);
    const [one, other] = [scratch.open(), scratch.open()];
    for (let i = 0; i < 100; i++) {
      one.append(Buffer.from(`one ${i};`));
      other.append(Buffer.from('other'));
    }
    expect(Buffer.from(await one.read(0, 12)).toString()).toBe('one 0;one 1;');
    expect(Buffer.from(await other.read(495, 5)).toString()).toBe('other');
    if (!LACKS.immediateUnlink) expect(await fs.readdir(own)).toEqual([]);
    await expect(other.read(495, 6)).rejects.toMatchObject({ code: 'scratch_io' });
    one.close();
    one.close();
    other.close();
    await until('no entries', async () => (await fs.readdir(own)).length === 0);
  });

  it.runIf(process.platform === 'linux')('close a file that its owner has dropped', async () => {
    const isOpen = async (): Promise<boolean> => {
      const links = (await fs.readdir('/proc/self/fd')).map((fd) =>
        fs.readlink(`/proc/self/fd/${fd}`).catch(() => ''),
      );
      return (await Promise.all(links)).some((link) => link.startsWith(directory));
    };
    let droppedCount = 0;
    const scratch = new NodeScratchFiles(directory, { onDropped: () => droppedCount++ });
    await (async () => {
      const file = scratch.open();
      file.append(Buffer.alloc(100_000));
      await file.read(0, 1);
      expect(await isOpen()).toBe(true);
      await file.read(0, 1);
    })();
    await until('a closed file', async () => (collector()(), !(await isOpen())));
    expect(droppedCount).toBe(1);
  });

  it('keep a single small chunk in memory', async () => {
    const file = new NodeScratchFiles(directory, { isEnough: () => Promise.resolve(false) }).open();
    file.append(Buffer.from('little'));
    expect(Buffer.from(await file.read(1, 2)).toString()).toBe('it');
    await expect(file.read(1, 6)).rejects.toMatchObject({ code: 'scratch_io' });
    file.close();
  });

  it('apply backpressure to writers that outpace the disk', async () => {
    const scratch = new NodeScratchFiles(directory);
    const file = scratch.open();
    expect(scratch.whenWritten()).toBeUndefined();
    const block = Buffer.alloc(1 << 20, 7);
    for (let i = 0; i < 40; i++) file.append(block);
    expect(scratch.whenWritten()).toBeInstanceOf(Promise);
    await scratch.whenWritten();
    expect((await file.read(39 << 20, 1 << 20)).every((byte) => byte === 7)).toBe(true);
    expect(scratch.whenWritten()).toBeUndefined();
    file.close();
  });

  it("fail with scratch_full rather than use the database's free space", async () => {
    let hasRoom = true;
    const scratch = new NodeScratchFiles(directory, { isEnough: () => Promise.resolve(hasRoom) });
    const file = scratch.open();
    file.append(Buffer.from('fits'));
    await file.read(0, 4);
    hasRoom = false;
    for (let i = 0; i < 65; i++) file.append(Buffer.alloc(1 << 20));
    await expect(file.read(0, 4)).rejects.toMatchObject({ code: 'scratch_full' });
    expect(scratch.whenWritten()).toBeUndefined();
    file.close();
  });

  it('read a chunk synchronously, whether it is buffered, queued for writing or on disk', async () => {
    const file = new NodeScratchFiles(directory).open();
    const read = (offset: number): string =>
      Buffer.from(file.readSync(offset, 3).buffer).toString();
    file.append(Buffer.from('one'));
    expect(read(0)).toBe('one');
    file.append(Buffer.from('two'));
    expect([read(0), read(3)]).toEqual(['one', 'two']);
    await file.read(0, 6);
    expect([read(0), read(3)]).toEqual(['one', 'two']);
    file.close();
    expect(() => read(0)).toThrow('closed');
  });
});
