/** Caches count against the SQL budget, and their eviction changes no result. */
import v8 from 'node:v8';
import { expect, it, onTestFinished, vi } from 'vitest';
import { must } from '../../../../base/assert.ts';
import { CacheMemory } from '../../../../base/cache/cache-memory.ts';
import { CachePool } from '../../../../base/cache/cache-pool.ts';
import { SizedCache } from '../../../../base/cache/sized-cache.ts';
import { V8HeapGauge } from '../../../../base/env/node/heap/v8-heap-gauge.ts';
import { installHeapGauge } from '../../../../base/heap-gauge.ts';
import type { TableDescriptor } from '../../../../sql/catalog/descriptors.ts';
import { CatalogCache } from '../../../../sql/catalog/store/catalog-cache.ts';
import { StatisticsCache } from '../../../../sql/catalog/store/statistics-cache.ts';
import { NodeMemory } from '../../../../sql/exec/node-memory.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { MemoryScratch } from '../../../../src/app/sim/memory-scratch.ts';
import {
  VirtualTime,
  linesOf,
  makeHarness,
  sessionWith,
  virtualEnv,
} from '../../../support/sql-harness.ts';

const MIB = 1 << 20;

function open(memory: NodeMemory, scratch = new MemoryScratch()): Promise<Session> {
  return sessionWith(virtualEnv(new VirtualTime()), { memory, scratch });
}

it('evicts entries that were not used before those that were', () => {
  const cache = new SizedCache<number>(Infinity, new CachePool(10_000));
  for (let i = 0; i < 20; i++) {
    cache.set(String(i), i, 1000);
    expect(cache.get('0')).toBe(0);
  }
  expect([cache.get('1'), cache.get('19')]).toEqual([undefined, 19]);
});

it('serves more tables than it can cache, and gives the whole budget to a statement', async () => {
  const memory = new NodeMemory(MIB);
  const session = await open(memory);
  for (let i = 0; i < 80; i++) await linesOf(session, `CREATE TABLE t${i} AS SELECT ${i} AS n`);
  for (let i = 0; i < 80; i++) expect(await linesOf(session, `TABLE t${i}`)).toEqual([`${i}`]);
  expect(await linesOf(session, "SELECT count(*) FROM pg_class WHERE relname ~ '^t\\d'")).toEqual([
    '80',
  ]);
  expect(memory.caches.descriptors.bytes).toBeGreaterThan(MIB / 16);
  expect(memory.caches.descriptors.bytes).toBeLessThanOrEqual(MIB / 4);
  expect(memory.caches.catalogs.bytes).toBeGreaterThan(MIB / 16);
  expect(memory.take(MIB - memory.usageBytes)).toBe(true);
  expect(memory.cacheBytes).toBe(0);
});

it('evicts caches before it reports a full heap', () => {
  const caches = new CacheMemory();
  new SizedCache(1, caches.statements).set('a', 1, 50 * MIB);
  const real = v8.getHeapStatistics();
  vi.spyOn(v8, 'getHeapStatistics').mockImplementation(() => ({
    ...real,
    used_heap_size: 40 * MIB + caches.bytes,
  }));
  const gauge = new V8HeapGauge(
    { heapBytes: 100 * MIB, totalBytes: Infinity },
    { caches, onCrowding: () => undefined },
  );
  expect(gauge.hasRoomFor(MIB)).toBe(true);
  expect(caches.bytes).toBe(0);
});

it.each([
  [50, false],
  [75, true],
])(
  'a sort within its budget spills only if the heap is tight: %i %% full',
  async (percent, spills) => {
    const scratch = new MemoryScratch();
    const opened = vi.spyOn(scratch, 'open');
    const session = await open(new NodeMemory(100 * MIB), scratch);
    const statistics = { ...v8.getHeapStatistics(), used_heap_size: percent * MIB };
    const heap = vi.spyOn(v8, 'getHeapStatistics').mockReturnValue(statistics);
    installHeapGauge(new V8HeapGauge({ heapBytes: 100 * MIB, totalBytes: Infinity }));
    onTestFinished(() => {
      installHeapGauge(undefined);
      heap.mockRestore();
    });
    const sorted =
      "SELECT g, repeat('x', 1000) || g AS v FROM generate_series(1, 6000) g ORDER BY v OFFSET 5999";
    expect(await linesOf(session, `SELECT g FROM (${sorted}) s`)).toEqual(['999']);
    expect(opened.mock.calls.length > 0).toBe(spills);
  },
);

it('releases the caches of a dropped database', async () => {
  const node = makeHarness();
  const { caches } = node.factory.memory;
  const admin = await node.open();
  await linesOf(admin, 'CREATE DATABASE d');
  const session = await node.open(new Map(), 'd');
  await linesOf(session, 'CREATE TABLE t (a int)');
  await linesOf(session, 'TABLE t; TABLE pg_tables');
  session.close();
  const before = caches.bytes;
  await linesOf(admin, 'DROP DATABASE d');
  expect(caches.catalogs.bytes).toBe(0);
  expect(caches.bytes).toBeLessThan(before / 4);
});

