/**
 * A workload that tests the bulk code paths, with thresholds so low that a few dozen rows reach them (see
 * small-bulk.ts). Rows are loaded, updated and deleted by key interval and individually, while indexes are built and
 * the table is rewritten.
 *
 * Rows are grouped into lots. A transaction that changes a lot also gives it a new stamp (a version number), and the
 * workload records the rows expected for that stamp. Every snapshot must contain exactly the rows of its stamps, in the
 * table and in each index. No visible stamp may be older than an acknowledged one, or come from an aborted transaction.
 */
import { must } from '../../../../base/assert.ts';
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';
import type { LoadedRow, Lot, LotRows } from './lot-changes.ts';
import { LOT_IDS, N_VALUES, changeMany, changeOne } from './lot-changes.ts';

const LOTS = 4;
/** SQLSTATEs expected from concurrent schema changes and from unique violations. */
const EXPECTED_ERRORS = ['42P07', '42704', '23505', '55006', '55000'];

/** One version of a lot (a group of rows), with the rows expected in it. */
interface Stamp {
  readonly rows: ReadonlyMap<number, LoadedRow>;
  /** Number of earlier versions in the lot's history. */
  readonly depth: number;
  isRefused: boolean;
}

interface Ledger {
  /** All stamps, indexed by stamp number. Every lot starts at stamp 0. */
  readonly stamps: Stamp[];
  /** For each lot, the `depth` of its newest acknowledged stamp. */
  readonly depths: number[];
}

export function loads(): Workload {
  const ledger: Ledger = {
    stamps: [{ rows: new Map(), depth: 0, isRefused: false }],
    depths: new Array<number>(LOTS).fill(0),
  };
  return {
    name: 'loads',
    clients: 5,
    isBulk: true,

    async setUp(client) {
      await client.query('CREATE TABLE lots (lot integer PRIMARY KEY, stamp integer NOT NULL)');
      await client.query(`INSERT INTO lots SELECT g, 0 FROM generate_series(0, ${LOTS - 1}) g`);
      await client.query(
        'CREATE TABLE loads (id integer PRIMARY KEY, n integer NOT NULL, u integer, note text)',
      );
    },

    splits: (random) => [`ALTER TABLE loads SPLIT AT VALUES (${random.int(0, LOTS * LOT_IDS)})`],

    async step(client, context) {
      const kind = context.random.next();
      if (kind < 0.25) await change(client, context, ledger, changeSeveralTimes);
      else if (kind < 0.75) await change(client, context, ledger, changeOne);
      else if (kind < 0.88) await client.transaction(() => checkSnapshot(client, context, ledger));
      else await changeSchema(client, context);
    },

    async check(client, context) {
      await client.query('BEGIN');
      await checkSnapshot(client, { ...context, pause: () => Promise.resolve() }, ledger);
      await client.query('COMMIT');
    },
  };
}

async function change(
  client: SimClient,
  context: WorkloadContext,
  { stamps, depths }: Ledger,
  work: (lot: Lot, context: WorkloadContext) => Promise<void>,
): Promise<void> {
  const { random } = context;
  const number = random.int(0, LOTS - 1);
  const made: Stamp[] = [];
  const outcome = await client.transaction(async () => {
    const found = await client.query(`SELECT stamp FROM lots WHERE lot = ${number} FOR UPDATE`);
    const before = must(stamps[Number(found[0]?.[0])]);
    const rows = new Map(before.rows);
    await work({ client, random, first: number * LOT_IDS, rows }, context);
    made.push({ rows, depth: before.depth + 1, isRefused: false });
    await client.query(`UPDATE lots SET stamp = ${stamps.push(...made) - 1} WHERE lot = ${number}`);
  }, EXPECTED_ERRORS);
  for (const stamp of made) {
    stamp.isRefused = outcome.kind === 'fail';
    if (outcome.kind === 'ok') depths[number] = Math.max(must(depths[number]), stamp.depth);
  }
}

/**
 * Makes several changes in one transaction, rolls some back to a savepoint, and sometimes checks that the transaction
 * reads its own writes.
 */
