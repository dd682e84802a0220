/**
 * The compliance suite that every `KvClient` implementation must pass. It runs on the cluster's transactions and on the
 * test double that the SQL tests use.
 */
import { describe, expect, it } from 'vitest';
import type { Key } from '../../base/span.ts';
import { prefixSpan } from '../../base/span.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';
import type { KvReads, LockOptions, SessionTxn } from '../../base/kv/kv-txn.ts';
import type { AdvisoryLockWait, KvAdvisoryLock } from '../../base/kv/kv-advisory-lock.ts';
import type { LockGroup } from '../../base/lock-group.ts';
import { SchemaMismatch } from '../../base/kv/kv-errors.ts';
import { tablePrefix } from '../../base/kv/keyspace.ts';

const WAIT: LockOptions = { strength: 'update', wait: 'block', timeoutMs: 0 };
const NONE = undefined;
const TABLE = 5;
const k = (text: string): Key => `${tablePrefix(TABLE)}${text}` as Key;
const bytes = (text: string): Uint8Array => Buffer.from(text);
const text = (value: Uint8Array | undefined): string | undefined =>
  value === undefined ? undefined : Buffer.from(value).toString();

function begin(kv: KvClient, txnMaxBytes = 1e6): SessionTxn {
  return kv.begin({ txnMaxBytes, signal: new AbortController().signal });
}

async function put(kv: KvClient, ...pairs: (readonly [string, string])[]): Promise<void> {
  const txn = begin(kv);
  for (const [key, value] of pairs) await txn.put(k(key), bytes(value), NONE);
  await txn.commit();
}

async function scan(txn: KvReads, prefix: string, reverse = false): Promise<string[]> {
  const cursor = txn.scan(prefixSpan(k(prefix)), NONE, { reverse });
  const found: string[] = [];
  for (let rows = await cursor.next(); rows !== undefined; rows = await cursor.next()) {
    found.push(...rows.map((row) => `${row.key.slice(k('').length)}=${text(row.value) ?? ''}`));
  }
  return found;
}

const NAME = '\x01advisory';
const REFUSED = 'lock_not_available';
const NOW: AdvisoryLockWait = {
  wait: 'nowait',
  timeoutMs: 0,
  signal: new AbortController().signal,
};

function hold(kv: KvClient, group: LockGroup = {}): KvAdvisoryLock {
  return kv.advisoryLock(NAME, { group, processId: 7, onLost: () => undefined });
}

