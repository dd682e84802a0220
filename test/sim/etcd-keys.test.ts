/** etcd's KV service on a simulated cluster. test/e2e/etcd-comparison.test.ts compares its answers with etcd's. */
import { describe, expect, it } from 'vitest';
import type { RequestOp } from '../../sql/coord/keys/key-requests.ts';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { modifiedAt, pairOf, put, range, remove, watching } from '../support/etcd-requests.ts';
import { LOCK_WAIT_MS } from '../../sql/coord/keys/revision-row.ts';
import { callBy, EtcdSetting, ROOT } from './etcd-setting.ts';

const COMPACTED = 'required revision has been compacted';

function always(...success: RequestOp[]): { compare: []; success: RequestOp[]; failure: [] } {
  return { compare: [], success, failure: [] };
}

describe("etcd's keys", () => {
  it('gives each write its own revision, and reads it at every node (ETCD-1)', async () => {
    const etcd = await EtcdSetting.start();
    const writes = [1, 2, 3, 1, 2, 3, 1, 2, 3].map(async (id, i) =>
      etcd.at(id).put(put(`k${i}`, 'v'), ROOT),
    );
    const revisions = (await etcd.settle(Promise.all(writes))).map(({ header }) => header.revision);
    expect(new Set(revisions).size).toBe(9);
    await etcd.pass(3000);
    expect(await etcd.revision(2)).toBe(Math.max(...revisions));

    const second = await etcd.put(3, 'k0', 'w');
    const { kvs } = await etcd.settle(etcd.at(1).range(range('k0'), ROOT));
    expect(kvs).toMatchObject([{ createRevision: revisions[0], modRevision: second, version: 2 }]);
    for (const keys of ['k0', 'k1..k5']) {
      const { header } = await etcd.settle(etcd.at(2).deleteRange(remove(keys), ROOT));
      expect(await etcd.revision(3)).toBe(header.revision);
      const again = await etcd.settle(etcd.at(2).deleteRange(remove(keys), ROOT));
      expect(again).toMatchObject({ header, deleted: 0 });
    }

    await etcd.sql(`ALTER TABLE coord.kv SPLIT AT VALUES ('k7')`);
    const last = await etcd.put(2, 'k8', 'split');
    expect(await etcd.pairs(1, 'k8')).toEqual(['k8=split']);
    expect(await etcd.revision(1)).toBe(last);

    await etcd.sql(`ALTER TABLE coord.kv_state SPLIT AT VALUES ('a'), ('z')`);
    await etcd.revision(3);
    // The new range has cached a version of `coord.kv`, and does not see it change.
    await etcd.sql('GRANT SELECT ON coord.kv TO PUBLIC');
    const watch = await etcd.watch(3, watching('k8'));
    await etcd.put(2, 'k8', 'again');
    await etcd.pass(1000);
    expect(watch.events).toHaveLength(1);
    expect(await etcd.pairs(1, 'k8')).toEqual(['k8=again']);
  });

  it('runs a transaction in one request, at a leader that does not serve the API', async () => {
    const etcd = await EtcdSetting.start();
    const { setting } = etcd;
    const [gateway] = setting.others;
    await etcd.put(gateway, 'a', '0');
    await etcd.pass(1000);
    const first = await etcd.put(gateway, 'a', '1');
    expect((await etcd.settle(etcd.at(gateway).status({}, ROOT))).leader).not.toBe(gateway);
    const request = {
      ...always({ requestPut: put('a', '2', { prevKv: true }) }),
      compare: [modifiedAt('a', first)],
    };
    const counted = await setting.counted(gateway, async () => {
      const { responses } = await etcd.at(gateway).txn(request, ROOT);
      expect(responses[0]?.responsePut?.prevKv).toMatchObject({ modRevision: first, version: 2 });
    });
    expect(counted).toMatchObject({ txnsOnePhase: 1, rangeReadsRemote: 0, rangeLocksRemote: 0 });
  });

  it('recovers the response of a transaction whose reply is lost, and runs it once', async () => {
    const etcd = await EtcdSetting.start();
    const { net } = etcd.setting.cluster;
    const [leader, gateway] = await etcd.nodes();
    await etcd.put(gateway, 'a', '0');
    const before = await etcd.put(gateway, 'a', '1');
    net.cut(nodeId(leader), nodeId(gateway));
    const request = always(
      { requestPut: put('a', '2', { prevKv: true }) },
      { requestRange: range('a') },
    );
    const pending = etcd.at(gateway).txn(request, ROOT);
    await etcd.pass(200);
    net.heal();
    net.reset(nodeId(leader), nodeId(gateway));
    const { header, responses } = await etcd.settle(pending);
    expect(responses).toMatchObject([
      { responsePut: { prevKv: { modRevision: before } } },
      { responseRange: { kvs: [{ modRevision: header.revision, version: 3 }] } },
    ]);
    expect(await etcd.revision(leader)).toBe(header.revision);
  });

  it('loses no increment under contention, with range deletions in between', async () => {
    const etcd = await EtcdSetting.start();
    await etcd.put(1, 'n', '0');
    const increment = async (id: number): Promise<void> => {
      for (let done = 0; done < 5;) {
        const kv = must((await etcd.at(id).range(range('n'), ROOT)).kvs[0]);
        const next = { requestPut: put('n', String(kv.version)) };
        const ops = done % 2 === 0 ? [next] : [next, { requestDeleteRange: remove('x..y') }];
        const request = { ...always(...ops), compare: [modifiedAt('n', kv.modRevision)] };
        if ((await etcd.at(id).txn(request, ROOT)).succeeded) done++;
        await etcd.at(id).put(put(`x${id}`, ''), ROOT);
      }
    };
    await etcd.settle(Promise.all([1, 2, 3, 1].map(increment)));
    expect(await etcd.pairs(2, 'n')).toEqual(['n=20']);
  });

  it('takes keys and values of the sizes that etcd takes', async () => {
    const etcd = await EtcdSetting.start();
    const [, gateway] = await etcd.nodes();
    const large = 'x\0'.repeat(750_000);
    await etcd.put(gateway, large, 'v');
    await etcd.put(gateway, 'k', large);
    expect(await etcd.pairs(gateway, 'k..y')).toEqual([`k=${large}`, `${large}=v`]);
    await expect(etcd.put(gateway, 'k', large + large)).rejects.toThrow('request is too large');
    const puts = Array.from({ length: 129 }, (_, i) => ({ requestPut: put(`m${i}`, '') }));
    await expect(etcd.at(gateway).txn(always(...puts), ROOT)).rejects.toThrow(
      'too many operations',
    );
    await etcd.settle(etcd.at(gateway).txn(always(...puts.slice(1)), ROOT));
    const request = range('m..n', { limit: 2, sortOrder: 'DESCEND' });
    const { kvs, count, more } = await etcd.settle(etcd.at(gateway).range(request, ROOT));
    expect([kvs.map(pairOf), count, more]).toEqual([['m99=', 'm98='], 128, true]);
  });

  it('serves a serializable read and Status without a quorum', async () => {
    const etcd = await EtcdSetting.start();
    const [, cut] = await etcd.nodes();
    const revision = await etcd.put(cut, 'a', '1');
    await etcd.pass(3000);
    etcd.setting.cluster.net.isolate(nodeId(cut));
    await etcd.pass(8000);
    const response = await etcd.settle(
      etcd.at(cut).range(range('a', { serializable: true }), ROOT),
    );
    expect([response.header.revision, response.kvs.map(pairOf)]).toEqual([revision, ['a=1']]);
    const status = await etcd.settle(etcd.at(cut).status({}, ROOT));
    expect(status).toMatchObject({ header: { revision }, leader: 0 });
    await expect(etcd.pairs(cut, 'a')).rejects.toMatchObject({ code: 'unavailable' });
  });

  it('keeps revisions and versions for writes in SQL, also in the replica role', async () => {
    const etcd = await EtcdSetting.start({}, 1);
    const created = await etcd.put(1, 'a', '1');
    const watch = await etcd.watch(1, watching('a..', { prevKv: true }));
    await etcd.sql('SET session_replication_role = replica', `UPDATE coord.kv SET value = '2'`);
    const { header, kvs } = await etcd.settle(etcd.at(1).range(range('a'), ROOT));
    expect(header.revision).toBeGreaterThan(created);
    expect(kvs).toMatchObject([
      { createRevision: created, modRevision: header.revision, version: 2 },
    ]);
    const output = await etcd.sql(
      `UPDATE coord.kv SET key = 'b'`,
      `BEGIN; INSERT INTO coord.kv VALUES ('c', ''); DELETE FROM coord.kv WHERE key = 'c'; COMMIT`,
      'TRUNCATE coord.kv',
    );
    expect(output.at(-1)).toBe('0A000');
    await etcd.pass(100);
    expect(watch.texts).toEqual(['a=2', '-a', 'b=2']);
    expect(watch.events[0]?.prevKv).toMatchObject({
      createRevision: created,
      modRevision: created,
    });
    expect(watch.events[2]?.kv).toMatchObject({
      version: 1,
      createRevision: watch.last.header.revision,
    });
  });

  it.each(['DEFERRED', 'IMMEDIATE'])(
    'is not stalled by a paused SERIALIZABLE transaction (%s)',
    async (mode) => {
      const etcd = await EtcdSetting.start({}, 1);
      const { setting } = etcd;
      await etcd.put(1, 'a', '1');
      const client = await etcd.settle(setting.connect(1));
      await setting.all(client, [
        'BEGIN ISOLATION LEVEL SERIALIZABLE',
        `SET CONSTRAINTS ALL ${mode}`,
        `UPDATE coord.kv SET value = 'sql' RETURNING version`,
      ]);
      const startMs = setting.world.nowMs;
      await etcd.put(1, 'b', '1');
      expect(setting.world.nowMs - startMs).toBeLessThan(mode === 'DEFERRED' ? 50 : 600);
      await etcd.put(1, 'a', '2');
      expect(setting.world.nowMs - startMs).toBeLessThan(1200);
      expect(await setting.all(client, ['COMMIT'])).toEqual(['40001']);
      expect(await etcd.pairs(1, 'a')).toEqual(['a=2']);
    },
  );

  it.each(['DEFERRED', 'IMMEDIATE'])(
    'waits only for the keys of a sealed block (%s)',
    async (mode) => {
      const etcd = await EtcdSetting.start({}, 1);
      const { setting } = etcd;
      await etcd.put(1, 'a', '1');
      const client = await etcd.settle(setting.connect(1));
      await setting.all(client, [
        'BEGIN',
        `SET CONSTRAINTS ALL ${mode}`,
        `UPDATE coord.kv SET value = 'sql' WHERE key = 'a'`,
      ]);
      const startMs = setting.world.nowMs;
      await etcd.put(1, 'b', '1');
      expect(setting.world.nowMs - startMs).toBeLessThan(600);
      const committing = client.run('SELECT pg_sleep(2)').then(() => client.run('COMMIT'));
      await etcd.put(1, 'a', '2');
      expect(await etcd.settle(committing)).toBe('COMMIT');
      expect(await etcd.pairs(1, 'a')).toEqual(['a=2']);
    },
  );

  it('does not wait for a SQL transaction that writes other keys with immediate constraints', async () => {
    const etcd = await EtcdSetting.start({}, 1);
    const { setting } = etcd;
    const before = await etcd.put(1, 'a', '1');
    const client = await etcd.settle(setting.connect(1));
    const insert = `INSERT INTO coord.kv (key, value) VALUES ('b', '')`;
    await setting.all(client, ['BEGIN', 'SET CONSTRAINTS ALL IMMEDIATE', insert]);
    const startMs = setting.world.nowMs;
    const between = await etcd.put(1, 'a', '2');
    expect(setting.world.nowMs - startMs).toBeLessThan(LOCK_WAIT_MS);
    expect(await setting.all(client, ['COMMIT'])).toEqual(['COMMIT']);
    expect([between > before, (await etcd.revision(1)) > between]).toEqual([true, true]);
  });

  it('checks privileges, also while a watch runs', async () => {
    const etcd = await EtcdSetting.start();
    await etcd.put(2, 'a', '1');
    await etcd.sql('CREATE ROLE ann LOGIN');
    const [oid = ''] = await etcd.sql("SELECT 'ann'::regrole::oid");
    const ann = callBy(Number(oid.split(' ').at(-1)));
    const api = etcd.at(2);
    const allowed = async (): Promise<string> => {
      const calls = {
        get: async () => api.range(range('a'), ann),
        put: async () => api.put(put('b', ''), ann),
        swap: async () => api.put(put('b', '', { prevKv: true }), ann),
        delete: async () => api.deleteRange(remove('b'), ann),
      };
      const names: string[] = [];
      for (const [name, call] of Object.entries(calls)) {
        await etcd.settle<unknown>(call()).then(
          () => names.push(name),
          (error: unknown) => expect(error).toMatchObject({ status: 'PERMISSION_DENIED' }),
        );
      }
      return names.join();
    };
    const steps = [
      ['GRANT INSERT, UPDATE ON coord.kv TO ann', ''],
      ['GRANT USAGE ON SCHEMA coord TO ann', 'put'],
      ['GRANT SELECT ON coord.kv TO ann', 'get,put,swap'],
      ['REVOKE CONNECT ON DATABASE quorate FROM PUBLIC', ''],
      [
        'GRANT CONNECT ON DATABASE quorate TO PUBLIC; GRANT DELETE ON coord.kv TO ann',
        'get,put,swap,delete',
      ],
    ] as const;
    for (const [text, expected] of steps) {
      await etcd.sql(text);
      expect(await allowed(), text).toBe(expected);
    }

    const idle = await etcd.watch(2, watching('idle'), ann);
    const busy = await etcd.watch(2, watching('a'), ann);
    expect(await etcd.sql('DROP OWNED BY ann', 'DROP ROLE ann')).toEqual([
      'DROP OWNED',
      'DROP ROLE',
    ]);
    await etcd.put(1, 'a', 'secret');
    await etcd.pass(1500);
    for (const watch of [idle, busy]) {
      expect(watch.texts).toEqual([]);
      expect(watch.last.cancelReason).toContain('etcdserver: permission denied');
    }
  });

  it('keeps an hour of history, and the current revision for ever', async () => {
    const etcd = await EtcdSetting.start({ historyMs: 1000, retentionMs: 5000 }, 1);
    const { clock } = etcd.setting.cluster.at(1);
    const oldest = await etcd.put(1, 'a', '0');
    const first = await etcd.put(1, 'a', '1');
    await etcd.pass(10);
    const second = await etcd.put(1, 'a', '2');
    await etcd.collectGarbage();
    expect(await etcd.pairs(1, 'a', oldest)).toEqual(['a=0']);
    expect(await etcd.pairs(1, 'a', 1)).toEqual([]);

    clock.skewMs += 7_200_000;
    await etcd.collectGarbage();
    await expect(etcd.pairs(1, 'a', oldest)).rejects.toThrow(COMPACTED);
    expect(await etcd.pairs(1, 'a', first)).toEqual(['a=1']);
    expect(await etcd.pairs(1, 'a', second)).toEqual(['a=2']);
    await etcd.put(1, 'a', '3');
    const starts = [first, first + 1, second, second + 1];
    const seen = [];
    for (const startRevision of starts) {
      const watch = await etcd.watch(1, watching('a', { startRevision }));
      await etcd.pass(500);
      seen.push(watch.last.compactRevision ?? watch.texts.join());
    }
    expect(seen).toEqual([first + 1, 'a=2,a=3', 'a=2,a=3', 'a=3']);
  });

  it('survives DROP EXTENSION, and tells old watches that the new store is compacted', async () => {
    const etcd = await EtcdSetting.start();
    const old = await etcd.put(2, 'a', '1');
    const watch = await etcd.watch(2, watching('a'));
    await etcd.sql('DROP EXTENSION coord');
    await expect(etcd.put(2, 'a', '2')).rejects.toThrow('run CREATE EXTENSION coord');
    await etcd.pass(1500);
    expect(watch.last.cancelReason).toContain('is not installed');
    const kv = must(etcd.setting.cluster.kv(1));
    expect(await etcd.settle(kv.protections.list(ROOT.signal))).toEqual([]);

    await etcd.sql('CREATE EXTENSION coord');
    expect(await etcd.revision(2)).toBeGreaterThan(old);
    await expect(etcd.pairs(2, 'a', old)).rejects.toThrow(COMPACTED);
    const resumed = await etcd.watch(2, watching('a', { startRevision: old + 1 }));
    const next = await etcd.watch(
      2,
      watching('a', { startRevision: must(resumed.last.compactRevision) }),
    );
    await etcd.put(2, 'a', '3');
    await etcd.pass(100);
    expect(next.texts).toEqual(['a=3']);
  });
});
