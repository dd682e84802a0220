/**
 * Measures the rates at which a slot is drained, a subscription copies a table, and a subscription applies changes.
 * Each source is written once, and has one slot for each measurement that reads its changes.
 */
import type { ReplicationBenchFlags } from '../flags/target-flags.ts';
import { whyNoPostgres } from '../peers/postgres.ts';
import type { Cell, Limits, Part, Sample } from '../targets/benchmark-target.ts';
import { joined } from '../targets/benchmark-target.ts';
import type { Resources } from '../targets/resources.ts';
import type { System } from './database.ts';
import { Database, differences, fromSlot, targetOf } from './database.ts';
import { SlotConsumer } from './slot-consumer.ts';

type Shape = 'small' | 'large';

const SMALL_ROWS = 10;
const WRITERS = 16;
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

export function bulkTargets(flags: ReplicationBenchFlags): Part {
  const bulk = new Bulk(flags);
  let phase = 0;
  const compare = (
    name: string,
    title: string,
    peer: System,
    measure: (resources: Resources, system: System, repetition: number) => Promise<Sample>,
  ): Part => {
    const isApply = name === 'apply';
    const cell = (system: System): Cell => ({
      name: `${name}, ${system}`,
      phase,
      isMeasuredOnce: isApply,
      measure: (resources, { repetition }) => measure(resources, system, repetition),
    });
    phase++;
    const [ours, theirs] = [cell('Quorate'), cell(peer)];
    const target = { name, title: `${title}, ${bulk.rows} rows`, peer, missing: whyNoPostgres };
    const limits = isApply ? undefined : HALF_OF_PEER;
    return {
      cells: [ours, theirs],
      targets: [{ ...target, ours: ours.name, theirs: theirs.name, limits, unit: 'per second' }],
    };
  };
  return joined(
    ...(['small', 'large'] as const).map((shape) =>
      compare(
        `drain-${shape}`,
        `draining ${shape} transactions`,
        'PostgreSQL',
        (resources, system, n) => bulk.drain(resources, system, shape, n),
      ),
    ),
    compare('copy-in', 'initial copy from PostgreSQL', 'PostgreSQL ANY 1', (resources, system) =>
      bulk.copy(resources, 'PostgreSQL', system),
    ),
    compare('copy-out', 'initial copy to PostgreSQL', 'PostgreSQL ANY 1', (resources, system) =>
      bulk.copy(resources, system, 'PostgreSQL'),
    ),
    compare('apply', 'applying small transactions', 'PostgreSQL ANY 1', (resources, system) =>
      bulk.apply(resources, system),
    ),
  );
}

class Bulk {
  /** A quarter of the rows is a whole number of small transactions. */
  readonly rows: number;
  readonly #repeat: number;
  #subscriberCount = 0;

  constructor({ rows, repeat }: ReplicationBenchFlags) {
    this.rows = Math.ceil(rows / (4 * SMALL_ROWS)) * 4 * SMALL_ROWS;
    this.#repeat = repeat;
  }

  async drain(
    resources: Resources,
    system: System,
    shape: Shape,
    repetition: number,
  ): Promise<Sample> {
    const source = await this.#changed(resources, system, shape);
    const slot = `${shape}_${repetition}`;
    const consumer = await SlotConsumer.start(source.endpoint(0), slot, 'finished');
    try {
      const startMs = performance.now();
      await consumer.readUntil(
        () => consumer.arrivalsMs.length > 0 && consumer.isBetweenTransactions,
      );
      const value = (this.rows * 1000) / (performance.now() - startMs);
      const violations = differences('rows that were drained', consumer.rows - 1, this.rows);
      return { value, failed: 0, violations };
    } finally {
      consumer.close();
      await source.dropSlot(slot);
    }
  }

  async copy(resources: Resources, from: System, to: System): Promise<Sample> {
    const target = await targetOf(resources, from);
    await resources.once(`the rows to copy on ${from}`, async () => {
      const source = await Database.create(target, 'loaded', ITEMS);
      await change(source, 'insert', 0, this.rows, this.rows / 4);
      // PostgreSQL would otherwise vacuum the new rows during a measurement.
      await source.run('VACUUM ANALYZE items');
    });
    // PostgreSQL reports `f` when the copy has committed, and `r` up to a second later.
    const isCopied = "SELECT bool_and(srsubstate IN ('f', 's', 'r')) FROM pg_subscription_rel";
    const source = new Database(target, 'loaded');
    return this.#subscribe(resources, source, to, 'copy_data = true', isCopied);
  }

  async apply(resources: Resources, to: System): Promise<Sample> {
    const source = await this.#changed(resources, 'PostgreSQL', 'small');
    const isApplied = 'SELECT count(*) = 1 FROM finished';
    return this.#subscribe(resources, source, to, fromSlot(applySlotOf(to)), isApplied);
  }

  async #subscribe(
    resources: Resources,
    source: Database,
    to: System,
    options: string,
    isDone: string,
  ): Promise<Sample> {
    const name = `subscriber_${++this.#subscriberCount}`;
    const subscriber = await Database.create(await targetOf(resources, to), name, SCHEMA);
    const seconds = await subscriber.timeSubscription(source, options, isDone);
    const [actual, expected] = await Promise.all([subscriber.run(SUMMARY), source.run(SUMMARY)]);
    const violations = differences(`count and sums on ${to}`, actual.join(), expected.join());
    // PostgreSQL would otherwise vacuum this table during a later measurement. Quorate would delete a dropped one.
    if (to !== 'Quorate') await subscriber.run('DROP TABLE items');
    return { value: this.rows / seconds, failed: 0, violations };
  }

  /** Returns a database whose slots are followed by all the changes. */
  async #changed(resources: Resources, system: System, shape: Shape): Promise<Database> {
    const target = await targetOf(resources, system);
    await resources.once(`${shape} transactions on ${system}`, async () => {
      const source = await Database.create(target, shape, SCHEMA);
      for (let n = 1; n <= this.#repeat; n++) await source.createSlot(`${shape}_${n}`);
      if (system === 'PostgreSQL' && shape === 'small') {
        for (const to of ['Quorate', 'PostgreSQL ANY 1'] as const)
          await source.createSlot(applySlotOf(to));
      }
      const quarter = this.rows / 4;
      const size = shape === 'small' ? SMALL_ROWS : quarter;
      await change(source, 'insert', 0, 2 * quarter, size);
      await change(source, 'update', 0, quarter, size);
      await change(source, 'delete', quarter, 2 * quarter, size);
      await source.run('INSERT INTO finished VALUES (1)');
      await source.run('VACUUM ANALYZE items');
    });
    return new Database(target, shape);
  }
}

function applySlotOf(subscriber: System): string {
  return subscriber === 'Quorate' ? 'apply_on_quorate' : 'apply_on_postgres';
}

/** Changes the rows with ids in `[from, to)`, in transactions of `size` rows. Only small ones run concurrently. */
async function change(
  database: Database,
  name: keyof typeof CHANGES,
  from: number,
  to: number,
  size: number,
): Promise<void> {
  const statement = { name, text: CHANGES[name] };
  let next = from;
  const write = (writer: number): Promise<void> =>
    database.withSession(writer, async (session) => {
      while (next < to) {
        next += size;
        await session.execute(statement, [String(next - size), String(next - 1)]);
      }
    });
  await Promise.all(Array.from({ length: size === SMALL_ROWS ? WRITERS : 1 }, (_, i) => write(i)));
}
