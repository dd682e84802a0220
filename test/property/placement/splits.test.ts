/** Tests where and when a range is split. */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { KeySamples } from '../../../cluster/placement/key-samples.ts';
import type { Contents, Traffic } from '../../../cluster/placement/split-choice.ts';
import { cutBefore, evenCuts } from '../../../cluster/placement/split-choice.ts';
import { SplitDecider } from '../../../cluster/placement/split-decider.ts';
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import { KEY_MAX, KEY_MIN, key } from '../../../base/span.ts';
import { ROW_END, indexPrefix } from '../../../base/kv/keyspace.ts';

const ALL = { start: KEY_MIN, end: KEY_MAX };
const LIMITS = { rangeBytes: 1000, busyRequests: 1000 };

const row = (n: number, table = 7): Key =>
  key(indexPrefix(table, 1) + String(n).padStart(6, '0') + ROW_END);
const numberOf = (cut: Key): number => Number(cut.slice(-6));
const scattered = (i: number): number => (i * 7919) % 1000;

/** Returns the contents of a range with `rows` rows of one byte each. */
function contentsOf(rows: number, isShared = false): Contents {
  const cuts = Array.from({ length: rows }, (_, n) => ({
    at: must(cutBefore(row(n), ALL)),
    bytesBefore: n,
  }));
  return { bytes: rows, cuts, isShared };
}

function commitsOf(keysOf: (i: number) => Key[], from = 0): Traffic {
  const samples = new KeySamples();
  for (let i = from; i < from + 10_000; i++) if (samples.isDue()) samples.note(keysOf(i));
  return { reads: { count: 0, touches: [] }, commits: samples.take() };
}

/** Returns a `SplitDecider` that has seen `periods` periods of heavy traffic. */
function watched(periods: number, keysOf: (i: number) => Key[]): SplitDecider {
  const watch = new SplitDecider(ALL, LIMITS);
  for (let i = 0; i < periods; i++) watch.noteTraffic(commitsOf(keysOf, i * 10_000), 2000, 0);
  return watch;
}

describe('a large range', () => {
  it('is split into even parts below the size limit', () => {
    const property = fc.property(fc.integer({ min: 1001, max: 6000 }), (rows) => {
      const ends = [...evenCuts(contentsOf(rows), 1000).map(numberOf), rows];
      const sizes = ends.map((end, i) => end - (ends[i - 1] ?? 0));
      expect(Math.max(...sizes)).toBeLessThanOrEqual(751);
      expect(Math.max(...sizes) - Math.min(...sizes)).toBeLessThanOrEqual(1);
    });
    fc.assert(property, { seed: 27, numRuns: 10 });
    expect(evenCuts(contentsOf(1000), 1000)).toEqual([]);
  });

  it('is split only at table row boundaries', () => {
    expect(cutBefore(row(5), ALL)).toBe(row(5).slice(0, -1));
    expect(cutBefore(key(`\x02name${ROW_END}`), ALL)).toBeUndefined();
    expect(cutBefore(row(5), { start: key(row(5).slice(0, -1)), end: KEY_MAX })).toBeUndefined();
  });

  it('is not split if that would cause two-phase commits, up to eight times the size limit', () => {
    const watch = watched(1, (i) => [row(scattered(i)), row(1, 8)]);
    watch.noteContents(contentsOf(7000));
    expect(watch.cutsBySize()).toEqual([]);
    expect(watch.whyNotSplit).toContain('two-phase');
    watch.noteContents(contentsOf(8001));
    expect(watch.cutsBySize()).toHaveLength(10);
  });

  it('is measured again after enough writes, even if compression hides its size', () => {
    const watch = new SplitDecider(ALL, LIMITS);
    const wanted = [600, 50, 400, 500].map((bytes) => watch.wantsContents(bytes));
    expect(wanted).toEqual([false, false, false, true]);
  });

  it('is not scanned while it has several tables and cannot be oversized', () => {
    const watch = new SplitDecider(ALL, LIMITS);
    expect([watch.wantsContents(7500), watch.mayBeOversized]).toEqual([true, false]);
    watch.noteShared();
    expect(watch.cutsBySize()).toEqual([]);
    expect(watch.whyNotSplit).toContain('several tables');
    // Compression halves the estimate, and further writes raise it again.
    expect([watch.wantsContents(3750), watch.wantsContents(4300)]).toEqual([false, true]);
    expect(watch.mayBeOversized).toBe(true);
  });

  it('is kept whole even without traffic if it contains several tables', () => {
    const watch = new SplitDecider(ALL, LIMITS);
    watch.noteContents(contentsOf(1200));
    expect(watch.cutsBySize().map(numberOf)).toEqual([600]);
    watch.noteContents(contentsOf(8000, true));
    expect(watch.cutsBySize()).toEqual([]);
    watch.noteContents(contentsOf(8001, true));
    expect(watch.cutsBySize()).toHaveLength(10);
  });
});

describe('a busy range', () => {
  const spread = (i: number): Key[] => [row(scattered(i))];

  it('is split in half when the load persists and another node can take one half', () => {
    expect(numberOf(must(watched(4, spread).cutByLoad(() => true)))).toBeCloseTo(500, -2.3);
    expect(watched(3, spread).cutByLoad(() => true)).toBeUndefined();
    expect(watched(4, spread).cutByLoad(() => false)).toBeUndefined();
  });

  it.each<[string, (i: number) => Key[]]>([
    ['one hot row', (i) => [row(i % 11 === 0 ? scattered(i) : 500)]],
    ['rows that are added at the end', (i) => [row(i)]],
    ['transactions over two tables', (i) => [row(scattered(i)), row(i, 8)]],
    ['transfers between any two rows', (i) => [row(scattered(i)), row(scattered(i * i))]],
  ])('is not split for %s', (_, keysOf) => {
    expect(watched(10, keysOf).cutByLoad(() => true)).toBeUndefined();
  });
});
