/** Tests that a wait appears with its name and its blocker, in the views and in the trace (TXN-46). */
import { expect, it, onTestFinished } from 'vitest';
import { Stage, increment, read } from './mutants/stage.ts';
import { overrideBulkSizes } from '../../src/app/sim/small-bulk.ts';
import { tableIdOf } from '../../base/kv/keyspace.ts';
import type { RangeRequest } from '../../cluster/protocol/requests.ts';
import { RIGHT, SYSTEM } from './reshaping.ts';

const WAITING = `SELECT pid, wait_event_type, wait_event, pg_blocking_pids(pid) FROM pg_stat_activity
  WHERE wait_event IS NOT NULL`;

const ADVISORY = 'SELECT pg_advisory_lock(1)';
const traced = (event: string): string =>
  `SELECT detail FROM quorate_trace WHERE event = '${event}'`;

/** Lets a few rows take the paths of large transactions and online schema changes. */
function shrinkBulkSizes(): void {
  onTestFinished(
    overrideBulkSizes({ partBytes: 8192, indexRowsMin: 2, onlineRowsMin: 2, sortedRows: 1 }),
  );
}

function isBatch(request: RangeRequest): boolean {
  if (request.kind !== 'prepare' || request.fenceWrites.length > 0) return false;
  return request.writes.some(({ key }) => tableIdOf(key) !== undefined);
}

async function within(stage: Stage, ms: number, running: Promise<string>): Promise<string> {
  let output = 'waits';
  void running.then((result) => (output = result));
  await stage.world.run(ms);
  return output;
}

async function start(mode: string) {
  const stage = await Stage.start(3);
  await stage.sql(3, `ALTER TABLE t SET (concurrency_mode = '${mode}')`);
  const holder = await stage.connect(3);
  const waiter = await stage.connect(2, 'SET transaction_trace = on');
  const holderPid = await holder.run('SELECT pg_backend_pid()');
  return {
    stage,
    holder,
    waiter,
    holderPid,
    waiterPid: await waiter.run('SELECT pg_backend_pid()'),
  };
}

it.each([
  ['transactionid', 'lock wait', 'locking', increment(1), [increment(1)]],
  ['reservation', 'reservation wait', 'reserving', read(1), ['BEGIN', read(1), 'COMMIT']],
  ['reservation', 'reservation wait', 'reserving', read(101), [increment(101)]],
  ['turn', 'lock wait', 'serial', read(1), [increment(2)]],
])('shows %s and %s in the mode %s, behind %s', async (event, name, mode, held, texts) => {
  const { stage, holder, waiter, holderPid, waiterPid } = await start(mode);
  await holder.run('BEGIN', held);
  const waiting = waiter.send(...texts);
  await stage.untilBlocked();
  expect(await stage.sql(1, WAITING)).toBe(`${waiterPid} Lock ${event} {${holderPid}}`);
  await holder.run('COMMIT');
  await stage.finish(waiting);
  expect(await stage.sql(1, WAITING)).toBe('');
  const detail = await waiter.run(traced(name));
  expect(detail).toBe(`blocked by session ${holderPid}`);
});

it('shows a plain read that waits for a commit', async () => {
  const { stage, holder, waiter, holderPid, waiterPid } = await start('locking');
  await holder.run('BEGIN', increment(1), increment(101));
  stage.holdLinks([3], [2]);
  void holder.send('COMMIT');
  await stage.world.run(20);
  void waiter.send(read(1));
  await stage.world.run(20);
  expect(await stage.sql(1, WAITING)).toBe(`${waiterPid} IPC commit {${holderPid}}`);
});

it('traces the wait of a deadlock victim', async () => {
  const { stage, holder, waiter, holderPid } = await start('locking');
  await holder.run('BEGIN', increment(1));
  await waiter.run('BEGIN', increment(101));
  await stage.finish(Promise.all([holder.send(increment(101)), waiter.send(increment(1))]));
  await waiter.run('ROLLBACK');
  const detail = await waiter.run("SELECT detail FROM quorate_trace WHERE event = 'lock wait'");
  expect(detail).toBe(`blocked by session ${holderPid}; ended to break a cycle`);
  await waiter.run('BEGIN', 'SET LOCAL statement_timeout = 300', increment(1));
  await waiter.run('ROLLBACK');
  expect(await waiter.run(traced('lock wait'))).toBe(`blocked by session ${holderPid}; canceled`);
});

