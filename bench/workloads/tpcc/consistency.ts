/**
 * TPC-C's consistency conditions 1 to 12 (clause 3.3.2), written as queries that return the violating rows. They run
 * per warehouse, or per district if they read order lines, to limit the memory that each query needs.
 */
import type { Session } from '../../workload.ts';
import type { Scale } from './scale.ts';
import { deliveredOrders } from './scale.ts';

const VIOLATIONS_SHOWN_MAX = 3;

/** Queries whose result rows are violations, by the number and description of their condition. */
type Conditions = Readonly<Record<string, string>>;

const inWarehouse = (w: number, scale: Scale): Conditions => ({
  '1 (w_ytd is the sum of d_ytd)': `
    select w_id, w_ytd, d from warehouse,
      (select sum(d_ytd) as d from district where d_w_id = ${w}) s
    where w_id = ${w} and w_ytd <> d`,
  '2 (d_next_o_id - 1 is the largest o_id, and the largest no_o_id if there are new orders)': `
    select d_w_id, d_id, d_next_o_id, o, n from district
    join (select o_d_id, max(o_id) as o from orders where o_w_id = ${w} group by o_d_id) a
      on o_d_id = d_id
    left join (select no_d_id, max(no_o_id) as n from new_order where no_w_id = ${w}
      group by no_d_id) b on no_d_id = d_id
    where d_w_id = ${w} and (d_next_o_id - 1 <> o or n <> o)`,
  '3 (new orders are numbered without gaps)': `
    select no_d_id, min(no_o_id), max(no_o_id), count(*) from new_order where no_w_id = ${w}
    group by no_d_id having max(no_o_id) - min(no_o_id) + 1 <> count(*)`,
  '4 (the sum of o_ol_cnt is the number of order lines)': `
    select o_d_id, a, b from
      (select o_d_id, sum(o_ol_cnt) as a from orders where o_w_id = ${w} group by o_d_id) x
    join (select ol_d_id, count(*) as b from order_line where ol_w_id = ${w} group by ol_d_id) y
      on o_d_id = ol_d_id
    where a <> b`,
  '8 (w_ytd is the sum of the payments to the warehouse)': `
    select w_id, w_ytd, h from warehouse,
      (select sum(h_amount) as h from history where h_w_id = ${w}) s
    where w_id = ${w} and w_ytd <> h`,
  '9 (d_ytd is the sum of the payments to the district)': `
    select d_id, d_ytd, h from district
    join (select h_d_id, sum(h_amount) as h from history where h_w_id = ${w} group by h_d_id) s
      on h_d_id = d_id
    where d_w_id = ${w} and d_ytd <> h`,
  // This query checks only the payments. Together with condition 12, which checks the deliveries, it implies
  // condition 10. The split lets the history be read once per warehouse instead of once per district.
  '10 (c_balance is the delivered amount minus the payments)': `
    select c_d_id, c_id, c_ytd_payment, paid from customer
    left join (select h_c_d_id, h_c_id, sum(h_amount) as paid from history where h_c_w_id = ${w}
      group by h_c_d_id, h_c_id) h on h_c_d_id = c_d_id and h_c_id = c_id
    where c_w_id = ${w} and c_ytd_payment <> coalesce(paid, 0)`,
  // The specification's formula holds only for a freshly loaded database, so the customers' delivery counts are
  // added.
  '11 (the number of orders minus new orders equals the number of deliveries)': `
    select o_d_id, o, n, c from
      (select o_d_id, count(*) as o from orders where o_w_id = ${w} group by o_d_id) a
    join (select c_d_id, sum(c_delivery_cnt) as c from customer where c_w_id = ${w}
      group by c_d_id) d on c_d_id = o_d_id
    left join (select no_d_id, count(*) as n from new_order where no_w_id = ${w}
      group by no_d_id) b on no_d_id = o_d_id
    where o - coalesce(n, 0) <> ${deliveredOrders(scale)} + c`,
});

const inDistrict = (w: number, d: number): Conditions => ({
  '5 (an order has no carrier exactly when it is in new_order)': `
    select o_id, o_carrier_id, no_o_id from orders
    left join (select no_o_id from new_order where no_w_id = ${w} and no_d_id = ${d}) n
      on no_o_id = o_id
    where o_w_id = ${w} and o_d_id = ${d} and (o_carrier_id is null) <> (no_o_id is not null)`,
  '6 (o_ol_cnt is the number of lines in the order)': `
    select o_id, o_ol_cnt, n from orders
    left join (select ol_o_id, count(*) as n from order_line
      where ol_w_id = ${w} and ol_d_id = ${d} group by ol_o_id) l on ol_o_id = o_id
    where o_w_id = ${w} and o_d_id = ${d} and o_ol_cnt <> coalesce(n, 0)`,
  '7 (a line is delivered exactly when its order has a carrier)': `
    select o_id, o_carrier_id, lines, delivered from orders
    left join (select ol_o_id, count(*) as lines, count(ol_delivery_d) as delivered
      from order_line where ol_w_id = ${w} and ol_d_id = ${d} group by ol_o_id) l
      on ol_o_id = o_id
    where o_w_id = ${w} and o_d_id = ${d}
      and delivered <> case when o_carrier_id is null then 0 else lines end`,
  '12 (c_balance plus c_ytd_payment is the delivered amount)': `
    select c_id, c_balance, c_ytd_payment, delivered from customer
    left join ${delivered(w, d)} on o_c_id = c_id
    where c_w_id = ${w} and c_d_id = ${d}
      and c_balance + c_ytd_payment <> coalesce(delivered, 0)`,
});

/**
 * Returns a subquery with each customer's total of delivered order lines. It sums per order first, to keep the join
 * small.
 */
function delivered(w: number, d: number): string {
  return `(select o_c_id, sum(amount) as delivered from orders
       left join (select ol_o_id, sum(ol_amount) as amount from order_line
         where ol_w_id = ${w} and ol_d_id = ${d} and ol_delivery_d is not null
         group by ol_o_id) l on ol_o_id = o_id
       where o_w_id = ${w} and o_d_id = ${d} group by o_c_id) x`;
}

/** Checks all conditions. Returns one sentence for each violated condition in each warehouse or district. */
export async function checkConsistency(session: Session, scale: Scale): Promise<string[]> {
  const violations: string[] = [];
  const check = async (conditions: Conditions, where: string): Promise<void> => {
    for (const [condition, sql] of Object.entries(conditions)) {
      const [result] = await session.query(`${sql} limit ${VIOLATIONS_SHOWN_MAX}`);
      const shown = result?.rows.map((row) => `(${row.map(String).join(', ')})`).join(' ') ?? '';
      if (shown !== '')
        violations.push(`condition ${condition} does not hold in ${where}: ${shown}`);
    }
  };
  for (let w = 1; w <= scale.warehouses; w++) {
    await check(inWarehouse(w, scale), `warehouse ${w}`);
    for (let d = 1; d <= scale.districtsPerWarehouse; d++)
      await check(inDistrict(w, d), `warehouse ${w}, district ${d}`);
  }
  return violations;
}
