/** Browser tests of the Data tab. console-page.test.ts runs them. */
import { it } from 'vitest';
import type { SharedConsole } from '../../support/demo-console.ts';

export function testDataTab(shared: () => SharedConsole): void {
  it('lists ranges', async () => {
    const { tab } = shared();
    await tab.go('Data');
    await tab.panel('Ranges by size').getByRole('cell').first().waitFor();
  });
}
