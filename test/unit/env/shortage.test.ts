/** Tests which disk operations outlast a shortage, and how file descriptors are divided. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { DescriptorBudget } from '../../../base/env/node/descriptors.ts';
import { NodeDisk } from '../../../base/env/node/disk/node-disk.ts';
import { isShortage } from '../../../base/env/node/shortage.ts';

function failure(code: string, syscall: string): Error {
  return Object.assign(new Error(code), { code, syscall });
}

function newDisk(): NodeDisk {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-shortage-'));
  onTestFinished(() => {
    vi.restoreAllMocks();
    fs.rmSync(dir, { recursive: true });
  });
  return new NodeDisk(dir, { next: () => true, note: () => undefined });
}

it.each(['ENFILE', 'ENOMEM'])('opening and reading are repeated after %s', async (code) => {
  const disk = newDisk();
  vi.spyOn(fs.promises, 'open').mockRejectedValueOnce(failure(code, 'open'));
  await disk.replace('a', Buffer.from('text'));
  vi.spyOn(fs.promises, 'readFile').mockRejectedValueOnce(failure(code, 'read'));
  expect(String(await disk.readAll('a'))).toBe('text');
});

it('a failed sync is neither repeated nor taken for a shortage', async () => {
  const file = await newDisk().create('a', 1);
  const sync = vi.spyOn(fs, 'fdatasyncSync').mockImplementationOnce(() => {
    throw failure('ENOMEM', 'fdatasync');
  });
  await expect(file.sync()).rejects.toSatisfy((error) => !isShortage(error));
  expect(sync).toHaveBeenCalledOnce();
  await file.close();
});

it('clients leave descriptors to scratch files, and both leave a reserve', () => {
  const budget = new DescriptorBudget(1024);
  const takeAll = (use: 'client' | 'scratch'): number =>
    Array.from({ length: 1024 }).filter(() => budget.take(use)).length;
  expect([budget.sessionsMax, takeAll('client'), takeAll('scratch')]).toEqual([656, 700, 100]);
  budget.giveBack('client');
  expect([takeAll('scratch'), takeAll('client')]).toEqual([1, 0]);
});
