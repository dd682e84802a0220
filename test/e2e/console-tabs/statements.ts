/** Browser tests of the Statements tab. console-page.test.ts runs them. */
import { it } from 'vitest';
import type { SharedConsole } from '../../support/demo-console.ts';

export function testStatementsTab(shared: () => SharedConsole): void {
  it('lists statements', async () => {
    const { tab } = shared();
    await tab.go('Statements');
    await tab.panel('Statements').waitFor();
  });
}
