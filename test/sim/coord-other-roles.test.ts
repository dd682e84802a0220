/**
 * Checks that the open transactions and the triggers of one role cannot keep another role's locks from being released.
 */
import { expect, it } from 'vitest';
import { CoordSetting, type Asker } from './coord-setting.ts';

const REFERENCE = 'bigint REFERENCES coord.leases ON DELETE CASCADE';
/** The splits make every commit a two-phase one, which waits for the locks of the tables that it has read. */
const SCHEMA = `CREATE ROLE ann; CREATE ROLE bob; ALTER DATABASE quorate OWNER TO bob;
  GRANT USAGE ON SCHEMA coord TO PUBLIC; GRANT CREATE ON SCHEMA public TO PUBLIC; GRANT ALL ON coord.kv TO PUBLIC;
  SET ROLE bob; CREATE TABLE seats (n int PRIMARY KEY, lease ${REFERENCE}); CREATE TABLE plain (lease bigint);
  CREATE TABLE flag AS SELECT 0 AS n; GRANT ALL ON flag TO PUBLIC`;
const SPLITS = [`coord.locks SPLIT AT VALUES ('')`, 'seats SPLIT AT VALUES (0)'];
const GRANT = `SELECT coord.grant_lease('1 h')`;
const LOCKS = 'SELECT name FROM coord.locks';

async function start(): Promise<{ coord: CoordSetting; ann: Asker; bob: Asker; other: Asker }> {
  const coord = await CoordSetting.start(SCHEMA);
  const [ann, bob, other] = [
    await coord.connect(1),
    await coord.connect(2),
    await coord.connect(3),
  ];
  for (const split of SPLITS) expect(await other.ask(`ALTER TABLE ${split}`)).toBe('ALTER TABLE');
  await ann.ask('SET ROLE ann');
  for (const client of [bob, other]) await client.ask('SET ROLE bob');
  return { coord, ann, bob, other };
}

function trigger(body: string): string {
  return `CREATE OR REPLACE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN ${body}; RETURN NULL; END $$;
    CREATE OR REPLACE TRIGGER t AFTER DELETE ON seats EXECUTE FUNCTION f()`;
}

it('grants, revokes and expires leases beside open schema changes', async () => {
  const { coord, ann, bob } = await start();
  for (const [change, tag] of [
    [`CREATE TABLE made (lease ${REFERENCE})`, 'CREATE TABLE'],
    [
      'ALTER TABLE plain ADD FOREIGN KEY (lease) REFERENCES coord.leases ON DELETE SET NULL',
      'ALTER TABLE',
    ],
    ['GRANT SELECT ON coord.leases, coord.locks TO ann', 'GRANT'],
    [`ALTER ROLE bob SET work_mem = '1MB'; LOCK coord.leases IN ACCESS SHARE MODE`, 'LOCK TABLE'],
    ['ANALYZE coord.lease_renewals', 'ANALYZE'],
  ]) {
    expect(await bob.ask(`BEGIN; ${change}`)).toBe(tag);
    const [lease, short] = (await ann.ask(`${GRANT}, coord.grant_lease('2 s')`)).split(' ');
    await ann.ask(
      `SELECT coord.lock('a', ${lease}), coord.lock('b', ${lease}), coord.lock('c', ${short})`,
    );
    expect(await ann.ask(`SELECT coord.renew_lease(${lease}), coord.unlock('a')`)).toBe('t t');
    expect(await ann.ask(`SELECT coord.revoke_lease(${lease}); ${LOCKS}`)).toBe('c');
    await coord.setting.world.run(2800);
    expect(await ann.ask(`${LOCKS} UNION SELECT 'lease' FROM coord.leases`)).toBe('');
    if (tag !== 'ANALYZE') expect(await bob.ask('COMMIT')).toBe('COMMIT');
  }
  const lease = await bob.ask(
    `ROLLBACK; INSERT INTO made VALUES (coord.grant_lease('1 h')); TABLE made`,
  );
  expect(await bob.ask(`SELECT coord.revoke_lease(${lease}); TABLE made`)).toBe('');
});

