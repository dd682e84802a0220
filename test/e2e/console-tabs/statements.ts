/** Browser tests of the Statements tab. console-page.test.ts runs them. */
import { expect, it, onTestFinished } from 'vitest';
import type { SharedConsole } from '../../support/demo-console.ts';
import { MARKUP } from '../../support/demo-console.ts';

export function testStatementsTab(shared: () => SharedConsole): void {
  it('separates waiting from work, and says why COMMIT has failed', async () => {
    const { demo, tab } = shared();
    const [client, other] = await Promise.all([demo.connect(1), demo.connect(2)]);
    onTestFinished(() => client.close());
    onTestFinished(() => other.close());
    await client.query('CREATE TABLE tallies (n int); SET read_reservations = off');
    await client.query(
      'BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT count(*) FROM tallies; INSERT INTO tallies VALUES (1)',
    );
    await other.query('INSERT INTO tallies VALUES (2)');
    await expect(client.query('COMMIT')).rejects.toThrow('could not serialize');
    await tab.go('Statements');
    const list = tab.panel('Statements');
    const row = list.getByRole('row', { name: /COMMIT.*serialization failure/ }).first();
    for (const name of ['waiting', 'work'])
      expect(parseFloat(await row.locator(`[data-name="${name}"]`).innerText())).toBeGreaterThan(0);
    await tab.press('Details', row);
    await list.getByText('1 failure: SELECT count(*) FROM tallies').waitFor();
    await client.query('DROP TABLE tallies; SELECT pg_stat_reset_conflicts()');
  });

  it('does not claim that there are no statements or suggestions if their data is missing', async () => {
    const { tab } = shared();
    const json = {
      statements: [],
      suggestions: [],
      databases: [],
      count: 0,
      hiddenCount: 0,
      totalMs: 0,
      isCollecting: true,
      mayReset: false,
      problems: ['Statements: the query timed out'],
    };
    await tab.go('Statements');
    await tab.page.route('**/session/report', (route) => route.fulfill({ json }));
    onTestFinished(() => tab.page.unroute('**/session/report'));
    for (const title of ['Statements', 'Suggested indexes'])
      await tab.panel(title).getByText('Unknown, because some data is missing').waitFor();
  });

  it('suggests an index that works, and shows the statement with its plan', async () => {
    const { demo, tab } = shared();
    const client = await demo.connect(2);
    onTestFinished(() => client.close());
    const table = `"slow ${MARKUP}"`;
    await client.query(`CREATE TABLE ${table} AS SELECT i AS n FROM generate_series(1, 2000) i`);
    await tab.go('Statements');
    await tab.page.getByRole('button', { name: 'Reset', exact: true }).click();
    const reset = tab.page.waitForResponse('**/session/query');
    await tab.press('Discard the statistics');
    await reset;
    await client.query(`SELECT n FROM ${table} WHERE n = 1234`);
    await tab.press('Since start or reset');

    const row = tab
      .panel('Statements')
      .getByRole('row', { name: `SELECT n FROM ${table} WHERE n = $1` });
    expect(await row.locator('[data-name="read per row"]').innerText()).toBe('2,000');
    await tab.press('Details', row);
    expect(await tab.panel('Statements').locator('.plan').innerText()).toContain('Filter: (n = ?)');
    expect(await tab.panel('Statements').innerText()).not.toContain('CREATE TABLE');

    for (let n = 0; n < 10; n++) await client.query(`SELECT n FROM ${table} WHERE n = ${n}`);
    await tab.go('Health');
    const finding = tab
      .panel('Warnings')
      .getByRole('listitem')
      .filter({ hasText: 'an index would' });
    await finding.getByRole('link', { name: 'Open Statements' }).click();

    const suggestions = tab.panel('Suggested indexes');
    await client.query(await suggestions.locator('.index-command code').innerText());
    await tab.page.getByLabel('Database of the statements').selectOption('postgres');
    await suggestions.getByText('No statement has scanned').waitFor();
    expect(await tab.page.locator('main img').count()).toBe(0);
    await client.query(`DROP TABLE ${table}`);
  });
}
