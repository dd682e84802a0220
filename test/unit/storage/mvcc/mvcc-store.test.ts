/**
 * Tests the cases of `MvccStore` that the randomized test rarely reaches: synchronous results, limits, snapshots and
 * staged parts.
 */
import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { makeAttemptId, nodeId, rangeId } from '../../../../base/ids.ts';
import type { Key, Span } from '../../../../base/span.ts';
import { KEY_MAX, KEY_MIN, pointSpan, prefixSpan } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { encodeChunk } from '../../../../storage/codec/write-chunk.ts';
import { localKey, stagedKey } from '../../../../storage/mvcc/mvcc-key.ts';
import { MvccStore } from '../../../../storage/mvcc/mvcc-store.ts';
import type { MvccOptions, VersionRecord } from '../../../../storage/mvcc/mvcc-types.ts';
import { CrashEngine } from '../../../../src/app/sim/crash-engine.ts';
import { ManualScheduler } from '../../../support/manual-scheduler.ts';
import { RowVersion } from '../../../../storage/mvcc/memtable/version-rows.ts';

const RANGE = rangeId(7);
const ALL: Span = { start: KEY_MIN, end: KEY_MAX };
const MARK = localKey(rangeId(1), 'installing');
const APPLIED = localKey(rangeId(1), 'applied');

let engine: CrashEngine;
let store: MvccStore;

async function start(options: Partial<MvccOptions> = {}): Promise<void> {
  await engine.open();
  store = await MvccStore.open(new ManualScheduler('automatic'), engine, options);
}

beforeEach(async () => {
  engine = new CrashEngine();
  await start();
});

function put(key: string, value: string | null, ts: number, isHistorical = false): void {
  const writes = [{ key: key as Key, value: value === null ? null : Buffer.from(value) }];
  store.apply(writes, ts as Timestamp, txn(ts), { isHistorical });
}

function txn(ts: number): ReturnType<typeof makeAttemptId> {
  return makeAttemptId(ts as Timestamp, nodeId(1), 0);
}

async function get(key: string, ts: number): Promise<string | undefined> {
  const value = await store.get(key as Key, ts as Timestamp);
  return value === undefined ? undefined : Buffer.from(value).toString();
}

async function dump(span: Span, afterTs?: number): Promise<string[]> {
  const stream = store.versions(span, afterTs as Timestamp | undefined);
  const found: string[] = [];
  for (;;) {
    const records = await stream.next();
    if (records === undefined) break;
    for (const { key, ts, value } of records) {
      found.push(`${key}@${ts}=${value === undefined ? '-' : Buffer.from(value).toString()}`);
    }
  }
  await stream.close();
  return found;
}

async function checkpoint(): Promise<void> {
  await store.checkpoint(() => []);
}

async function local(key: Key): Promise<string | undefined> {
  return (await store.readLocal()).find((entry) => entry.key === key)?.value.toString();
}

function restart(): Promise<void> {
  engine = engine.crash(() => false);
  return start();
}

describe('checkpoints', () => {
  it("write a key's versions above its GC threshold, and one version at or below it", async () => {
    for (const ts of [10, 20, 30, 40]) put('a', String(ts), ts);
    for (const ts of [10, 20]) put('b', String(ts), ts);
    await store.checkpoint(
      () => [],
      () => 30 as Timestamp,
    );
    await restart();
    expect(await dump(ALL)).toEqual(['a@40=40', 'a@30=30', 'b@20=20']);
  });
});

