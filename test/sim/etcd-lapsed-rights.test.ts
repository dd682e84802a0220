/** Tests ACCESS-1 and ACCESS-2 for etcd's API: a value from between a REVOKE and a new GRANT stays hidden. */
import { afterEach, describe, expect, it, vi } from 'vitest';
import { nodeId } from '../../base/ids.ts';
import { KeyCatalog } from '../../sql/coord-extension/key-catalog.ts';
import type { EtcdCall, LeaderResponse } from '../../src/app/etcd/etcd-api.ts';
import type { EtcdServices } from '../../src/app/etcd/services/etcd-services.ts';
import { bytes, pairOf, range, watching } from '../support/etcd-requests.ts';
import { EtcdSetting, Received, callBy } from './etcd-setting.ts';
import { withoutInvalidations } from './mutants/access.ts';

const KEY = 'job/1';
const COMPACTED = 'required revision has been compacted';

type Read = (api: EtcdServices, call: EtcdCall, revision: number) => Promise<string[] | undefined>;

const READS: Readonly<Record<string, Read>> = {
  Range: async (api, call, revision) =>
    (await api.range(range(KEY, { revision }), call)).kvs.map(pairOf),
  Txn: async (api, call, revision) => {
    const success = [{ requestRange: range(KEY, { revision }) }];
    const { responses } = await api.txn({ compare: [], success, failure: [] }, call);
    return responses[0]?.responseRange?.kvs.map(pairOf);
  },
};

async function start(): Promise<{ at: EtcdSetting; bob: EtcdCall; leader: number; last: number }> {
  const at = await EtcdSetting.start();
  const [leader, , last] = await at.nodes();
  const [, found = ''] = await at.sql(
    `CREATE ROLE hr; CREATE ROLE bob LOGIN IN ROLE hr;
      GRANT USAGE ON SCHEMA coord TO hr; GRANT ALL ON coord.kv TO hr`,
    "SELECT 'bob'::regrole::oid",
  );
  return { at, bob: callBy(Number(found.split(' ').at(-1))), leader, last };
}

/** Keeps every message from node `id` until the network heals. */
function holdMessages({ setting }: EtcdSetting, id: number): void {
  for (const from of [1, 2, 3]) if (from !== id) setting.cluster.net.hold(nodeId(from), nodeId(id));
}

afterEach(() => void vi.restoreAllMocks());

describe.each(Object.entries(READS))('%s', (_name, read) => {
  it('withholds a value although the role has its right again when the node checks it', async () => {
    const { at, bob, leader, last } = await start();
    await at.settle(read(at.at(last), bob, 0));
    holdMessages(at, last);
    await withoutInvalidations(() => at.sql('REVOKE hr FROM bob'));
    await at.put(leader, KEY, 'secret');
    const granted: PromiseWithResolvers<void> = Promise.withResolvers();
    const load: KeyCatalog['load'] = Reflect.get(KeyCatalog.prototype, 'load');
    const delayed = vi.spyOn(KeyCatalog.prototype, 'load');
    const reading = read(at.at(last), bob, 0);
    delayed.mockImplementation(function (this: KeyCatalog, signal) {
      if (this.kv.nodeId !== last) return load.call(this, signal);
      return granted.promise.then(() => load.call(this, signal));
    });
    at.setting.cluster.net.heal();
    await at.pass(500);
    await at.put(leader, KEY, 'public');
    await at.sql('GRANT hr TO bob');
    granted.resolve();
    expect(await at.settle(reading)).toEqual([`${KEY}=public`]);
  });
});

describe.each([
  ['REVOKE hr FROM bob', 'GRANT hr TO bob'],
  ['REVOKE ALL ON coord.kv FROM hr', 'GRANT ALL ON coord.kv TO hr'],
])('after "%s" and a new GRANT', (revoke, grant) => {
  /** Returns the revision of the secret. */
  async function lapse(at: EtcdSetting, leader: number): Promise<number> {
    await at.sql(revoke);
    const revision = await at.put(leader, KEY, 'secret');
    await at.put(leader, KEY, 'public');
    await at.sql(grant);
    return revision;
  }

  it.each(Object.entries(READS))(
    '%s refuses the revision on a node that has missed both',
    async (_name, read) => {
      const { at, bob, leader, last } = await start();
      await at.settle(read(at.at(last), bob, await at.put(leader, KEY, 'old')));
      holdMessages(at, last);
      const reading = read(at.at(last), bob, await withoutInvalidations(() => lapse(at, leader)));
      at.setting.cluster.net.heal();
      await expect(at.settle(reading)).rejects.toThrow(COMPACTED);
    },
  );

  it('a watch from an earlier revision ends at the REVOKE', async () => {
    const { at, bob, leader, last } = await start();
    const startRevision = await at.put(leader, KEY, 'old');
    await lapse(at, leader);
    const watch = await at.watch(last, watching(KEY, { startRevision }), bob);
    await at.pass(2000);
    expect([watch.texts, watch.last.canceled]).toEqual([[`${KEY}=old`], true]);
  });

  it('a slow observer skips to the current leader', async () => {
    const { at, bob, leader, last } = await start();
    await at.put(leader, KEY, 'old');
    const seen = new Received<LeaderResponse>();
    seen.stall();
    void at
      .at(last)
      .observe(seen, bob)
      .onRequest({ name: bytes('job') });
    await at.pass(500);
    await lapse(at, leader);
    seen.resume();
    await at.pass(2000);
    expect(seen.all.map(({ kv }) => pairOf(kv))).toEqual([`${KEY}=old`, `${KEY}=public`]);
  });

  it('a node without a quorum serves its own data only if the role could read it then', async () => {
    const { at, bob, leader, last } = await start();
    const read = (): Promise<string[]> =>
      at
        .settle(at.at(last).range(range(KEY, { serializable: true }), bob))
        .then(({ kvs }) => kvs.map(pairOf));
    const cutOff = async (): Promise<void> => {
      await read();
      at.setting.cluster.net.isolate(nodeId(last));
      await at.pass(8000);
    };
    await at.sql(revoke);
    await at.put(leader, KEY, 'secret');
    await at.pass(3000);
    await at.put(leader, KEY, 'public');
    await at.sql(grant);
    await cutOff();
    await expect(read()).rejects.toMatchObject({ code: 'unavailable' });
    at.setting.cluster.net.heal();
    await at.pass(8000);
    await cutOff();
    expect(await read()).toEqual([`${KEY}=public`]);
  });
});
