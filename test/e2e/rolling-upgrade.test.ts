/**
 * Tests a rolling upgrade from the previous release to the current build, while clients at every node transfer money. The
 * two versions must work together throughout.
 */
import fs from 'node:fs';
import path from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { MAIN, ProcessCluster, until } from '../support/process-cluster.ts';
import { releasedProgram } from '../support/released-program.ts';
import { BankWorkload } from './bank-workload.ts';
import { OLDEST_PEER_VERSION, RELEASE_VERSION } from '../../base/version.ts';

/** The commit of version `OLDEST_PEER_VERSION`. */
const PREVIOUS_RELEASE = '5eff1fb8';
const NODES = [1, 2, 3];

let cluster: ProcessCluster | undefined;
afterEach(() => cluster?.stop());

/** Checks that each release reads the functions that the other one has embedded in a table, under either leader. */
async function alternatesWrites(cluster: ProcessCluster): Promise<void> {
  const clients = [await cluster.connect(1), await cluster.connect(2)];
  for (const [i, maker] of clients.entries()) {
    await maker.query(`
      CREATE FUNCTION small${i}(n int) RETURNS boolean IMMUTABLE RETURN n < 100;
      CREATE TABLE checked${i} (id int PRIMARY KEY, v int CHECK (small${i}(v)))`);
    const [ranges] = await maker.query(`SHOW RANGES FROM TABLE checked${i}`);
    let id = 0;
    for (const leader of [1, 2]) {
      await maker.query(`ALTER RANGE ${ranges?.rows[0]?.[0]} TRANSFER LEADER TO ${leader}`);
      // A statement that is repeated runs at the leader.
      for (const client of [...clients, ...clients, ...clients]) {
        await client.query(`INSERT INTO checked${i} VALUES (${++id}, 0)`);
        await client.query(`UPDATE checked${i} SET v = v + 1 WHERE id = ${id}`);
        const tooLarge = client.query(`UPDATE checked${i} SET v = v + 100 WHERE id = ${id}`);
        await expect(tooLarge).rejects.toMatchObject({ code: '23514' });
        const duplicate = client.query(`INSERT INTO checked${i} VALUES (${id}, 0)`);
        await expect(duplicate).rejects.toMatchObject({ code: '23505' });
      }
    }
    const [total] = await maker.query(`SELECT sum(v) FROM checked${i}`);
    expect(total?.rows).toEqual([[String(id)]]);
  }
  for (const client of clients) client.close();
}

/** Checks that a deadlock between clients of the two releases aborts one of them. */
async function breaksDeadlock(cluster: ProcessCluster): Promise<void> {
  const clients = [await cluster.connect(1), await cluster.connect(2)];
  const lock = (id: number): string => `SELECT FROM checked0 WHERE id = ${id} FOR UPDATE`;
  for (const [i, client] of clients.entries()) await client.query(`BEGIN; ${lock(1 + i)}`);
  const ends = await Promise.allSettled(clients.map((client, i) => client.query(lock(2 - i))));
  expect(ends.filter(({ status }) => status === 'rejected')).toMatchObject([
    { reason: { code: '40P01' } },
  ]);
  for (const client of clients) client.close();
}

async function untilClusterVersion(
  cluster: ProcessCluster,
  id: number,
  version: number,
): Promise<void> {
  await until(
    `cluster version ${version} at node ${id}`,
    async () => (await cluster.status(id))?.clusterVersion === version,
  );
}

function logOf(cluster: ProcessCluster, id: number): string {
  const files = ['output', 'log'].map((name) => path.join(cluster.node(id).dir, name));
  return files.map((file) => (fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : '')).join('');
}

/** Checks that the old program on an empty directory is refused, and that the node returns when it is upgraded. */
async function refusesOldProgram(
  cluster: ProcessCluster,
  program: string | undefined,
): Promise<void> {
  await cluster.kill(3);
  cluster.loseData(3);
  cluster.startNode(3, program);
  await until('the refusal', () =>
    logOf(cluster, 1).includes(`but the cluster needs version ${RELEASE_VERSION}`),
  );
  expect((await cluster.status(1))?.peers.find(({ nodeId }) => nodeId === 3)?.isUp).toBe(false);
  await cluster.kill(3);
  cluster.startNode(3, MAIN);
  await cluster.whenReady(3);
}

/** Checks that each release sees the dependencies that the other one creates. */
async function alternatesSchemaChanges(cluster: ProcessCluster): Promise<void> {
  const newer = await cluster.connect(1);
  const older = await cluster.connect(2);
  const clients = [newer, older];
  for (const [i, maker] of [...clients, ...clients].entries()) {
    const other = maker === newer ? older : newer;
    await other.query(
      `CREATE TYPE mood${i} AS ENUM ('low'); CREATE SEQUENCE s${i}; CREATE TABLE base${i} (n int)`,
    );
    await maker.query(
      `CREATE TABLE t${i} (id int DEFAULT nextval('s${i}'), m mood${i}, b base${i})`,
    );
    await maker.query(`CREATE VIEW v${i} AS SELECT id FROM t${i}`);
    for (const object of [`TYPE mood${i}`, `SEQUENCE s${i}`, `TABLE base${i}`, `TABLE t${i}`])
      await expect(other.query(`DROP ${object}`), object).rejects.toMatchObject({ code: '2BP01' });
    await other.query(`ALTER SEQUENCE s${i} RENAME TO z${i}`);
    await maker.query(`ALTER SEQUENCE z${i} RENAME TO y${i}`);
    const [inserted] = await other.query(`INSERT INTO t${i} DEFAULT VALUES RETURNING id`);
    expect(inserted?.rows).toEqual([['1']]);
    await other.query(`DROP TYPE mood${i} CASCADE`);
  }
  await older.query('CREATE FUNCTION counted() RETURNS bigint RETURN (SELECT count(*) FROM t0)');
  await newer.query('ALTER TABLE t0 RENAME TO renamed');
  for (const client of clients) {
    const [count, problems] = await client.query(
      'SELECT counted(); SELECT * FROM quorate_check_catalog()',
    );
    expect([count?.rows, problems?.rows]).toEqual([[['1']], []]);
    client.close();
  }
}

it('is upgraded node by node without losing data', { timeout: 300_000 }, async ({ skip }) => {
  const program = await releasedProgram(PREVIOUS_RELEASE);
  if (program === undefined) skip('this clone has no history back to that release');
  cluster = await ProcessCluster.start({ program });
  const bank = new BankWorkload(cluster);
  await bank.setUp();
  bank.start();
  await bank.progress(10, ...NODES);
  for (const id of NODES) {
    await cluster.kill(id, 'SIGTERM');
    await bank.progress(5, ...NODES.filter((other) => other !== id));
    cluster.startNode(id, MAIN);
    await bank.progress(10, ...NODES);
    if (id === 1) {
      await alternatesWrites(cluster);
      await breaksDeadlock(cluster);
      await alternatesSchemaChanges(cluster);
    }
    await untilClusterVersion(cluster, id, id === 3 ? RELEASE_VERSION : OLDEST_PEER_VERSION);
  }
  await bank.stop();
  await untilClusterVersion(cluster, 1, RELEASE_VERSION);
  await refusesOldProgram(cluster, program);
  expect(bank.violations).toEqual([]);
  const nothing = { lost: [], doubled: [], uncommitted: [], wrongAccounts: [] };
  for (const id of NODES) expect(await bank.verify(id)).toEqual(nothing);
});
