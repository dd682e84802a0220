/** Tests how a node's memory budget is divided into limits, and that the limits reach their components. */
import { execFileSync } from 'node:child_process';
import process from 'node:process';
import { describe, expect, it } from 'vitest';
import {
  DEFAULT_MEMORY_BYTES,
  MIN_MEMORY_BYTES,
  formatSize,
  heapBytesOf,
  heapFlags,
  parseSize,
  sharesOf,
  sumOf,
} from '../../../src/app/node/memory-shares.ts';
import { limitsOf, withDefaults } from '../../../src/app/node/session-defaults.ts';
import type { MemoryShares } from '../../../src/app/node/memory-shares.ts';
import type {
  Applicant,
  Session,
  SessionFactory,
  SessionOptions,
} from '../../../sql/session/session-api.ts';
import { Settings } from '../../../sql/session/settings/settings.ts';

const MIB = 2 ** 20;
const BUDGETS_MIB = [512, 600, 777, 1024, 2048, 4096, 6000, 8192, 16_384, 65_536];

function inMib(shares: MemoryShares): Record<string, number> {
  return Object.fromEntries(Object.entries(shares).map(([name, bytes]) => [name, bytes / MIB]));
}

describe('the shares of a memory budget', () => {
  it('for the default budget', () => {
    expect(inMib(sharesOf(DEFAULT_MEMORY_BYTES))).toEqual({
      oldSpaceBytes: 864,
      semiSpaceBytes: 32,
      memoryTableBytes: 128,
      blockCacheBytes: 64,
      writeBufferBytes: 16,
      raftTailBytes: 32,
      raftTailsBytes: 64,
      raftUncommittedBytes: 64,
      peerQueuesBytes: 96,
      txnBytes: 256,
      workMemBytes: 64,
      statementsBytes: 432,
      headCacheBytes: 32,
      pageBytes: 192,
    });
  });

  it('for the minimum budget', () => {
    expect(inMib(sharesOf(MIN_MEMORY_BYTES))).toEqual({
      oldSpaceBytes: 195,
      semiSpaceBytes: 4,
      memoryTableBytes: 28,
      blockCacheBytes: 8,
      writeBufferBytes: 9,
      raftTailBytes: 7,
      raftTailsBytes: 14,
      raftUncommittedBytes: 14,
      peerQueuesBytes: 21,
      txnBytes: 57,
      workMemBytes: 14,
      statementsBytes: 97,
      headCacheBytes: 7,
      pageBytes: 37,
    });
  });

  it.each(BUDGETS_MIB)('add up to at most %i MiB', (mib) => {
    const shares = sharesOf(mib * MIB);
    expect(sumOf(shares)).toBeLessThanOrEqual(mib * MIB);
    for (const bytes of Object.values(shares)) {
      expect(bytes).toBeGreaterThanOrEqual(MIB);
      expect(bytes % MIB).toBe(0);
    }
  });

  it('grow with the budget up to their caps, and the block cache gets the remainder', () => {
    const all = BUDGETS_MIB.map((mib) => sharesOf(mib * MIB));
    for (const [i, shares] of all.entries()) {
      const before = all[i - 1];
      for (const [name, bytes] of Object.entries(shares)) {
        expect(bytes, name).toBeGreaterThanOrEqual(before?.[name as keyof MemoryShares] ?? 0);
      }
    }
    const large = sharesOf(8192 * MIB);
    expect(large.txnBytes).toBe(512 * MIB);
    expect(large.semiSpaceBytes).toBe(32 * MIB);
    expect(large.blockCacheBytes).toBeGreaterThan(1024 * MIB);
    // The engine takes the cache size as a 32-bit number, so it is capped.
    expect(sharesOf(2 ** 40).blockCacheBytes).toBe(4095 * MIB);
  });

  it.each([MIN_MEMORY_BYTES - 1, 0, -1, Number.NaN, Infinity])(
    'cannot be computed for an invalid budget of %d',
    (bytes) => {
      expect(() => sharesOf(bytes)).toThrow('at least 512MiB');
    },
  );

  it('for the heap are passed as V8 flags', () => {
    const flags = ['--max-old-space-size=864', '--max-semi-space-size=32'];
    expect(heapFlags(DEFAULT_MEMORY_BYTES)).toEqual(flags);
    expect(heapFlags(undefined)).toEqual(flags.slice(1));
    // V8 rounds the semi-space size up to a power of two, so a size just above 8 MiB would become 16 MiB.
    expect(heapFlags(768 * MIB)[1]).toBe('--max-semi-space-size=8');
  });

  it('match the heap limit that V8 reports', () => {
    const budget = 512 * MIB;
    const print = 'process.stdout.write(String(v8.getHeapStatistics().heap_size_limit))';
    const output = execFileSync(process.execPath, [...heapFlags(budget), '-e', print]);
    expect(Number(output)).toBe(heapBytesOf(sharesOf(budget)));
  });
});

describe('sizes', () => {
  it.each([
    ['512MiB', 512 * MIB],
    ['1GiB', 1024 * MIB],
    ['1.5gib', 1536 * MIB],
  ])('%s', (text, bytes) => expect(parseSize(text)).toBe(bytes));

  it.each(['512', '512MB', 'GiB', '-1GiB', '1e3MiB', '', '1 GiB of it'])('reject "%s"', (text) =>
    expect(parseSize(text)).toBeUndefined(),
  );

  it('are formatted in readable units', () => {
    expect([2048, 1536, 256].map((mib) => formatSize(mib * MIB))).toEqual([
      '2GiB',
      '1536MiB',
      '256MiB',
    ]);
  });
});

describe('session memory limits', () => {
  /** Returns the settings that a new session would get with this memory budget and these startup parameters. */
  async function settingsWith(
    budget: number,
    parameters: readonly (readonly [string, string])[],
  ): Promise<Settings> {
    const settings = new Settings('u');
    const sessions: SessionFactory = {
      confirmRoles: () => Promise.resolve(),
      applicant: () => ({}) as Applicant,
      open: (options: SessionOptions): Promise<Session> => {
        settings.setDefaults(options.parameters, options.defaults);
        return Promise.resolve(undefined as unknown as Session);
      },
    };
    await withDefaults(sessions, limitsOf(sharesOf(budget))).open({
      user: 'u',
      database: 'd',
      processId: 1,
      onFatal: () => undefined,
      parameters: new Map(parameters),
    });
    return settings;
  }

  it('equal the default settings with the default budget', async () => {
    const settings = await settingsWith(DEFAULT_MEMORY_BYTES, []);
    const usual = new Settings('u');
    for (const name of ['work_mem', 'txn_max_bytes']) {
      expect(settings.show(name)).toBe(usual.show(name));
    }
  });

  it('are derived from the budget, unless the client sets them', async () => {
    const settings = await settingsWith(1024 * MIB, [['work_mem', '1MB']]);
    expect(settings.show('work_mem')).toBe('1MB');
    expect(settings.show('txn_max_bytes')).toBe('1968MB');
    settings.set('txn_max_bytes', '1GB', false);
    settings.set('txn_max_bytes', undefined, false);
    expect(settings.show('txn_max_bytes')).toBe('1968MB');
  });
});