describe('reads', () => {
  it('are synchronous at recent timestamps, and asynchronous only below the newest version', async () => {
    put('a', '1', 10);
    await checkpoint();
    put('b', '2', 20);
    await checkpoint();
    put('a', '3', 30);
    await checkpoint();
    await checkpoint();
    expect(store.get('a' as Key, 30 as Timestamp)).toEqual(Buffer.from('3'));
    expect(store.get('b' as Key, 25 as Timestamp)).toEqual(Buffer.from('2'));
    expect(store.get('x' as Key, 25 as Timestamp)).toBeUndefined();
    expect(store.get('b' as Key, 5 as Timestamp)).toBeInstanceOf(Promise);
    expect(await get('a', 29)).toBe('1');
    expect(await get('a', 9)).toBeUndefined();
    expect(store.newest('a' as Key)).toMatchObject({ ts: 30, attemptId: txn(30) });
  });

  it('look up a bounded number of old versions at a time', async () => {
    const keys = Array.from({ length: 30 }, (_, i) => `k${i}` as Key);
    for (const key of keys) put(key, key, 10);
    await checkpoint();
    for (const key of keys.slice(0, 25)) put(key, 'new', 20);
    await checkpoint();
    await checkpoint();
    const iterate = engine.iterate.bind(engine);
    let [open, most] = [0, 0];
    vi.spyOn(engine, 'iterate').mockImplementation((...args) => {
      const cursor = iterate(...args);
      const close = cursor.close.bind(cursor);
      most = Math.max(most, ++open);
      return Object.assign(cursor, { close: () => (open--, close()) });
    });
    const values = await store.getMany(keys, 15 as Timestamp);
    expect(values.map((value) => Buffer.from(value ?? []).toString())).toEqual(keys);
    expect([most, open]).toEqual([8, 0]);
  });

  it('scan synchronously while the engine holds no versions', async () => {
    put('a', '1', 10);
    put('b', null, 10);
    await store.checkpoint(() => [{ key: APPLIED, value: Buffer.from('7') }]);
    await restart();
    expect(await local(APPLIED)).toBe('7');
    engine = new CrashEngine();
    await start();
    put('a', '1', 10);
    put('b', null, 10);
    expect(store.scan(ALL, 10 as Timestamp)).toMatchObject({ rows: [{ key: 'a' }] });
  });

  it('see a backfilled version below a newer head, and above an older one', async () => {
    put('a', 'new', 30);
    put('b', 'old', 5);
    await checkpoint();
    put('a', 'fill', 10, true);
    put('b', 'fill', 10, true);
    for (let round = 0; round < 3; round++) {
      expect([await get('a', 30), await get('a', 20), await get('a', 9)]).toEqual([
        'new',
        'fill',
        undefined,
      ]);
      expect([await get('b', 30), await get('b', 9)]).toEqual(['fill', 'old']);
      const { rows } = await store.scan(ALL, 30 as Timestamp);
      expect(rows.map(({ value }) => Buffer.from(value).toString())).toEqual(['new', 'fill']);
      await checkpoint();
    }
  });

  it('end a batch at its byte limit', async () => {
    for (const key of ['a', 'b', 'c']) put(key, 'x'.repeat(100), 10);
    const batch = await store.scan(ALL, 10 as Timestamp, { limitBytes: 150 });
    expect(batch.rows.map(({ key }) => key)).toEqual(['a', 'b']);
    expect(batch.resume).toBe('b\0');
  });
});

describe('validation window', () => {
  it('keeps the frozen memtable until the next freeze', async () => {
    put('a', '1', 10);
    await checkpoint();
    expect(store.windowFloor()).toBe(0);
    put('b', '1', 20);
    await checkpoint();
    expect(store.windowFloor()).toBe(10);
    expect(store.newerInMemory(pointSpan('a' as Key), 5 as Timestamp)).toBe(false);
    expect(store.hasNewer(ALL, 10 as Timestamp)).toBe(true);
    expect(store.hasNewer(ALL, 20 as Timestamp)).toBe(false);
    expect(store.hasNewer(prefixSpan('a' as Key), 5 as Timestamp)).toBeInstanceOf(Promise);
    expect(await store.hasNewer(prefixSpan('a' as Key), 5 as Timestamp)).toBe(true);
    await restart();
    expect(store.windowFloor()).toBe(20);
    expect(store.highestTs()).toBe(20);
  });
});

