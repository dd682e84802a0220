/**
 * Tests rolling upgrades while clients at every node transfer money. The current build runs beside the previous
 * release, every node returns to that release with its data, and a second upgrade is finalized. A cluster that has
 * not finalized the previous upgrade needs a full stop.
 */
import fs from 'node:fs';
import path from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { MAIN, ProcessCluster, until } from '../support/process-cluster.ts';
import { commitOfRelease, releasedProgram } from '../support/released-program.ts';
import { BankWorkload } from './bank-workload.ts';
import { PREVIOUS_VERSION, RELEASE_VERSION } from '../../base/version.ts';
import type { Printed } from '../support/command-line.ts';
import { quorate } from '../support/command-line.ts';
import { NodeDisk } from '../../base/env/node/disk/node-disk.ts';
import { decodeCheckedJson, encodeCheckedJson } from '../../src/app/node/checked-json.ts';
import type { MemberRecord } from '../../src/app/node/member-record.ts';
import { StateMark } from '../../storage/engine/state-mark.ts';

const HOLD = ['--auto-finalize', 'off'];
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

/** Checks that an advisory lock of either release excludes the clients of the other. */
async function excludesOthers(cluster: ProcessCluster): Promise<void> {
  const [newer, older] = [await cluster.connect(1), await cluster.connect(2)];
  for (const [holder, other] of [
    [newer, older],
    [older, newer],
  ] as const) {
    // A lock that is held for a second is restored at the leader.
    await holder.query('SELECT pg_advisory_lock(1), pg_sleep(1.2)');
    const [tried] = await other.query('SELECT pg_try_advisory_lock_shared(1)');
    expect(tried?.rows).toEqual([['f']]);
    await holder.query('SELECT pg_advisory_unlock(1)');
  }
  for (const client of [newer, older]) client.close();
}

/**
 * An older gateway repeats a refused commit at a past timestamp if an older leader offers one. Checks that a newer
 * leader does not vote for that attempt. It would commit above the insert that its scan has missed.
 */
async function refusesPastCommit(cluster: ProcessCluster): Promise<void> {
  const [newer, older] = [await cluster.connect(1), await cluster.connect(2)];
  await older.query(`
    SET read_reservations = off;
    CREATE TABLE jobs (id int PRIMARY KEY, state text);
    INSERT INTO jobs VALUES (1, 'ready'), (100, 'ready')`);
  await older.query('ALTER TABLE jobs SPLIT AT VALUES (100)');
  const [ranges] = await older.query('SHOW RANGES FROM TABLE jobs');
  for (const [i, [id]] of (ranges?.rows ?? []).entries())
    await older.query(`ALTER RANGE ${id} TRANSFER LEADER TO ${2 - i}`);
  // Not every attempt gets such an offer.
  for (const id of [2, 3, 4]) {
    await older.query('BEGIN');
    await older.query('SELECT id FROM jobs WHERE id < 100 FOR UPDATE');
    await older.query(`UPDATE jobs SET state = 'busy ${id}' WHERE id = 100`);
    await newer.query(`INSERT INTO jobs VALUES (${id}, 'ready')`);
    await expect(older.query('COMMIT')).rejects.toMatchObject({ code: '40001' });
  }
  for (const client of [newer, older]) client.close();
}

async function untilClusterVersion(cluster: ProcessCluster, version: number): Promise<void> {
  for (const id of NODES) {
    await cluster.until(
      `cluster version ${version} at node ${id}`,
      async () => (await cluster.status(id))?.clusterVersion === version,
    );
  }
}

/** Runs a command against the SQL port of a node. */
function commandAt(cluster: ProcessCluster, id: number, ...args: string[]): Promise<Printed> {
  const { host, sqlPort } = cluster.node(id);
  return quorate(...args, '--url', `postgres://quorate@${host}:${sqlPort}/quorate`);
}

async function queryAt(cluster: ProcessCluster, id: number, text: string): Promise<unknown> {
  const client = await cluster.connect(id);
  const [result] = await client.query(text);
  client.close();
  return result?.rows;
}

