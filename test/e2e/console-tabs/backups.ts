/** Browser tests of the Backups tab. console-page.test.ts runs them. */
import { expect, it, onTestFinished } from 'vitest';
import type { SharedConsole } from '../../support/demo-console.ts';

export function testBackupsTab(shared: () => SharedConsole): void {
  it('says what could be restored, and lists a feed for as long as it is open', async () => {
    const { demo, tab } = shared();
    const client = await demo.connect(3);
    onTestFinished(() => client.close());
    await tab.go('Backups');
    await tab.panel('Summary').getByText('No backup job has a restorable point').waitFor();

    await client.query("BACKUP TO 'file:shown' WITH (continuous)");
    await tab.panel('Summary').getByText('file:shown could restore it as it was').waitFor();
    await tab
      .panel('Backup jobs')
      .getByRole('row', { name: /file:shown continuous running .* ago/ })
      .waitFor();
    await tab.panel('Kept history').getByRole('row', { name: 'backup file:shown kept' }).waitFor();
    const feed = tab.panel('Feeds').getByRole('row', { name: /backup \d open .* m?s$/ });
    await feed.waitFor();

    await client.query("CANCEL BACKUP 'file:shown'");
    await feed.waitFor({ state: 'detached' });
  });

  it('shows the time to restore to, and a lost backup as soon as any node has verified it', async () => {
    const { demo, tab } = shared();
    const clients = await Promise.all([1, 2].map((node) => demo.connect(node)));
    onTestFinished(() => clients.forEach((client) => client.close()));
    const [writer, verifier] = clients;
    await tab.go('Backups');
    for (const [name, client] of [
      ['lost', writer],
      ['gone', verifier],
    ] as const) {
      await writer!.query(`BACKUP TO 'file:${name}'`);
      const job = tab.panel('Backup jobs').getByRole('row', { name: `file:${name}` });
      const time = await job.locator('[data-name="restorable to"] code').innerText();
      await client!.query(`SHOW BACKUP TABLES IN 'file:${name}' AS OF SYSTEM TIME '${time}'`);

      demo.loseBackup(name);
      await expect(client!.query(`VERIFY BACKUP 'file:${name}'`)).rejects.toThrow(`file:${name}`);
      const [jobs] = await client!.query('SHOW BACKUP JOBS');
      const row = jobs?.rows.find(([location]) => location === `file:${name}`);
      expect(row?.at(-1)).toContain('is missing');
      await tab.panel('Summary').getByText(`file:${name} has a damaged or missing file`).waitFor();
    }
  });
}
