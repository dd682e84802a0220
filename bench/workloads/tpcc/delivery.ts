/**
 * TPC-C's Delivery transaction (clause 2.7). It delivers the oldest new order of each district of a warehouse in one
 * database transaction, skipping districts that have none. The terminal waits for the result, whereas the specification
 * queues the transaction and responds immediately.
 */
import { BEGIN, COMMIT, statements } from '../support.ts';
import type { Send, Step, Terminal } from './terminal.ts';
import { firstRow } from './terminal.ts';

const SQL = statements('tpcc', {
  oldestOrder: `select no_o_id from new_order where no_w_id = $1 and no_d_id = $2
    order by no_o_id limit 1 for update`,
  deleteNewOrder: 'delete from new_order where no_w_id = $1 and no_d_id = $2 and no_o_id = $3',
  carry: `update orders set o_carrier_id = $4 where o_w_id = $1 and o_d_id = $2 and o_id = $3
    returning o_c_id`,
  deliver: `update order_line set ol_delivery_d = localtimestamp
    where ol_w_id = $1 and ol_d_id = $2 and ol_o_id = $3`,
  amount: `select sum(ol_amount) from order_line
    where ol_w_id = $1 and ol_d_id = $2 and ol_o_id = $3`,
  charge: `update customer set c_balance = c_balance + $4::numeric,
      c_delivery_cnt = c_delivery_cnt + 1
    where c_w_id = $1 and c_d_id = $2 and c_id = $3`,
});

export async function delivery({ scale, random, warehouse }: Terminal, send: Send): Promise<void> {
  const carrier = random.between(1, 10);
  const districts = Array.from({ length: scale.districtsPerWarehouse }, (_, i) => i + 1);
  const lookups = districts.map((district): Step => [SQL.oldestOrder, warehouse, district]);
  const [, ...oldest] = await send([BEGIN], ...lookups);
  const orders = oldest.flatMap(({ rows }, i) => rows.map(([id]) => [warehouse, districts[i], id]));
  if (orders.length > 0) {
    const deliveries = orders.flatMap((order): Step[] => [
      [SQL.deleteNewOrder, ...order],
      [SQL.carry, ...order, carrier],
      [SQL.deliver, ...order],
      [SQL.amount, ...order],
    ]);
    const results = await send(...deliveries);
    const charges = orders.map(([, district], i): Step => {
      const [customer] = firstRow(results[4 * i + 1], 'order');
      return [SQL.charge, warehouse, district, customer, firstRow(results[4 * i + 3], 'sum')[0]];
    });
    await send(...charges);
  }
  await send([COMMIT]);
}
