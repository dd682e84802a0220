/**
 * TPC-C's Payment transaction (clause 2.5). A customer pays at the terminal's home warehouse. In 15 % of the cases, the
 * customer belongs to another warehouse. The customer row is updated first, and the highly contended warehouse row
 * after it.
 */
import { BEGIN, COMMIT, statements } from '../support.ts';
import { drawHundredths } from './draw.ts';
import type { Send, Step, Terminal } from './terminal.ts';
import { beginForCustomer, drawDistrict, drawRemoteWarehouse, firstRow } from './terminal.ts';

/** Maximum length of `c_data` (clause 2.5.2.2). */
const DATA_LENGTH_MAX = 500;

const ADDRESS = (prefix: string): string =>
  ['name', 'street_1', 'street_2', 'city', 'state', 'zip'].map((n) => `${prefix}_${n}`).join(', ');

const SQL = statements('tpcc', {
  pay: `update customer set c_balance = c_balance - $1::numeric,
      c_ytd_payment = c_ytd_payment + $1::numeric, c_payment_cnt = c_payment_cnt + 1
    where c_w_id = $2 and c_d_id = $3 and c_id = $4
    returning c_credit, c_data, c_first, c_middle, c_last, c_street_1, c_street_2, c_city,
      c_state, c_zip, c_phone, c_since, c_credit_lim, c_discount, c_balance`,
  payDistrict: `update district set d_ytd = d_ytd + $1::numeric where d_w_id = $2 and d_id = $3
    returning ${ADDRESS('d')}`,
  payWarehouse: `update warehouse set w_ytd = w_ytd + $1::numeric where w_id = $2
    returning ${ADDRESS('w')}`,
  customerData: 'update customer set c_data = $1 where c_w_id = $2 and c_d_id = $3 and c_id = $4',
  insertHistory: `insert into history (h_w_id, h_d_id, h_c_w_id, h_c_d_id, h_c_id, h_date, h_amount, h_data)
    values ($1, $2, $3, $4, $5, localtimestamp, $6, $7)`,
});

export async function payment(terminal: Terminal, send: Send): Promise<void> {
  const { random, warehouse } = terminal;
  const home = [warehouse, drawDistrict(terminal)];
  const amount = drawHundredths(random, 100, 500_000);
  const isLocal = random.between(1, 100) <= 85;
  const where = isLocal ? home : [drawRemoteWarehouse(terminal), drawDistrict(terminal)];
  const customer = [...where, await beginForCustomer(terminal, send, BEGIN, where)];
  const [paid, district, paidWarehouse] = await send(
    [SQL.pay, amount, ...customer],
    [SQL.payDistrict, amount, ...home],
    [SQL.payWarehouse, amount, warehouse],
  );
  const [credit, data] = firstRow(paid, 'customer');
  const names = [firstRow(paidWarehouse, 'warehouse')[0], firstRow(district, 'district')[0]];
  const steps: Step[] = [[SQL.insertHistory, ...home, ...customer, amount, names.join('    ')]];
  if (credit === 'BC') {
    const note = [...customer.toReversed(), ...home.toReversed(), amount].join(' ');
    steps.unshift([SQL.customerData, `${note}|${data}`.slice(0, DATA_LENGTH_MAX), ...customer]);
  }
  await send(...steps);
  await send([COMMIT]);
}
