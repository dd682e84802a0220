/** Browser tests of the Activity tab. console-page.test.ts runs them. */
import { it } from 'vitest';
import type { SharedConsole } from '../../support/demo-console.ts';

export function testActivityTab(shared: () => SharedConsole): void {
  it('lists running statements', async () => {
    const { tab } = shared();
    await tab.go('Activity');
    await tab.panel('Running').waitFor();
  });
}