it('ends the wait of a first read that is in a cycle with an advisory lock', async () => {
  const { stage, holder, waiter, holderPid, waiterPid } = await start('reserving');
  await holder.run('BEGIN', read(1));
  await waiter.run('BEGIN', 'SELECT pg_advisory_xact_lock(1)');
  void holder.send('SELECT pg_advisory_xact_lock(1)');
  void waiter.send(read(1));
  await stage.world.run(900);
  expect(await stage.sql(1, WAITING)).toBe(`${holderPid} Lock advisory {${waiterPid}}`);
});

it('follows the holder of a coord lock, and counts its waiter as idle', async () => {
  const { stage, holder, waiter, holderPid, waiterPid } = await start('serial');
  await holder.run('CREATE EXTENSION coord');
  const lock = async () =>
    `SELECT coord.lock('a', ${await holder.run(`SELECT coord.grant_lease('1 min')`)})`;
  await holder.run(await lock());
  void waiter.send(await lock());
  await stage.untilBlocked();
  expect(await stage.sql(1, WAITING)).toBe(`${waiterPid} Extension coord lock {${holderPid}}`);
  const last = await stage.connect(1, ADVISORY);
  void last.send(await lock());
  await stage.untilBlocked();
  await holder.run("SELECT coord.unlock('a')");
  await stage.untilBlocked();
  expect(await stage.sql(1, WAITING)).toContain(`coord lock {${waiterPid}}`);
  expect(await waiter.run(traced('coord wait'))).toBe(`blocked by session ${holderPid}`);
  // The lock's owner needs a turn, whose holder waits for the lock's waiter.
  void holder.send('BEGIN', read(1), ADVISORY);
  await stage.untilBlocked();
  expect(await within(stage, 1600, waiter.send(increment(2)))).toBe('UPDATE 1');
  void waiter.send("SELECT FROM coord.watch('t', coord.revision())");
  await stage.untilBlocked();
  expect(await stage.sql(1, WAITING)).toContain(`${waiterPid} Extension coord watch {}`);
});

it('breaks a cycle through coord.lock() only if sessions hold all its locks', async () => {
  const { stage, holder, waiter } = await start('locking');
  await holder.run('CREATE EXTENSION coord');
  const grant = "SELECT coord.grant_lease('1 min')";
  const [one, two] = [await holder.run(grant), await waiter.run(grant)];
  await waiter.run(ADVISORY);
  await holder.run(`SELECT coord.lock('a', ${one})`, 'BEGIN', 'LOCK coord.locks');
  const cycle = [holder.send(ADVISORY), waiter.send(`SELECT coord.lock('b', ${two})`)];
  expect(await within(stage, 900, Promise.race(cycle))).toBe('40P01');
  await waiter.run('SELECT pg_advisory_unlock_all()');
  await stage.finish(Promise.all(cycle));
  await holder.run('ROLLBACK');

  await waiter.run(`SELECT coord.lock('b', ${two})`);
  void holder.send(`SELECT coord.lock('b', ${one})`);
  const waiting = waiter.send(`SELECT coord.lock('a', ${two}) > 0`);
  expect(await within(stage, 1100, waiting)).toBe('waits');
  await stage.sql(1, "SELECT coord.unlock('a')");
  expect(await stage.finish(waiting)).toBe('t');
});

it('finds no deadlock through a cancelled call of coord.lock()', async () => {
  const { stage, holder, waiter } = await start('locking');
  const lease = await waiter.run('CREATE EXTENSION coord', "SELECT coord.grant_lease('1 min')");
  await holder.run('BEGIN', 'LOCK coord.locks');
  await waiter.run(ADVISORY, 'SET statement_timeout = 200');
  expect(await waiter.run(`SELECT coord.lock('a', ${lease})`)).toBe('57014');
  expect(await within(stage, 1500, holder.send(ADVISORY))).toBe('waits');
});

it('shows the sessions that wait for object ids or for the notification queue', async () => {
  const { stage, holder, waiter } = await start('locking');
  const second = await stage.connect(2);
  stage.holdPrepares(SYSTEM);
  const all = [
    waiter.send('CREATE TABLE a ()'),
    second.send('CREATE TABLE b ()'),
    holder.send('LISTEN c'),
  ];
  await stage.untilBlocked();
  const events = "SELECT string_agg(wait_event, ', ' ORDER BY wait_event) FROM pg_stat_activity";
  expect(await stage.sql(1, events)).toBe('notification queue, object id, object id');
  await stage.finish(Promise.all(all));
});

