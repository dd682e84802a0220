/** Tests the waits of the transactions that work for a session, beside its own one (TXN-45). */
import { describe, expect, it } from 'vitest';
import { Stage } from './mutants/stage.ts';

const ADVISORY = 'SELECT pg_advisory_lock(1)';
const CYCLE_MS = 1000;

async function start() {
  const stage = await Stage.start(3);
  const holder = await stage.connect(3, 'CREATE EXTENSION coord');
  const waiter = await stage.connect(2);
  const lease = await waiter.run("SELECT coord.grant_lease('1 min')");
  const within = async (ms: number, running: Promise<string>): Promise<string> => {
    let output = 'waits';
    void running.then((result) => (output = result));
    await stage.world.run(ms, () => output !== 'waits');
    return output;
  };
  return { stage, holder, waiter, lease, within };
}

describe.each([
  ['lease_renewals', (lease: string) => `SELECT coord.renew_lease(${lease})`, 't'],
  ['locks', (lease: string) => `SELECT coord.try_lock('a', ${lease}) > 0`, 't'],
  ['outcomes', () => "SELECT coord.transaction_outcome('a')", 'aborted'],
])('a call that waits for a lock on coord.%s', (table, callOf, result) => {
  const LOCK = `LOCK coord.${table}`;

  it('names its blocker, and ends at lock_timeout or after the lock', async () => {
    const { stage, holder, waiter, lease, within } = await start();
    const holderPid = await holder.run('BEGIN', LOCK, 'SELECT pg_backend_pid()');
    const waiterPid = await waiter.run('SET lock_timeout = 200', 'SELECT pg_backend_pid()');
    expect(await within(400, waiter.send(callOf(lease)))).toBe('55P03');
    const waiting = waiter.send('RESET lock_timeout', callOf(lease));
    expect(await within(400, waiting)).toBe('waits');
    expect(await stage.sql(1, `SELECT pg_blocking_pids(${waiterPid})`)).toBe(`{${holderPid}}`);
    await holder.run('COMMIT');
    expect(await within(200, waiting)).toBe(result);
  });

  it('takes part in a deadlock with the holder', async () => {
    const { holder, waiter, lease, within } = await start();
    await holder.run('BEGIN', LOCK);
    await waiter.run(ADVISORY, 'BEGIN');
    const cycle = [holder.send(ADVISORY), waiter.send(callOf(lease))];
    expect(await within(CYCLE_MS, Promise.race(cycle))).toBe('40P01');
  });

  it('does not wait forever for its own session', async () => {
    const { holder, lease, within } = await start();
    await holder.run('BEGIN', LOCK, 'SAVEPOINT s');
    expect(await within(CYCLE_MS, holder.send(callOf(lease)))).toBe('40P01');
  });
});
