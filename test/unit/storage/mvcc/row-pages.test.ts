/** Tests the cache of row pages: what it keeps from a scan, when it evicts, and its size limit. */
import { describe, expect, it } from 'vitest';
import { packRows, unpacked } from '../../../../base/packed-rows.ts';
import { indexPrefix, tableSpan } from '../../../../base/kv/keyspace.ts';
import { type Key, type Span, prefixSpan } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { MemEngine } from '../../../../storage/engine/mem-engine.ts';
import { ExtentEngine } from '../../../../storage/mvcc/extents/extent-engine.ts';
import { Slots } from '../../../../base/slots.ts';
import { bulkSizes } from '../../../../base/bulk-sizes.ts';
import type { MvccScanResult } from '../../../../storage/mvcc/mvcc-types.ts';
import type { Mvcc } from '../../../../storage/mvcc/mvcc.ts';
import { scanPacked } from '../../../../storage/mvcc/scan/packed-scan.ts';
import { DeadSpans } from '../../../../storage/mvcc/cache/dead-spans.ts';
import { RowPages } from '../../../../storage/mvcc/cache/row-pages.ts';

const ts = (value: number): Timestamp => value as Timestamp;
const key = (i: number): Key => `k${String(i).padStart(4, '0')}` as Key;
const span = (from: number, to: number): Span => ({ start: key(from), end: key(to) });
const rowsOf = (from: number, to: number): ReturnType<typeof packRows> =>
  packRows(
    Array.from({ length: to - from }, (_, i) => ({ key: key(from + i), value: Buffer.alloc(90) })),
  );

describe('row pages', () => {
  it('stay within their byte limit, and keep a stable part of a table that does not fit', () => {
    const pages = new RowPages({ pageBytes: 20_000, pageRows: 10 });
    const isKept = (at: number): boolean => pages.from(key(at))?.start === key(at);
    const scan = (from: number, to: number): number => {
      let found = 0;
      for (let at = from; at < to; at += 10) {
        if (isKept(at)) found++;
        else pages.add(span(at, at + 10), rowsOf(at, at + 10), ts(1));
        expect(pages.bytes).toBeLessThanOrEqual(20_000);
      }
      return found;
    };
    expect(scan(0, 250)).toBe(0);
    const room = pages.count;
    expect(room).toBeGreaterThan(8);
    // The cache is scan-resistant. With LRU eviction, a repeated scan of a larger table would get no hits.
    for (let i = 0; i < 3; i++) expect(scan(0, 250)).toBe(room);
    // Pages that are no longer read are eventually evicted in favor of those being read.
    for (let i = 0; i < 8; i++) scan(1000, 1080);
    expect(scan(1000, 1080)).toBe(8);
  });

  it('never cover two indexes, even while those are empty', () => {
    const pages = new RowPages({ pageBytes: 10_000, pageRows: 10 });
    const [first, second] = [prefixSpan(indexPrefix(200, 1)), prefixSpan(indexPrefix(200, 2))];
    expect(pages.add({ start: first.start, end: second.end }, packRows([]), ts(1))).toBeUndefined();
    expect(pages.add(tableSpan(200), packRows([]), ts(1))).toBeUndefined();
    const middle = `${first.start}m` as Key;
    for (const each of [{ ...first, end: middle }, { ...first, start: middle }, second])
      pages.add(each, packRows([]), ts(1));
    expect([pages.count, pages.from(first.start)?.end]).toEqual([2, first.end]);
  });

  it('charge attached data to the remaining budget, and drop it with their rows', () => {
    const pages = new RowPages({ pageBytes: 10_000, pageRows: 10 });
    pages.add(span(0, 10), rowsOf(0, 10), ts(1));
    const [page, bytes] = [pages.from(key(0))!, pages.bytes];
    const annex = page.annex!;
    expect([annex.resize(5000), pages.bytes]).toEqual([true, bytes + 5000]);
    expect([annex.resize(9000), pages.bytes]).toEqual([false, bytes + 5000]);
    pages.renew(page, rowsOf(0, 10));
    expect([annex.resize(1), pages.bytes]).toEqual([false, bytes]);
    const renewed = page.annex!;
    expect(renewed.resize(100)).toBe(true);
    pages.removeSpan(span(0, 10));
    expect([renewed.resize(200), pages.bytes]).toEqual([false, 0]);
  });

  it('are dropped after more changes than they have rows, or when they grow too large', () => {
    const pages = new RowPages({ pageBytes: 1 << 20, pageRows: 10 });
    pages.add(span(0, 500), rowsOf(0, 10), ts(1));
    const change = (i: number): void => pages.note([{ key: key(i), value: null }], ts(2 + i));
    for (let i = 0; i < 100; i++) change(i);
    expect(pages.count).toBe(1);
    change(100);
    expect(pages.count).toBe(0);
    pages.add(span(0, 500), rowsOf(0, 10), ts(200));
    const page = pages.from(key(0));
    if (page !== undefined) pages.renew(page, rowsOf(0, 21));
    expect(pages.count).toBe(0);
    expect(pages.bytes).toBe(0);
  });

  it('are not built from rows that were read before their span was replaced', async () => {
    const pages = new RowPages({ pageBytes: 1 << 20, pageRows: 10 });
    let answer: (result: MvccScanResult) => void = () => undefined;
    const versions: Parameters<typeof scanPacked>[0]['versions'] = {
      scan: () => new Promise((resolve) => (answer = resolve)),
      get: () => undefined,
      newerInMemory: () => false,
      windowFloor: () => ts(0),
      highestTs: () => ts(0),
    } satisfies Partial<Mvcc>;
    const deadSpans = new DeadSpans({ tables: () => [], floor: versions.windowFloor });
    const layers = {
      tables: [],
      engine: new ExtentEngine(new MemEngine(), {
        blockBytes: bulkSizes.blockBytes.usual,
        extentBytesMin: bulkSizes.extentBytesMin.usual,
      }),
      pageRows: 10,
      slots: new Slots(1),
    };
    const row = { key: key(1), value: Buffer.from('old') };
    const read = async (replace: boolean): Promise<number> => {
      const scan = scanPacked({ versions, pages, deadSpans, layers }, span(0, 10), ts(5), 1000);
      if (replace) pages.removeSpan(span(0, 5));
      answer({ rows: [row] });
      const { parts } = await scan;
      expect(parts.flatMap(unpacked).map((each) => each.key)).toEqual([key(1)]);
      return pages.count;
    };
    expect(await read(true)).toBe(0);
    expect(await read(false)).toBe(1);
  });
});
