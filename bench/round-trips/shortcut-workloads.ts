/** The workloads of `quorate bench shortcuts`, and the workloads and layouts in which each shortcut can matter. */
import type { Shortcuts } from '../../base/shortcuts.ts';
import type { Schema, Transaction } from '../layouts/schema.ts';
import { autocommit, block, found } from '../layouts/schema.ts';
import { shopOf } from '../layouts/shop.ts';
import { tpcbOf } from '../layouts/tpcb.ts';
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
const STANDARD: readonly Workload[] = [SHOP, tpcbOf(ROWS)].flatMap((schema) =>
  schema.transactions.map((transaction) => ({ ...transaction, schema })),
);

const READ_UPDATE = autocommit('read-update', 'a read and an update', async (sql, draw) => {
  await found(sql('SELECT price FROM products WHERE id = $1', draw.row()));
  await sql('UPDATE products SET price = price + 1 WHERE id = $1', draw.row());
});

/** The alias makes each statement new to its node, so that it takes a reservation. */
const NEW_READS = block('new-reads', 'three reads that have never run', async (sql, draw) => {
  for (let i = 0; i < 3; i++)
    await found(sql(`SELECT price AS p${draw.unique()} FROM products WHERE id = $1`, draw.row()));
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

const BOOKINGS = {
  setUp: [
    'CREATE TABLE bookings (id int PRIMARY KEY, room int, guest int)',
    'CREATE INDEX ON bookings (room)',
  ],
  splits: { bookings: '(0), (1000000000)' },
};
/** Clients scan and extend the same part of an index, but no client's row matches another client's query. */
const BOOK = block('booking', 'a check and an insert', async (sql, draw) => {
  const guest = draw.row();
  const room = Math.ceil(guest / CLIENTS);
  await sql('SELECT count(*) FROM bookings WHERE room = $1 AND guest = $2', room, guest);
  await sql('INSERT INTO bookings VALUES ($1, $2, $3)', draw.unique(), room, guest);
});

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
  workloadOf(SHOP, NEW_READS),
  workloadOf(SHOP, LOCKED_UPDATE),
  workloadOf(SHOP, NOTIFY),
  workloadOf(SHOP, HEARD_NOTIFY),
  workloadOf(NOTES, ADD_NOTE),
  workloadOf(BOOKINGS, BOOK),
  { ...workloadOf(EMPTY_TABLES, MIGRATE), runs: 2 * CLIENTS },
];

const SIX = ['6-split'];
const SPLIT = ['3-split', ...SIX];
const ALL = ['one-range', ...SPLIT];

type Cases = readonly [workloads: readonly string[], layouts: readonly string[]];

export const CASES: Readonly<Record<keyof Shortcuts, Cases>> = {
  'opening-round': [['reads'], ALL],
  'early-reply': [['update'], ALL],
  'early-publish': [['update', 'insert'], SIX],
  'overlapping-rounds': [['update', 'insert'], SPLIT],
  'relayed-gather': [['update', 'insert'], SIX],
  'covered-reads': [['read-update'], ALL],
  gossip: [['key'], [...SIX, '24-split']],
  'batched-decisions': [['insert'], SPLIT],
  'read-leases': [['reads'], SIX],
  'presumed-checks': [['insert'], ALL],
  'sequence-loans': [['order'], ALL],
  'sequence-keepers': [['order'], SIX],
  'partition-fences': [['tenant'], ALL],
  'gathered-leaders': [['placed-transfer', 'placed-order'], ['3-split']],
  'optimistic-locks': [['order'], ALL],
  'predicate-reads': [['booking'], ['one-range', '3-split']],
  'reused-table-locks': [['migration'], ALL],
  'shared-frames': [['transfer'], ['24-split']],
  'delegated-rounds': [['update'], ['24-split']],
  'row-leases': [['transfer'], [...SIX, '24-split']],
  'last-vote': [['tpcb'], SPLIT],
  'overlapped-claims': [['new-reads'], ['3-split']],
  'announced-locks': [['advisory'], ['one-range']],
  'unheard-notifications': [['notify'], ['one-range']],
  'notify-at-leader': [['listen'], ['one-range']],
};
