/** Browser tests of the Data tab, and of the Live tab with the same tables. console-page.test.ts runs them. */
import type { Locator } from 'playwright-core';
import { beforeAll, expect, it } from 'vitest';
import type { SharedConsole } from '../../support/demo-console.ts';
import { MARKUP } from '../../support/demo-console.ts';

const TABLES = 1000;
/** The last one begins with a right-to-left override. */
const HOSTILE = [MARKUP, `it's "quoted"`, 'W'.repeat(63), 'טבלת לקוחות', '\u202Eelbat'];

const SCHEMA = `
  CREATE TABLE orders (id int PRIMARY KEY, code text UNIQUE, buyer int, note text);
  CREATE INDEX orders_buyer ON orders (buyer);
  CREATE INDEX "${MARKUP}_i" ON orders (note);
  INSERT INTO orders SELECT i, i, i % 7, 'x' FROM generate_series(1, 1234) i;
  CREATE TABLE salaries (id int PRIMARY KEY);
  INSERT INTO salaries SELECT generate_series(1, 4321);
  GRANT SELECT ON orders TO clerk;
  ${HOSTILE.map((name) => `CREATE TABLE "${name.replaceAll('"', '""')}" ();`).join('')}
  DO $$ BEGIN
    FOR i IN 1..${TABLES - HOSTILE.length - 2} LOOP EXECUTE format('CREATE TABLE t%s ()', i); END LOOP;
  END $$`;

export function testDataTab(shared: () => SharedConsole): void {
  const tables = (): Locator => shared().tab.panel('Tables in shop');
  const cell = (row: Locator, name: string): Promise<string> =>
    row.locator(`[data-name="${name}"]`).innerText();
  const find = async (table: string): Promise<Locator> => {
    await tables().getByRole('searchbox').fill(table);
    const row = tables().getByRole('row').filter({ hasText: table }).first();
    await row.waitFor();
    return row;
  };

  beforeAll(async () => {
    const { demo } = shared();
    const admin = await demo.connect(1);
    for (const sql of [
      'CREATE DATABASE shop',
      'CREATE DATABASE payroll',
      'CREATE ROLE clerk LOGIN; REVOKE CONNECT ON DATABASE payroll FROM PUBLIC',
    ])
      await admin.query(sql);
    // Each CREATE TABLE takes several round trips, unless it runs at the leader of the catalog's range.
    const [ranges] = await admin.query('SHOW RANGES');
    const atLeader = await demo.connect(Number(ranges?.rows[0]?.[3]), 'shop');
    await atLeader.query(SCHEMA);
    atLeader.close();
    const shop = await demo.connect(2, 'shop');
    await shop.query('ALTER TABLE salaries SPLIT AT VALUES (777)');
    await shop.query('SELECT note FROM orders WHERE buyer = 3');
    admin.close();
    shop.close();
  }, 120_000);

  it('lists 1,000 tables with their rows and indexes, and shows hostile names as text', async () => {
    const { tab } = shared();
    await tab.go('Data');
    await tab.press('shop', tab.panel('Databases'));
    await tables().getByText('1 to 25 of 1,000').waitFor();
    for (const name of HOSTILE) expect(await cell(await find(name), 'table')).toBe(name);
    expect(await tab.page.locator('main img').count()).toBe(0);

    const orders = await find('orders');
    await orders.getByText('1,234').waitFor();
    expect(await cell(orders, 'mode')).toBe('locking');
    expect(await cell(orders, 'led by')).toMatch(/^node \d$/);
    await tab.press('Details', orders);
    await tables().getByText('too few recent writers').waitFor();
    const used = tab.page.locator('.details tr', { hasText: 'orders_buyer' });
    expect(await cell(used, 'definition')).toBe(
      'CREATE INDEX orders_buyer ON public.orders USING btree (buyer)',
    );
    expect(await cell(used, 'scans')).toBe('1');
    const unused = tab.panel('Indexes not scanned yet in shop');
    expect(await unused.locator('[data-name="index"]').allInnerTexts()).toEqual([`${MARKUP}_i`]);
    await unused.getByText(/Node \d started only/).waitFor();
    expect(await cell(await find('salaries'), 'ranges')).toBe('2');
    await tab.panel('Ranges by size').getByText('(777)').waitFor();
  });

  it('opens a database in the SQL tab, unless that would roll back a transaction', async () => {
    const { tab } = shared();
    const openInSql = async (database: string): Promise<Locator> => {
      await tab.go('Data');
      await tab.press(database, tab.panel('Databases'));
      return tab.panel(`Tables in ${database}`).getByRole('button', { name: 'Open in SQL' });
    };
    await (await openInSql('shop')).click();
    const name = await tab.ask('BEGIN; SELECT current_database()');
    expect(await name.getByRole('cell').innerText()).toBe('shop');
    expect(await (await openInSql('postgres')).isDisabled()).toBe(true);
    await tab.go('SQL');
    await tab.ask('ROLLBACK');
    await (await openInSql('postgres')).click();
    await openInSql('shop');
  });

  it('shows a role only its databases, the row counts of its tables, and no keys', async () => {
    const { tab } = shared();
    const payroll = tab.panel('Databases').getByText('payroll');
    await payroll.waitFor();
    await tab.viewAs('clerk');
    await tables().getByText('only where you may read').waitFor();
    expect(await payroll.count()).toBe(0);
    expect(await cell(await find('orders'), 'rows')).toBe('1,234');
    expect(await cell(await find('salaries'), 'rows')).toBe('–');
    expect(await tab.panel('Ranges by size').getByText('(777)').count()).toBe(0);
    await tab.viewAs('quorate');
  });

  it('fits a phone, as does the Live tab, which names ranges and transactions', async () => {
    const { demo, tab } = shared();
    const viewport = tab.page.viewportSize();
    const width = (): Promise<unknown> => tab.page.evaluate('document.documentElement.scrollWidth');
    await tab.page.setViewportSize({ width: 390, height: 844 });
    await tab.panel('Databases').getByText('payroll').waitFor();
    await find('WWW');
    expect(await width()).toBe(390);

    const shop = await demo.connect(2, 'shop');
    await shop.query('BEGIN');
    await shop.query(`UPDATE orders SET note = '${MARKUP}' WHERE id = 1`);
    await tab.go('Live');
    // Tables of earlier tests can lie in the same range.
    await tab
      .panel('Ranges')
      .getByText(/shop\.salaries and (99[89]|1000) more/)
      .waitFor();
    const transaction = tab.panel('Transactions').getByRole('listitem').filter({ hasText: MARKUP });
    expect(await transaction.innerText()).toMatch(/postgres in shop\s+on node 2/);
    expect(await width()).toBe(390);
    await tab.viewAs('clerk');
    await transaction.waitFor({ state: 'detached' });
    await tab.panel('Transactions').getByText('postgres in shop').waitFor();
    expect(await transaction.count()).toBe(0);
    await tab.viewAs('quorate');
    shop.close();
    if (viewport !== null) await tab.page.setViewportSize(viewport);
  });
}