/** Defines the suite. `make` must return a client of an empty database. */
export function kvSuite(name: string, make: () => Promise<KvClient> | KvClient): void {
  describe(name, () => {
    it('reads a snapshot with its own writes laid over it', async () => {
      const kv = await make();
      await put(kv, ['a1', '1'], ['a3', '3'], ['a5', '5'], ['b', 'x']);
      const txn = begin(kv);
      await txn.get(k('z'), NONE);
      await put(kv, ['a1', 'later']);
      await txn.put(k('a2'), bytes('2'), NONE);
      await txn.put(k('a6'), bytes('6'), NONE);
      await txn.delete(k('a3'), NONE);
      expect(await scan(txn, 'a')).toEqual(['a1=1', 'a2=2', 'a5=5', 'a6=6']);
      expect(await scan(txn, 'a', true)).toEqual(['a6=6', 'a5=5', 'a2=2', 'a1=1']);
      expect(text(await txn.get(k('a1'), NONE))).toBe('1');
      await expect((async () => txn.commit())()).rejects.toMatchObject({ code: 'conflict' });
    });

    it('refuses a phantom in a span that was read, and only there', async () => {
      const kv = await make();
      await put(kv, ['a1', '1']);
      const one = begin(kv);
      await scan(one, 'a');
      const two = begin(kv);
      await scan(two, 'b');
      await put(kv, ['a9', '9']);
      await one.put(k('z1'), bytes(''), NONE);
      await two.put(k('z2'), bytes(''), NONE);
      await expect((async () => one.commit())()).rejects.toMatchObject({ code: 'conflict' });
      await two.commit();
    });

    it('moves the snapshot for a locked row, if what was read is unchanged', async () => {
      const kv = await make();
      await put(kv, ['a', '1'], ['b', '1']);
      const txn = begin(kv);
      await txn.get(k('b'), NONE);
      await put(kv, ['a', '2']);
      const [row] = await txn.lock([k('a')], NONE, WAIT);
      expect(text(row?.value)).toBe('2');
      await txn.put(k('a'), bytes('3'), NONE);
      await txn.commit();
    });

    it('shows in a view what was written before it, at the snapshot that the transaction has', async () => {
      const kv = await make();
      await put(kv, ['a', '1'], ['b', '1']);
      const txn = begin(kv);
      await txn.put(k('c'), bytes('1'), NONE);
      const view = await txn.view();
      await txn.put(k('d'), bytes('1'), NONE);
      await txn.delete(k('c'), NONE);
      await put(kv, ['a', '2'], ['b', '2']);
      await txn.lock([k('a')], NONE, WAIT);
      expect(await scan(view, '')).toEqual(['a=2', 'b=2', 'c=1']);
      expect(text(await view.get(k('b'), NONE))).toBe('2');
      expect(await view.get(k('d'), NONE)).toBeUndefined();
      await txn.commit();
    });

    it('knows which keys it has written, up to a rollback', async () => {
      const kv = await make();
      await put(kv, ['read', '1'], ['deleted', '1']);
      const txn = begin(kv);
      await txn.get(k('read'), NONE);
      await txn.put(k('put'), bytes('1'), NONE);
      await txn.delete(k('deleted'), NONE);
      const mark = txn.mark();
      await txn.put(k('undone'), bytes('1'), NONE);
      txn.rollbackTo(mark);
      const names = ['read', 'put', 'deleted', 'undone'];
      expect(names.filter((name) => txn.wrote(k(name)))).toEqual(['put', 'deleted']);
      await txn.commit();
    });

    it('TXN-18: relies on the presence of a row, whatever becomes of its value', async () => {
      const kv = await make();
      const table = { tableId: TABLE, version: 0 };
      await put(kv, ['a', '1'], ['b', '1'], ['c', '1']);
      const txn = begin(kv);
      await txn.put(k('own'), bytes('1'), NONE);
      expect(await txn.haveRows([k('a'), k('none'), k('own')], table)).toEqual([true, false, true]);
      await put(kv, ['a', '2'], ['b', '2']);
      // Locking `b` advances the snapshot. The new value of `a` does not prevent that, because only its existence was
      // read.
      expect(text((await txn.lock([k('b')], NONE, WAIT))[0]?.value)).toBe('2');
      await put(kv, ['a', '3']);
      await txn.commit();

      const [late, absent] = [begin(kv), begin(kv)];
      await late.haveRows([k('a')], table);
      await late.put(k('x'), bytes('1'), NONE);
      await absent.haveRows([k('none')], table);
      await absent.put(k('y'), bytes('1'), NONE);
      const deleter = begin(kv);
      await deleter.delete(k('a'), NONE);
      await deleter.put(k('none'), bytes('1'), NONE);
      await deleter.commit();
      for (const loser of [late, absent]) {
        await expect((async () => loser.commit())()).rejects.toMatchObject({ code: 'conflict' });
      }
    });

    it('says snapshot_moved for reads of the statement, conflict for older ones', async () => {
      const kv = await make();
      await put(kv, ['a', '1'], ['b', '1']);
      const txn = begin(kv);
      const mark = txn.mark();
      await txn.get(k('a'), NONE);
      await put(kv, ['a', '2']);
      const lock = async (): Promise<unknown> => txn.lock([k('a')], NONE, WAIT);
      await expect(lock()).rejects.toMatchObject({ code: 'snapshot_moved' });
      await txn.restart(mark);
      expect(text(await txn.get(k('a'), NONE))).toBe('2');
      await put(kv, ['a', '3']);
      txn.mark();
      await expect(lock()).rejects.toMatchObject({ code: 'conflict' });
    });

    it('queues for locks in order and finds a deadlock', async () => {
      const kv = await make();
      await put(kv, ['a', '1'], ['b', '1']);
      const [one, two] = [begin(kv), begin(kv)];
      await one.lock([k('a')], NONE, WAIT);
      await two.lock([k('b')], NONE, WAIT);
      const waits = Promise.resolve(one.lock([k('b')], NONE, WAIT));
      const victim = (async () => two.lock([k('a')], NONE, WAIT))();
      await expect(victim).rejects.toMatchObject({ code: 'deadlock' });
      two.rollback();
      expect((await waits)[0]?.key).toBe(k('b'));
      const nowait = async (): Promise<unknown> =>
        begin(kv).lock([k('b')], NONE, { ...WAIT, wait: 'nowait' });
      await expect(nowait()).rejects.toMatchObject({ code: 'lock_not_available' });
    });

    it('locks the rows that are free, as they are now, and no more than are wanted', async () => {
      const kv = await make();
      await put(kv, ['a', 'old'], ['b', 'old'], ['c', 'old'], ['d', 'old'], ['e', 'old']);
      const holder = begin(kv);
      await holder.lock([k('a')], NONE, WAIT);
      const txn = begin(kv);
      await txn.get(k('z'), NONE);
      await put(kv, ['b', 'done'], ['c', 'new']);
      const keys = [k('a'), k('b'), k('c'), k('d'), k('e')];
      const asRead = async (): Promise<unknown> =>
        txn.lockSkipLocked(keys, NONE, { strength: 'update', limit: 1, accepts: undefined });
      await expect(asRead()).rejects.toMatchObject({ code: 'snapshot_moved' });
      const accepts = (_: number, value: Uint8Array): boolean => text(value) !== 'done';
      const found = await txn.lockSkipLocked(keys, NONE, { strength: 'update', limit: 2, accepts });
      expect(found).toEqual({ taken: [2, 3], skipped: [0], tried: 4 });
      const rest = await begin(kv).lockSkipLocked(keys, NONE, {
        strength: 'update',
        limit: Infinity,
        accepts: () => true,
      });
      expect(rest).toEqual({ taken: [1, 4], skipped: [0, 2, 3], tried: 5 });
      await put(kv, ['b', 'again']);
      await txn.put(k('c'), bytes('mine'), NONE);
      await txn.commit();
    });

    it('gives up the locks since a mark, and goes on after a cancellation', async () => {
      const kv = await make();
      await put(kv, ['a', '1'], ['b', '1']);
      const abort = new AbortController();
      const txn = kv.begin({ txnMaxBytes: 1e6, signal: abort.signal });
      await txn.lock([k('a')], NONE, { ...WAIT, strength: 'share' });
      const other = begin(kv);
      await other.lock([k('b')], NONE, WAIT);
      const mark = txn.mark();
      await txn.lock([k('a')], NONE, WAIT);
      const waits = (async () => txn.lock([k('b')], NONE, WAIT))();
      abort.abort();
      await expect(waits).rejects.toMatchObject({ code: 'cancelled' });
      txn.listenTo(new AbortController().signal);
      txn.rollbackTo(mark);
      await txn.whenUnlocked();
      other.rollback();
      await other.whenUnlocked();
      const nowait = { timeoutMs: 0, wait: 'nowait' } as const;
      const next = begin(kv);
      await next.lock([k('b')], NONE, { ...nowait, strength: 'update' });
      await next.lock([k('a')], NONE, { ...nowait, strength: 'share' });
      const stronger = async (): Promise<unknown> =>
        next.lock([k('a')], NONE, { ...nowait, strength: 'update' });
      await expect(stronger()).rejects.toMatchObject({ code: 'lock_not_available' });
      await txn.put(k('c'), bytes('1'), NONE);
      await txn.commit();
    });

    it('goes back to a mark', async () => {
      const kv = await make();
      const txn = begin(kv);
      await txn.put(k('a'), bytes('1'), NONE);
      const mark = txn.mark();
      await txn.put(k('a'), bytes('2'), NONE);
      await txn.put(k('b'), bytes('2'), NONE);
      txn.rollbackTo(mark);
      expect(await scan(txn, '')).toEqual(['a=1']);
    });

    it('answers a request planned with another schema by the version found', async () => {
      const kv = await make();
      const table = { tableId: TABLE, version: 1 };
      const ddl = begin(kv);
      await ddl.bumpFence({ ...table, keepsReads: false }, WAIT);
      await ddl.commit();
      const old = begin(kv);
      await old.get(k('a'), table);
      const change = begin(kv);
      await change.bumpFence({ tableId: TABLE, version: 2, keepsReads: false }, WAIT);
      await change.get(k('a'), table);
      await old.put(k('a'), bytes('1'), table);
      // The error code depends on which transaction ends up waiting for the other.
      const refusal = expect(Promise.resolve(old.commit())).rejects.toMatchObject({
        code: expect.stringMatching(/^(conflict|schema_mismatch)$/) as string,
      });
      await change.commit();
      await refusal;
      const late = begin(kv);
      const read = async (): Promise<unknown> => late.get(k('a'), table);
      await expect(read()).rejects.toThrow(SchemaMismatch);
      await expect(read()).rejects.toMatchObject({ foundVersion: 2 });
    });

    it('locks behind a schema change only if that has kept what was read', async () => {
      const kv = await make();
      const bump = async (version: number, keepsReads: boolean): Promise<void> => {
        const ddl = begin(kv);
        await ddl.bumpFence({ tableId: TABLE, version, keepsReads }, WAIT);
        await ddl.commit();
      };
      const lockBehind = async (version: number, keepsReads: boolean): Promise<unknown> => {
        const txn = begin(kv);
        await txn.get(k('a'), { tableId: TABLE, version: version - 1 });
        txn.mark();
        await bump(version, keepsReads);
        const locking = (async () => txn.lock([k('b')], { tableId: TABLE, version }, WAIT))();
        return locking.finally(() => txn.rollback());
      };
      await bump(1, false);
      await lockBehind(2, true);
      await expect(lockBehind(3, false)).rejects.toMatchObject({ code: 'conflict' });
    });

    it('gives a name to one session, or to several that share it', async () => {
      const kv = await make();
      const [one, two, three] = [hold(kv), hold(kv), hold(kv)];
      await one.acquire('share', NOW);
      await two.acquire('share', NOW);
      await expect(three.acquire('update', NOW)).rejects.toMatchObject({ code: REFUSED });
      await expect(one.acquire('update', NOW)).rejects.toMatchObject({ code: REFUSED });
      await two.release();
      await one.acquire('update', NOW);
      await expect(three.acquire('share', NOW)).rejects.toMatchObject({ code: REFUSED });
      expect(await kv.listAdvisoryLocks()).toContainEqual({
        name: NAME,
        strength: 'update',
        processId: 7,
      });
      await one.downgrade();
      await three.acquire('share', NOW);
      const last = hold(kv);
      const waiting = last.acquire('update', { ...NOW, wait: 'block' });
      await one.release();
      await three.release();
      await waiting;
      await last.release();
      expect(await kv.listAdvisoryLocks()).toEqual([]);
    });

    it('knows about how much a span takes, and that an empty one takes nothing', async () => {
      const kv = await make();
      const span = prefixSpan('\x10\x01\x70' as Key);
      expect(await kv.sizeOf(span)).toBe(0);
      let size = 0;
      // Retry, because the node may apply a committed write slightly later.
      for (let tries = 0; size < 4000 && tries < 50; tries++) {
        const txn = begin(kv);
        await txn.put((span.start + 'row') as Key, Buffer.alloc(5000), undefined);
        await txn.commit();
        size = await kv.sizeOf(span);
      }
      expect(size).toBeGreaterThan(4000);
      expect(await kv.sizeOf(prefixSpan('\x10\x01\x71' as Key))).toBe(0);
    });

    it('finds a deadlock between names and rows', async () => {
      const kv = await make();
      const groups: LockGroup[] = [{}, {}];
      const { signal } = new AbortController();
      const [one, two] = groups.map((group) => kv.begin({ txnMaxBytes: 1e6, signal, group }));
      const named = hold(kv, groups[0]);
      const wants = hold(kv, groups[1]);
      await named.acquire('update', NOW);
      await two?.lock([k('a')], NONE, WAIT);
      const waits = [
        wants.acquire('update', { ...NOW, wait: 'block' }),
        Promise.resolve(one?.lock([k('a')], NONE, WAIT)),
      ];
      await expect(Promise.race(waits)).rejects.toMatchObject({ code: 'deadlock' });
      one?.rollback();
      two?.rollback();
      await named.release();
      await Promise.allSettled(waits);
      await wants.release();
    });

    it.each([false, true])(
      'feeds the commits of a span in order (prompt: %s)',
      async (isPrompt) => {
        const kv = await make();
        const before = begin(kv);
        await before.put(k('b'), bytes('0'), NONE);
        const after = await before.commit();
        const abort = new AbortController();
        const spans = [{ start: k('a'), end: k('d') }];
        const feed = kv.feed({ spans, after, wantsOld: true, isPrompt, signal: abort.signal });
        await put(kv, ['c', '1'], ['b', '1'], ['a', '1'], ['outside', '1']);
        const txn = begin(kv);
        await txn.delete(k('a'), NONE);
        const last = await txn.commit();

        const seen: string[] = [];
        for (let resolved = after; resolved < last;) {
          const batch = await feed.next();
          for (const { key, ts, value, old, oldTs } of batch.changes) {
            if (ts !== last) expect(oldTs).toBe(old && after);
            expect(ts).toBeGreaterThan(resolved);
            seen.push(`${ts === last ? 2 : 1} ${key.at(-1)}: ${text(old)} to ${text(value)}`);
          }
          ({ resolved } = batch);
        }
        expect(seen).toEqual([
          '1 a: undefined to 1',
          '1 b: 0 to 1',
          '1 c: undefined to 1',
          '2 a: 1 to undefined',
        ]);
        abort.abort();
        await expect(feed.next()).rejects.toMatchObject({ code: 'cancelled' });
      },
    );

    it('peeks at rows without depending on them', async () => {
      const kv = await make();
      await put(kv, ['a', '1']);
      const txn = begin(kv);
      await txn.put(k('b'), bytes('2'), NONE);
      const table = { tableId: TABLE, version: 0 };
      const values = await txn.peek([k('a'), k('b'), k('c')], table);
      expect(values.map(text)).toEqual(['1', '2', undefined]);
      await put(kv, ['a', '3']);
      await txn.commit();
      expect(await scan(begin(kv), '')).toEqual(['a=3', 'b=2']);
    });

    it.each([
      ['never', true, ['a=1']],
      ['before the snapshot', false, ['a=1', 's1=x']],
      ['before the commit', true, ['a=1', 'b=2', 's1=x']],
    ])('assumes that a span is empty, which gets a row %s', async (when, isEmpty, rows) => {
      const kv = await make();
      if (when === 'before the snapshot') await put(kv, ['s1', 'x']);
      const txn = begin(kv);
      await txn.put(k('a'), bytes('1'), NONE);
      const otherwise = async (): Promise<void> => txn.put(k('b'), bytes('2'), NONE);
      expect(await txn.assumeEmpty(prefixSpan(k('s')), otherwise)).toBe(isEmpty);
      if (when === 'before the commit') await put(kv, ['s1', 'x']);
      await txn.commit();
      expect(await scan(begin(kv), '')).toEqual(rows);
    });

    it('bounds a transaction', async () => {
      const txn = begin(await make(), 10);
      const write = async (): Promise<void> => txn.put(k('a'), bytes('0123456789'), NONE);
      await expect(write()).rejects.toMatchObject({ code: 'too_large' });
    });
  });
}
