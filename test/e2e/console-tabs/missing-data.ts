/** Browser tests that no tab presents hidden or unknown data as good news. console-page.test.ts runs them. */
import { expect, it, onTestFinished } from 'vitest';
import type { SharedConsole } from '../../support/demo-console.ts';
import { until } from '../../support/process-cluster.ts';

export function testMissingData(shared: () => SharedConsole): void {
  it("says that other roles' rows are hidden", async () => {
    const { demo, tab } = shared();
    const [client, other] = await Promise.all([demo.connect(2), demo.connect(3)]);
    onTestFinished(() => [client, other].forEach((each) => each.close()));
    await client.query('CREATE ROLE guest LOGIN; CREATE TABLE private (n int)');
    await client.query(
      'BEGIN ISOLATION LEVEL SERIALIZABLE; SET LOCAL read_reservations = off; SELECT count(*) FROM private; INSERT INTO private VALUES (1)',
    );
    await other.query('INSERT INTO private VALUES (2)');
    await expect(client.query('COMMIT')).rejects.toMatchObject({ code: '40001' });
    await client.query('BEGIN; SELECT FROM private');
    await tab.go('Activity');
    await tab.viewAs('guest');
    for (const list of ['Running statements', 'Errors', 'Failing statements', 'Conflicts'])
      await tab
        .panel(list)
        .locator('.empty', { hasText: /^Hidden: \d+ .* of other roles/ })
        .waitFor();
    expect(await tab.page.locator('main > :not([hidden])').innerText()).not.toContain('private');
    await tab.go('Statements');
    for (const list of ['Statements', 'Suggested indexes'])
      await tab.page
        .getByRole('region', { name: list, exact: true })
        .locator('.empty', { hasText: /^Hidden: / })
        .waitFor();
    await tab.go('Backups');
    await tab.page.getByText('Hidden: only superusers').waitFor();
    await tab.viewAs('quorate');
  });

  it('reads from the majority while node 1 is isolated, and says what is unknown', async () => {
    const { demo, tab } = shared();
    const inside = await demo.connect(1);
    onTestFinished(() => inside.close());
    const post = (route: string, data: object) =>
      tab.page.request.post(`${demo.origin}/console/api/${route}`, { data });
    await inside.query('BEGIN');
    await tab.go('Activity');
    await tab.panel('Running statements').getByText('idle in transaction').first().waitFor();

    await post('fault', { kind: 'cutOff', nodes: [1] });
    onTestFinished(() => post('fault', { kind: 'reset' }).then(() => undefined));
    const note = tab.page.getByRole('note');
    await note.getByText('Sessions: node 1 did not report its sessions').waitFor();
    await note.getByText('Conflicts: node 1 did not report its conflicts').waitFor();
    for (const list of ['Lock waits', 'Running statements'])
      await tab.panel(list).getByText('Unknown, because').waitFor();
    await tab.go('Statements');
    await note.getByText('Node 1 did not answer').waitFor();
    await tab.go('Data');
    await note.getByText('Ranges: no answer from node 1').waitFor();

    const refused = await post('session', { node: 1, user: 'guest', database: 'postgres' });
    expect(await refused.json()).toMatchObject({ error: { code: '57P03' } });
    await post('fault', { kind: 'reset' });
    await until('node 1 to check logins again', async () => {
      const answer = await post('session', { node: 1, user: 'nobody' });
      return (await answer.text()).includes('"28000"');
    });
    await tab.go('Activity');
    const errors = tab.panel('Errors');
    await errors.getByRole('row', { name: /at login nobody/ }).waitFor();
    expect(await errors.getByRole('row', { name: /at login guest/ }).count()).toBe(0);
  });
}
