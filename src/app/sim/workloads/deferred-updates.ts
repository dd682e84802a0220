/**
 * A workload that tests deferred row programs. Transactions move money among a few rows of one range using UPDATEs with
 * no prior read, while other clients briefly lock some of the rows. A commit therefore carries several deferred
 * programs (TXN-34) and waits in the lock queues of several rows at once (TXN-14). Autocommit statements count payments
 * on the same rows.
 *
 * The amounts must sum to zero in every read, and each acknowledged payment must count exactly once.
 */
import type { ClientOutcome, SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const TILLS = 3;
const HOLD_MAX_MS = 60;
const TOTALS = 'SELECT sum(amount), sum(payments) FROM tills';

/** Number of payments by outcome. */
interface Tally {
  acknowledged: number;
  unknown: number;
}

export function deferredUpdates(): Workload {
  const tally: Tally = { acknowledged: 0, unknown: 0 };
  return {
    name: 'deferred-updates',
    clients: 10,

    async setUp(client) {
      await client.query(
        'CREATE TABLE tills (id integer PRIMARY KEY, amount integer NOT NULL, payments integer NOT NULL)',
      );
      const rows = Array.from({ length: TILLS }, (_, id) => `(${id}, 0, 0)`);
      await client.query(`INSERT INTO tills VALUES ${rows.join(', ')}`);
    },

    async step(client, context) {
      const drawn = context.random.next();
      if (drawn < 0.1) await count(client, context);
      else if (drawn < 0.25) await lock(client, context);
      else if (drawn < 0.4) note(tally, await pay(client, context));
      else note(tally, await move(client, context));
    },

    check: (client, context) => audit(client, context, tally),
  };
}

async function count(client: SimClient, { fail }: WorkloadContext): Promise<void> {
  const outcome = await client.single(TOTALS);
  if (outcome.kind !== 'ok') return;
  const sum = Number(outcome.value.rows[0]?.[0]);
  if (sum !== 0)
    fail(`deferred-updates: in one read, the amounts in table tills add up to ${sum} instead of 0`);
}

async function lock(client: SimClient, { random, pause }: WorkloadContext): Promise<void> {
  const first = random.int(0, TILLS - 1);
  const holdMs = random.int(0, HOLD_MAX_MS);
  await client.transaction(async () => {
    await client.query(`SELECT 1 FROM tills WHERE id >= ${first} ORDER BY id FOR UPDATE`);
    await pause(holdMs);
  });
}

function pay(client: SimClient, { random }: WorkloadContext): Promise<ClientOutcome<unknown>> {
  const id = random.int(0, TILLS - 1);
  return client.single(`UPDATE tills SET payments = payments + 1 WHERE id = ${id}`);
}

function move(client: SimClient, { random }: WorkloadContext): Promise<ClientOutcome<unknown>> {
  const source = random.int(0, TILLS - 2);
  const target = random.int(source + 1, TILLS - 1);
  const amount = random.int(1, 10);
  return client.transaction(async () => {
    await client.query(
      `UPDATE tills SET amount = amount - ${amount}, payments = payments + 1 WHERE id = ${source}`,
    );
    await client.query(`UPDATE tills SET amount = amount + ${amount} WHERE id = ${target}`);
  });
}

function note(tally: Tally, { kind }: ClientOutcome<unknown>): void {
  if (kind === 'ok') tally.acknowledged++;
  if (kind === 'unknown') tally.unknown++;
}

async function audit(
  client: SimClient,
  { fail }: WorkloadContext,
  { acknowledged, unknown }: Tally,
): Promise<void> {
  const [totals = []] = await client.query(TOTALS);
  const [sum, payments = 0] = totals.map(Number);
  if (sum !== 0)
    fail(`deferred-updates: the final amounts in table tills add up to ${sum} instead of 0`);
  if (payments < acknowledged || payments > acknowledged + unknown) {
    fail(
      `deferred-updates: table tills counts ${payments} payments, but ${acknowledged} were acknowledged and ${unknown} have an unknown outcome`,
    );
  }
}
