/**
 * Counts the work of reads after some churn and after ten times as much. The work is the deleted keys that a read steps
 * over, plus the entries that it gets from the engine. The stores have no head cache or pages, as under memory pressure.
 */
import { describe, expect, it } from 'vitest';
import { makeAttemptId, nodeId, rangeId } from '../../../../base/ids.ts';
import { unpacked } from '../../../../base/packed-rows.ts';
import type { Key, Span } from '../../../../base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { encodeChunk } from '../../../../storage/codec/write-chunk.ts';
import type { EngineCursor, IterateOptions } from '../../../../storage/engine/engine.ts';
import { MemEngine } from '../../../../storage/engine/mem-engine.ts';
import { stagedKey } from '../../../../storage/mvcc/mvcc-key.ts';
import { MvccStore } from '../../../../storage/mvcc/mvcc-store.ts';
import type { MvccScanResult, PackedScanResult } from '../../../../storage/mvcc/mvcc-types.ts';
import { ManualScheduler } from '../../../support/manual-scheduler.ts';

const CHURN = 200;
const ALL: Span = { start: KEY_MIN, end: KEY_MAX };
const ROW = Buffer.from('row');
const upTo = (count: number, from = 0): number[] =>
  Array.from({ length: count }, (_, i) => from + i);

class CountingEngine extends MemEngine {
  entries = 0;

  override getSync(key: string): Buffer | undefined {
    this.entries++;
    return super.getSync(key);
  }

  override iterate(start: string, end: string, options?: IterateOptions): EngineCursor {
    const cursor = super.iterate(start, end, options);
    return {
      nextBatch: async (count) => {
        const entries = await cursor.nextBatch(count);
        this.entries += entries.length;
        return entries;
      },
      close: () => cursor.close(),
    };
  }
}

/** A table or index whose rows are numbered in the order in which its scans meet them. */
class Table {
  now = 0 as Timestamp;
  readonly store: MvccStore;
  readonly #engine: CountingEngine;
  readonly #reverse: boolean;

  static async open(reverse: boolean): Promise<Table> {
    const engine = new CountingEngine();
    await engine.open();
    const options = { headCacheBytes: 0, pageBytes: 0, extentBytesMin: 1, blockBytes: 256 };
    const store = await MvccStore.open(new ManualScheduler('automatic'), engine, options);
    return new Table(store, engine, reverse);
  }

  private constructor(store: MvccStore, engine: CountingEngine, reverse: boolean) {
    this.store = store;
    this.#engine = engine;
    this.#reverse = reverse;
  }

  keyOf(row: number): Key {
    return `k${this.#reverse ? 899_999 - row : 100_000 + row}` as Key;
  }

  write(rows: readonly number[], value: Buffer | null): void {
    const writes = rows.map((row) => ({ key: this.keyOf(row), value }));
    this.store.apply(writes, ++this.now as Timestamp, makeAttemptId(this.now, nodeId(1), 0));
  }

  async writeInBulk(rows: readonly number[], value: Buffer | null): Promise<void> {
    const id = makeAttemptId(++this.now as Timestamp, nodeId(1), 0);
    const name = stagedKey(rangeId(1), id, 0);
    this.store.stage(name, encodeChunk(rows.map((row) => ({ key: this.keyOf(row), value }))));
    await this.store.applyStaged([name], this.now, id);
  }

  async checkpoint(count: number): Promise<void> {
    for (let i = 0; i < count; i++) await this.store.checkpoint(() => []);
  }

  /** Checks that a scan at `ts` begins with the rows, and returns its work. */
  read(rows: readonly number[], ts = this.now): Promise<number> {
    return this.#measure(rows, async (found) => {
      const reverse = this.#reverse;
      for (let span: Span | undefined = ALL; span !== undefined && found.length < rows.length;) {
        const options = { reverse, limitRows: rows.length - found.length };
        const batch: MvccScanResult = await this.store.scan(span, ts, options);
        found.push(...batch.rows.map(({ key }) => key));
        span = batch.resume && { ...span, [reverse ? 'end' : 'start']: batch.resume };
      }
    });
  }

  readPacked(rows: readonly number[]): Promise<number> {
    return this.#measure(rows, async (found) => {
      for (let start: Key | undefined = KEY_MIN; start !== undefined;) {
        const span = { start, end: KEY_MAX };
        const batch: PackedScanResult = await this.store.scanPacked(span, this.now, 1 << 20);
        found.push(...batch.parts.flatMap(unpacked).map(({ key }) => key));
        start = batch.resume;
      }
    });
  }

  async #measure(rows: readonly number[], read: (found: Key[]) => Promise<void>): Promise<number> {
    const before = this.store.deadKeysScanned + this.#engine.entries;
    const found: Key[] = [];
    await read(found);
    expect(found).toEqual(rows.map((row) => this.keyOf(row)));
    return this.store.deadKeysScanned + this.#engine.entries - before;
  }
}

