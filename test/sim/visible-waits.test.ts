/** Tests that a wait appears with its name and its blocker, in the views and in the trace (TXN-46). */
import { expect, it } from 'vitest';
import { Stage, increment, read } from './mutants/stage.ts';

const WAITING = `SELECT pid, wait_event_type, wait_event, pg_blocking_pids(pid) FROM pg_stat_activity
  WHERE wait_event IS NOT NULL`;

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
])('shows %s and %s in the mode %s, behind %s', async (event, traced, mode, held, texts) => {
  const { stage, holder, waiter, holderPid, waiterPid } = await start(mode);
  await holder.run('BEGIN', held);
  const waiting = waiter.send(...texts);
  await stage.untilBlocked();
  expect(await stage.sql(1, WAITING)).toBe(`${waiterPid} Lock ${event} {${holderPid}}`);
  await holder.run('COMMIT');
  await stage.finish(waiting);
  expect(await stage.sql(1, WAITING)).toBe('');
  const detail = await waiter.run(`SELECT detail FROM quorate_trace WHERE event = '${traced}'`);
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
  const { stage, holder, waiter } = await start('locking');
  await holder.run('BEGIN', increment(1));
  await waiter.run('BEGIN', increment(101));
  await stage.finish(Promise.all([holder.send(increment(101)), waiter.send(increment(1))]));
  await waiter.run('ROLLBACK');
  const detail = await waiter.run("SELECT detail FROM quorate_trace WHERE event = 'lock wait'");
  expect(detail).toBe('ended to break a cycle');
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

it('shows a wait for the lock of a lease', async () => {
  const { stage, holder, waiter, waiterPid } = await start('locking');
  await holder.run('CREATE EXTENSION coord');
  const lock = async () =>
    `SELECT coord.lock('a', ${await holder.run(`SELECT coord.grant_lease('1 min')`)})`;
  await holder.run(await lock());
  void waiter.send(await lock());
  await stage.untilBlocked();
  expect(await stage.sql(1, WAITING)).toBe(`${waiterPid} Extension coord lock {}`);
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
