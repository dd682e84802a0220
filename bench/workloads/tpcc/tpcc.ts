/**
 * The TPC-C workload (revision 5.11, tpc.org), which models the order entry of a wholesaler. It has nine tables and
 * five transactions in the specified mix, including remote order lines, remote payments, and the 1 % of New-Orders that
 * roll back. The consistency conditions are checked after the run.
 *
 * The results are not valid TPC-C results, for three reasons. Terminals have no keying or think times (use an open loop
 * to pace them). Delivery runs synchronously instead of being queued. Any number of terminals can share a warehouse.
 */
import { must } from '../../../base/assert.ts';
import { SeededRandom } from '../../driver/random.ts';
import type { Measurement } from '../../driver/result.ts';
import { integer } from '../../flags/common-flags.ts';
import type { Call, Client, Random, Session, Workload } from '../../workload.ts';
import { choice, define } from '../definition.ts';
import { createPartitions } from '../partitions.ts';
import { sendAll } from '../support.ts';
import { checkConsistency } from './consistency.ts';
import { delivery } from './delivery.ts';
import { shuffle } from './draw.ts';
import { loadRows } from './load.ts';
import { newOrder } from './new-order.ts';
import { payment } from './payment.ts';
import { orderStatus, stockLevel } from './reads.ts';
import type { Scale } from './scale.ts';
import { FULL_SCALE, TEST_SCALE } from './scale.ts';
import {
  CREATE_ITEM_COPIES,
  CREATE_TABLES,
  TABLES_BY_WAREHOUSE,
  partitionedByWarehouse,
} from './schema.ts';
import type { Step, Terminal } from './terminal.ts';

export interface TpccOptions {
  readonly scale: Scale;
  /** If true, independent statements are pipelined in one round trip. */
  readonly isPipelined: boolean;
  /** If true, each warehouse gets its own ranges, with leaders spread over the nodes. This works only on Quorate. */
  readonly isSplit: boolean;
  /** If true, each table except `item` has a partition for each warehouse. */
  readonly isPartitioned?: boolean;
  /** If true, New-Order reads the items from its warehouse's own copy. */
  readonly hasItemCopies?: boolean;
}

const TRANSACTIONS = {
  neworder: newOrder,
  payment,
  orderstatus: orderStatus,
  delivery,
  stocklevel: stockLevel,
};
type Kind = keyof typeof TRANSACTIONS;

/** A terminal draws its transactions from a shuffled deck of these 23 cards (clause 5.2.4.2). */
const CARDS: readonly Kind[] = [
  ...new Array<Kind>(10).fill('neworder'),
  ...new Array<Kind>(10).fill('payment'),
  'orderstatus',
  'delivery',
  'stocklevel',
];

const FILL_ITEM_COPIES = `insert into item_copy select w_id, i_id, i_name, i_price, i_data from warehouse, item`;

export const tpcc = define({
  name: 'tpcc',
  summary: 'TPC-C: order entry, five transactions over nine tables, no keying and think times.',
  parameters: {
    warehouses: integer('number of warehouses; each takes about 100 MB at full size', 1, 1, 10_000),
    size: choice('as specified, or with 200 items and 30 customers per district', 'full', 'test'),
    pipeline: choice('send independent statements in one round trip', 'on', 'off'),
    split: choice('give each warehouse eight ranges of its own (Quorate only)', 'off', 'on'),
  },
  make: ({ warehouses, size, pipeline, split }) =>
    new Tpcc({
      scale: { ...(size === 'full' ? FULL_SCALE : TEST_SCALE), warehouses },
      isPipelined: pipeline === 'on',
      isSplit: split === 'on',
    }),
});

export class Tpcc implements Workload {
  readonly name = 'tpcc';
  readonly #options: TpccOptions;

  constructor(options: TpccOptions) {
    this.#options = options;
  }

  async load(session: Session): Promise<void> {
    const { scale, isSplit, isPartitioned = false, hasItemCopies = false } = this.#options;
    for (const table of [...TABLES_BY_WAREHOUSE.toReversed(), 'item', 'item_copy'])
      await session.query(`drop table if exists ${table}`);
    const statements = [...CREATE_TABLES, ...(hasItemCopies ? [CREATE_ITEM_COPIES] : [])];
    const tables = [...TABLES_BY_WAREHOUSE, ...(hasItemCopies ? ['item_copy'] : [])];
    const schema = isPartitioned
      ? [...statements.map(partitionedByWarehouse), ...createPartitions(tables, scale.warehouses)]
      : statements;
    for (const statement of schema) await session.query(statement);
    if (isSplit) await splitByWarehouse(session, scale.warehouses);
    await loadRows(session, scale, new SeededRandom(1));
    if (hasItemCopies) await session.query(FILL_ITEM_COPIES);
    await session.query('analyze');
  }

  /** Returns a terminal. Terminals are assigned round-robin to warehouses, and then to districts. */
  client(index: number, random: Random): Client {
    const { scale, isPipelined, hasItemCopies = false } = this.#options;
    const district = 1 + (Math.floor(index / scale.warehouses) % scale.districtsPerWarehouse);
    const warehouse = 1 + (index % scale.warehouses);
    const terminal: Terminal = { scale, random, warehouse, district, hasItemCopies };
    let deck: Kind[] = [];
    const run = async (session: Session): Promise<string> => {
      if (deck.length === 0) deck = shuffle(random, [...CARDS]);
      const transaction = TRANSACTIONS[must(deck.at(-1))];
      await transaction(terminal, (...steps) => sendAll(session, isPipelined, steps.map(callOf)));
      // A card is removed only after a success, so a failed kind is drawn again.
      return must(deck.pop());
    };
    return { run };
  }

  check(session: Session): Promise<readonly string[]> {
    return checkConsistency(session, this.#options.scale);
  }
}

function callOf([statement, ...values]: Step): Call {
  return [statement, values.map((value) => value?.toString() ?? null)];
}

/** Returns New-Orders per minute, TPC-C's metric. Intentionally rolled-back orders are included (clause 5.4). */
export function tpmCOf({ latency, seconds }: Pick<Measurement, 'latency' | 'seconds'>): number {
  return ((latency['neworder']?.count ?? 0) / seconds) * 60;
}

/** Splits each table into one range per warehouse, and assigns the leaders to the replicas round-robin. */
async function splitByWarehouse(session: Session, warehouses: number): Promise<void> {
  for (const table of TABLES_BY_WAREHOUSE.toReversed()) {
    const values = Array.from({ length: warehouses }, (_, i) => `(${i + 1})`);
    await session.query(`alter table ${table} split at values ${values.join(', ')}`);
    const [shown] = await session.query(`show ranges from table ${table}`);
    for (const [range, start, , , replicas] of shown?.rows ?? []) {
      const warehouse = Number(/^\((\d+)\)$/.exec(start ?? '')?.[1] ?? 0);
      const nodes = (replicas ?? '').split(',');
      const node = nodes[(warehouse - 1) % nodes.length];
      if (warehouse === 0 || node === undefined || range === undefined) continue;
      await session.query(`alter range ${range} transfer leader to ${node}`);
    }
  }
}