/** `history` is the number of dead rows, and `checkpoints` how often the memtable is frozen between the steps. */
type Workload = (table: Table, history: number, checkpoints: number) => Promise<number>;

/** Each workload reads once before it measures, because a node has to step over each tombstone once. */
const WORKLOADS: Record<string, Workload> = {
  async 'the first job of a running queue'(table, history, checkpoints) {
    table.write(upTo(history), null);
    table.write(upTo(5, history), ROW);
    await table.checkpoint(checkpoints);
    await table.read([history]);
    let work = 0;
    for (const job of upTo(10, history)) {
      table.write([job + 5], ROW);
      table.write([job], null);
      await table.checkpoint(checkpoints);
      work += await table.read([job + 1]);
    }
    return work;
  },

  async 'jobs that arrive among the deleted ones'(table, history, checkpoints) {
    table.write(upTo(history), null);
    table.write([history], ROW);
    await table.checkpoint(checkpoints);
    await table.read([history]);
    let work = 0;
    for (const round of upTo(3, 1)) {
      const jobs = upTo(5).map((i) => (i * history) / 5 + round);
      table.write(jobs, ROW);
      await table.checkpoint(checkpoints);
      work += await table.read([...jobs, history]);
      table.write(jobs, null);
    }
    return work;
  },

  async 'rows that were left among the deleted ones'(table, history, checkpoints) {
    const left = upTo(10, 1).map((i) => (i * history) / 10);
    table.write(upTo(history), null);
    table.write(left, ROW);
    await table.checkpoint(checkpoints);
    await table.read(left);
    return table.read(left);
  },

  async 'a row with many versions'(table, history, checkpoints) {
    for (let i = 0; i < history; i++) table.write([0], ROW);
    await table.checkpoint(checkpoints);
    return table.read([0]);
  },

  async 'an older snapshot that reads further than a newer one'(table, history, checkpoints) {
    table.write(upTo(history), null);
    table.write([history], ROW);
    await table.checkpoint(checkpoints);
    const ts = table.now;
    table.write([100], ROW);
    await table.read([100]);
    await table.read([history], ts);
    return table.read([history], ts);
  },
};

async function expectNoGrowth(reverse: boolean, checkpoints: number, run: Workload): Promise<void> {
  const work = await run(await Table.open(reverse), CHURN, checkpoints);
  const tenfold = await run(await Table.open(reverse), 10 * CHURN, checkpoints);
  expect(tenfold).toBe(work);
  expect(work).toBeLessThan(CHURN);
}

describe.each([
  ['the active memtable', 0],
  ['the frozen memtable', 1],
  ['the engine', 3],
])('with the history in %s, ten times the churn adds no work to', (_, checkpoints) => {
  it.each(Object.entries(WORKLOADS))('%s', async (__, run) => {
    for (const reverse of [false, true]) await expectNoGrowth(reverse, checkpoints, run);
  });
});

it.each(['in bulk', 'one by one'])('a large scan skips extents that were deleted %s', (how) =>
  expectNoGrowth(false, 2, async (table, history, checkpoints) => {
    const parts = upTo(history / CHURN).map((part) => upTo(CHURN, part * CHURN));
    for (const rows of parts) await table.writeInBulk(rows, ROW);
    await table.checkpoint(checkpoints);
    for (const rows of parts) {
      if (how === 'in bulk') await table.writeInBulk(rows, null);
      else table.write(rows, null);
    }
    table.write([history], ROW);
    await table.checkpoint(checkpoints);
    // The first scan records a dead span for each extent, and the second one joins them.
    for (let i = 0; i < 2; i++) await table.readPacked([history]);
    return table.readPacked([history]);
  }),
);

it.each([0, 2])(
  'many new rows in a dead span are read by a cursor (%i checkpoints)',
  async (count) => {
    const table = await Table.open(false);
    table.write(upTo(CHURN), null);
    await table.checkpoint(1);
    await table.readPacked([]);
    table.write(upTo(300, CHURN), ROW);
    await table.checkpoint(count);
    // Lookups would have completed synchronously.
    const read = table.store.scan(ALL, table.now, { limitRows: 100 });
    expect(read).toBeInstanceOf(Promise);
    expect((await read).rows).toHaveLength(100);
  },
);
