/** Tests that the rebuild of the dependency graph is atomic, wherever a crash interrupts it. */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { removeDependencyGraph } from '../support/older-catalog.ts';
import { Setting } from './setting.ts';

const CHECK = 'SELECT * FROM quorate_check_catalog()';
const STEP_MS = 1.5;

it.each(['gateway', 'leader'])(
  'survives a crash of the %s at any point of the rebuild',
  async (victim) => {
    const setting = await Setting.start(21);
    const { world, cluster } = setting;
    const run = async (id: number, text: string): Promise<string> => {
      const client = await world.settle(setting.connect(id));
      const result = await world.settle(client.run(text));
      client.session.close();
      return result;
    };
    await run(
      1,
      "CREATE TYPE mood AS ENUM ('low'); CREATE TABLE t (id serial, m mood); CREATE SEQUENCE s",
    );
    await run(1, "CREATE TABLE u (id int DEFAULT nextval('s'))");
    let interruptions = 0;
    // Each round lets the statement run for longer, until it ends before the crash.
    for (let round = 1; interruptions === round - 1; round++) {
      await world.settle(removeDependencyGraph(must(cluster.kv(1))));
      // An upgrade stops all nodes, which also makes them forget that the database had a graph.
      for (const { id } of cluster.machines) cluster.crash(id);
      await world.settle(Promise.all(cluster.machines.map(({ id }) => cluster.boot(id))));
      await world.run(5000);
      const {
        leader,
        others: [gateway, survivor],
      } = setting;
      const client = await world.settle(setting.connect(gateway));
      const ended: string[] = [];
      void client.run(`CREATE TABLE made_${round} ()`).then(
        (tag) => ended.push(tag),
        () => undefined,
      );
      await world.run(round * STEP_MS);
      if (ended.length === 0) interruptions++;
      const crashed = victim === 'gateway' ? gateway : leader;
      cluster.crash(crashed);
      await world.run(10_000);
      expect(await run(survivor, CHECK)).toBe('SELECT 0');
      expect(await run(survivor, 'DROP TYPE mood')).toBe('2BP01');
      expect(await run(survivor, 'DROP SEQUENCE s')).toBe('2BP01');
      await world.settle(cluster.boot(crashed));
      await world.run(5000);
    }
    expect(interruptions).toBeGreaterThan(3);
  },
);
