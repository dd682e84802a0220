/**
 * Tests a rolling upgrade from an earlier release to the current build, while clients at every node transfer money. The
 * two versions must work together throughout. Old nodes must reject features that only the new version has.
 */
import fs from 'node:fs';
import path from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { MAIN, ProcessCluster, until } from '../support/process-cluster.ts';
import { releasedProgram } from '../support/released-program.ts';
import { BankWorkload } from './bank-workload.ts';
import { RELEASE_VERSION } from '../../base/version.ts';

/** The releases whose nodes can run in a cluster with this one. */
const RELEASES = [
  { version: 2, commit: 'a5d7bf9' },
  { version: 3, commit: 'c7906ddc' },
];
const NODES = [1, 2, 3];

let cluster: ProcessCluster | undefined;
afterEach(() => cluster?.stop());

/**
 * Checks that an old node without row security rejects statements on a secured table, but can still lead the table's
 * ranges.
 */
async function securesTable(cluster: ProcessCluster): Promise<void> {
  const client = await cluster.connect(1);
  const older = await cluster.connect(2);
  await client.query('CREATE TABLE secured (id int PRIMARY KEY, v int)');
  await client.query('INSERT INTO secured VALUES (1, 0)');
  const read = (): Promise<unknown> => older.query('SELECT * FROM secured');
  await read();
  await client.query('ALTER TABLE secured ENABLE ROW LEVEL SECURITY');
  await expect(read()).rejects.toMatchObject({ code: 'XX000' });
  await expect(older.query('UPDATE secured SET v = 1')).rejects.toMatchObject({ code: 'XX000' });
  const [ranges] = await client.query('SHOW RANGES FROM TABLE secured');
  for (const [range] of ranges?.rows ?? []) {
    await client.query(`ALTER RANGE ${range} TRANSFER LEADER TO 2`);
  }
  for (let i = 0; i < 5; i++) await client.query('UPDATE secured SET v = v + 1 WHERE id = 1');
  const [rows] = await client.query('SELECT v FROM secured');
  expect(rows?.rows).toEqual([['5']]);
  // The old leader refuses an insert that arrives as checked writes, so it runs as an ordinary transaction.
  for (let id = 2; id < 8; id++) await client.query(`INSERT INTO secured VALUES (${id}, 1)`);
  const duplicate = client.query('INSERT INTO secured VALUES (2, 1)');
  await expect(duplicate).rejects.toMatchObject({ code: '23505' });
  const [total] = await client.query('SELECT sum(v) FROM secured');
  expect(total?.rows).toEqual([['11']]);
  await older.query('SELECT 1');
  older.close();
  client.close();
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
  const [count, problems] = await newer.query(
    'SELECT counted(); SELECT * FROM quorate_check_catalog()',
  );
  expect([count?.rows, problems?.rows]).toEqual([[['1']], []]);
  for (const client of clients) client.close();
}

it.for(RELEASES)(
  'is upgraded from version $version node by node without losing data',
  { timeout: 300_000 },
  async ({ version, commit }, { skip }) => {
    const program = await releasedProgram(commit);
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
      if (id === 1 && version === 2) await securesTable(cluster);
      if (id === 1 && version === 3) await alternatesSchemaChanges(cluster);
      await untilClusterVersion(cluster, id, id === 3 ? RELEASE_VERSION : version);
    }
    await bank.stop();
    await untilClusterVersion(cluster, 1, RELEASE_VERSION);
    await refusesOldProgram(cluster, program);
    expect(bank.violations).toEqual([]);
    const nothing = { lost: [], doubled: [], uncommitted: [], wrongAccounts: [] };
    for (const id of NODES) expect(await bank.verify(id)).toEqual(nothing);
  },
);
