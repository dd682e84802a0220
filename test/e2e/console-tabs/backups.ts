/** Browser tests of the Backups tab. console-page.test.ts runs them. */
import { it } from 'vitest';
import type { SharedConsole } from '../../support/demo-console.ts';

export function testBackupsTab(shared: () => SharedConsole): void {
  it('lists backups', async () => {
    const { tab } = shared();
    await tab.go('Backups');
    await tab.panel('Backups').waitFor();
  });
}
