/**
 * Measures the rates at which a slot is drained, a subscription copies a table, and a subscription applies changes.
 * Each source is written once, and has one slot for each measurement that reads its changes.
 */
import { withSession } from '../driver/measure.ts';
import { differences, endpointOf, runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import { timeMs } from '../driver/wait.ts';
import type { ReplicationBenchFlags } from '../flags/target-flags.ts';
import type { Runner } from '../runner.ts';
import type { Cell, Group, Limits, Sample } from '../targets/benchmark-target.ts';
import type { Session } from '../workload.ts';
import type { System } from './database.ts';
import { createDatabase, createSlot, dropSlot, fromSlot, timeSubscription } from './database.ts';
import { SlotConsumer } from './slot-consumer.ts';

type Shape = 'small' | 'large';

const SMALL_ROWS = 10;
const WRITERS = 16;
const APPLY_SLOTS = { Quorate: 'apply_on_quorate', 'PostgreSQL ANY 1': 'apply_on_postgres' };
const HALF_OF_PEER: Limits = { bar: 0.5, aim: 1 };
const ITEMS = 'CREATE TABLE items (id int PRIMARY KEY, n int, at timestamptz, note text)';
/** A row in `finished` follows the last change of `items`. */
const SCHEMA = `${ITEMS}; CREATE TABLE finished (id int PRIMARY KEY)`;
const SUMMARY = 'SELECT count(*), sum(id), sum(n), sum(length(note)) FROM items';
/** Each statement changes the rows with the ids from $1 to $2. */
const CHANGES = {
  insert: `INSERT INTO items SELECT id, 0, now(), repeat(md5(id::text), 2)
           FROM generate_series($1::int, $2::int) id`,
  update: 'UPDATE items SET n = n + 1 WHERE id BETWEEN $1 AND $2',
  delete: 'DELETE FROM items WHERE id BETWEEN $1 AND $2',
};

interface Bulk {
  readonly runner: Runner;
  /** A quarter of the rows is a whole number of small transactions. */
  readonly rows: number;
  readonly repeat: number;
  readonly repetition: number;
}

type Work = (bulk: Bulk, system: System) => Promise<Sample>;

export function bulkTargets(flags: ReplicationBenchFlags): Group {
  const rows = Math.ceil(flags.rows / (4 * SMALL_ROWS)) * 4 * SMALL_ROWS;
  const works: [name: string, title: string, work: Work][] = [
    ['drain-small', 'draining small transactions', (bulk, from) => drain(bulk, from, 'small')],
    ['drain-large', 'draining large transactions', (bulk, from) => drain(bulk, from, 'large')],
    ['copy-in', 'initial copy from PostgreSQL', (bulk, to) => copy(bulk, 'PostgreSQL', to)],
    ['copy-out', 'initial copy to PostgreSQL', (bulk, from) => copy(bulk, from, 'PostgreSQL')],
    ['apply', 'applying small transactions', apply],
  ];
  return works.map(([name, title, work], phase) => {
    const peer = name.startsWith('drain') ? 'PostgreSQL' : 'PostgreSQL ANY 1';
    const cell = (system: System): Cell => ({
      name: `${name}, ${system}`,
      phase,
      isMeasuredOnce: work === apply,
      measure: (runner, run) => work({ ...flags, ...run, runner, rows }, system),
    });
    const heading = { name, title: `${title}, ${rows} rows`, peer, needs: ['postgres'] };
    const limits = work === apply ? undefined : HALF_OF_PEER;
    return { ...heading, ours: cell('Quorate'), theirs: cell(peer), limits, unit: 'per second' };
  });
}

async function drain(bulk: Bulk, system: System, shape: Shape): Promise<Sample> {
  const source = await changedDatabase(bulk, system, shape);
  const slot = `${shape}_${bulk.repetition}`;
  const consumer = await SlotConsumer.start(endpointOf(source), slot, 'finished');
  try {
    const isDrained = () => consumer.arrivalsMs.length > 0 && consumer.isBetweenTransactions;
    const ms = await timeMs(() => consumer.readUntil(isDrained));
    const violations = differences('rows that were drained', consumer.rows - 1, bulk.rows);
    return { value: (bulk.rows * 1000) / ms, violations };
  } finally {
    consumer.close();
    await dropSlot(source, slot);
  }
}

async function copy(bulk: Bulk, from: System, to: System): Promise<Sample> {
  const source = await bulk.runner.once(`the rows to copy on ${from}`, async () => {
    const database = await createDatabase(bulk.runner, from, 'loaded', ITEMS);
    await change(database, 'insert', 0, bulk.rows, bulk.rows / 4);
    // PostgreSQL would otherwise vacuum the new rows during a measurement.
    await runSql(database, 'VACUUM ANALYZE items');
    return database;
  });
  // PostgreSQL reports `f` when the copy has committed, and `r` up to a second later.
  const isCopied = "SELECT bool_and(srsubstate IN ('f', 's', 'r')) FROM pg_subscription_rel";
  return subscribe(bulk, source, to, 'copy_data = true', isCopied);
}

async function apply(bulk: Bulk, to: System): Promise<Sample> {
  const source = await changedDatabase(bulk, 'PostgreSQL', 'small');
  const isApplied = 'SELECT count(*) = 1 FROM finished';
  const slot = APPLY_SLOTS[to === 'Quorate' ? to : 'PostgreSQL ANY 1'];
  return subscribe(bulk, source, to, fromSlot(slot), isApplied);
}

async function subscribe(
  { runner, rows }: Bulk,
  source: Target,
  to: System,
  options: string,
  isDone: string,
): Promise<Sample> {
  const subscribers = runner.once('subscribers', () => ({ count: 0 }));
  const subscriber = await createDatabase(runner, to, `subscriber_${++subscribers.count}`, SCHEMA);
  const seconds = await timeSubscription(subscriber, source, options, isDone);
  const [actual, expected] = [await runSql(subscriber, SUMMARY), await runSql(source, SUMMARY)];
  const violations = differences(`count and sums on ${to}`, actual.join(), expected.join());
  // PostgreSQL would otherwise vacuum this table during a later measurement. Quorate would delete a dropped one.
  if (to !== 'Quorate') await runSql(subscriber, 'DROP TABLE items');
  return { value: rows / seconds, violations };
}

/** Returns a database whose slots are followed by all the changes. */
function changedDatabase(bulk: Bulk, system: System, shape: Shape): Promise<Target> {
  return bulk.runner.once(`${shape} transactions on ${system}`, async () => {
    const source = await createDatabase(bulk.runner, system, shape, SCHEMA);
    for (let n = 1; n <= bulk.repeat; n++) await createSlot(source, `${shape}_${n}`);
    if (system === 'PostgreSQL' && shape === 'small')
      for (const slot of Object.values(APPLY_SLOTS)) await createSlot(source, slot);
    const quarter = bulk.rows / 4;
    const size = shape === 'small' ? SMALL_ROWS : quarter;
    await change(source, 'insert', 0, 2 * quarter, size);
    await change(source, 'update', 0, quarter, size);
    await change(source, 'delete', quarter, 2 * quarter, size);
    await runSql(source, 'INSERT INTO finished VALUES (1)', 'VACUUM ANALYZE items');
    return source;
  });
}

/** Changes the rows with ids in `[from, to)`, in transactions of `size` rows. Only small ones run concurrently. */
async function change(
  database: Target,
  name: keyof typeof CHANGES,
  from: number,
  to: number,
  size: number,
): Promise<void> {
  const statement = { name, text: CHANGES[name] };
  let next = from;
  const write = async (session: Session): Promise<void> => {
    while (next < to) {
      next += size;
      await session.execute(statement, [String(next - size), String(next - 1)]);
    }
  };
  const length = size === SMALL_ROWS ? WRITERS : 1;
  await Promise.all(Array.from({ length }, (_, i) => withSession(database, write, i)));
}