describe('checkpoints', () => {
  it('write local state last, so that an interrupted checkpoint does not count', async () => {
    await store.checkpoint(() => [{ key: APPLIED, value: Buffer.from('1') }]);
    put('a', '1', 10);
    engine.dieAfter(1);
    const dying = store.checkpoint(() => [{ key: APPLIED, value: Buffer.from('2') }]);
    await expect(dying).rejects.toMatchObject({ code: 'engine_io' });
    await expect(checkpoint()).rejects.toMatchObject({ code: 'engine_io' });
    await restart();
    expect(await local(APPLIED)).toBe('1');
    expect(await get('a', 10)).toBe('1');
  });

  it('are requested once when the memtable is full, and block writers until they finish', async () => {
    let announced = 0;
    engine = new CrashEngine();
    await start({ tableBytesMax: 10_000, onCheckpointNeeded: () => announced++ });
    let ts = 0;
    while (!store.isFull()) put(`k${++ts}`, 'x'.repeat(100), ts);
    expect(announced).toBe(1);
    expect(store.needsCheckpoint()).toBe(true);
    let hasRoom = false;
    const room = store.whenNotFull().then(() => (hasRoom = true));
    await Promise.resolve();
    expect(hasRoom).toBe(false);
    await checkpoint();
    await room;
    expect(store.isFull()).toBe(false);
    expect(store.memoryBytes()).toBeLessThan(2 * 12_500 + 500);
  });

  it('bound memory while a large commit is applied', async () => {
    engine = new CrashEngine();
    let running: Promise<void> | undefined;
    let peak = 0;
    await start({
      tableBytesMax: 200_000,
      onCheckpointNeeded: () => {
        running = Promise.resolve(running).then(checkpoint);
      },
    });
    const parts = Array.from({ length: 40 }, (_, part) => stagedKey(rangeId(7), txn(10), part));
    for (const [part, name] of parts.entries()) {
      if (store.isFull()) await store.whenNotFull();
      const writes = Array.from({ length: 250 }, (_, i) => ({
        key: `k${String(part * 1000 + i).padStart(9, '0')}` as Key,
        value: Buffer.alloc(60),
      }));
      store.stage(name, encodeChunk(writes));
      peak = Math.max(peak, store.memoryBytes());
    }
    for (const name of parts) {
      await store.applyStaged([name], 10 as Timestamp, txn(10));
      peak = Math.max(peak, store.memoryBytes());
    }
    await running;
    expect(peak).toBeLessThan(2 * 200_000 * 1.25 + 250 * 400);
    expect(await dump(ALL)).toHaveLength(10_000);
  });
});

describe('staged parts', () => {
  const name = stagedKey(RANGE, txn(3), 0);

  it('are persisted by a checkpoint, and deleted by the first checkpoint after unstaging', async () => {
    store.stage(name, Buffer.from('part'));
    expect(store.staged(name)).toEqual(Buffer.from('part'));
    await checkpoint();
    await restart();
    expect(store.staged(name)).toEqual(Buffer.from('part'));
    store.unstage(name);
    expect(store.staged(name)).toBeUndefined();
    engine.dieAfter(0);
    await expect(checkpoint()).rejects.toThrow();
    await restart();
    expect(store.staged(name)).toEqual(Buffer.from('part'));
    store.unstage(name);
    await checkpoint();
    await restart();
    expect(store.staged(name)).toBeUndefined();
  });

  it.each([true, false])(
    'are restored by a snapshot (checkpoint in between: %s)',
    async (isKept) => {
      const part = Buffer.from('part');
      store.stage(name, part);
      store.unstage(name);
      if (isKept) await checkpoint();
      const installation = await store.install(RANGE, ALL, []);
      await installation.stage(name, part);
      await installation.finish([]);
      expect(store.staged(name)).toEqual(part);
      await checkpoint();
      await restart();
      expect(store.staged(name)).toEqual(part);
    },
  );

  it.each([0, 1, 2])(
    'are deleted by a snapshot that lacks them (after %i checkpoints)',
    async (count) => {
      const part = Buffer.from('part');
      const ofAnother = stagedKey(rangeId(70), txn(3), 0);
      store.stage(name, part);
      store.stage(ofAnother, part);
      for (let taken = 0; taken < count; taken++) await checkpoint();
      const installation = await store.install(RANGE, ALL, []);
      await installation.finish([]);
      expect([store.staged(name), store.staged(ofAnother)]).toEqual([undefined, part]);
      await restart();
      expect(store.staged(name)).toBeUndefined();
    },
  );
});

