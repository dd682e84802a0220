/** Browser tests of the Health tab. console-page.test.ts runs them. */
import { expect, it, onTestFinished } from 'vitest';
import type { SharedConsole } from '../../support/demo-console.ts';

export function testHealthTab(shared: () => SharedConsole): void {
  it('reports failed requests, and links to their chart', async () => {
    const { demo, tab } = shared();
    const client = await demo.connect(2);
    onTestFinished(() => client.close());
    for (let i = 0; i < 10; i++) await client.query('SELECT 1 / 0').catch(() => undefined);
    await tab.go('Health');
    const finding = tab
      .panel('Warnings')
      .getByRole('listitem')
      .filter({ hasText: '22xxx invalid data' });
    expect(await finding.innerText()).toMatch(/^notice/);
    await tab.page.locator('#chart-errors .legend').getByText('22xxx invalid data').waitFor();
    await tab.press('Show chart', finding);
    await tab.page.locator('#chart-errors:focus').waitFor();
  });

  it('shows the values under the pointer, and keeps its window and history over a reload', async () => {
    const { tab } = shared();
    await tab.press('1 h');
    await tab.page.reload();
    const chart = tab.page.locator('#chart-memory');
    await chart.getByRole('img', { name: /^Last 1 h\. node 1: last [\d.]+ MiB/ }).waitFor();
    await chart.locator('.u-over').hover({ position: { x: 5, y: 20 } });
    await chart.getByText('node 1 –').waitFor();
    expect(tab.mishaps).toEqual([]);
  });
}
