/** Browser tests of the Backups tab. console-page.test.ts runs them. */
import { it, onTestFinished } from 'vitest';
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
}