describe('the changes of a key', () => {
  it.each([
    ['the active memtable', 0],
    ['the frozen memtable', 1],
    ['the engine', 2],
  ])(
    'start with the old value from %s after a snapshot of another range',
    async (_, checkpoints) => {
      put('a', 'stale', 10);
      await checkpoint();
      put('a', 'old', 20);
      for (let taken = 0; taken < checkpoints; taken++) await checkpoint();
      for (let ts = 30; ts < 40; ts++) put('a', `v${ts}`, ts);
      // The snapshot makes the store scan the engine for changes that are all in memory.
      const installation = await store.install(RANGE, prefixSpan('m' as Key), []);
      const ts = 50 as Timestamp;
      await installation.write([{ key: 'm' as Key, ts, attemptId: txn(ts), value: undefined }]);
      await installation.finish([]);
      // The key's history is longer than the small pages, and shorter than the large one.
      for (const limitBytes of [1, 300, 10_000]) {
        const query = { span: ALL, after: 25 as Timestamp, upTo: ts, wantsOld: true, limitBytes };
        const { changes } = await store.changes(query);
        expect(changes[0]).toMatchObject({ ts: 30, oldTs: 20, old: Buffer.from('old') });
      }
    },
  );
});

it.each([0, 1])(
  'a page of a hot row decodes only its own versions, after %i checkpoints',
  async (checkpoints) => {
    put('a', 'first', 1);
    for (let taken = 0; taken < 2 * checkpoints; taken++) await checkpoint();
    for (let ts = 2; ts <= 5000; ts++) put('a', `v${ts}`, ts);
    const steps = vi.spyOn(RowVersion.prototype, 'older', 'get');
    onTestFinished(() => steps.mockRestore());
    const [after, upTo] = [0, 5000] as [Timestamp, Timestamp];
    const { changes } = await store.changes({
      span: ALL,
      after,
      upTo,
      wantsOld: true,
      limitBytes: 1280,
    });
    expect(changes.map(({ ts }) => ts)).toEqual([1, 2, 3, 4, 5, 6, 7, 8, 9, 10]);
    expect(steps.mock.calls.length).toBeLessThan(600);
  },
);

describe('snapshots (RANGE-2)', () => {
  const span = prefixSpan('m' as Key);
  const mark = [{ key: MARK, value: Buffer.from('1') }];
  const done = [
    { key: MARK, value: null },
    { key: APPLIED, value: Buffer.from('50') },
  ];

  async function source(): Promise<VersionRecord[]> {
    const stream = store.versions(span);
    const records = (await stream.next()) ?? [];
    await stream.close();
    return [...records];
  }

  beforeEach(async () => {
    put('a', 'outside', 1);
    put('m1', 'old', 10);
    await checkpoint();
    put('m1', 'new', 20);
    put('m2', null, 30);
    put('z', 'outside', 40);
  });

  it('replace only their span, and survive a restart', async () => {
    const records = await source();
    put('m1', 'gone', 50);
    put('m3', 'gone', 51);
    const installation = await store.install(RANGE, span, mark);
    await installation.write(records.slice(0, 1));
    await installation.write(records.slice(1));
    let isDone = false;
    await installation.finish(done, () => (isDone = true));
    expect(isDone).toBe(true);
    const expected = ['a@1=outside', 'm1@20=new', 'm1@10=old', 'm2@30=-', 'z@40=outside'];
    expect(await dump(ALL)).toEqual(expected);
    expect(store.windowFloor()).toBe(30);
    await checkpoint();
    await restart();
    expect(await dump(ALL)).toEqual(expected);
    expect([await local(MARK), await local(APPLIED)]).toEqual([undefined, '50']);
  });

  it('keep no row page that a reader built from a half-installed snapshot', async () => {
    const records = await source();
    const installation = await store.install(RANGE, span, mark);
    await store.scanPacked(span, 100 as Timestamp, 1000);
    await installation.write(records);
    await installation.finish(done);
    expect(await get('m1', 100)).toBe('new');
  });

  it('leave the in-progress marker if power fails at any batch', async () => {
    const records = await source();
    for (let after = 0; ; after++) {
      engine.dieAfter(after);
      let isInstalled = false;
      try {
        const installation = await store.install(RANGE, span, mark);
        await installation.write(records);
        await installation.finish(done);
        isInstalled = true;
      } catch {
        // The simulated crash interrupted the installation.
      }
      if (isInstalled) break;
      await restart();
      if (after > 0) expect(await local(MARK)).toBe('1');
      expect(await local(APPLIED)).toBeUndefined();
      expect(await get('a', 100)).toBe('outside');
    }
    expect(await local(MARK)).toBeUndefined();
  });

  it('clear the span of a removed replica', async () => {
    await store.clear(span, mark, [{ key: MARK, value: null }]);
    await checkpoint();
    await restart();
    expect(await dump(ALL)).toEqual(['a@1=outside', 'z@40=outside']);
  });
});

