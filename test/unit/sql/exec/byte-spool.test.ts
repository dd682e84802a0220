/** Tests that a spool returns every block when its disk fills up. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { NodeScratchFiles } from '../../../../base/env/node/disk/scratch-files.ts';
import { ByteSpool, type SpooledBlock } from '../../../../sql/exec/spill/byte-spool.ts';

it('keeps the written blocks and the refused one', async () => {
  const directory = mkdtempSync(path.join(tmpdir(), 'spool-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  let checks = 0;
  const spool = new ByteSpool(
    new NodeScratchFiles(directory, { isEnough: () => Promise.resolve(checks++ === 0) }),
    undefined,
  );
  // The last block is large enough to cause a second check of the free space.
  const added = [200_000, 200_000, 100, 64 << 20].map((length, i) => Buffer.alloc(length, i));
  const blocks: SpooledBlock[] = [];
  for (const bytes of added) {
    expect(spool.isFull).toBe(false);
    blocks.push(await spool.add(bytes));
  }
  expect(spool.isFull).toBe(true);
  for (const [i, block] of blocks.entries())
    expect(added[i]?.equals(await spool.read(block))).toBe(true);
  spool.close();
});
