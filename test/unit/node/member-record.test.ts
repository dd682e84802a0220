import { expect, it } from 'vitest';
import type { MemberRecord } from '../../../src/app/node/member-record.ts';
import {
  mayPredateChecksums,
  openRecord,
  writeRecord,
} from '../../../src/app/node/member-record.ts';
import { SimDisk } from '../../../src/app/sim/disk.ts';
import { seededRandom } from '../../../src/app/sim/world.ts';

it('tells which directories may hold values of format 1', async () => {
  const disk = new SimDisk();
  expect(await mayPredateChecksums(disk, false)).toBe(false);
  expect(await mayPredateChecksums(disk, true)).toBe(true);
  const blank = await openRecord(disk, seededRandom(1), { hasLog: false, hasState: false });
  const mayWith = async (change: Partial<MemberRecord>): Promise<boolean> => {
    await writeRecord(disk, { ...blank, ...change });
    return mayPredateChecksums(disk, true);
  };
  expect(await mayWith({})).toBe(false);
  expect(await mayWith({ state: 'member', founders: { 1: blank.directory } })).toBe(false);
  expect(await mayWith({ state: 'member' })).toBe(true);
  expect(await mayWith({ state: 'rebuilding' })).toBe(true);
  const recoveryToken = '0123456789ab';
  expect(await mayWith({ state: 'member', founders: { 1: recoveryToken } })).toBe(true);
});