async function changeSeveralTimes(lot: Lot, context: WorkloadContext): Promise<void> {
  const { client, random, first, rows } = lot;
  for (let left = random.int(1, 3); left > 0; left--) {
    if (random.next() < 0.2) {
      await client.query('SAVEPOINT before');
      await changeMany({ ...lot, rows: new Map(rows) });
      await client.query('ROLLBACK TO before');
    }
    await (random.next() < 0.8 ? changeMany(lot) : changeOne(lot));
  }
  if (random.next() < 0.5) return;
  await compare(client, context, rows, `WHERE id BETWEEN ${first} AND ${first + LOT_IDS - 1}`);
}

async function changeSchema(client: SimClient, { random }: WorkloadContext): Promise<void> {
  const kind = random.next();
  const [column, unique] = random.next() < 0.5 ? ['n', ''] : ['u', 'UNIQUE'];
  const create = `CREATE ${unique} INDEX loads_${column} ON loads (${column})`;
  if (kind < 0.5) await client.single(create, EXPECTED_ERRORS);
  else if (kind < 0.55) await client.transaction(() => client.query(create), EXPECTED_ERRORS);
  else if (kind < 0.8) await client.single(`DROP INDEX loads_${column}`, EXPECTED_ERRORS);
  else if (kind < 0.9) await client.single('ANALYZE loads', EXPECTED_ERRORS);
  else if (kind < 0.95)
    await client.single('ALTER TABLE loads ALTER n TYPE integer USING n + 0', EXPECTED_ERRORS);
  else
    await client.single(
      'ALTER TABLE loads DROP CONSTRAINT loads_pkey, ADD PRIMARY KEY (id)',
      EXPECTED_ERRORS,
    );
}

/**
 * Checks that the table and its indexes match the stamps in the snapshot. Must be called inside a transaction block.
 */
async function checkSnapshot(
  client: SimClient,
  context: WorkloadContext,
  { stamps, depths }: Ledger,
): Promise<void> {
  const { random, pause, fail } = context;
  const due = [...depths];
  const rows: LotRows = new Map();
  for (const [lot, number] of await client.query('SELECT lot, stamp FROM lots')) {
    const stamp = must(stamps[Number(number)]);
    if (stamp.isRefused) fail(`loads: change ${number} was reported as aborted, but is visible`);
    if (stamp.depth < must(due[Number(lot)]))
      fail(`loads: lot ${lot} lacks an acknowledged change`);
    for (const [id, row] of stamp.rows) rows.set(id, row);
  }
  // Sometimes let the snapshot age before reading from it.
  if (random.next() < 0.3) await pause(random.int(0, 3000));
  await compare(client, context, rows, '');
  await compare(client, context, rows, `WHERE n BETWEEN 0 AND ${N_VALUES}`, ['n']);
  await compare(client, context, rows, 'WHERE u BETWEEN 0 AND 1000000', ['u']);
  const keys = new Set([...rows.values()].map(({ u }) => u));
  if (keys.size === rows.size) return;
  const [[isValid] = []] = await client.query(
    "SELECT indisvalid FROM pg_index JOIN pg_class c ON c.oid = indexrelid WHERE relname = 'loads_u'",
  );
  if (isValid === 't') fail('loads: two rows have the same key in a valid unique index');
}

async function compare(
  client: SimClient,
  { random, fail }: WorkloadContext,
  rows: LotRows,
  condition: string,
  columns: readonly (keyof LoadedRow)[] = ['n', 'u', 'note'],
): Promise<void> {
  const order = condition === '' && random.next() < 0.3 ? 'ORDER BY id DESC' : '';
  const text = `SELECT id, ${columns.join(', ')} FROM loads ${condition} ${order}`;
  const lacking = new Set(
    [...rows].map(([id, row]) => [id, ...columns.map((name) => row[name])].join()),
  );
  const extra = (await client.query(text)).map(String).filter((row) => !lacking.delete(row));
  if (extra.length + lacking.size === 0) return;
  fail(
    `loads: ${text} at node ${client.node} is missing the rows [${[...lacking].join(' ')}] and returned the unexpected rows [${extra.join(' ')}]`,
  );
}
