/** etcd's services with a small SQL budget. The calls hold their memory until the test releases it. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { ReadSet } from '../../cluster/gateway/reads/read-set.ts';
import { ResponseMemory } from '../../sql/coord/keys/response-memory.ts';
import { NodeMemory } from '../../sql/exec/node-memory.ts';
import type { EtcdCall, LeaderResponse } from '../../src/app/etcd/etcd-api.ts';
import type { EtcdServices } from '../../src/app/etcd/services/etcd-services.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { must } from '../../base/assert.ts';
import { bytes, put, range, remove, textOf, watching } from '../support/etcd-requests.ts';
import { callBy, EtcdSetting, Received, ROOT, WatchClient } from './etcd-setting.ts';

const MIB = 2 ** 20;
/** Three quarters of it are enough for one response with all keys, but not for two. */
const BUDGET_BYTES = 8 * MIB;
const VALUE = 'x'.repeat(100_000);
const KEYS = 'abcdefghijklmnop'.split('');
let etcd: EtcdSetting;
let api: EtcdServices;
let budget: NodeMemory;
let abort: AbortController;
let memories: ResponseMemory[];

function newCall(): EtcdCall & { memory: ResponseMemory } {
  const memory = new ResponseMemory(api.memory, 256 * 1024);
  memories.push(memory);
  return { ...callBy(undefined, abort), memory };
}

/** Takes all the memory that large calls may use. Returns a function that releases it. */
function fill(): () => void {
  let taken = 0;
  while (api.memory.calls.take(1024, false)) taken += 1024;
  return () => api.memory.calls.giveBack(taken);
}

function keysOf({ events }: WatchClient): string[] {
  return events.map(({ kv }) => textOf(kv.key));
}

/** Changes all keys from `from` up to `to` in one revision. */
async function update(from: string, to: string): Promise<void> {
  await etcd.sql(`UPDATE coord.kv SET value = value WHERE key >= '${from}' AND key < '${to}'`);
}

async function watch(...args: Parameters<typeof watching>): Promise<WatchClient> {
  const client = new WatchClient(api, newCall());
  await etcd.settle(client.ask({ createRequest: watching(...args) }));
  return client;
}

beforeEach(async () => {
  etcd = await EtcdSetting.start({}, 1);
  budget = new NodeMemory(BUDGET_BYTES);
  api = etcd.serve(1, 'quorate', budget);
  abort = new AbortController();
  memories = [];
  for (const key of KEYS) await etcd.settle(api.put(put(key, VALUE), ROOT));
});

afterEach(async () => {
  abort.abort();
  await etcd.pass(11_000);
  for (const memory of memories) memory.clear();
  expect([budget.heldBytes, budget.sessionBytes, budget.reserve.borrowedBytes]).toEqual([0, 0, 0]);
});

it('lets large reads take turns, and serves small calls meanwhile', async () => {
  const done: ResponseMemory[] = [];
  for (const call of [newCall(), newCall(), newCall()]) {
    void Promise.resolve(api.range(range('a..'), call)).then(({ kvs }) => {
      if (kvs.length === KEYS.length) done.push(call.memory);
    });
  }
  for (const count of [1, 2, 3]) {
    await etcd.pass(1000);
    expect(done).toHaveLength(count);
    await etcd.settle(api.put(put('A', 'small'), newCall()));
    expect((await etcd.settle(api.range(range('A'), newCall()))).count).toBe(1);
    done.at(-1)?.clear();
  }
});

it('refuses a response that can never fit, and one that has waited too long', async () => {
  const success = [1, 2].map(() => ({ requestRange: range('a..') }));
  const twice = api.txn({ compare: [], success, failure: [] }, newCall());
  await expect(etcd.settle(twice)).rejects.toThrow('response is too large');
  memories[0]?.clear();
  const release = fill();
  const deletion = api.deleteRange(remove('a..', true), newCall());
  await expect(etcd.settle(deletion)).rejects.toThrow('too many requests');
  release();
  const { prevKvs } = await etcd.settle(api.deleteRange(remove('a..', true), newCall()));
  expect(prevKvs).toHaveLength(KEYS.length);
});

it('does not wait for memory that SQL holds, if the response fits beside it', async () => {
  budget.take(3 * MIB);
  api.memory.calls.take(2 * MIB, false);
  const response = api.range(range('a..'), newCall());
  await etcd.pass(1000);
  api.memory.calls.giveBack(2 * MIB);
  expect((await etcd.settle(response)).kvs).toHaveLength(KEYS.length);
  budget.giveBack(3 * MIB);
});

it('keeps no record of each key that a scan has skipped', async () => {
  const reads = vi.spyOn(ReadSet.prototype, 'addPoints');
  await etcd.settle(api.range(range('a..', { maxModRevision: 1 }), newCall()));
  const counts = reads.mock.contexts.map((readSet) => (readSet as ReadSet).count);
  reads.mockRestore();
  expect(counts.length).toBeGreaterThan(0);
  expect(Math.max(...counts)).toBeLessThan(KEYS.length);
});

it('reserves no memory for values in a lock call, of which thousands may arrive at once', async () => {
  await etcd.settle(api.leaseGrant({ id: 1n, ttl: 600 }, ROOT));
  const takes = vi.spyOn(api.memory, 'takeForCall');
  await etcd.settle(api.lock({ name: bytes('L'), lease: 1n }, newCall()));
  expect(Math.max(...takes.mock.calls.map(([size]) => size))).toBeLessThan(1024);
});

it('commits once if the ranges of a transaction have to wait', async () => {
  const release = fill();
  const success = [{ requestPut: put('A', '') }, { requestRange: range('A..') }];
  const txn = api.txn({ compare: [], success, failure: [] }, newCall());
  await etcd.pass(1000);
  release();
  const { responses } = await etcd.settle(txn);
  expect(responses[1]?.responseRange?.count).toBe(KEYS.length + 1);
  expect((await etcd.settle(api.range(range('A'), ROOT))).kvs[0]?.version).toBe(1);
});

