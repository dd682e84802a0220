/** The workloads of `npm run bench -- shortcuts`, and the workloads and layouts in which each shortcut can matter. */
import type { Mechanism } from './mechanisms.ts';
import type { Schema, Transaction } from '../layouts/schema.ts';
import { autocommit, block, found } from '../layouts/schema.ts';
import { jobQueueOf } from '../layouts/job-queue.ts';
import { shopOf } from '../layouts/shop.ts';
import { tpcbOf } from '../layouts/tpcb.ts';
import { trackerOf } from '../layouts/tracker.ts';
import { createPartitions } from '../workloads/partitions.ts';

export const CLIENTS = 16;
/** Each client has six rows of its own in each half of a table. */
const ROWS = 12 * CLIENTS;

export interface Workload extends Transaction {
  readonly schema: Schema;
  /** The number of concurrent transactions to measure, if the default would take too long. */
  readonly runs?: number;
  /** If true, placement may move the leaders before the measurement. */
  readonly usesPlacement?: boolean;
}

/** Returns a workload with tables of its own. */
function workloadOf(tables: Pick<Schema, 'setUp' | 'splits'>, transaction: Transaction): Workload {
  return { ...transaction, schema: { ...tables, name: 'own', rows: ROWS, transactions: [] } };
}

const SHOP = shopOf(ROWS);
const TPCB = tpcbOf(ROWS);
const STANDARD: readonly Workload[] = [SHOP, TPCB, trackerOf(ROWS), jobQueueOf(ROWS)].flatMap(
  (schema) => schema.transactions.map((transaction) => ({ ...transaction, schema })),
);

const READ_UPDATE = autocommit('read-update', 'a read and an update', async (sql, draw) => {
  await found(sql('SELECT price FROM products WHERE id = $1', draw.row()));
  await sql('UPDATE products SET price = price + 1 WHERE id = $1', draw.row());
});

/** The query reserves its row, because its blocks go on to write it. */
const READ_WRITE = block('read-write', 'a read of a row and its update', async (sql, draw) => {
  const id = draw.row();
  const [price] = await found(sql('SELECT price FROM products WHERE id = $1', id));
  await sql('UPDATE products SET price = $2 WHERE id = $1', id, Number(price) + 1);
});

/** The explicit lock makes all writers of its table wait for their locks. */
const PIPELINE = autocommit('pipeline', 'a lock and five updates, sent at once', (sql, draw) => {
  const ids = Array.from({ length: 6 }, () => draw.row());
  return Promise.all([
    sql('BEGIN'),
    sql('SELECT price FROM products WHERE id = $1 FOR UPDATE', ids.pop()),
    ...ids.map((id) => sql('UPDATE products SET price = price + 1 WHERE id = $1', id)),
    sql('COMMIT'),
  ]);
});

const SIMPLE_UPDATE = block('simple-update', 'pgbench -N', async (sql, draw) => {
  const account = draw.row();
  await sql('UPDATE accounts SET balance = balance + 1 WHERE id = $1', account);
  await found(sql('SELECT balance FROM accounts WHERE id = $1', account));
  await sql('INSERT INTO history VALUES (1, 1, $1, 1, now())', account);
});

/** With fewer rows, the planner would read a whole table instead of looking rows up. */
const LARGE_SHOP = shopOf(10 * ROWS);
const ORDER_TOTALS = `SELECT o.id, (SELECT sum(l.quantity * p.price) FROM order_lines l
    JOIN products p ON p.id = l.product_id WHERE l.order_id = o.id)
  FROM orders o WHERE o.id >= $1 AND o.id < $1 + 20`;
const TOTALS = autocommit('totals', '20 orders with the sum of their lines', (sql, draw) =>
  found(sql(ORDER_TOTALS, draw.row())),
);
const PRELOAD = autocommit('preload', 'the lines of a list of ten orders', (sql, draw) => {
  const ids = Array.from({ length: 10 }, () => draw.row());
  return found(sql('SELECT * FROM order_lines WHERE order_id = ANY($1)', `{${ids.join()}}`));
});

