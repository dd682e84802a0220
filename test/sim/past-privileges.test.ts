/** Tests ACCESS-2 for the ways to read the past that past-privileges.txt and watch.txt cannot reach. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { range, watching } from '../support/etcd-requests.ts';
import { EtcdSetting, callBy } from './etcd-setting.ts';
import { AS_BOB } from './mutants/access.ts';
import { Stage, read } from './mutants/stage.ts';

const DENIED = '42501';
const ROLES = 'CREATE ROLE hr; CREATE ROLE bob LOGIN';

describe.each([
  ['GRANT hr TO bob', 'GRANT SELECT ON $table TO hr'],
  ['GRANT SELECT ON $table TO bob', 'GRANT hr TO bob'],
])('after "%s"', (grant, before) => {
  it('a role cannot import an earlier snapshot, or read an earlier time at any node', async () => {
    const stage = await Stage.start(3);
    await stage.sql(1, ROLES, before.replace('$table', 't'), 'UPDATE t SET n = 7');
    const exporter = await stage.connect(1, 'BEGIN');
    const snapshot = await exporter.run('SELECT pg_export_snapshot()');
    await stage.world.run(5000);
    await stage.sql(1, 'UPDATE t SET n = 8');
    await stage.sql(1, grant.replace('$table', 't'));
    const past = (time: string): string => `SELECT n FROM t AS OF SYSTEM TIME ${time} WHERE id = 1`;
    const bob = await stage.connect(3, AS_BOB);
    expect(await bob.run(read(1))).toBe('8');
    expect(await bob.run(past('follower_read_timestamp()'))).toBe(DENIED);
    await bob.run(
      'BEGIN ISOLATION LEVEL REPEATABLE READ',
      `SET TRANSACTION SNAPSHOT '${snapshot}'`,
    );
    expect(await bob.run(read(1))).toMatch(/^(42501|40001)$/);
    await bob.run('ROLLBACK');
    await stage.world.run(10_000);
    expect(await bob.run(past('follower_read_timestamp()'))).toBe('8');
    expect(await bob.run(past("'-13s'"))).toBe(DENIED);
  });

  it("etcd's earlier revisions are compacted for the role", async () => {
    const at = await EtcdSetting.start();
    await at.sql('CREATE EXTENSION coord');
    const [, found = ''] = await at.sql(
      `${ROLES}; GRANT USAGE ON SCHEMA coord TO PUBLIC; ${before.replace('$table', 'coord.kv')}`,
      "SELECT 'bob'::regrole::oid",
    );
    const bob = callBy(Number(found.split(' ').at(-1)));
    const hidden = await at.put(1, 'k', 'hidden');
    await at.put(1, 'k', 'old');
    await at.sql(grant.replace('$table', 'coord.kv'));
    const shown = await at.put(1, 'k', 'new');
    await at.put(1, 'k', 'newer');
    await at.pass(2000);
    const rangeAt = (revision: number): Promise<unknown> =>
      at.settle(at.at(2).range(range('k', { revision }), bob));
    await expect(rangeAt(hidden)).rejects.toThrow('has been compacted');
    expect(await rangeAt(shown)).toMatchObject({ kvs: [{ modRevision: shown }] });
    const early = await at.watch(2, watching('k', { startRevision: hidden }), bob);
    const late = await at.watch(2, watching('k', { startRevision: shown }), bob);
    await at.pass(2000);
    expect([early.texts, early.last.canceled, late.texts]).toEqual([
      [],
      true,
      ['k=new', 'k=newer'],
    ]);
    expect(must(early.last.compactRevision)).toBeGreaterThan(hidden);
  });
});