describe('garbage collection', () => {
  it('keeps a tombstone while a backfilled version below it is in memory', async () => {
    put('a', 'x', 5);
    put('a', null, 20);
    await checkpoint();
    put('a', 'fill', 10, true);
    for (let round = 0; round < 2; round++) {
      await collect(30);
      expect(await get('a', 30)).toBeUndefined();
      const { rows } = await store.scan(ALL, 30 as Timestamp);
      expect(rows).toEqual([]);
      await checkpoint();
    }
  });

  it('keeps a tombstone while a version below it is in the history', async () => {
    put('a', null, 20);
    await checkpoint();
    put('a', 'fill', 10, true);
    put('later', 'x', 40);
    put('later', 'y', 41);
    await checkpoint();
    await restart();
    expect(await collect(30)).toBe(0);
    put('a', 'new', 50);
    await checkpoint();
    expect(await get('a', 35)).toBeUndefined();
  });

  it('keeps a value that was written over a tombstone', async () => {
    put('a', null, 20);
    put('later', 'x', 34);
    put('later', 'y', 35);
    await checkpoint();
    put('a', 'back', 30);
    await checkpoint();
    await restart();
    for (let pass = 0; pass < 3; pass++) await collect(35);
    expect(await dump(ALL)).toEqual(['a@30=back', 'later@35=y']);
  });

  it('keeps a tombstone above the GC threshold, even if its key is on a garbage list', async () => {
    put('a', null, 20);
    await checkpoint();
    await restart();
    const installation = await store.install(RANGE, ALL, []);
    await installation.write([
      { key: 'a' as Key, ts: 40 as Timestamp, attemptId: txn(40), value: undefined },
    ]);
    await installation.finish([]);
    expect(await collect(25)).toBe(0);
    expect(await dump(ALL)).toEqual(['a@40=-']);
    expect(await collect(40)).toBe(1);
  });

  it('stops at the first garbage list that is not due for any key', async () => {
    put('a', 'old', 10);
    put('a', 'new', 20);
    await checkpoint();
    const nobody = (): never => expect.fail('asked for a key');
    expect(await collect(19, nobody)).toBe(0);
  });

  it("deletes a garbage list's versions and tombstones once the whole list is due", async () => {
    put('a', 'one', 10);
    put('gone', 'x', 11);
    await checkpoint();
    put('a', 'two', 20);
    put('gone', null, 21);
    await checkpoint();
    put('a', 'three', 30);
    await checkpoint();
    await restart();
    expect(await collect(20)).toBe(0);
    expect(await collect(21)).toBe(3);
    expect(await dump(ALL)).toEqual(['a@30=three', 'a@20=two']);
    expect(await collect(29)).toBe(0);
    await restart();
    expect(await collect(30)).toBe(1);
    expect(await collect(1000)).toBe(0);
    expect(await dump(ALL)).toEqual(['a@30=three']);
  });

  it("uses each key's own GC threshold, and retries the versions that it had to keep", async () => {
    for (const key of ['a', 'b']) {
      put(key, 'old', 10);
      await checkpoint();
    }
    put('a', 'new', 20);
    put('b', null, 20);
    await checkpoint();
    await restart();
    const below = (key: string) => (key === 'a' ? 25 : 5) as Timestamp;
    expect(await collect(25, below)).toBe(1);
    expect(await dump(ALL)).toEqual(['a@20=new', 'b@20=-', 'b@10=old']);
    expect(await collect(25, below)).toBe(0);
    expect(await collect(25)).toBe(2);
    expect(await dump(ALL)).toEqual(['a@20=new']);
  });

  it('drops the garbage lists of a span that was cleared', async () => {
    put('a', 'old', 10);
    put('a', 'new', 20);
    await checkpoint();
    await restart();
    await store.clear(ALL, [], []);
    const nowhere = () => 0 as Timestamp;
    expect(await collect(25, nowhere)).toBe(0);
    expect(await collect(25)).toBe(0);
    const lists = engine.iterate('\x05', '\x06');
    expect(await lists.nextBatch(10)).toEqual([]);
    await lists.close();
  });

  it('collects the old versions that arrived in a snapshot', async () => {
    const installation = await store.install(RANGE, ALL, []);
    const record = (key: string, value: string | undefined, ts: number) => ({
      key: key as Key,
      ts: ts as Timestamp,
      attemptId: txn(ts),
      value: value === undefined ? undefined : Buffer.from(value),
    });
    await installation.write([
      record('a', 'new', 20),
      record('a', 'old', 10),
      record('b', undefined, 15),
    ]);
    await installation.finish([]);
    expect(await collect(19)).toBe(0);
    expect(await collect(20)).toBe(2);
    expect(await dump(ALL)).toEqual(['a@20=new']);
  });

  /** Runs one garbage collection pass, and returns the number of deleted entries. */
  async function collect(highest: number, of?: (key: Key) => Timestamp): Promise<number> {
    const thresholds = { highest: highest as Timestamp, of: of ?? (() => highest as Timestamp) };
    let deleted = 0;
    for (let from; ;) {
      const step = await store.collect(thresholds, from);
      deleted += step.deletedCount;
      from = step.resume;
      if (from === undefined) return deleted;
    }
  }
});

