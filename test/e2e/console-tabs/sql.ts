/** Browser tests of the SQL tab's sessions and buttons. console-page.test.ts runs them. */
import { afterAll, afterEach, beforeAll, expect, it, onTestFinished } from 'vitest';
import type { ConsolePage, SharedConsole } from '../../support/demo-console.ts';

export function testSqlTab(shared: () => SharedConsole): void {
  let tab: ConsolePage;
  const begin = (): Promise<unknown> => tab.ask("BEGIN; SET LOCAL app.half = 'first'");
  const expectSameTransaction = async (): Promise<void> => {
    const shown = await tab.ask('SHOW app.half');
    expect(await shown.getByRole('cell').allInnerTexts()).toEqual(['first']);
  };
  /** Runs `act`, which must open a dialog, and gives the answer. */
  const answer = async (choice: 'accept' | 'dismiss', act: () => Promise<unknown>) => {
    await Promise.all([tab.page.waitForEvent('dialog').then((dialog) => dialog[choice]()), act()]);
  };

  beforeAll(async () => {
    tab = await shared().demo.open({ reducedMotion: 'reduce' });
    await tab.page.clock.install();
    await tab.go('SQL');
  });
  afterEach(() => expect(tab.mishaps).toEqual([]));
  afterAll(() => tab.page.close());

  it('keeps a transaction if Connect changes nothing, and asks before anything else ends it', async () => {
    await begin();
    for (const form of ['viewing as', 'user quorate']) {
      await tab.press(form);
      await tab.press('Connect');
      await expectSameTransaction();
    }
    await answer('dismiss', () => tab.page.evaluate('location.reload()'));
    await tab.go('Live');
    await answer('dismiss', () => tab.press('Fencing', tab.panel('Tour')));
    await tab.go('SQL');
    await tab.page.getByLabel('Node to query').selectOption('2');
    await tab.panel('SQL').getByText('transaction open on node 1').waitFor();

    await answer('dismiss', () => tab.viewAs('postgres'));
    await expectSameTransaction();
    await answer('accept', () => tab.press('Connect'));
    expect(await (await tab.ask('COMMIT')).innerText()).toContain('no transaction in progress');
  });

  it('keeps a transaction while the user pauses, and while the network fails', async () => {
    await begin();
    const kept = tab.page.waitForResponse('**/session/keep');
    await tab.page.clock.fastForward(60_000);
    expect((await kept).status()).toBe(200);

    await tab.page.context().setOffline(true);
    const lost = await tab
      .ask('SELECT 1 AS lost')
      .finally(() => tab.page.context().setOffline(false));
    expect(await lost.innerText()).toContain('It is unknown whether this statement took effect');
    await expectSameTransaction();
    await tab.ask('ROLLBACK');
  });

  it('does not cancel a statement on a double click on Run', async () => {
    const holder = await shared().demo.connect(1);
    onTestFinished(() => holder.close());
    await holder.query('SELECT pg_advisory_lock(77)');
    const requests: string[] = [];
    tab.page.on('request', (request) => void requests.push(request.url()));
    await tab.page.getByRole('textbox', { name: 'SQL' }).fill('SELECT pg_advisory_xact_lock(77)');
    const run = tab.page.locator('.sql-input button');
    await run.click();
    await run.getByText('Cancel').waitFor();
    // The transcript has grown and moved the button, so the second click is sent to the button itself.
    await run.evaluate((button: EventTarget) => {
      button.dispatchEvent(new CustomEvent('click', { bubbles: true, detail: 2 }));
    });
    await holder.query('SELECT pg_advisory_unlock(77)');
    await run.getByText('Run').waitFor();
    expect(await tab.page.locator('.exchange .tag').last().innerText()).toBe('1 row');
    expect(requests.filter((url) => url.endsWith('/cancel'))).toEqual([]);
  });

  it('says why it does not show a large row', async () => {
    const large = await tab.ask("SELECT repeat('x', 5000000)");
    expect(await large.innerText()).toContain('1 row (none shown, because the result is too large');
  });
}
