/**
 * Tests the console page in a real browser against a running demo cluster, by acting as a user and checking what the
 * page shows.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { SCENARIOS } from '../../src/app/console/replay.ts';
import { launchChromium, wantsChromium } from '../support/chromium.ts';
import { Command } from '../support/command.ts';
import { ConsolePage, DemoConsole, MARKUP } from '../support/demo-console.ts';
import { ProcessCluster, until } from '../support/process-cluster.ts';
import { testActivityTab } from './console-tabs/activity.ts';
import { testBackupsTab } from './console-tabs/backups.ts';
import { testDataTab } from './console-tabs/data.ts';
import { testHealthTab } from './console-tabs/health.ts';
import { testMissingData } from './console-tabs/missing-data.ts';
import { testSqlTab } from './console-tabs/sql.ts';
import { testStatementsTab } from './console-tabs/statements.ts';

describe.skipIf(!wantsChromium())('the console in a browser', () => {
  let demo: DemoConsole;
  let tab: ConsolePage;
  const waitForText = (text: string | RegExp): Promise<void> =>
    tab.page.getByRole('status', { name: 'Cluster status' }).getByText(text).first().waitFor();
  const choose = async (table: string): Promise<void> => {
    await tab.panel('Ranges').getByRole('option', { name: table }).last().click();
    await tab.panel('Raft logs').locator('caption', { hasText: table }).waitFor();
  };

  beforeAll(async () => {
    demo = await DemoConsole.start();
    // Drawing the animations without a GPU keeps a core busy, so only the partition test turns them on.
    tab = await demo.open({ reducedMotion: 'reduce' });
    await waitForText('All 3 nodes are connected');
  });
  afterEach(() => expect(tab.mishaps).toEqual([]));
  afterAll(() => demo.stop());

  it('shows rows as a table, and errors with their position and hint', async () => {
    await tab.ask('CREATE TABLE pets (id int PRIMARY KEY, name text)');
    await tab.ask('ALTER TABLE pets SPLIT AT VALUES (0)');
    await tab.ask("INSERT INTO pets VALUES (1, 'Rex'), (2, NULL)");
    const rows = await tab.ask('SELECT * FROM pets ORDER BY id', 2);
    expect(await rows.getByRole('columnheader').allInnerTexts()).toEqual(['id', 'name']);
    expect(await rows.getByRole('cell').allInnerTexts()).toEqual(['1', 'Rex', '2', 'null']);

    const error = await tab.ask("SELECT '🐕', bark(id) FROM pets");
    expect(await error.locator('mark').innerText()).toBe('bark');
    expect(await error.innerText()).toMatch(
      /ERROR 42883 function bark\(integer\)[^]*Hint: No function/,
    );

    const input = tab.page.getByRole('textbox', { name: 'SQL' });
    await input.press('ArrowUp');
    await input.press('ArrowUp');
    expect(await input.inputValue()).toBe('SELECT * FROM pets ORDER BY id');

    expect(await (await tab.ask('\\dt')).innerText()).toContain('Hint: Backslash commands');
    expect(await tab.page.locator('header .user').innerText()).toBe(
      'viewing as quorate (role postgres)',
    );
    const isCut = (button: { scrollWidth: number; clientWidth: number }): boolean =>
      button.scrollWidth > button.clientWidth;
    expect(await tab.page.locator('header .user').evaluate(isCut)).toBe(false);
  });

  it("in a partition only the majority commits, and the minority's log turns green after healing", async () => {
    await tab.page.emulateMedia({ reducedMotion: 'no-preference' });
    const stopAnimations = () => tab.page.emulateMedia({ reducedMotion: 'reduce' });
    onTestFinished(stopAnimations);
    await choose('pets');
    const logs = tab.panel('Raft logs');
    const alone = Number(await logs.locator('tr.leader').getAttribute('data-node'));
    const other = (alone % 3) + 1;
    const logOf = (node: number) => logs.locator(`tr[data-node="${node}"] .entry`);
    const statesOf = (node: number): Promise<string[]> =>
      logOf(node).evaluateAll((all: { title: string }[]) => all.map(({ title }) => title));
    await tab.ask('SELECT name FROM pets', alone);

    await tab.press('isolate', tab.page.getByRole('group', { name: `Node ${alone}` }));
    await waitForText(`Node ${alone} has no quorum (1 of 3 nodes) and cannot accept writes.`);
    await stopAnimations();
    const taken = await tab.ask("UPDATE pets SET name = 'Bo' WHERE id = 1", other);
    expect(await taken.innerText()).toContain('UPDATE 1');
    const refused = await tab.ask("UPDATE pets SET name = 'Lost' WHERE id = 1", alone);
    expect(await refused.innerText()).toContain('ERROR 58000');
    await until(
      'logs that differ',
      async () => (await statesOf(alone)).at(-1) !== (await statesOf(other)).at(-1),
    );

    await tab.press('Clear all faults');
    await until('three green logs that are alike', async () => {
      const [first = [], ...others] = await Promise.all([1, 2, 3].map(statesOf));
      const isGreen = first.length > 0 && first.every((title) => title.endsWith('applied'));
      return isGreen && others.every((log) => log.at(-1) === first.at(-1));
    });
    const name = await tab.ask('SELECT name FROM pets WHERE id = 1', alone);
    expect(await name.getByRole('cell').innerText()).toBe('Bo');
  });

  it('shows lock waits, cancels the waiting statement, and escapes HTML everywhere', async () => {
    const table = `"${MARKUP}"`;
    await tab.ask(`CREATE TABLE ${table} (${table} text PRIMARY KEY)`);
    await tab.ask(`ALTER TABLE ${table} SPLIT AT VALUES ('<')`);
    await tab.ask(`INSERT INTO ${table} VALUES ('${MARKUP}')`);
    const held = await tab.ask(`BEGIN; SELECT * FROM ${table} FOR UPDATE`);
    expect(await held.getByRole('columnheader').innerText()).toBe(MARKUP);
    expect(await held.getByRole('cell').innerText()).toBe(MARKUP);
    await choose(MARKUP);
    const waiter = await tab.send(`DELETE FROM ${table}`, 2);
    await tab.panel('Transactions').getByText('blocked by').waitFor();

    await tab.go('Activity');
    const running = tab
      .panel('Running')
      .getByRole('row')
      .filter({ hasText: `DELETE FROM ${table}` });
    await tab.press('Cancel', running);
    await tab.go('Live');
    await waiter.getByText('ERROR 57014').waitFor();
    await tab.ask('ROLLBACK');
    expect(await tab.page.locator('main img').count()).toBe(0);
  });

  it('does not say that no locks are held while a node does not answer', async () => {
    const transactions = tab.panel('Transactions');
    await transactions.getByText('No transactions hold locks').waitFor();
    await tab.press('pause', tab.page.getByRole('group', { name: 'Node 3' }));
    await transactions.getByText('on node 3 are unknown').waitFor();
    await tab.press('Clear all faults');
    await waitForText('All 3 nodes are connected');
  });

  it('continues a transaction and its history in the SQL tab', async () => {
    await tab.ask("BEGIN; SET LOCAL app.x = 'kept'", 2);
    await tab.go('SQL');
    await tab.page.locator('.sql-tab').getByText('in a transaction').waitFor();
    const shown = await tab.ask('SHOW app.x; ROLLBACK', 2);
    expect(await shown.getByRole('cell').innerText()).toBe('kept');
    expect(await tab.page.locator('.exchange', { hasText: 'SET LOCAL' }).count()).toBe(1);
  });

  it('draws a trace as a sequence diagram', async () => {
    await tab.ask('SET transaction_trace = on', 3);
    await tab.ask(`INSERT INTO pets AS "${MARKUP}" VALUES (-5), (5)`, 3);
    await tab.press('Trace');
    const diagram = tab.page.getByRole('figure', { name: 'Sequence diagram' });
    expect(await diagram.getByTitle('client to node 3').innerText()).toContain(MARKUP);
    expect(await diagram.getByText(/^vote, range \d+: yes/).count()).toBeGreaterThanOrEqual(2);
    expect(await diagram.getByTitle('node 3 to client').innerText()).toBe('INSERT returns');
    await tab.ask('RESET transaction_trace', 3);
  });

  it('replays a scenario, step by step', async () => {
    await tab.go('Replays');
    await tab.press(SCENARIOS['split-vote']);
    await tab.page.locator('.replays summary:focus').waitFor();
    const slider = tab.page.getByRole('slider');
    expect(await slider.inputValue()).toBe('0');
    await slider.press('End');
    expect(Number(await slider.inputValue())).toBeGreaterThan(0);
    await tab.page.locator('.replays tr.leader').waitFor();
    await tab.go('Live');
  });

  it('the tour shows an uncommitted entry being discarded, then removes its faults and tables', async () => {
    const story = await tab.tour('Log conflict', async (rests) => {
      if (rests === 1)
        await tab.panel('Raft logs').locator('.log .entry.differs').first().waitFor();
    });
    expect(story).toContain('999 was never visible');
    await waitForText('All 3 nodes are connected');
    await tab.press('Close');
    await until('the end of its table', async () => {
      const count = await tab.ask("SELECT count(*) FROM pg_tables WHERE tablename LIKE 'tour%'");
      return (await count.getByRole('cell').innerText()) === '0';
    });
  });

  it("the tour refuses a paused lock holder's write, and leaves nothing behind even if it is stopped", async () => {
    const leftovers = async (): Promise<unknown> => {
      const count = await tab.ask(
        "SELECT (SELECT count(*) FROM pg_tables WHERE tablename LIKE '%fenced') + count(*) FROM pg_extension WHERE extname = 'coord'",
      );
      return count.getByRole('cell').innerText();
    };
    await tab.press('Fencing', tab.panel('Tour'));
    await tab.page.locator('.tour.resting').waitFor();
    await tab.press('Continue', tab.panel('Tour'));
    await tab.panel('Tour').getByText("'worker B'").waitFor();
    await tab.press('Stop', tab.panel('Tour'));
    await tab.page.locator('.tour.broken').waitFor();
    expect(await leftovers()).toBe('0');

    const story = await tab.tour('Fencing');
    expect(story).toMatch(/money = 999.* error 55Q01[^]*the balance is still 120\.\s*$/);
    expect(await leftovers()).toBe('0');
    await tab.press('Close');
  });

  it('removes the tables and the extension of a tour that a reload has interrupted', async () => {
    const client = await demo.connect(1);
    onTestFinished(() => client.close());
    const leftovers = async (): Promise<unknown> => {
      const [result] = await client.query(
        "SELECT (SELECT count(*) FROM pg_tables WHERE tablename LIKE 'tour%') + count(*) FROM pg_extension WHERE extname = 'coord'",
      );
      return result?.rows[0]?.[0];
    };
    await tab.press('Fencing', tab.panel('Tour'));
    await tab.page.locator('.tour.resting').waitFor();
    expect(await leftovers()).toBe('3');
    await tab.page.reload();
    await until('the end of its objects', async () => (await leftovers()) === '0');
  });

  it('fits a phone screen, and sends no requests while the page is hidden', async () => {
    const phone = await demo.open({
      viewport: { width: 360, height: 700 },
      reducedMotion: 'reduce',
    });
    const { page } = phone;
    await page.clock.install();
    await page.reload();
    await phone.panel('Raft logs').waitFor();
    expect(await page.evaluate('document.documentElement.scrollWidth')).toBe(360);

    // A headless browser never hides a tab, so fake the visibility change.
    await page.evaluate(`
      Object.defineProperty(document, 'hidden', { value: true, configurable: true });
      document.dispatchEvent(new Event('visibilitychange'));`);
    await page.clock.runFor(1000);
    await page.evaluate(
      'globalThis.asked = 0; globalThis.fetch = () => new Promise(() => asked++)',
    );
    await page.clock.runFor(10_000);
    expect(await page.evaluate('asked')).toBe(0);
    await page.evaluate(
      `delete document.hidden; document.dispatchEvent(new Event('visibilitychange'))`,
    );
    await page.waitForFunction(() => (globalThis as { asked?: number }).asked === 1);
    await page.close();
  });

  const shared = () => ({ demo, tab });
  describe('the Health tab', () => testHealthTab(shared));
  describe('the SQL tab', () => testSqlTab(shared));
  describe('the Statements tab', () => testStatementsTab(shared));
  describe('the Activity tab', () => testActivityTab(shared));
  describe('the Backups tab', () => testBackupsTab(shared));
  describe('the Data tab', () => testDataTab(shared));
  describe('missing data', () => testMissingData(shared));

  it('shows an alert when the server does not respond', async () => {
    await tab.go('Health');
    await tab.panel('Warnings').waitFor();
    await demo.stopDemo();
    await tab.panel('Warnings').getByText('Unknown', { exact: true }).waitFor();
    await tab.go('Live');
    await tab.page.getByRole('alert').getByText('is not responding').waitFor();
  });
});

it.runIf(wantsChromium())(
  'outside a demo, asks for a password and offers no fault injection',
  async () => {
    const [cluster, browser] = await Promise.all([
      ProcessCluster.start({ nodes: 1 }),
      launchChromium(),
    ]);
    onTestFinished(() => cluster.stop());
    onTestFinished(() => browser.close());
    await (await cluster.connect(1)).query("CREATE ROLE ann LOGIN PASSWORD 'x'");
    const origin = `http://127.0.0.1:${cluster.first.httpPort}`;
    const tab = new ConsolePage(await browser.newPage({ reducedMotion: 'reduce' }), origin);
    const { page } = tab;
    await page.goto(`${origin}/#live`);
    const input = page.getByRole('textbox', { name: 'SQL' });
    await input.fill('SELECT current_user');
    await input.press('Enter');
    await tab.panel('SQL').getByLabel('user').fill('ann');
    await tab.panel('SQL').getByLabel('password').fill('x');
    await tab.press('Connect');
    await input.press('ArrowUp');
    await input.press('Enter');
    expect(await tab.panel('SQL').getByRole('cell').innerText()).toBe('ann');
    expect(await tab.panel('Faults').getByRole('button').count()).toBe(0);
    expect(tab.mishaps).toEqual([]);
  },
);

it.runIf(wantsChromium())(
  'works over HTTPS, with rules that require TLS and passwords',
  async () => {
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-console-'));
    onTestFinished(() => fs.rmSync(dir, { recursive: true, force: true }));
    const [ca, certs] = [path.join(dir, 'ca'), path.join(dir, 'certs')];
    expect(await new Command(['cert', 'ca', '--certs', ca]).exit).toBe(0);
    expect(
      await new Command(['cert', 'node', '127.0.0.1', '--certs', certs, '--ca', ca]).exit,
    ).toBe(0);
    const cluster = await ProcessCluster.start({ nodes: 1, flags: ['--certs', certs] });
    onTestFinished(() => cluster.stop());
    const browser = await launchChromium();
    onTestFinished(() => browser.close());
    const admin = await cluster.connect(1);
    await admin.query("CREATE ROLE ann LOGIN PASSWORD 'secret'");
    fs.writeFileSync(
      path.join(cluster.first.dir, 'hba.conf'),
      'hostssl all all all scram-sha-256\n',
    );
    await admin.query('SELECT pg_reload_conf()');

    const origin = `https://127.0.0.1:${cluster.first.httpPort}`;
    // The browser does not know the cluster's certificate authority.
    const page = await browser.newPage({ reducedMotion: 'reduce', ignoreHTTPSErrors: true });
    const tab = new ConsolePage(page, origin);
    await page.goto(`${origin}/`);
    await tab.panel('Warnings').getByText('1 of 1 node ready').waitFor();
    await tab.go('Activity');
    const form = tab.panel('Log in');
    await form.getByText('a password is required').waitFor();
    const logIn = async (password: string): Promise<void> => {
      await form.getByLabel('user').fill('ann');
      await form.getByLabel('password').fill(password);
      await tab.press('Connect', form);
    };
    await logIn('wrong');
    await form.getByText('password authentication failed').waitFor();
    await logIn('secret');
    await tab
      .panel('Running statements')
      .getByText(/^Hidden: \d+ session/)
      .waitFor();

    await tab.go('SQL');
    const input = page.getByRole('textbox', { name: 'SQL' });
    await input.fill('SELECT current_user, ssl FROM pg_stat_ssl WHERE pid = pg_backend_pid()');
    await input.press('Enter');
    await tab.panel('SQL').getByText('1 row').waitFor();
    expect(await tab.panel('SQL').getByRole('cell').allInnerTexts()).toEqual(['ann', 't']);
    const kept = await page.evaluate(
      'JSON.stringify([location.href, localStorage, sessionStorage])',
    );
    expect(kept).not.toContain('secret');
    expect(tab.mishaps).toEqual([]);
  },
);
