/**
 * A second database of the cluster subscribes to accounts and their ledger, while its connections are cut and its
 * worker is replaced. Every transaction keeps each balance equal to the sum of the account's ledger rows. The ledger
 * has no key, so that sum changes if a row is copied or applied twice, or a transaction in part (SUB-1, SUB-2).
 */
import { must } from '../../../../base/assert.ts';
import type { Random } from '../../../../base/env/env.ts';
import { SimClient } from '../client.ts';
import type { Machine } from '../cluster.ts';
import type { Workload, WorkloadContext } from '../workload.ts';
import { silentLogger } from '../world.ts';

const ACCOUNTS = 6;
const FIRST_ROWS = 60;
const SUBSCRIBER = 'subscriber';
const SCHEMA = `CREATE TABLE balances (id int PRIMARY KEY, balance int NOT NULL);
  CREATE TABLE ledger (account int, amount int)`;
/** The subscriber's own ledger row, which neither an interrupted copy nor the stream may touch. */
const OWN_ACCOUNT = -1;
const COPY_START_TRIES = 50;
const CATCH_UP_TRIES = 100;

const WRONG_BALANCES = `SELECT id, balance, total
  FROM balances, LATERAL (SELECT coalesce(sum(amount), 0) AS total FROM ledger WHERE account = id) AS rows
  WHERE balance <> total`;

function connectionTo(machines: readonly Machine[]): string {
  return `host=${machines.map(({ id }) => `sim${id}`).join()} dbname=quorate connect_timeout=2`;
}

export function subscription(): Workload {
  let isEnabled = false;
  let isCopied = false;
  let publishers: readonly Machine[] = [];
  return {
    name: 'subscription',
    clients: 2,
    sizes: { copyBatchRows: 3, sourceSegmentBytes: 400 },

    async setUp(client, context) {
      const { cluster } = context;
      const startScheduler = ({ sessions }: Machine): void =>
        sessions?.subscriptions.start(silentLogger);
      cluster.alive().forEach(startScheduler);
      cluster.onStarted.add(startScheduler);
      await client.query(`${SCHEMA}; ALTER TABLE ledger REPLICA IDENTITY FULL;
        INSERT INTO ledger SELECT i % ${ACCOUNTS}, i % 4 FROM generate_series(1, ${FIRST_ROWS}) AS i;
        INSERT INTO balances SELECT account, sum(amount) FROM ledger GROUP BY account;
        CREATE PUBLICATION books FOR TABLE balances, ledger`);
      await client.query(`CREATE DATABASE ${SUBSCRIBER}`);
      publishers = [...cluster.machines];
      await atSubscriber(client, context, async (subscriber) => {
        await subscriber.query(`${SCHEMA}; INSERT INTO ledger VALUES (${OWN_ACCOUNT}, 0)`);
        // A client enables it later, so that the initial copy runs under faults.
        await subscriber.query(`CREATE SUBSCRIPTION books CONNECTION '${connectionTo(publishers)}'
          PUBLICATION books WITH (enabled = false)`);
      });
    },

    async step(client, context) {
      const { random, cluster } = context;
      const choice = random.next();
      if (choice < 0.03 && !context.hasHealed()) cluster.dialers.cutAll();
      else if (choice < 0.15 || !isEnabled) {
        // The worker is replaced about when it commits this change.
        await client.single(changeOf(random));
        await context.pause(random.int(0, 25));
        const action = isEnabled ? `SET (binary = ${random.next() < 0.5})` : 'ENABLE';
        await atSubscriber(client, context, (subscriber) =>
          subscriber.query(`ALTER SUBSCRIPTION books ${action}`),
        );
        const isFirst = !isEnabled;
        isEnabled = true;
        if (isFirst)
          await atSubscriber(client, context, (subscriber) => interruptCopy(subscriber, context));
      } else if (choice < 0.35)
        await atSubscriber(client, context, async (subscriber) => {
          isCopied ||= await hasReached(subscriber, context);
          if (isCopied) await checkBalances(subscriber, context);
        });
      else await client.single(changeOf(random));
    },

    splits: (random) => [`ALTER TABLE balances SPLIT AT VALUES (${random.int(1, ACCOUNTS - 1)})`],

    async finish(client, context) {
      const contents = async (at: SimClient): Promise<string> =>
        (
          await at.query(
            `TABLE balances UNION ALL SELECT * FROM ledger WHERE account >= 0 ORDER BY 1, 2`,
          )
        ).join(' ');
      const expected = await contents(client);
      const lsn = must((await client.query('SELECT pg_current_wal_lsn()'))[0]?.[0] ?? undefined);
      await atSubscriber(client, context, async (subscriber) => {
        // Membership changes can replace every node that the subscription knows.
        if (publishers.every(({ node }) => node?.acceptsClients !== true)) {
          const connection = connectionTo(context.cluster.alive());
          await subscriber.query(`ALTER SUBSCRIPTION books CONNECTION '${connection}'`);
        }
        await subscriber.query('ALTER SUBSCRIPTION books ENABLE');
        for (let tries = 0; !(await hasReached(subscriber, context, lsn)); tries++) {
          if (tries < CATCH_UP_TRIES) await context.pause(400);
          else
            context.fail(
              `the subscription did not catch up: ${String(await subscriber.query('TABLE quorate_subscriptions'))}`,
            );
        }
        const found = await contents(subscriber);
        if (found !== expected)
          context.fail(`the subscriber has ${found}, but the publisher has ${expected}`);
        const own = await subscriber.query(`SELECT FROM ledger WHERE account = ${OWN_ACCOUNT}`);
        if (own.length !== 1) context.fail(`the subscriber has its own row ${own.length} times`);
        await subscriber.query('ALTER SUBSCRIPTION books DISABLE');
      });
    },
  };
}

