/**
 * Loads TPC-C's tables with COPY (clause 4.3.3.1): the items first, then one warehouse at a time. Rows are generated as
 * they are sent, so memory use stays constant. Timestamps come from the database's clock at the start of each
 * warehouse's load.
 */
import { must } from '../../../base/assert.ts';
import type { Random, Session } from '../../workload.ts';
import { copyRows, numbered, scalar } from '../support.ts';
import { drawData, drawDigits, drawHundredths, drawText, loadedLastName, shuffle } from './draw.ts';
import type { Scale } from './scale.ts';
import { deliveredOrders } from './scale.ts';

const NULL = '\\N';
const HISTORY = 'history (h_w_id, h_d_id, h_c_w_id, h_c_d_id, h_c_id, h_date, h_amount, h_data)';

export async function loadRows(session: Session, scale: Scale, random: Random): Promise<void> {
  const { items, districtsPerWarehouse: districts, customersPerDistrict: customers } = scale;
  const delivered = deliveredOrders(scale);
  /** Copies the rows 1 to `count`. No value needs escaping. */
  const copy = (table: string, count: number, cellsOf: (n: number) => readonly unknown[]) => {
    const rows = numbered(1, count, (n) => cellsOf(n).join('\t'));
    return copyRows(session, table, rows);
  };
  const copyPerCustomer = (table: string, cellsOf: (district: number, id: number) => unknown[]) =>
    copy(table, districts * customers, (n) =>
      cellsOf(Math.ceil(n / customers), ((n - 1) % customers) + 1),
    );
  const text = (min: number, max = min): string => drawText(random, min, max);
  const rate = (max: number): string => (random.between(0, max) / 10_000).toFixed(4);
  const zip = (): string => `${drawDigits(random, 4)}11111`;
  const address = (): string[] => [text(10, 20), text(10, 20), text(10, 20), text(2), zip()];
  /** The name, address, tax and payments of a warehouse or district. */
  const site = (payers: number) => [text(6, 10), ...address(), rate(2000), `${10 * payers}.00`];

  await copy('item', items, (id) => {
    const price = drawHundredths(random, 100, 10_000);
    return [id, random.between(1, 10_000), text(14, 24), price, drawData(random)];
  });
  for (let w = 1; w <= scale.warehouses; w++) {
    const now = await scalar(session, 'select localtimestamp');
    await copy('warehouse', 1, () => [w, ...site(districts * customers)]);
    await copy('district', districts, (d) => [w, d, ...site(customers), customers + 1]);
    await copy('stock', items, (item) => {
      const texts = Array.from({ length: 10 }, () => text(24));
      return [w, item, random.between(10, 100), ...texts, 0, 0, 0, drawData(random)];
    });
    await copyPerCustomer('customer', (d, id) => {
      const name = [text(8, 16), 'OE', loadedLastName(random, id)];
      const credit = random.between(1, 10) === 1 ? 'BC' : 'GC';
      const money = [credit, '50000.00', rate(5000), '-10.00', '10.00', 1, 0];
      const contact = [...address(), drawDigits(random, 16)];
      return [w, d, id, ...name, ...contact, now, ...money, text(300, 500)];
    });
    await copyPerCustomer(HISTORY, (d, id) => [w, d, w, d, id, now, '10.00', text(12, 24)]);
    for (let d = 1; d <= districts; d++) await loadOrders(w, d, now);
  }

  /** Each customer has exactly one order. */
  async function loadOrders(w: number, d: number, now: string): Promise<void> {
    const ids = Array.from({ length: customers }, (_, i) => i + 1);
    const buyers = shuffle(random, [...ids]);
    const lineCounts = ids.map(() => random.between(5, 15));
    await copy('orders', customers, (id) => {
      const carrier = id <= delivered ? random.between(1, 10) : NULL;
      return [w, d, id, buyers[id - 1], now, carrier, lineCounts[id - 1], 1];
    });
    const lines = lineCounts.flatMap((length, order) =>
      Array.from({ length }, (_, line) => [order + 1, line + 1] as const),
    );
    await copy('order_line', lines.length, (n) => {
      const [id, number] = must(lines[n - 1]);
      const [time, amount] =
        id <= delivered ? [now, '0.00'] : [NULL, drawHundredths(random, 1, 999_999)];
      return [w, d, id, number, random.between(1, items), w, time, 5, amount, text(24)];
    });
    await copy('new_order', customers - delivered, (n) => [w, d, delivered + n]);
  }
}
