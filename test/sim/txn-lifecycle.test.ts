/** A transaction rejects calls that its state forbids, and a failed assertion leaves the cluster usable. */
import { beforeAll, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { indexPrefix, ROW_END } from '../../base/kv/keyspace.ts';
import type { SessionTxn } from '../../base/kv/kv-txn.ts';
import type { Key } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import { Setting } from './setting.ts';

const KEY = (indexPrefix(20_000, 1) + ROW_END) as Key;
const LOCK = { strength: 'update', wait: 'block', timeoutMs: 0 } as const;
const CALLS = {
  commit: (txn: SessionTxn) => txn.commit(),
  restart: (txn: SessionTxn) => txn.restart(txn.mark()),
  tryAdvance: (txn: SessionTxn) => txn.tryAdvance(),
  beginReplay: (txn: SessionTxn) => txn.beginReplay(),
  rollbackTo: (txn: SessionTxn) => txn.rollbackTo(txn.mark()),
};

let at: Setting;
beforeAll(async () => {
  at = await Setting.start(1, {}, 3);
});

const start = async <T>(call: () => T | Promise<T>): Promise<T> => call();
const settle = <T>(call: () => T | Promise<T>): Promise<T> => at.world.settle(start(call));

/** Begins a transaction that has read and written the key, at a gateway whose requests all have to wait. */
async function begin(): Promise<SessionTxn> {
  const { kv } = must(at.cluster.at(at.others[0]).node);
  const txn = kv.begin({ txnMaxBytes: 1000, signal: new AbortController().signal });
  await settle(() => txn.get(KEY, undefined));
  await txn.put(KEY, Buffer.from(txn.txnId), undefined);
  return txn;
}

it.each<[string, (txn: SessionTxn) => unknown]>([
  ['is committing', CALLS.commit],
  ['is advancing', CALLS.restart],
  ['is advancing', CALLS.tryAdvance],
  ['is advancing', CALLS.beginReplay],
  ['waits for a lock', (txn) => txn.lock([KEY], undefined, LOCK)],
])('rejects overlapping calls while it %s, and finishes the first (%#)', async (state, first) => {
  const txn = await begin();
  const running = start(() => first(txn));
  for (const [name, call] of Object.entries(CALLS))
    await expect(start<unknown>(() => call(txn))).rejects.toThrow(
      `${name} was called while the transaction ${state}`,
    );
  await at.world.settle(running);
  txn.rollback();
});

it('waits for one lock at a time', async () => {
  const txn = await begin();
  const lock = (): Promise<unknown> => start(() => txn.lock([KEY], undefined, LOCK));
  const first = lock();
  await expect(lock()).rejects.toThrow('another request waits');
  await at.world.settle(first);
  txn.rollback();
});

it('is open after a conflict, and commits only once its replay has ended', async () => {
  const [txn, other] = [await begin(), await begin()];
  await settle(() => other.commit());
  await expect(settle(() => txn.commit(true))).rejects.toMatchObject({ code: 'conflict' });
  const replay = await settle(() => txn.beginReplay());
  await settle(() => CALLS.restart(txn));
  expect(() => txn.commit()).toThrow('from replaying to committing');
  await expect(txn.beginReplay()).rejects.toThrow('within a replay');
  replay.keep();
  expect(() => replay.undo()).toThrow('from open to open');
  await settle(() => txn.commit());
  expect(() => txn.commit()).toThrow('has ended');
});

it('never moves its snapshot backwards, and lets a rollback overtake a call', async () => {
  const txn = await begin();
  await expect(settle(() => txn.tryAdvance(1 as Timestamp))).rejects.toThrow('backwards');
  const advancing = txn.tryAdvance();
  txn.rollback();
  await expect(at.world.settle(advancing)).rejects.toMatchObject({ code: 'cancelled' });
});

it("aborts only the attempt in which a leader's assertion fails, and reports that to the simulator", async () => {
  const txn = await begin();
  const { hlc } = must(at.cluster.at(at.leader).node);
  const stuck = vi.spyOn(hlc, 'next').mockReturnValue(must(txn.snapshotTs));
  await expect(settle(() => txn.commit())).rejects.toThrow('the commit was aborted');
  stuck.mockRestore();
  expect(at.cluster.fatal.splice(0).join()).toContain('a commit must be above its snapshot');
  const next = await begin();
  expect(await settle(() => next.commit())).toBeGreaterThan(must(next.snapshotTs));
});
