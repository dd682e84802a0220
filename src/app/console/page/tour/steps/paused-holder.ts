/**
 * The last step of the tour: a lock holder stops renewing its lease, another client takes over, and fencing refuses the
 * first client's late write.
 */
import type { Bank } from '../bank.ts';
import { expectMoney, readMoney, setMoney, whenSettled } from '../bank.ts';
import type { Guide } from '../guide.ts';

const TTL_SECONDS = 5;
const STALE_TOKEN = '55Q01';

export async function pausedHolder(guide: Guide, bank: Bank): Promise<void> {
  const { leader: first, followers } = await whenSettled(guide, bank.ada);
  const [second] = followers;
  const lock = bank.table;
  const fenced = await createFencedTable(guide, first, bank);
  const write = (money: number, token: string): string =>
    `${setMoney(fenced, money)} AND coord.fence('${lock}', ${token})`;
  guide.narrate(
    `Only the holder of the lock “${lock}” may write this table. Worker A connects to node ${first}, and worker B to node ${second}.`,
  );
  await guide.waitForUser();

  const a = await takeLock(guide, first, lock, 'A', `${TTL_SECONDS} s`);
  await guide.run(first, write(110, a));
  guide.narrate(
    `Worker A holds the lock and has written 110. Now it pauses, as in a long garbage collection, and stops renewing its lease. Worker B waits about ${TTL_SECONDS} seconds for that lease to expire.`,
    'seen',
  );
  const b = await takeLock(guide, second, lock, 'B', '1 min');
  if (BigInt(b) <= BigInt(a)) throw new Error(`Expected a token above ${a}, but got ${b}.`);
  await guide.run(second, write(120, b));
  guide.narrate(
    'Worker B got the lock with a higher token, and has written 120. Next, worker A resumes. It still believes that it holds the lock.',
    'seen',
  );
  await guide.waitForUser();

  const { error } = await guide.attempt(first, write(999, a));
  if (error?.code !== STALE_TOKEN)
    throw new Error(`Expected error ${STALE_TOKEN}, but got ${error?.code ?? 'no error'}.`);
  expectMoney(await readMoney(guide, first, fenced), 120);
  guide.narrate(
    `The late write was refused: “${error.message}”. The token is checked in the transaction that writes, so the balance is still 120.`,
    'seen',
  );
}

/** The step has a table of its own, because the other steps write without a token. */
async function createFencedTable(guide: Guide, node: number, bank: Bank): Promise<Bank> {
  const table = `${bank.table}_fenced`;
  const installed = await guide.prepare(node, "SELECT 1 FROM pg_extension WHERE extname = 'coord'");
  if (installed.length === 0) {
    guide.cleanUpWith('DROP EXTENSION IF EXISTS coord');
    await guide.run(node, 'CREATE EXTENSION coord');
  } else {
    guide.cleanUpWith(
      `SELECT coord.revoke_lease(lease) FROM coord.locks WHERE name = '${bank.table}'`,
    );
  }
  guide.cleanUpWith(`DROP TABLE IF EXISTS ${table}`);
  await guide.prepare(node, `DROP TABLE IF EXISTS ${table}`);
  await guide.prepare(node, `CREATE TABLE ${table} (name text PRIMARY KEY, money integer)`);
  await guide.prepare(node, `INSERT INTO ${table} VALUES ('ada', 100)`);
  await guide.run(node, `ALTER TABLE ${table} SET (fenced_by = '${bank.table}')`);
  const ranges = await guide.prepare(node, `SHOW RANGES FROM TABLE ${table}`);
  guide.show(ranges.map((row) => Number(row.range_id)));
  return { ...bank, table };
}

/** Returns the token. */
async function takeLock(
  guide: Guide,
  node: number,
  lock: string,
  worker: string,
  ttl: string,
): Promise<string> {
  const [granted] = await guide.run(node, `SELECT coord.grant_lease('${ttl}') AS lease`);
  const [held] = await guide.run(
    node,
    `SELECT coord.lock('${lock}', ${granted?.lease}, 'worker ${worker}') AS token`,
  );
  return String(held?.token);
}