it('charges previous values, the keys of a lease and the list of leases', async () => {
  await etcd.settle(api.leaseGrant({ id: 1n, ttl: 600 }, ROOT));
  const [replacing, describing, listing] = [newCall(), newCall(), newCall()];
  const { prevKv } = await etcd.settle(
    api.put(put('a', '', { prevKv: true, lease: 1n }), replacing),
  );
  await etcd.settle(api.leaseTimeToLive({ id: 1n, keys: true }, describing));
  await etcd.settle(api.leaseLeases({}, listing));
  expect(prevKv?.value).toHaveLength(VALUE.length);
  expect(replacing.memory.usedBytes).toBeGreaterThan(2 * VALUE.length);
  expect(Math.min(describing.memory.usedBytes, listing.memory.usedBytes)).toBeGreaterThan(0);
});

it('serves small calls from the reserve while SQL fills the budget', async () => {
  budget.take(BUDGET_BYTES);
  expect((await etcd.settle(api.range(range('a'), newCall()))).count).toBe(1);
  expect(budget.reserve.borrowedBytes).toBeGreaterThan(0);
  budget.giveBack(BUDGET_BYTES);
});

it('delays the events of watches and observers, and loses none', async () => {
  const [slow, fast] = [await watch('a..', { startRevision: 1 }), await watch('a..')];
  const seen = new Received<LeaderResponse>();
  const observed = api.observe(seen, newCall()).onRequest({ name: bytes('E') });
  void Promise.resolve(observed).catch((error: unknown) => seen.end(error));
  slow.stall();
  await etcd.pass(500);
  const release = fill();
  for (const key of [...KEYS, 'E/1']) await etcd.settle(api.put(put(key, VALUE + VALUE), ROOT));
  await etcd.pass(20_000);
  expect([fast.events, seen.ended]).toEqual([[], undefined]);
  release();
  slow.resume();
  await etcd.pass(3000);
  expect([keysOf(fast), keysOf(slow)]).toEqual([KEYS, [...KEYS, ...KEYS]]);
  expect(seen.all.map(({ kv }) => textOf(kv.key))).toEqual(['E/1']);
});

it('does not let a watch that waits for a progress answer keep the memory from the others', async () => {
  const client = await watch('a..i');
  await etcd.settle(client.ask({ createRequest: watching('i..') }));
  const release = fill();
  await update('i', 'z');
  void client.ask({ progressRequest: {} });
  // The second watch's wait expires and starts again, so the first watch gets the memory first.
  await etcd.pass(14_000);
  await update('a', 'i');
  await etcd.pass(3000);
  release();
  await etcd.pass(3000);
  expect(client.all.slice(2).map(({ watchId }) => watchId)).toEqual([1n, -1n, 0n]);
  expect(keysOf(client)).toEqual([...KEYS.slice(8), ...KEYS.slice(0, 8)]);
});

it('sends each event once and in order, whenever memory runs out or the client stalls', async () => {
  const random = seededRandom(7);
  const client = await watch('a..i');
  await etcd.settle(client.ask({ createRequest: watching('e..') }));
  const changed: string[] = [];
  let release = (): void => undefined;
  const actions: (() => Promise<void> | void)[] = [
    async () => {
      const keys = KEYS.slice(random.int(0, 15)).slice(0, random.int(1, 7));
      changed.push(...keys);
      await update(must(keys[0]), `${keys.at(-1)}~`);
    },
    () => {
      release();
      release = random.next() < 0.5 ? fill() : () => undefined;
    },
    () => {
      client.resume();
      if (random.next() < 0.5) client.stall();
    },
    () => void client.ask({ progressRequest: {} }),
  ];
  for (let i = 0; i < 80; i++) {
    await must(actions[random.int(0, 3)])();
    await etcd.pass(random.int(0, 30));
  }
  release();
  client.resume();
  await etcd.pass(30_000);
  const received = [0n, 1n].map((id) =>
    client.all.flatMap(({ watchId, events = [] }) =>
      watchId === id ? events.map(({ kv }) => textOf(kv.key)) : [],
    ),
  );
  expect(received).toEqual([
    changed.filter((key) => key < 'i'),
    changed.filter((key) => key >= 'e'),
  ]);
});

it('cancels a watch as compacted if one revision can never fit, unless its filter drops the events', async () => {
  const [client, filtered] = [await watch('a..'), await watch('a..', { filters: ['NOPUT'] })];
  await update('a', 'z');
  await etcd.pass(3000);
  expect(client.last).toMatchObject({ canceled: true, compactRevision: expect.any(Number) });
  expect(client.events).toEqual([]);
  expect(filtered.all).toHaveLength(1);
});

it('cancels a watch as compacted if SQL sessions leave no room for one revision', async () => {
  const client = await watch('a..i');
  const bytes = (5 / 8) * BUDGET_BYTES - budget.sessionBytes;
  expect(budget.takeForSession(bytes)).toBe(true);
  await update('a', 'i');
  await etcd.pass(20_000);
  budget.giveBackFromSession(bytes);
  expect(client.last.compactRevision).toBeGreaterThan(0);
});

it('refuses watches beyond their part of the budget', async () => {
  const client = await watch('a');
  for (let i = 0; i < 10; i++)
    await etcd.settle(client.ask({ createRequest: watching(`${i}${VALUE}`) }));
  expect(client.last.cancelReason).toContain('too many watches');
  expect(budget.sessionBytes).toBeLessThanOrEqual((3 / 8) * BUDGET_BYTES);
});
