/** Copies a database that uses every part of the `coord` extension, with a real backup and as a template. */
import { expect, it } from 'vitest';
import { pairOf, range } from '../support/etcd-requests.ts';
import { EtcdSetting, ROOT } from './etcd-setting.ts';

const LEASE = '(SELECT id FROM coord.leases)';
const TOKEN = '(SELECT token FROM coord.locks)';
const COUNTS = `SELECT (SELECT count(*) FROM members), (SELECT count(*) FROM coord.leases),
  (SELECT count(*) FROM coord.locks), (SELECT count(*) FROM coord.kv), (SELECT count(*) FROM invoices)`;

it('keeps the permanent data in a copy, and ends the leases only there', async () => {
  const etcd = await EtcdSetting.start({}, 1);
  const inDatabase = async (database: string, ...texts: string[]): Promise<string[]> => {
    const client = await etcd.settle(etcd.setting.connect(1, database));
    const output = await etcd.setting.all(client, texts);
    client.session.close();
    return output;
  };
  const lastValue = (output: string[]): string | undefined => output.at(-1)?.split(' ').at(-1);

  await etcd.sql('CREATE DATABASE shop');
  const lease = lastValue(
    await inDatabase(
      'shop',
      `CREATE EXTENSION coord;
       CREATE TABLE members (n bigint DEFAULT coord.next('n'), lease bigint REFERENCES coord.leases ON DELETE CASCADE);
       CREATE TABLE invoices (id int) WITH (fenced_by = 'billing')`,
      "INSERT INTO members (lease) VALUES (coord.grant_lease('1 h')), (NULL); SELECT coord.name_transaction('t')",
      `INSERT INTO coord.kv (key, value, lease) VALUES ('a', '1', NULL), ('b', '2', ${LEASE})`,
      `SELECT ${LEASE}`,
    ),
  );
  const token = lastValue(
    await inDatabase(
      'shop',
      `SELECT coord.renew_lease(${lease}), coord.lock('billing', ${lease})`,
      `INSERT INTO invoices SELECT 1 WHERE coord.fence('billing', ${TOKEN})`,
      `SELECT ${TOKEN}`,
    ),
  );
  await etcd.sql(`BACKUP TO 'file:all'`);

  for (const [copy, statement] of [
    ['restored', `RESTORE DATABASE shop AS restored FROM 'file:all'`],
    ['copied', 'CREATE DATABASE copied TEMPLATE shop'],
  ] as const) {
    expect(await etcd.sql(statement)).toEqual([expect.stringMatching(/^(RESTORE|CREATE)/)]);
    expect(
      await inDatabase(
        copy,
        `SELECT coord.fence('billing', ${token})`,
        `SELECT coord.renew_lease(${lease})`,
        'INSERT INTO invoices VALUES (2)',
        "SELECT coord.next('n'), coord.transaction_outcome('t')",
      ),
    ).toEqual(['55Q01', '55Q02', '55Q01', 'SELECT 1 3 committed']);
    await etcd.pass(3000);
    expect(await inDatabase(copy, COUNTS, 'SELECT count(*) FROM coord.lease_renewals')).toEqual([
      'SELECT 1 1 0 0 1 1',
      'SELECT 1 0',
    ]);
    const { kvs } = await etcd.settle(etcd.serve(1, copy).range(range('a..z'), ROOT));
    expect(kvs.map(pairOf)).toEqual(['a=1']);
    const newLease = lastValue(await inDatabase(copy, "SELECT coord.grant_lease('1 h')"));
    const relock = `SELECT (coord.lock('billing', ${newLease}) > ${token})::int`;
    expect(await inDatabase(copy, relock)).toEqual(['SELECT 1 1']);
  }

  // In the original database the lease is alive, so a restored table keeps its ephemeral row.
  await inDatabase('shop', 'DROP TABLE members', `RESTORE TABLE members FROM 'file:all'`);
  await etcd.pass(3000);
  expect(await inDatabase('shop', COUNTS)).toEqual(['SELECT 1 2 1 1 2 1']);
  await inDatabase('shop', `SELECT coord.revoke_lease(${lease})`);
  expect(await inDatabase('shop', COUNTS)).toEqual(['SELECT 1 1 0 0 1 1']);
});