/** Returns one statement that keeps the balances right. */
function changeOf(random: Random): string {
  const [account, amount] = [random.int(0, ACCOUNTS - 1), random.int(1, 3)];
  const adding = (change: string, sum: string): string =>
    `WITH changed AS (${change} RETURNING amount)
     UPDATE balances SET balance = balance + (SELECT coalesce(${sum}, 0) FROM changed) WHERE id = ${account}`;
  const where = `WHERE account = ${account} AND amount = ${amount}`;
  const choice = random.next();
  if (choice < 0.15) return adding(`DELETE FROM ledger ${where}`, '-sum(amount)');
  if (choice < 0.3) return adding(`UPDATE ledger SET amount = amount + 1 ${where}`, 'count(*)');
  // The larger transactions do not fit in one segment.
  const rows = choice < 0.4 ? 20 : random.int(1, 3);
  return adding(
    `INSERT INTO ledger SELECT ${account}, ${amount} FROM generate_series(1, ${rows})`,
    'sum(amount)',
  );
}

async function atSubscriber<T>(
  { node }: SimClient,
  { cluster }: WorkloadContext,
  use: (subscriber: SimClient) => Promise<T>,
): Promise<T> {
  const subscriber = await SimClient.connect(cluster.world, cluster, node, [], SUBSCRIBER);
  return use(subscriber).finally(() => subscriber.close());
}

/** Whether the stream has passed `lsn` and the snapshots of all tables. Only then do the tables agree. */
async function hasReached(
  subscriber: SimClient,
  { fail }: WorkloadContext,
  lsn = '0/0',
): Promise<boolean> {
  const [[state, error, exists] = []] = await subscriber.query(
    `SELECT state, error, (SELECT bool_and(srsubstate = 'r' AND applied_lsn >= greatest(srsublsn, '${lsn}'))
                           FROM pg_subscription_rel)
     FROM quorate_subscriptions`,
  );
  if (state === 'stopped') fail(`the subscription has stopped: ${error}`);
  return exists === 't';
}

/** Cuts the connections once the copy has committed some rows, unless faults keep it from starting. */
async function interruptCopy(
  subscriber: SimClient,
  { cluster, pause }: WorkloadContext,
): Promise<void> {
  for (let tries = 0; tries < COPY_START_TRIES; tries++) {
    if ((await subscriber.query('SELECT FROM ledger LIMIT 2')).length > 1) break;
    await pause(30);
  }
  // The rest of the table may have arrived already, so the worker is replaced too.
  cluster.dialers.cutAll();
  await subscriber.query('ALTER SUBSCRIPTION books SET (binary = true)');
}

async function checkBalances(subscriber: SimClient, context: WorkloadContext): Promise<void> {
  const wrong = await subscriber.query(WRONG_BALANCES);
  if (wrong.length > 0)
    context.fail(`the subscriber's balances differ from its ledger: ${wrong.join('; ')}`);
}
