/** TPC-C's two read-only transactions: Order-Status (clause 2.6) and Stock-Level (clause 2.8). */
import { COMMIT, statements } from '../support.ts';
import type { Send, Terminal } from './terminal.ts';
import { beginForCustomer, drawDistrict, firstRow } from './terminal.ts';

/** Number of recent orders that Stock-Level examines. */
const LAST_ORDERS = 20;

const SQL = statements('tpcc', {
  beginReadOnly: 'begin read only',
  balance: `select c_balance, c_first, c_middle, c_last from customer
    where c_w_id = $1 and c_d_id = $2 and c_id = $3`,
  lastOrder: `select o_id, o_entry_d, o_carrier_id from orders
    where o_w_id = $1 and o_d_id = $2 and o_c_id = $3 order by o_id desc limit 1`,
  orderLines: `select ol_i_id, ol_supply_w_id, ol_quantity, ol_amount, ol_delivery_d from order_line
    where ol_w_id = $1 and ol_d_id = $2 and ol_o_id = $3`,
  orderCount: 'select d_next_o_id from district where d_w_id = $1 and d_id = $2',
  lowStock: `select count(distinct s_i_id) from order_line, stock
    where ol_w_id = $1 and ol_d_id = $2 and ol_o_id >= $3 and ol_o_id < $4
      and s_w_id = ol_w_id and s_i_id = ol_i_id and s_quantity < $5`,
});

export async function orderStatus(terminal: Terminal, send: Send): Promise<void> {
  const where = [terminal.warehouse, drawDistrict(terminal)];
  const id = await beginForCustomer(terminal, send, SQL.beginReadOnly, where);
  const [, last] = await send([SQL.balance, ...where, id], [SQL.lastOrder, ...where, id]);
  const [lines] = await send([SQL.orderLines, ...where, firstRow(last, 'order')[0]]);
  firstRow(lines, 'order line');
  await send([COMMIT]);
}

export async function stockLevel({ warehouse, district, random }: Terminal, send: Send) {
  const threshold = random.between(10, 20);
  const [, next] = await send([SQL.beginReadOnly], [SQL.orderCount, warehouse, district]);
  const end = Number(firstRow(next, 'district')[0]);
  const [low] = await send([SQL.lowStock, warehouse, district, end - LAST_ORDERS, end, threshold]);
  firstRow(low, 'count');
  await send([COMMIT]);
}
