/**
 * TPC-C's New-Order transaction (clause 2.4). An order has 5 to 15 lines, and 1 % of the lines come from another
 * warehouse. In 1 % of the orders, the last line names an item that does not exist. Such an order does all its other
 * work and then rolls back.
 *
 * Stock rows are updated in warehouse and item order, regardless of the line order, so that orders cannot deadlock.
 */
import { must } from '../../../base/assert.ts';
import type { Statement } from '../../workload.ts';
import { BEGIN, COMMIT, numbered, statements } from '../support.ts';
import { drawCustomer, drawItem } from './draw.ts';
import { districtInfoColumn } from './schema.ts';
import type { Send, Step, Terminal } from './terminal.ts';
import { drawDistrict, drawRemoteWarehouse, firstRow } from './terminal.ts';

const LINES_MAX = 15;
/** If an order would leave less than this quantity, the stock is replenished by `STOCK_DELIVERED` (clause 2.4.2.2). */
const STOCK_RESERVE = 10;
const STOCK_DELIVERED = 91;

const SQL = statements('tpcc', {
  warehouseTax: 'select w_tax from warehouse where w_id = $1',
  discount: `select c_discount, c_last, c_credit from customer
    where c_w_id = $1 and c_d_id = $2 and c_id = $3`,
  nextOrder: `update district set d_next_o_id = d_next_o_id + 1 where d_w_id = $1 and d_id = $2
    returning d_next_o_id - 1, d_tax`,
  insertOrder: `insert into orders (o_w_id, o_d_id, o_id, o_c_id, o_entry_d, o_ol_cnt, o_all_local)
    values ($1, $2, $3, $4, localtimestamp, $5, $6)`,
  insertNewOrder: 'insert into new_order (no_w_id, no_d_id, no_o_id) values ($1, $2, $3)',
  rollback: 'rollback',
});

/** Returns the variants of a statement for the numbers from 1 to `LINES_MAX`. */
function variants(name: string, textOf: (n: number) => string): (n: number) => Statement {
  const texts = numbered(1, LINES_MAX, textOf);
  const all = Array.from(texts, (text, i) => ({ name: `tpcc_${name}_${i + 1}`, text }));
  return (n) => must(all[n - 1]);
}

function parameters(first: number, count: number): string {
  return [...numbered(first, count, (n) => `$${n}`)].join(', ');
}

const lookUp = (table: string, count: number): string =>
  `select i_id, i_price, i_name, i_data from ${table} where i_id in (${parameters(1, count)})`;
const items = variants('items', (count) => lookUp('item', count));
const itemCopies = variants('copies', (n) => `${lookUp('item_copy', n)} and i_w_id = $${n + 1}`);

/** Each district has its own column in `stock`. */
const takeStock = variants(
  'takeStock',
  (district) => `update stock set
      s_quantity = case when s_quantity >= $1::int + ${STOCK_RESERVE}
        then s_quantity - $1::int else s_quantity - $1::int + ${STOCK_DELIVERED} end,
      s_ytd = s_ytd + $1::int, s_order_cnt = s_order_cnt + 1, s_remote_cnt = s_remote_cnt + $2::int
    where s_w_id = $3 and s_i_id = $4 returning s_quantity, ${districtInfoColumn(district)}, s_data`,
);

const insertLines = variants('insertLines', (count) => {
  const rows = numbered(0, count, (i) => `($1, $2, $3, ${parameters(4 + i * 6, 6)})`);
  return `insert into order_line (ol_w_id, ol_d_id, ol_o_id, ol_number, ol_i_id, ol_supply_w_id,
    ol_quantity, ol_amount, ol_dist_info) values ${[...rows].join(', ')}`;
});

interface Line {
  readonly number: number;
  readonly item: number;
  /** The warehouse that supplies the item. */
  readonly supplier: number;
  readonly quantity: number;
}

export async function newOrder(terminal: Terminal, send: Send): Promise<void> {
  const { scale, random, warehouse } = terminal;
  const district = drawDistrict(terminal);
  const customer = drawCustomer(random, scale.customersPerDistrict);
  const lines = drawLines(terminal);
  // Lock the district first. A transaction that waits for it has then read nothing that could become stale.
  const [, next, taxed, buyer] = await send(
    [BEGIN],
    [SQL.nextOrder, warehouse, district],
    [SQL.warehouseTax, warehouse],
    [SQL.discount, warehouse, district, customer],
  );
  const [id, districtTax] = firstRow(next, 'district');
  const order = [warehouse, district, id];
  const prices = await pricesOf(terminal, send, lines);
  const known = lines.filter(({ item }) => prices.has(item));
  const sorted = known.toSorted((a, b) => a.supplier - b.supplier || a.item - b.item);
  const isLocal = lines.every(({ supplier }) => supplier === warehouse);
  const [, , ...stocks] = await send(
    [SQL.insertOrder, ...order, customer, lines.length, isLocal ? 1 : 0],
    [SQL.insertNewOrder, ...order],
    ...sorted.map(({ item, supplier, quantity }): Step => {
      return [takeStock(district), quantity, supplier === warehouse ? 0 : 1, supplier, item];
    }),
  );
  let total = 0;
  const cells = known.flatMap((line) => {
    const amount = line.quantity * must(prices.get(line.item));
    total += amount;
    const [, information] = firstRow(stocks[sorted.indexOf(line)], 'stock');
    return [line.number, line.item, line.supplier, line.quantity, amount.toFixed(2), information];
  });
  await send([insertLines(known.length), ...order, ...cells]);
  // Compute the order total that the terminal would display.
  const tax = Number(firstRow(taxed, 'warehouse')[0]) + Number(districtTax);
  total *= (1 - Number(firstRow(buyer, 'customer')[0])) * (1 + tax);
  if (!Number.isFinite(total)) throw new Error('tpcc: the order total is not a finite number');
  await send([known.length === lines.length ? COMMIT : SQL.rollback]);
}

function drawLines(terminal: Terminal): Line[] {
  const { scale, random, warehouse } = terminal;
  const count = random.between(5, LINES_MAX);
  const isMistyped = random.between(1, 100) === 1;
  return Array.from({ length: count }, (_, i) => ({
    number: i + 1,
    item: isMistyped && i === count - 1 ? scale.items + 1 : drawItem(random, scale.items),
    supplier: random.between(1, 100) === 1 ? drawRemoteWarehouse(terminal) : warehouse,
    quantity: random.between(1, 10),
  }));
}

/** Returns the price of each item. Items that do not exist are missing from the map. */
async function pricesOf({ warehouse, hasItemCopies }: Terminal, send: Send, lines: Line[]) {
  const ids = [...new Set(lines.map(({ item }) => item))].sort((a, b) => a - b);
  const [found] = await send(
    hasItemCopies ? [itemCopies(ids.length), ...ids, warehouse] : [items(ids.length), ...ids],
  );
  return new Map(found?.rows.map(([id, price]) => [Number(id), Number(price)]));
}