it('keeps new foreign keys valid, and lets them wait for each other', async () => {
  const { coord, ann, bob, other } = await start();
  const addKey =
    'ALTER TABLE plain ADD FOREIGN KEY (lease) REFERENCES coord.leases ON DELETE CASCADE';
  const lease = await ann.ask(GRANT);
  await bob.ask(`INSERT INTO plain VALUES (${lease})`);
  expect(await bob.ask(`BEGIN ISOLATION LEVEL SERIALIZABLE; ${addKey}`)).toBe('ALTER TABLE');
  expect(await ann.ask(`SELECT coord.revoke_lease(${lease})`)).toBe('t');
  expect(await bob.ask('COMMIT')).toBe('40001');

  // The open revocation was planned without the new key, so it must not commit as it is.
  const second = await ann.ask(GRANT);
  await bob.ask(`UPDATE plain SET lease = ${second}`);
  await ann.ask(`BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT coord.revoke_lease(${second})`);
  await bob.ask(`BEGIN; ${addKey}`);
  const waiting = other.begin(`BEGIN; CREATE TABLE later (lease ${REFERENCE}); SELECT 1`);
  await coord.setting.world.run(300);
  expect([waiting.result, await bob.ask('COMMIT')]).toEqual([undefined, 'COMMIT']);
  await coord.setting.world.run(300);
  expect([waiting.result, await other.ask('COMMIT')]).toEqual(['1', 'COMMIT']);
  expect([await ann.ask('COMMIT'), await bob.ask('TABLE plain')]).toEqual(['COMMIT', '']);
});

it('releases locks while a table of ephemeral rows is locked', async () => {
  const { coord, ann, bob } = await start();
  const [lease, short] = (await ann.ask(`${GRANT}, coord.grant_lease('2 s')`)).split(' ');
  await ann.ask(`SELECT coord.lock('a', ${lease}), coord.lock('b', ${short})`);
  await bob.ask('BEGIN; LOCK TABLE seats');
  expect(await ann.ask(`SELECT coord.revoke_lease(${lease})`)).toBe('t');
  await coord.setting.world.run(13_000);
  expect(await ann.ask(LOCKS)).toBe('');
});

it('keeps the reads of a failed trigger, and still revokes the lease (TXN-26)', async () => {
  const { coord, ann, bob, other } = await start();
  await bob.ask(trigger('PERFORM 1 / n FROM flag'));
  const [lease, second] = (await ann.ask(`${GRANT}, coord.grant_lease('1 h')`)).split(' ');
  // The column shows that the flag is 0.
  const revoke = `SELECT coord.revoke_lease(${lease}); SELECT ended FROM coord.leases WHERE id = ${lease}`;
  expect(await ann.ask(`BEGIN ISOLATION LEVEL SERIALIZABLE; ${revoke}`)).toBe('t');
  await bob.ask('UPDATE flag SET n = 1');
  expect(await ann.ask('COMMIT')).toBe('40001');

  await bob.ask(trigger('PERFORM n FROM flag; PERFORM pg_sleep(100)'));
  const call = ann.begin(`SELECT coord.revoke_lease(${second})`);
  await coord.setting.world.run(500);
  await other.ask('UPDATE flag SET n = 2');
  await coord.setting.world.run(10_000, () => call.result !== undefined);
  expect(call.result).toBe('t');
});

it("does not lock etcd's revision row before the other deferred triggers have run", async () => {
  const { coord, ann, bob } = await start();
  const lease = await ann.ask(GRANT);
  await ann.ask(`INSERT INTO coord.kv (key, value, lease) VALUES ('a', '', ${lease})`);
  await bob.ask(`CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(999); END';
    CREATE CONSTRAINT TRIGGER t AFTER INSERT ON plain INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION f()`);
  const commit = bob.begin(
    `INSERT INTO coord.kv (key, value) VALUES ('b', ''); INSERT INTO plain VALUES (1)`,
  );
  await coord.setting.world.run(300);
  const call = ann.begin(`SELECT coord.revoke_lease(${lease})`);
  await coord.setting.world.run(300);
  expect([commit.result, call.result]).toEqual([undefined, 't']);
});
