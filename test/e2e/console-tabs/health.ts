/** Browser tests of the Health tab. console-page.test.ts runs them. */
import { it } from 'vitest';
import type { SharedConsole } from '../../support/demo-console.ts';

export function testHealthTab(shared: () => SharedConsole): void {
  it('plots metrics', async () => {
    const { tab } = shared();
    await tab.go('Health');
    await tab.page.locator('.plot .pen[d*="L"]').first().waitFor({ state: 'attached' });
  });
}
