/**
 * Generates docs/reference/limits.md and docs/internals/bounds.md from their templates. A placeholder such as `{size
 * copy-lines.ts RECORD_BYTES_MAX}` names a format, a source file, and an expression over that file's constants. A
 * paragraph such as `{memory-shares}` stands for a computed table.
 */
import fs from 'node:fs';
import path from 'node:path';
import { expect, it } from 'vitest';
import { reserveOf } from '../../../cluster/space/disk-shares.ts';
import { must } from '../../../base/assert.ts';
import type { MemoryShares } from '../../../src/app/node/memory-shares.ts';
import {
  callWorkersOf,
  sharesOf,
  txnMaxOf,
  txnMemoryOf,
} from '../../../src/app/node/memory-shares.ts';
import { expectPage, prose, table } from './page.ts';
import { evaluate } from './source-constants.ts';

const MIB = 2 ** 20;
const GIB = 2 ** 30;
const BUDGETS = [512 * MIB, 2 * GIB, 8 * GIB];
const DISKS = [64 * MIB, 256 * MIB, GIB, 4 * GIB, 1024 * GIB];

const count = (value: number): string => value.toLocaleString('en-US');

/** Formats a value in the largest unit that divides it. The last unit is the fallback. */
function inUnits(units: Readonly<Record<string, number>>): (value: number) => string {
  const entries = Object.entries(units);
  return (value) => {
    const [name, unit] = entries.find(([, each]) => value % each === 0) ?? must(entries.at(-1));
    return `${count(value / unit)} ${name}`;
  };
}

const size = inUnits({ TiB: 2 ** 40, GiB: GIB, MiB: MIB, KiB: 2 ** 10, bytes: 1 });

const FORMATS: Readonly<Record<string, (value: number) => string>> = {
  count,
  size,
  time: inUnits({ h: 3_600_000, min: 60_000, s: 1000, ms: 1 }),
  percent: (share) => `${count(share * 100)}%`,
};

const SHARES: Readonly<Record<keyof MemoryShares, readonly [use: string, atLimit: string]>> = {
  oldSpaceBytes: ["V8's old space", 'Statements fail with `53200` before it is full.'],
  statementsBytes: ['The SQL budget, part of the old space', 'See [SQL memory](#sql-memory).'],
  workMemBytes: [
    'Default of `work_mem`, for one operator',
    'The operator spills to scratch files.',
  ],
  semiSpaceBytes: [
    "One of the three parts of V8's young generation",
    'Live objects move to the old space.',
  ],
  memoryTableBytes: ['One of two memtables', 'A checkpoint writes it to LevelDB.'],
  headCacheBytes: ['Cache of rows for short scans', 'The least recently used rows are evicted.'],
  pageBytes: [
    'Cache of row pages and column vectors for long scans',
    'Pages keep only the columns that scans use. Scans read what still does not fit from LevelDB, which is slower.',
  ],
  blockCacheBytes: [
    "LevelDB's block cache, which also gets what capped shares leave",
    'The least recently used blocks are evicted.',
  ],
  writeBufferBytes: [
    "One of LevelDB's two write buffers",
    'It is written to a file, and the checkpoint waits.',
  ],
  raftTailsBytes: [
    'Recent Raft entries of all ranges',
    'Older entries are read from disk, or a snapshot is sent.',
  ],
  raftTailBytes: [
    'Recent Raft entries of one range',
    'Older entries are read from disk, or a snapshot is sent.',
  ],
  raftUncommittedBytes: [
    'Uncommitted Raft entries of one range',
    'The leader accepts no more, and requests wait.',
  ],
  peerQueuesBytes: [
    'Frames queued for slow peers',
    'Further frames are dropped, and their senders retry.',
  ],
  txnBytes: [
    'Uncommitted writes (about 7/8 at most), rows that are locked ahead, and the keys of large reads',
    'Transactions above 32 KiB spill to scratch files, and upserts lock row by row.',
  ],
};

function sharesTable(): string {
  const rows = (Object.keys(SHARES) as (keyof MemoryShares)[]).map((name) => {
    const [use, atLimit] = SHARES[name];
    return [`\`${name}\``, use, ...BUDGETS.map((budget) => size(sharesOf(budget)[name])), atLimit];
  });
  return table(['share', 'use', ...BUDGETS.map(size), 'at the limit'], rows);
}

function derivedTable(): string {
  const row = (what: string, valueOf: (budget: number) => string, atLimit: string): string[] => [
    what,
    ...BUDGETS.map(valueOf),
    atLimit,
  ];
  const workers = (budget: number): ReturnType<typeof callWorkersOf> =>
    callWorkersOf(budget, Infinity);
  return table(
    ['limit', ...BUDGETS.map(size), 'at the limit'],
    [
      row(
        'Writes that one transaction keeps in memory',
        (budget) => size(txnMemoryOf(sharesOf(budget))),
        'Further writes spill to a scratch file, and take about 4 bytes of memory per row.',
      ),
      row(
        'Writes of one transaction (default of `txn_max_bytes`)',
        (budget) => size(txnMaxOf(sharesOf(budget))),
        '`54000`',
      ),
      row(
        'Worker processes for function calls',
        (budget) => count(workers(budget).count),
        'Calls wait.',
      ),
      row('Heap of one worker process', (budget) => size(workers(budget).heapBytes), '`53200`'),
    ],
  );
}

function reserveTable(): string {
  const reserves = DISKS.map((sizeBytes) => reserveOf({ sizeBytes, freeBytes: sizeBytes }));
  return table(
    ['disk size', ...DISKS.map(size)],
    [['reserve', ...reserves.map((bytes) => `${Math.round(bytes / MIB)} MiB`)]],
  );
}

const TABLES: Readonly<Record<string, () => string>> = {
  '{memory-shares}': sharesTable,
  '{derived-from-memory}': derivedTable,
  '{disk-reserve}': reserveTable,
};

function render(block: string): string {
  const text =
    TABLES[block]?.() ??
    block.replaceAll(
      /\{(\w+)\s+(\S+)\s+([^}]+)\}/g,
      (_, format: string, file: string, expression: string) =>
        must(FORMATS[format], `unknown format "${format}"`)(evaluate(file, expression)),
    );
  expect(text, 'a placeholder is malformed').not.toMatch(/[{}]/);
  return /^[#|]|^```/.test(text) ? text : prose(text);
}

it.each([
  { name: 'limits', file: 'limits.md', title: 'Limits' },
  { name: 'bounds', file: '../internals/bounds.md', title: 'Internal bounds' },
])('the page $title is up to date', async ({ name, file, title }) => {
  const template = fs.readFileSync(path.join(import.meta.dirname, `${name}.template`), 'utf8');
  await expectPage(file, {
    title,
    source: `the constants that \`test/docs/generated/${name}.template\` names`,
    blocks: template.trim().split('\n\n').map(render),
  });
});

it('names the constant or file that is missing', () => {
  expect(() => evaluate('copy-lines.ts', 'GONE_MAX')).toThrow('has no top-level constant GONE_MAX');
  expect(() => evaluate('gone.ts', 'BYTES_MAX')).toThrow(
    'in gone.ts: no source file has this name',
  );
});
