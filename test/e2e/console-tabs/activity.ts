/** Browser tests of the Activity tab. console-page.test.ts runs them. */
import { expect, it, onTestFinished } from 'vitest';
import type { SharedConsole } from '../../support/demo-console.ts';
import { MARKUP } from '../../support/demo-console.ts';

export function testActivityTab(shared: () => SharedConsole): void {
  const table = `"busy ${MARKUP}"`;
  const twoClients = async () => {
    const clients = await Promise.all([shared().demo.connect(2), shared().demo.connect(3)]);
    onTestFinished(() => clients.forEach((client) => client.close()));
    return clients;
  };

  it('names the table and the statement of a conflict', async () => {
    const { tab } = shared();
    const [first, second] = await twoClients();
    await first.query(`CREATE TABLE ${table} (id int PRIMARY KEY, owner text)`);
    await first.query(`BEGIN; SELECT count(*) FROM ${table} WHERE owner = 'ann'`);
    await second.query(`INSERT INTO ${table} VALUES (1, 'ann')`);
    await expect(
      first.query(`INSERT INTO ${table} VALUES (1000, 'ann'); COMMIT`),
    ).rejects.toMatchObject({
      code: '40001',
    });
    await tab.go('Activity');
    const byTable = tab.panel('Conflicts by table').getByRole('row', { name: `busy ${MARKUP}` });
    expect(await byTable.locator('[data-name=failures]').innerText()).toBe('1');
    await tab.panel('Errors').getByText('40001 serialization failure').first().waitFor();
    await tab.panel('Failing statements').getByText('40001').first().waitFor();
    await tab.panel('Conflicts by statement').getByText('WHERE owner = $1').waitFor();
  });

  it('names the condition and the role, and shows the end of a long statement', async () => {
    const { tab } = shared();
    const [client] = await twoClients();
    const columns = Array.from({ length: 200 }, (_, i) => `owner AS owner_${i}`).join(', ');
    const long = `SELECT ${columns} FROM ${table} WHERE missing`;
    await expect(client.query(long)).rejects.toMatchObject({ code: '42703' });
    await tab.page.reload();
    const rowIn = (list: string) => tab.panel(list).getByRole('row', { name: 'undefined column' });
    for (const list of ['Errors', 'Failing statements']) {
      expect(await rowIn(list).innerText()).toMatch(/42703 undefined column\s+postgres\s+postgres/);
    }
    const failing = rowIn('Failing statements');
    expect(await failing.innerText()).toContain(`owner_0, ... FROM ${table} WHERE missing`);
    await tab.press('Details', failing);
    expect(await tab.panel('Failing statements').locator('pre').innerText()).toBe(long);
  });

  it('lists a wait for a reservation with its holder', async () => {
    const { tab } = shared();
    const [holder, waiter] = await twoClients();
    await holder.query(
      'CREATE TABLE seats (id int PRIMARY KEY) WITH (concurrency_mode = reserving)',
    );
    await holder.query('INSERT INTO seats VALUES (1)');
    const read = "BEGIN; SET LOCAL reservation_timeout = '60s'; SELECT id FROM seats WHERE id = 1";
    await holder.query(read);
    const waiting = waiter.query(`${read}; COMMIT`);
    const wait = tab.panel('Lock waits').getByRole('row', { name: /^reservation/ });
    expect(await wait.locator('[data-name="held by"]').innerText()).toContain(
      'idle in transaction',
    );
    await holder.query('COMMIT');
    await waiting;
  });

  it('shows who blocks whom, and ends the idle session that holds the lock', async () => {
    const { tab } = shared();
    const [holder, waiter] = await twoClients();
    await holder.query(`SET application_name = '${'W'.repeat(63)}'`);
    await holder.query(`BEGIN; SELECT FROM ${table} WHERE id = 1 FOR UPDATE`);
    const deleted = waiter.query(`DELETE FROM ${table} WHERE id = 1`);
    const wait = tab.panel('Lock waits').getByRole('row', { name: `DELETE FROM ${table}` });
    const heldBy = wait.locator('[data-name="held by"]');
    expect(await heldBy.innerText()).toMatch(
      /FOR UPDATE\s+postgres in postgres, session \d+, idle in/,
    );
    await tab.panel('Lock contention').getByText(`busy ${MARKUP}`).waitFor();
    for (const button of await tab.page.getByRole('button', { name: 'End session' }).all()) {
      const { x = Infinity, width = 0 } = (await button.boundingBox()) ?? {};
      expect(x + width).toBeLessThan(1280);
    }
    await tab.press('End session', heldBy);
    expect(await tab.page.locator(':focus').innerText()).toBe('Keep');
    await tab.press('Disconnect and roll back', heldBy);
    const confirmation = tab.page.getByText('is being ended');
    await confirmation.waitFor();
    await deleted;
    await tab.panel('Lock waits').getByText('No session is waiting').waitFor();
    expect(await tab.page.locator(':focus h2').innerText()).toMatch(/^Lock waits$/i);
    await confirmation.waitFor({ state: 'detached' });
    expect(await tab.page.locator('main img').count()).toBe(0);
  });
}