const NOTES = {
  setUp: [
    'CREATE TABLE notes (tenant int, id int, PRIMARY KEY (tenant, id)) PARTITION BY LIST (tenant)',
    ...createPartitions(['notes'], 2),
  ],
  splits: { notes_1: '(0)', notes_2: '(0)' },
};
const ADD_NOTE = autocommit('tenant', 'insert into a partition', (sql, draw) =>
  sql('INSERT INTO notes VALUES ($1, $2)', draw.row() > ROWS / 2 ? 2 : 1, draw.unique()),
);

const EMPTY_TABLES = {
  setUp: Array.from({ length: CLIENTS }, (_, i) => `CREATE TABLE t${i} (id int PRIMARY KEY)`),
  splits: { t0: '(0)', t8: '(0)' },
};
const MIGRATE = block('migration', 'three changes of a table', async (sql, draw) => {
  const [table, column] = [`t${draw.row() % CLIENTS}`, `c${draw.unique()}`];
  await sql(`ALTER TABLE ${table} ADD ${column} int`);
  await sql(`ALTER TABLE ${table} ALTER ${column} SET DEFAULT 0`);
  await sql(`ALTER TABLE ${table} ALTER ${column} SET NOT NULL`);
});

const LOCKED_UPDATE = block('advisory', 'an update under an advisory lock', async (sql, draw) => {
  const id = draw.row();
  await sql('SELECT pg_advisory_xact_lock($1)', id);
  await sql('UPDATE products SET price = price + 1 WHERE id = $1', id);
});

const NOTIFY = autocommit('notify', 'a notification without a listener', (sql) =>
  sql('NOTIFY news'),
);
const HEARD_NOTIFY = autocommit('listen', 'a notification with listeners', (sql) =>
  sql('LISTEN other; NOTIFY news'),
);

export const WORKLOADS: readonly Workload[] = [
  ...STANDARD,
  ...STANDARD.filter(({ name }) => name === 'transfer' || name === 'order').map((each) => ({
    ...each,
    name: `placed-${each.name}`,
    usesPlacement: true,
  })),
  workloadOf(SHOP, READ_UPDATE),
  workloadOf(SHOP, READ_WRITE),
  workloadOf(SHOP, PIPELINE),
  workloadOf(TPCB, SIMPLE_UPDATE),
  workloadOf(LARGE_SHOP, TOTALS),
  workloadOf(LARGE_SHOP, PRELOAD),
  workloadOf(SHOP, LOCKED_UPDATE),
  workloadOf(SHOP, NOTIFY),
  workloadOf(SHOP, HEARD_NOTIFY),
  workloadOf(NOTES, ADD_NOTE),
  { ...workloadOf(EMPTY_TABLES, MIGRATE), runs: 2 * CLIENTS },
];

const ONE = ['one-range'];
const THREE = ['3-split'];
const SIX = ['6-split'];
const BUSY = ['24-busy'];

type Cases = readonly [workloads: readonly string[], layouts: readonly string[]];

export const CASES: Readonly<Record<Mechanism, Cases>> = {
  'opening-round': [['reads'], THREE],
  'early-reply': [['update'], ONE],
  'early-publish': [['update'], SIX],
  'overlapping-rounds': [['update'], ['6-far']],
  'relayed-gather': [['update'], SIX],
  'covered-reads': [['read-update'], THREE],
  gossip: [['key'], ['24-split']],
  'batched-decisions': [['insert'], THREE],
  'read-leases': [['reads'], SIX],
  'presumed-checks': [['insert'], SIX],
  'partition-fences': [['tenant'], THREE],
  'gathered-leaders': [['placed-order'], THREE],
  'optimistic-locks': [['order'], THREE],
  'optimistic-clauses': [['job'], ONE],
  'snapshot-fences': [['job'], ONE],
  'kept-locks': [['job'], ONE],
  'reused-table-locks': [['migration'], THREE],
  'last-vote': [['tpcb'], THREE],
  'overlapped-claims': [['read-write'], THREE],
  'announced-locks': [['advisory'], ONE],
  'unheard-notifications': [['notify'], ONE],
  'notify-at-leader': [['listen'], ONE],
  'shared-frames': [['transfer'], BUSY],
  'delegated-rounds': [['transfer'], BUSY],
  'look-ahead-locks': [['pipeline'], ONE],
  'first-lock-forecast': [['simple-update'], ONE],
  'leased-rows': [['join'], SIX],
  'round-beside-lock': [['locked'], THREE],
  'batched-lookups': [['totals'], SIX],
  runahead: [['preload'], SIX],
};