describe('size', () => {
  it('counts memory and engine', async () => {
    put('a', 'x'.repeat(1000), 10);
    const inMemory = await store.sizeOf(ALL);
    expect(inMemory).toBeGreaterThan(1000);
    await checkpoint();
    expect(await store.sizeOf(ALL)).toBeGreaterThan(1000);
    expect(await store.sizeOf(prefixSpan('b' as Key))).toBe(0);
  });
});

describe('old values of many changes', () => {
  const keyOf = (i: number): string => `k${String(i).padStart(5, '0')}`;
  const COUNT = 4000;

  // Each case names the keys that exist before the interval, and those that change in it.
  it.each([
    ['all keys', () => true, () => true],
    ['new keys among old ones', (i) => i % 3 > 0, () => true],
    ['new keys after the last old one', (i) => i < 700, () => true],
    ['dense keys, then sparse ones', () => true, (i) => i < 600 || i % 50 === 0],
  ] as [string, (i: number) => boolean, (i: number) => boolean][])(
    'are found for %s, before and after the changes reach the engine',
    async (_, exists, isChanged) => {
      const all = Array.from({ length: COUNT }, (_each, i) => i);
      for (const i of all.filter(exists)) put(keyOf(i), `old ${i} ${'x'.repeat(200)}`, 1);
      await checkpoint();
      await checkpoint();
      for (const i of all.filter(isChanged)) put(keyOf(i), 'new', 2);
      const expected = all.filter(isChanged).map((i) => [keyOf(i), exists(i) ? i : undefined]);
      for (let checkpoints = 0; checkpoints < 3; checkpoints++) {
        const found: unknown[] = [];
        for (let span = ALL; span.start < span.end;) {
          const [after, upTo] = [1, 2] as [Timestamp, Timestamp];
          const query = { span, after, upTo, wantsOld: true, limitBytes: 100_000 };
          const { changes, end } = await store.changes(query);
          for (const { key, old } of changes)
            found.push([key, old && Number(Buffer.from(old).toString().split(' ')[1])]);
          span = { start: end, end: span.end };
        }
        expect(found).toEqual(expected);
        await checkpoint();
      }
    },
  );
});

it('takes the newest value from a page only if the key has no later version', async () => {
  const newestTs = (): Timestamp | undefined => store.newestValue('m1' as Key, 20 as Timestamp)?.ts;
  const emptyMemtables = async (ts: number): Promise<void> => {
    await checkpoint();
    put('z', 'other', ts);
    await checkpoint();
  };
  put('m1', 'old', 10);
  await emptyMemtables(11);
  await store.scanPacked({ start: 'm' as Key, end: 'n' as Key }, 20 as Timestamp, 1000);
  expect(newestTs()).toBe(0);
  put('m1', 'new', 30);
  expect(newestTs()).toBe(30);
  await emptyMemtables(31);
  expect(newestTs()).toBe(30);
});
