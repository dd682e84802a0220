/**
 * Tests the head cache, which keeps the newest versions for short scans: which scans complete synchronously, and what
 * invalidates the cache.
 */
import { beforeEach, describe, expect, it } from 'vitest';
import { makeAttemptId, nodeId } from '../../../../base/ids.ts';
import { isPromise } from '../../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../../base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { MvccStore } from '../../../../storage/mvcc/mvcc-store.ts';
import type { MvccScanOptions, MvccScanResult } from '../../../../storage/mvcc/mvcc-types.ts';
import { SlowEngine } from '../../../support/slow-engine.ts';
import { ManualScheduler } from '../../../support/manual-scheduler.ts';

let engine: SlowEngine;
let store: MvccStore;
let now: number;

beforeEach(async () => {
  engine = new SlowEngine();
  await engine.open();
  now = 0;
  store = await through(MvccStore.open(new ManualScheduler('automatic'), engine));
  put('b', 'd', 'f', 'h', 'x');
  await flush();
  await flush();
});

/** Completes engine operations until `promise` settles. */
async function through<T>(promise: Promise<T>): Promise<T> {
  let isDone = false;
  const done = promise.finally(() => (isDone = true));
  done.catch(() => undefined);
  while (!isDone) await engine.release(0);
  return done;
}

/** Writes the keys at a new timestamp. The value is that timestamp. */
function put(...keys: string[]): void {
  const ts = ++now as Timestamp;
  const writes = keys.map((key) => ({ key: key as Key, value: Buffer.from(String(ts)) }));
  store.apply(writes, ts, makeAttemptId(ts, nodeId(1), 1));
}

function flush(): Promise<void> {
  return through(store.checkpoint(() => []));
}

function span(start: string, end: string): Span {
  return { start: start as Key, end: end as Key };
}

function textOf({ rows }: MvccScanResult): string {
  return rows.map(({ key, value }) => `${key}${Buffer.from(value).toString()}`).join(' ');
}

/** Returns a scan's rows, prefixed with whether it completed synchronously. */
async function scan(where: Span, options: MvccScanOptions = {}): Promise<string> {
  const answer = store.scan(where, (now + 1) as Timestamp, options);
  if (!isPromise(answer)) return `at once: ${textOf(answer)}`;
  return `later: ${textOf(await through(answer))}`;
}

describe('a scan', () => {
  it('is answered synchronously within a span that was scanned before', async () => {
    expect(await scan(span('b', 'g'))).toBe('later: b1 d1 f1');
    expect(await scan(span('b', 'g'))).toBe('at once: b1 d1 f1');
    expect(await scan(span('c', 'e'))).toBe('at once: d1');
    expect(await scan(span('a', 'e'))).toBe('later: b1 d1');
    expect(await scan(span('a', 'g'), { reverse: true })).toBe('at once: f1 d1 b1');
    expect(await scan(span('a', 'z'), { limitRows: 2 })).toBe('at once: b1 d1');
    expect(await scan(span('d', 'i'))).toBe('later: d1 f1 h1');
    expect(await scan(span('a', 'i'))).toBe('at once: b1 d1 f1 h1');
  });

  it('merges what is cached with what was applied since', async () => {
    await scan(span('b', 'i'));
    put('c', 'f');
    expect(await scan(span('b', 'i'))).toBe('at once: b1 c2 d1 f2 h1');
    store.apply(
      [{ key: 'd' as Key, value: null }],
      ++now as Timestamp,
      makeAttemptId(now as Timestamp, nodeId(1), 1),
    );
    expect(await scan(span('b', 'i'), { reverse: true })).toBe('at once: h1 f2 c2 b1');
  });

  it('caches the empty gap up to the next row after one scan', async () => {
    expect(await scan(span('k', 'l'))).toBe('later: ');
    put('m', 'p', 'y');
    expect(await scan(span('m', 'q'))).toBe('at once: m2 p2');
    expect(await scan(span('m', 'x'))).toBe('at once: m2 p2');
    expect(await scan(span('m', 'z'))).toBe('later: m2 p2 x1 y2');
  });

  it('reads the history for versions older than the cached newest version', async () => {
    put('d');
    await flush();
    await flush();
    await scan(span('a', 'z'));
    const answer = store.scan(span('a', 'g'), 1 as Timestamp);
    expect(isPromise(answer)).toBe(true);
    expect(textOf(await through(Promise.resolve(answer)))).toBe('b1 d1 f1');
  });

  it('of a whole large table is not cached', async () => {
    now++;
    const keys = Array.from({ length: 2000 }, (_, i) => `t${String(i).padStart(4, '0')}`);
    put(...keys);
    await flush();
    await flush();
    expect(await scan(span('t', 'u'))).toMatch(/^later/);
    expect(await scan(span('t0100', 't0200'))).toMatch(/^later/);
    expect(await scan(span('t0100', 't0200'))).toMatch(/^at once/);
  });
});

describe('a batch', () => {
  it('invalidates only the cached spans that it writes to', async () => {
    await scan(span('a', 'e'));
    await scan(span('e', 'g'));
    await scan(span('w', KEY_MAX));
    put('f');
    await flush();
    await flush();
    expect(await scan(span('w', KEY_MAX))).toBe('at once: x1');
    expect(await scan(span('a', 'g'))).toBe('later: b1 d1 f2');
    expect(await scan(span('a', 'g'))).toBe('at once: b1 d1 f2');
  });

  it('invalidates every cached span that it writes to, also after a write between them', async () => {
    await scan(span('b', 'c'));
    await scan(span('w', KEY_MAX));
    put('b', 'k', 'x');
    await flush();
    await flush();
    expect(await scan(span('b', 'c'))).toBe('later: b2');
    expect(await scan(span('w', KEY_MAX))).toBe('later: x2');
  });

  it('does not affect a concurrent scan, whose result is not cached', async () => {
    put('d', 'e');
    const answer = store.scan(span('a', 'z'), now as Timestamp);
    // The scan's cursor is first in the engine's queue. Releasing position 1 runs the checkpoint while the cursor stays
    // blocked.
    const checkpoint = store.checkpoint(() => []);
    let isWritten = false;
    const written = checkpoint.then(() => (isWritten = true));
    while (!isWritten) await engine.release(1);
    await written;
    expect(textOf(await through(Promise.resolve(answer)))).toBe('b1 d2 e2 f1 h1 x1');
    // After another checkpoint, the rows are only in the engine.
    await flush();
    expect(await scan(span('a', 'z'))).toBe('later: b1 d2 e2 f1 h1 x1');
  });

  it('invalidates what was cached while it was being written', async () => {
    put('d');
    const checkpoint = store.checkpoint(() => []);
    const answers: string[] = [];
    let isWritten = false;
    const written = checkpoint.then(() => (isWritten = true));
    while (!isWritten) {
      // Run a full scan to completion between any two steps of the checkpoint.
      const answer = store.scan({ start: KEY_MIN, end: KEY_MAX }, now as Timestamp);
      let isAnswered = false;
      const answered = Promise.resolve(answer).then((result) => {
        answers.push(textOf(result));
        isAnswered = true;
      });
      while (!isAnswered) await engine.release(1);
      await answered;
      await engine.release(0);
    }
    await written;
    expect(new Set(answers)).toEqual(new Set(['b1 d2 f1 h1 x1']));
    await flush();
    expect(await scan({ start: KEY_MIN, end: KEY_MAX })).toContain(': b1 d2 f1 h1 x1');
  });
});
