/** Tests that the rebuild of the dependency graph is atomic, wherever a crash interrupts it, and is never skipped. */
import { expect, it, vi } from 'vitest';
import { ClusterKvClient } from '../../cluster/gateway/cluster-kv-client.ts';
import { FIRST_KEYS } from '../../sql/catalog/store/catalog-keys.ts';
import { encodeSchemaVersion } from '../../sql/catalog/store/schema-version.ts';
import { must } from '../../base/assert.ts';
import { SINCE } from '../../base/version.ts';
import { deleteAll, editCatalog, removeDependencyGraph } from '../support/older-catalog.ts';
import { Setting } from './setting.ts';

const CHECK = 'SELECT * FROM quorate_check_catalog()';
const STEP_MS = 1.5;

it.each(['gateway', 'leader'])(
  'survives a crash of the %s at any point of the rebuild',
  async (victim) => {
    // The nodes must expect schema changes by an older release.
    vi.spyOn(ClusterKvClient.prototype, 'clusterVersion').mockReturnValue(
      SINCE.dependencyGraph - 1,
    );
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
      const {
        leader,
        others: [gateway, survivor],
      } = setting;
      await world.settle(removeDependencyGraph(must(cluster.kv(gateway))));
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

it('finds a dependent that an older node creates while DROP waits for a writer', async () => {
  vi.spyOn(ClusterKvClient.prototype, 'clusterVersion').mockReturnValue(SINCE.dependencyGraph - 1);
  const setting = await Setting.start(21);
  const { world, cluster } = setting;
  const kv = must(cluster.kv(1));
  const writer = await world.settle(setting.connect(1));
  const dropper = await world.settle(setting.connect(2));
  await world.settle(writer.run('CREATE TABLE t AS SELECT 1 AS a; CREATE VIEW v AS TABLE t'));
  // An older node writes no edges, so only its schema version reveals the view.
  await world.settle(editCatalog(kv, (txn) => deleteAll(txn, 'dependencies')));
  await world.settle(writer.run('BEGIN; UPDATE t SET a = 2'));
  const drop = dropper.run('DROP TABLE t');
  await world.run(200);
  const version = encodeSchemaVersion(1n, 'stale');
  await world.settle(
    editCatalog(kv, async (txn) => txn.put(FIRST_KEYS.key('version'), version, undefined)),
  );
  await world.settle(writer.run('COMMIT'));
  expect(await world.settle(drop)).toBe('2BP01');
});
