/**
 * Tests LISTEN and NOTIFY across a cluster while leaders fail. Every notification must arrive exactly once, in commit
 * order.
 */
import { describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { entryKey } from '../../sql/notifications/queue-rows.ts';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { Setting } from './setting.ts';
import type { Client } from './setting.ts';

const heard = (client: Client): string[] =>
  client.session.notifications().map(({ channel, payload }) => `${channel} ${payload}`);

const STATES = "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'";

describe('notifications', () => {
  it('reach all nodes in commit order, whichever node sends them', async () => {
    const setting = await Setting.start(1);
    const { world } = setting;
    const listeners = [];
    for (const id of [1, 2, 3]) listeners.push(await world.settle(setting.connect(id)));
    for (const client of listeners) await world.settle(client.run('LISTEN a; LISTEN b'));
    const senders = [];
    for (const id of [1, 2, 3, 1, 2, 3]) senders.push(await world.settle(setting.connect(id)));
    await setting.all(must(senders[0]), ['CREATE TABLE t ()']);
    const sending = senders.map(async (client, i) => {
      for (let n = 0; n < 10; n++) {
        // A transaction that has a snapshot locks the queue. The others append at the leader.
        const read = i < 2 ? 'TABLE t;' : '';
        await client.run(`BEGIN; ${read} NOTIFY a, '${i} ${n}'; NOTIFY b, '${i} ${n}'; COMMIT`);
      }
    });
    await world.settle(Promise.all(sending));
    await world.run(100);
    const all = listeners.map(heard);
    expect(must(all[0])).toHaveLength(120);
    expect(all[1]).toEqual(all[0]);
    expect(all[2]).toEqual(all[0]);
    const ofOne = must(all[0]).filter((each) => each.startsWith('a 3'));
    expect(ofOne).toEqual(Array.from({ length: 10 }, (_, n) => `a 3 ${n}`));
  });

  it('are not lost when the leader crashes, and arrive without wake-up hints', async () => {
    const setting = await Setting.start(2);
    const { world, cluster, leader, others } = setting;
    const listener = await world.settle(setting.connect(others[0]));
    const sender = await world.settle(setting.connect(others[1]));
    await world.settle(listener.run('LISTEN a'));
    await setting.all(sender, ["NOTIFY a, '1'", "NOTIFY a, '2'"]);
    cluster.crash(leader);
    let output = '';
    while (output !== 'NOTIFY') output = await world.settle(sender.run("NOTIFY a, '3'"));
    await world.run(10_000);
    expect(heard(listener)).toEqual(['a 1', 'a 2', 'a 3']);
  });

  it('are never missed silently: a listener on a long-partitioned node is terminated', async () => {
    const setting = await Setting.start(4);
    const { world, cluster, leader, others } = setting;
    const [alone, other] = others;
    const ended: string[] = [];
    const opening = must(cluster.at(alone).sessions).open({
      user: 'u',
      database: 'quorate',
      parameters: new Map(),
      processId: 1,
      onFatal: ({ sqlState }) => ended.push(sqlState),
    });
    const session = await world.settle(opening);
    const sink = new CollectingSink(() => session.format());
    await world.settle(Promise.resolve(session.simpleQuery('LISTEN a', sink)));
    const sender = await world.settle(setting.connect(leader));
    const isolate = (): void => {
      for (const id of [leader, other]) cluster.net.cut(cluster.at(alone).id, cluster.at(id).id);
    };
    isolate();
    await world.run(3000);
    await world.settle(sender.run("NOTIFY a, 'soon'"));
    cluster.net.heal();
    await world.run(5000);
    expect([session.notifications().length, ended]).toEqual([1, []]);
    isolate();
    await world.run(3000);
    for (let i = 0; i < 5; i++) await world.settle(sender.run("NOTIFY a, 'missed'"));
    await world.run(60_000);
    cluster.net.heal();
    await world.run(10_000);
    expect([session.notifications().length, ended]).toEqual([0, ['57P01']]);
  });

  it('work again on a node whose last listener left during a network partition', async () => {
    const setting = await Setting.start(5);
    const { world, cluster, others } = setting;
    const client = await world.settle(setting.connect(others[0]));
    await world.settle(client.run('LISTEN a'));
    cluster.net.isolate(cluster.at(others[0]).id);
    client.session.close();
    await world.run(3500);
    cluster.net.heal();
    await world.run(3000);
    const next = await world.settle(setting.connect(others[0]));
    await setting.all(next, ['LISTEN a', "NOTIFY a, 'again'"]);
    await world.run(100);
    expect(heard(next)).toEqual(['a again']);
  });

  it('are not polled more often because of listeners that have disconnected', async () => {
    const setting = await Setting.start(5);
    const { world, cluster } = setting;
    for (let count = 0; count < 20; count++) {
      const client = await world.settle(setting.connect(1));
      await world.settle(client.run('LISTEN a'));
      if (count > 0) client.session.close();
      await world.run(70);
    }
    const begin = vi.spyOn(must(cluster.kv(1)), 'begin');
    await world.run(4000);
    expect(begin.mock.calls.length).toBeLessThan(10);
  });

  it('are cleaned up, even after a listening node crashes', async () => {
    const setting = await Setting.start(3);
    const { world, cluster, leader, others } = setting;
    const dying = await world.settle(setting.connect(others[0]));
    const sender = await world.settle(setting.connect(leader));
    await world.settle(dying.run('LISTEN a'));
    cluster.crash(others[0]);
    for (let i = 0; i < 5; i++) await world.settle(sender.run(`NOTIFY a, '${i}'`));
    const usage = 'SELECT pg_notification_queue_usage() > 0';
    expect(await world.settle(sender.run(usage))).toBe('SELECT 1 t');
    await world.run(60_000);
    expect(await world.settle(sender.run(usage))).toBe('SELECT 1 f');
    expect(await world.settle(sender.run(STATES))).toBe('SELECT 1 0');
  });

  it('are cleaned up as soon as they have been read, however many there are', async () => {
    const setting = await Setting.start(3);
    const { world, leader, others } = setting;
    const listener = await world.settle(setting.connect(others[0]));
    const sender = await world.settle(setting.connect(leader));
    await world.settle(listener.run('LISTEN a'));
    await setting.all(sender, [
      "SELECT count(pg_notify('a', i::text)) FROM generate_series(1, 7000) i",
    ]);
    await world.run(12_000);
    expect(await world.settle(sender.run('SELECT pg_notification_queue_usage()'))).toBe(
      'SELECT 1 0',
    );
  });

  it('leave no entries behind, although a scan returns large ones in several batches', async () => {
    const setting = await Setting.start(3);
    const { world, cluster, leader, others } = setting;
    const listener = await world.settle(setting.connect(others[0]));
    const sender = await world.settle(setting.connect(leader));
    await world.settle(listener.run('LISTEN a'));
    await setting.all(sender, [
      "SELECT count(pg_notify('a', rpad(i::text, 7000))) FROM generate_series(1, 900) i",
    ]);
    await world.run(60_000);
    expect(heard(listener)).toHaveLength(900);
    const { signal } = new AbortController();
    const txn = must(cluster.kv(leader)).begin({ txnMaxBytes: 1000, signal });
    const entries = txn.scan({ start: entryKey(0), end: entryKey(2 ** 40) }, undefined);
    expect((await world.settle(Promise.resolve(entries.next())))?.length).toBeUndefined();
  });
});

describe('the first listener', () => {
  async function start(seed: number, settings = {}) {
    const setting = await Setting.start(seed, { usesLeases: true, ...settings });
    const { world, cluster, leader, others } = setting;
    cluster.net.faults = { lossRate: 0, duplicateRate: 0, delayMinMs: 0.1, delayMaxMs: 0.1 };
    const listener = await world.settle(setting.connect(leader));
    const sender = await world.settle(setting.connect(others[0]));
    await setting.all(sender, ['CREATE TABLE t (id int PRIMARY KEY)']);
    return { setting, world, listener, sender };
  }

  it.each([
    [undefined, ['a late']],
    ['NOTIFY-1', []],
  ] as const)('hears a node that has just found no listener (broken: %s)', async (rule, all) => {
    const { setting, world, listener, sender } = await start(6);
    await withBroken(rule, async () => {
      await setting.all(sender, ["NOTIFY a, 'early'"]);
      await setting.all(listener, ['LISTEN a']);
      await setting.all(sender, ["NOTIFY a, 'late'"]);
    });
    await world.run(100);
    expect(heard(listener)).toEqual(all);
  });

  it('needs no lease to expire if reads go through a quorum', async () => {
    const { setting, world, listener, sender } = await start(6, { usesLeases: false });
    await withBroken('NOTIFY-1', async () => {
      await setting.all(sender, ["NOTIFY a, 'early'"]);
      await setting.all(listener, ['LISTEN a']);
      await setting.all(sender, ["NOTIFY a, 'late'"]);
    });
    await world.run(100);
    expect(heard(listener)).toEqual(['a late']);
  });

  it.each([
    [undefined, ['a 1']],
    ['NOTIFY-1 commit', []],
  ] as const)('hears a writer whose snapshot is older (broken: %s)', async (rule, all) => {
    const { setting, world, listener, sender } = await start(7);
    await setting.all(sender, ['SET transaction_replay = off']);
    await setting.all(sender, ['BEGIN', 'TABLE t', 'INSERT INTO t VALUES (1)', "NOTIFY a, '1'"]);
    await setting.all(listener, ['LISTEN a']);
    expect(await withBroken(rule, () => setting.all(sender, ['COMMIT']))).toEqual(['COMMIT']);
    await world.run(100);
    expect(heard(listener)).toEqual(all);
  });

  it.each([{}, { shortcutsOff: ['unheard-notifications', 'notify-at-leader'] }])(
    'finds every row or hears of it, whenever it begins: %j',
    async (settings) => {
      const { setting, world, listener, sender } = await start(8, settings);
      await setting.all(sender, ['ALTER TABLE t SPLIT AT VALUES (0)']);
      setting.cluster.net.faults = { lossRate: 0, duplicateRate: 0, delayMinMs: 0, delayMaxMs: 3 };
      let id = 0;
      for (let round = 0; round < 8; round++) {
        const first = id + 1;
        const send = async (): Promise<void> => {
          for (let count = 0; count < 8; count++) {
            const [insert, notify] = [`INSERT INTO t VALUES (${++id})`, `NOTIFY a, '${id}'`];
            for (const text of round % 2 === 0 ? [`${insert}; ${notify}`] : [insert, notify])
              expect(await sender.run(text)).toMatch(/^(INSERT|NOTIFY)/);
          }
        };
        const sending = send();
        await world.run(world.random.next() * 30);
        const [, found = ''] = await setting.all(listener, ['LISTEN a', 'SELECT max(id) FROM t']);
        await world.settle(sending);
        await world.run(50);
        const unseen = Math.max(first, Number(found.split(' ')[2]) + 1);
        const expected = Array.from({ length: id + 1 - unseen }, (_, i) => `a ${unseen + i}`);
        const all = heard(listener);
        expect(all.slice(all.length - expected.length)).toEqual(expected);
        await setting.all(listener, ['UNLISTEN a']);
        await world.run(1100);
      }
    },
  );
});