it('does not revive a plan whose table was shadowed while it was evicted', async () => {
  const memory = new NodeMemory();
  const session = await open(memory);
  await linesOf(
    session,
    'CREATE SCHEMA s; SET search_path = s, public; CREATE TABLE public.t AS SELECT 1 AS n',
  );
  memory.caches.shrinkTo(0);
  expect(await linesOf(session, 'TABLE t')).toEqual(['1']);
  memory.caches.descriptors.shrinkTo(0);
  await linesOf(session, 'CREATE TABLE s.t AS SELECT 2 AS n');
  await linesOf(session, 'TABLE public.t');
  expect(await linesOf(session, 'TABLE t')).toEqual(['2']);
});

it('lets the INSERT privilege cover an identity sequence whose table is evicted', async () => {
  const memory = new NodeMemory();
  Object.defineProperty(memory.caches.descriptors, 'bytesMax', { value: 1 });
  const session = await open(memory);
  await linesOf(
    session,
    'CREATE TABLE t (id int GENERATED ALWAYS AS IDENTITY); CREATE ROLE r; GRANT ALL ON t TO r',
  );
  await linesOf(session, 'SET ROLE r');
  expect(await linesOf(session, 'INSERT INTO t DEFAULT VALUES RETURNING id')).toEqual(['1']);
});

it('keeps the row count of evicted statistics, and reloads them only for the planner', () => {
  const pool = new CachePool();
  const cache = new StatisticsCache(pool);
  const table = { id: 1 } as TableDescriptor;
  cache.put(1, {
    afterCount: 0,
    statistics: { rows: 7, columns: { 1: { nullFraction: 0, distinct: 7 } } },
  });
  pool.shrinkTo(0);
  expect(cache.of(table)).toEqual({ rows: 7, columns: {} });
  expect(cache.needsReload(1)).toBe(false);
  cache.forPlanning(table);
  expect(cache.needsReload(1)).toBe(true);
});

it('closes the scratch files of a query that fails before its first row', async () => {
  const scratch = new MemoryScratch();
  const session = await open(new NodeMemory(), scratch);
  const opened = vi.spyOn(scratch, 'open');
  const sql = `SET work_mem = '64kB';
    SELECT repeat('x', 200), 1 / (30000 - i) FROM generate_series(1, 30000) i ORDER BY 2, 1`;
  await expect(linesOf(session, sql)).rejects.toThrow('division by zero');
  expect(opened).toHaveBeenCalled();
  expect(scratch.openCount).toBe(0);
});

it("keeps the tables of etcd's keys while the budget is full", async () => {
  const node = makeHarness();
  const session = await node.open();
  await linesOf(session, 'CREATE EXTENSION coord');
  const { caches } = node.factory.memory;
  const catalog = node.factory.keyCatalog('quorate');
  const { signal } = new AbortController();
  const { cache, tables } = await catalog.load(signal);
  caches.shrinkTo(0);
  expect((await catalog.load(signal)).tables === tables).toBe(true);

  Object.defineProperty(caches.descriptors, 'bytesMax', { value: 1 });
  cache.clear();
  const reloaded = await catalog.load(signal);
  expect(catalog.isCurrent(reloaded)).toBe(true);
  await linesOf(session, 'DROP EXTENSION coord');
  await expect(async () => catalog.load(signal)).rejects.toThrow('is not installed');
});

it('ignores a slow read of a descriptor whose newer version was evicted', async () => {
  const node = makeHarness();
  const session = await node.open();
  const announce = vi.spyOn(CatalogCache.prototype, 'announce');
  await linesOf(session, 'CREATE DOMAIN d AS int');
  const [old] = must(announce.mock.calls.find(([{ name }]) => name === 'd'));
  const cache = announce.mock.contexts[0] as CatalogCache;
  await linesOf(session, 'ALTER DOMAIN d ADD CHECK (VALUE > 0)');
  cache.memory.shrinkTo(0);
  cache.put(old);
  await expect(linesOf(session, 'SELECT 0::d')).rejects.toThrow('violates check constraint');
});

it('runs a routine whose bindings need more descriptors than the cache holds', async () => {
  const node = makeHarness({ isAsync: true });
  Object.defineProperty(node.factory.memory.caches.descriptors, 'bytesMax', { value: 1 });
  const session = await node.open();
  await linesOf(
    session,
    `CREATE DOMAIN a AS int; CREATE DOMAIN b AS int;
    CREATE FUNCTION f(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN n::a + n::b; END'`,
  );
  expect(await linesOf(session, 'SELECT f(1)')).toEqual(['2']);
  const strict = `DO '#print_strict_params on
    DECLARE n int := 1; BEGIN SELECT 1 INTO STRICT n WHERE n::a > n::b; END'`;
  await expect(linesOf(session, strict)).rejects.toMatchObject({ detail: "parameters: n = '1'" });
});