function logOf(cluster: ProcessCluster, id: number): string {
  const files = ['output', 'log'].map((name) => path.join(cluster.node(id).dir, name));
  return files.map((file) => (fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : '')).join('');
}

/** Checks that the old program is refused with its data and without, and that the node returns when it is upgraded. */
async function refusesOldProgram(
  cluster: ProcessCluster,
  program: string | undefined,
): Promise<void> {
  await cluster.kill(3);
  cluster.startNode(3, program);
  await cluster.until('the exit of the old program', () => !cluster.isRunning(3));
  expect(logOf(cluster, 3)).toContain(`the data has format version ${RELEASE_VERSION}`);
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
async function alternatesSchemaChanges(cluster: ProcessCluster, database: string): Promise<void> {
  await queryAt(cluster, 2, `CREATE DATABASE ${database}`);
  const newer = await cluster.connect(1, undefined, database);
  const older = await cluster.connect(2, undefined, database);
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

const bodyOf = (edition: string): string =>
  `(SELECT string_agg(md5(${edition} || ' ' || k), '') FROM generate_series(1, 100 * id * id) k)`;

/** Replaces one large value and keeps the others. Every node must then return all of them. */
async function editsDocuments(cluster: ProcessCluster, at: number): Promise<void> {
  await queryAt(
    cluster,
    at,
    `UPDATE document SET edition = edition + 1, body = ${bodyOf('edition + 1')} WHERE id = ${2 * at};
     UPDATE document SET views = views + 1`,
  );
  const intact = `SELECT count(*) FROM document WHERE body = ${bodyOf('edition')}`;
  for (const id of NODES) expect(await queryAt(cluster, id, intact)).toEqual([['6']]);
}

async function expectIntact(bank: BankWorkload): Promise<void> {
  expect(bank.violations).toEqual([]);
  const nothing = { lost: [], doubled: [], uncommitted: [], wrongAccounts: [] };
  for (const id of NODES) expect(await bank.verify(id)).toEqual(nothing);
}

it(
  'is upgraded, taken back and upgraded again without losing data',
  { timeout: 400_000 },
  async ({ skip }) => {
    const previous = await releasedProgram(commitOfRelease(PREVIOUS_VERSION));
    if (previous === undefined) skip('this clone has no history back to that release');
    const running = (cluster = await ProcessCluster.start({
      program: previous,
      prepare: ({ dir }) =>
        Promise.resolve({ prefix: [], flags: ['--backup-dir', path.join(dir, '../backups')] }),
    }));
    const bank = new BankWorkload(running);
    const restart = async (
      id: number,
      program: string | undefined,
      { flags = [], signal = 'SIGTERM' }: { flags?: string[]; signal?: NodeJS.Signals } = {},
    ): Promise<void> => {
      await running.kill(id, signal);
      await bank.progress(2, ...NODES.filter((other) => other !== id));
      running.startNode(id, program, flags);
      await bank.progress(5, ...NODES);
      await editsDocuments(running, id);
    };
    const finalizeAt = (id: number): Promise<Printed> =>
      commandAt(running, id, 'upgrade', 'finalize');
    await bank.setUp();
    await queryAt(
      running,
      1,
      `CREATE TABLE document (id int PRIMARY KEY, edition int, views int, body text);
       INSERT INTO document SELECT id, 0, 0, ${bodyOf('0')} FROM generate_series(1, 6) id`,
    );
    bank.start();
    await bank.progress(10, ...NODES);

    await restart(1, MAIN);
    await alternatesWrites(running);
    await breaksDeadlock(running);
    await excludesOthers(running);
    await refusesPastCommit(running);
    await alternatesSchemaChanges(running, 'beside_previous');
    // Only the older nodes have prevented automatic finalization so far.
    expect(await running.status(1)).toMatchObject({ clusterVersion: PREVIOUS_VERSION });

    await restart(2, MAIN, { flags: HOLD });
    await restart(3, MAIN);
    const held = (await commandAt(running, 2, 'upgrade', 'status')).stdout;
    expect(held).toContain('run "quorate upgrade finalize"');
    expect(held.match(new RegExp(`can return to version ${PREVIOUS_VERSION}`, 'g'))).toHaveLength(
      3,
    );
    await queryAt(running, 2, "BACKUP TO 'file:held'");

    // After SIGKILL the previous release replays the new one's log. After SIGTERM it reads the new one's checkpoint.
    await restart(3, previous, { signal: 'SIGKILL' });
    expect((await finalizeAt(1)).stderr).toContain(`node 3 runs version ${PREVIOUS_VERSION}`);
    expect((await finalizeAt(3)).stderr).toContain('the connected node runs an older version');
    for (const id of [2, 1]) await restart(id, previous);
    expect(await queryAt(running, 1, 'SELECT * FROM quorate_check_catalog()')).toEqual([]);
    await queryAt(running, 1, "RESTORE TABLE account AS restored FROM 'file:held'");
    expect(await queryAt(running, 1, 'SELECT sum(balance) FROM restored')).toEqual([['40000']]);

    // The previous release has kept the hold in the settings of node 2.
    for (const id of NODES) await restart(id, MAIN);
    expect((await commandAt(running, 3, 'status')).stdout).toContain(
      'run "quorate upgrade finalize"',
    );
    for (const id of [2, 3]) expect(await finalizeAt(id)).toMatchObject({ code: 0, stderr: '' });
    await untilClusterVersion(running, RELEASE_VERSION);
    await bank.progress(10, ...NODES);
    await editsDocuments(running, 1);
    await bank.stop();
    await refusesOldProgram(running, previous);
    await editsDocuments(running, 3);
    const checked = await commandAt(running, 1, 'doctor', '--large-values', '--json');
    expect(checked.stdout).toContain('"verdict"');
    expect(checked.stdout).not.toContain('large-values');
    await expectIntact(bank);
  },
);

/** Puts a stopped node into the state of one that holds back the upgrade to the previous release. */
async function undoFinalization(dir: string): Promise<void> {
  const older = PREVIOUS_VERSION - 1;
  const file = path.join(dir, 'raft/member.json');
  const record = decodeCheckedJson(fs.readFileSync(file, 'utf8')) as MemberRecord;
  fs.writeFileSync(file, encodeCheckedJson({ ...record, clusterVersion: older }));
  const mark = new StateMark(NodeDisk.inBackground(path.join(dir, 'raft')));
  await mark.read();
  await mark.setVersion(older);
}

it(
  'needs a full stop if the previous upgrade is not finalized',
  { timeout: 400_000 },
  async ({ skip }) => {
    const previous = await releasedProgram(commitOfRelease(PREVIOUS_VERSION));
    if (previous === undefined) skip('this clone has no history back to that release');
    const running = (cluster = await ProcessCluster.start({ program: previous }));
    const bank = new BankWorkload(running);
    await bank.setUp();
    await Promise.all(NODES.map((id) => running.kill(id)));
    for (const id of NODES) await undoFinalization(running.node(id).dir);
    for (const id of NODES) running.startNode(id, previous, HOLD);
    await running.whenReady();
    bank.start();
    await bank.progress(10, ...NODES);

    await running.kill(1, 'SIGTERM');
    running.startNode(1, MAIN);
    const refusal = `of node 1 at cluster version ${PREVIOUS_VERSION - 1}: stop all nodes`;
    await until('the refusal', () => NODES.every((id) => logOf(running, id).includes(refusal)));
    await bank.progress(5, 2, 3);
    await running.kill(1);
    running.startNode(1, previous);
    await bank.progress(5, ...NODES);
    for (const id of NODES)
      expect(await running.status(id)).toMatchObject({ clusterVersion: PREVIOUS_VERSION - 1 });

    // After SIGKILL, this release replays the logs and recovers the transactions.
    await Promise.all(NODES.map((id) => running.kill(id)));
    for (const id of NODES) running.startNode(id, MAIN);
    await bank.progress(10, ...NODES);
    expect(await commandAt(running, 1, 'upgrade', 'finalize')).toMatchObject({ code: 0 });
    await untilClusterVersion(running, RELEASE_VERSION);
    await bank.progress(5, ...NODES);
    await bank.stop();
    await expectIntact(bank);
  },
);
