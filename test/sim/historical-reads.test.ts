/**
 * Tests historical reads at a node that leads no range. They must be served locally, as close to the present as closed
 * timestamps allow.
 */
import { describe, expect, it, vi } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import type { Announcement } from '../../cluster/protocol/bodies/heartbeats.ts';
import { MESSAGES } from '../../cluster/protocol/peer-messages.ts';
import { Setting } from './setting.ts';
import { addMs } from '../../base/timestamp.ts';

const PAST = 'AS OF SYSTEM TIME follower_read_timestamp()';

describe('a historical read', () => {
  it('sends no message, whether or not the ranges are quiescent', async () => {
    const setting = await Setting.start(3);
    const { world, cluster } = setting;
    const client = await world.settle(setting.connect(setting.others[0]));
    await setting.all(client, [
      'CREATE TABLE t (id int PRIMARY KEY, n int)',
      'INSERT INTO t VALUES (1, 0), (100, 0)',
      'ALTER TABLE t SPLIT AT VALUES (50)',
    ]);
    const lagMs = (): number => {
      const kv = must(cluster.kv(setting.others[0]));
      return (kv.now() - kv.closedTime()) / 4096;
    };
    await world.run(3000);
    const lags: number[] = [];
    for (let n = 1; n <= 40; n++) {
      if (n > 20) await setting.all(client, ['UPDATE t SET n = n + 1']);
      await world.run(73);
      lags.push(lagMs());
      const read = (): Promise<string> => client.run(`SELECT count(*) FROM t ${PAST}`);
      const counted = await setting.counted(setting.others[0], async () => {
        expect(await read()).toBe('SELECT 1 2');
      });
      expect(counted['rangeReadsRemote']).toBe(0);
    }
    expect(Math.max(...lags)).toBeLessThan(1500);
    expect(cluster.fatal).toEqual([]);
  });

  it('at quorate_timestamp() separates two commits while the clock is ahead of now()', async () => {
    const setting = await Setting.start(6);
    const { world, cluster } = setting;
    for (const { id } of cluster.machines) cluster.crash(id);
    for (const { id } of cluster.machines) await cluster.boot(id);
    const [writer, reader] = await world.settle(
      Promise.all([setting.connect(2), setting.connect(3)]),
    );
    await setting.all(writer, ['CREATE TABLE t (n int)', 'INSERT INTO t VALUES (0)']);
    // The clock has four ticks in a microsecond, and stands still while it is ahead.
    for (let n = 0; n < 8; n++) {
      const [noted, isAhead] = await setting.all(reader, [
        'SELECT quorate_timestamp()',
        "SELECT quorate_timestamp() > now() + '100 ms'",
      ]);
      expect(isAhead).toBe('SELECT 1 t');
      const time = must(noted).replace('SELECT 1 ', '');
      const read = `SELECT n FROM t AS OF SYSTEM TIME '${time}'`;
      const results = await setting.all(writer, ['UPDATE t SET n = n + 1', read]);
      expect(results).toEqual(['UPDATE 1', `SELECT 1 ${n}`]);
    }
  });

  it('at quorate_timestamp() excludes a later commit at a leader that the clock round has missed', async () => {
    const setting = await Setting.start(1);
    const { world, cluster } = setting;
    const [writer, reader] = await world.settle(
      Promise.all([setting.connect(setting.leader), setting.connect(setting.others[0])]),
    );
    await setting.all(writer, ['CREATE TABLE t (n int)', 'INSERT INTO t VALUES (0)']);
    for (let n = 0; n < 16; n++) {
      const { hlc } = must(cluster.at(setting.others[0]).node);
      hlc.forward(addMs(hlc.read(), 100));
      const [noted] = await setting.all(reader, ['SELECT quorate_timestamp()']);
      const read = `SELECT n FROM t AS OF SYSTEM TIME '${must(noted).replace('SELECT 1 ', '')}'`;
      const results = await setting.all(writer, ['UPDATE t SET n = n + 1', read]);
      expect(results).toEqual(['UPDATE 1', `SELECT 1 ${n}`]);
    }
  });

  it('works on a partitioned node', async () => {
    const setting = await Setting.start(4);
    const { world, cluster } = setting;
    const client = await world.settle(setting.connect(setting.others[0]));
    await setting.all(client, ['CREATE TABLE t (id int PRIMARY KEY)', 'INSERT INTO t VALUES (1)']);
    await world.run(3000);
    const read = `SELECT * FROM t ${PAST}`;
    expect(await setting.all(client, [read])).toEqual(['SELECT 1 1']);
    cluster.net.isolate(nodeId(setting.others[0]));
    await world.run(5000);
    expect(await setting.all(client, [read, 'SELECT * FROM t'])).toEqual(['SELECT 1 1', '58000']);
  });

  it('is repeatable after all nodes restart with clocks an hour behind (CLOCK-1)', async () => {
    const setting = await Setting.start(5);
    const { world, cluster } = setting;
    const before = await world.settle(setting.connect(setting.others[0]));
    await setting.all(before, [
      'CREATE TABLE t (id int PRIMARY KEY, n int)',
      'INSERT INTO t VALUES (1, 0)',
    ]);
    // Wait without snapshot reads. They would raise a read ceiling, which also preserves time across a restart and
    // would mask CLOCK-1.
    await world.run(20_000);
    const [found] = await setting.all(before, ['SELECT follower_read_timestamp()']);
    const time = must(found).replace('SELECT 1 ', '');
    const read = `SELECT n FROM t AS OF SYSTEM TIME '${time}'`;
    expect(await setting.all(before, [read])).toEqual(['SELECT 1 0']);
    for (const { id, clock } of cluster.machines) {
      cluster.crash(id);
      clock.skewMs -= 3_600_000;
    }
    for (const { id } of cluster.machines) await cluster.boot(id);
    await world.run(2000);
    const after = await world.settle(setting.connect(setting.others[0]));
    expect(await setting.all(after, ['UPDATE t SET n = 1', read])).toEqual([
      'UPDATE 1',
      'SELECT 1 0',
    ]);
  });
});

it('a restarted node does not reuse the numbers of its announcements of closed timestamps', async () => {
  const { world, cluster } = await Setting.start(1);
  const numbers = async (): Promise<number[]> => {
    const spies = cluster.machines.map(({ node }) => vi.spyOn(must(node).transport, 'cast'));
    await world.run(5000);
    return spies
      .flatMap(({ mock }) => mock.calls)
      .filter(([, message]) => message === MESSAGES.rangesClosed)
      .map(([, , body]) => (body as Announcement).number);
  };
  const before = await numbers();
  for (const { id } of cluster.machines) cluster.crash(id);
  for (const { id } of cluster.machines) await cluster.boot(id);
  const after = await numbers();
  expect(before.length * after.length).toBeGreaterThan(0);
  expect(Math.min(...after)).toBeGreaterThan(Math.max(...before) + 1);
});