it('lets a large commit block only the sequences that it changes, and names it', async () => {
  const { stage, holder, waiter, holderPid, waiterPid } = await start('locking');
  await holder.run('CREATE SEQUENCE changed', 'CREATE SEQUENCE other');
  await waiter.run("SELECT nextval('changed'), nextval('other')");
  shrinkBulkSizes();
  await holder.run(
    'BEGIN',
    'ALTER SEQUENCE changed MAXVALUE 99',
    'CREATE TABLE u AS SELECT generate_series(1, 1000)',
  );
  stage.holdPrepares(RIGHT);
  void holder.send('COMMIT');
  await stage.world.run(150);
  expect(await within(stage, 50, waiter.send("SELECT nextval('other')"))).toBe('2');
  expect(await within(stage, 50, waiter.send("SELECT nextval('changed')"))).toBe('waits');
  expect(await stage.sql(1, `SELECT pg_blocking_pids(${waiterPid})`)).toBe(`{${holderPid}}`);
});

it('shows the batches of a backfill behind a table lock, and breaks a cycle through them', async () => {
  const { stage, holder, waiter, holderPid, waiterPid } = await start('locking');
  shrinkBulkSizes();
  await holder.run('BEGIN');
  await waiter.run(ADVISORY);
  const release = stage.holdRequests(isBatch);
  const building = waiter.send('CREATE INDEX ON t (n)');
  await stage.untilBlocked();
  await holder.run('LOCK t');
  release();
  await stage.untilBlocked();
  expect(await stage.sql(1, WAITING)).toBe(`${waiterPid} Lock relation {${holderPid}}`);
  expect(await within(stage, 900, Promise.race([building, holder.send(ADVISORY)]))).toBe('40P01');
});

it('shows an online rewrite behind a table lock, and does not repeat its deadlock', async () => {
  const { stage, holder, waiter, holderPid, waiterPid } = await start('locking');
  shrinkBulkSizes();
  await holder.run('BEGIN');
  await waiter.run(ADVISORY);
  const release = stage.holdRequests(isBatch);
  const rewriting = waiter.send('ALTER TABLE t ALTER n TYPE text');
  await stage.untilBlocked();
  await holder.run('LOCK t');
  release();
  await stage.world.run(600);
  expect(await stage.sql(1, WAITING)).toBe(`${waiterPid} Lock relation {${holderPid}}`);
  expect(await within(stage, 900, Promise.race([rewriting, holder.send(ADVISORY)]))).toBe('40P01');
});

it('shows the blocker of a vote, and ends a cycle through it', async () => {
  const { stage, holder, waiter, holderPid, waiterPid } = await start('reserving');
  await waiter.run(ADVISORY, 'BEGIN', "INSERT INTO t VALUES (5, 0, 'x'), (105, 0, 'x')");
  await holder.run('BEGIN', 'SELECT count(*) FROM t WHERE id > 100');
  const committing = waiter.send('COMMIT');
  await stage.world.run(50);
  expect(await stage.sql(1, WAITING)).toBe(`${waiterPid} Lock reservation {${holderPid}}`);
  void holder.send(ADVISORY);
  expect(await within(stage, 900, committing)).toBe('COMMIT');
});

it("ends a commit's wait for a reservation at lock_timeout", async () => {
  const { stage, holder, waiter } = await start('reserving');
  const insert = "INSERT INTO t VALUES (5, 0, 'x'), (105, 0, 'x')";
  await waiter.run('SET lock_timeout = 200', 'BEGIN ISOLATION LEVEL SERIALIZABLE', insert);
  await holder.run('BEGIN', 'SELECT count(*) FROM t WHERE id > 100');
  void holder.send('SELECT pg_sleep(5)');
  expect(await within(stage, 500, waiter.send('COMMIT'))).toBe('55P03');
  expect(await stage.sql(1, 'SELECT count(*) FROM t WHERE id IN (5, 105)')).toBe('0');
});

it('does not fill the trace with reports while it waits for an idle session', async () => {
  const { stage, holder, waiter, holderPid } = await start('reserving');
  // A deadlock makes the detector's rounds frequent.
  await waiter.run('BEGIN', 'SELECT pg_advisory_xact_lock(1)');
  await holder.run('BEGIN', 'SELECT pg_advisory_xact_lock(2)');
  await stage.finish(
    Promise.all([
      holder.send('SELECT pg_advisory_xact_lock(1)'),
      waiter.send('SELECT pg_advisory_xact_lock(2)'),
    ]),
  );
  await waiter.run('ROLLBACK');
  await holder.run('ROLLBACK', 'BEGIN', increment(1));
  await waiter.run('BEGIN', read(101));
  const waiting = waiter.send(increment(1), 'COMMIT');
  await stage.world.run(3000);
  await holder.run('COMMIT');
  await stage.finish(waiting);
  expect(Number(await waiter.run('SELECT count(*) FROM quorate_trace'))).toBeLessThan(300);
  const detail = await waiter.run("SELECT detail FROM quorate_trace WHERE event = 'lock wait'");
  expect(detail).toBe(`blocked by session ${holderPid}`);
});
