/**
 * Starts a demo cluster and drives its console in a browser. Elements are found by role and visible name, as a user
 * would find them.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { Browser, BrowserContextOptions, Locator, Page } from 'playwright-core';
import { WireClient } from '../../src/app/client/wire-client.ts';
import { launchChromium } from './chromium.ts';
import { Command } from './command.ts';
import { freePorts } from './free-ports.ts';
import { until } from './process-cluster.ts';

/** The tour adds two nodes to the initial three. */
const NODES_MAX = 5;
const WAIT_MAX_MS = 60_000;

/** A name or value that must be shown as text. */
export const MARKUP = '<img src=//elsewhere.invalid/x onerror=alert(1)>';

/** The cluster and the page that the tests of all tabs share. */
export interface SharedConsole {
  demo: DemoConsole;
  tab: ConsolePage;
}

export class DemoConsole {
  readonly #dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-console-'));
  readonly #demo: Command;
  readonly #browser: Browser;
  readonly #sqlPort: number;
  readonly origin: string;

  static async start(): Promise<DemoConsole> {
    const [first = 0] = await freePorts(3 * NODES_MAX + 1);
    const started = new DemoConsole(await launchChromium(), first);
    const demo = started.#demo;
    try {
      await until(
        'the greeting',
        () => demo.output.includes('Ctrl-C'),
        () => `\n${demo.output}`,
      );
    } catch (error) {
      await started.stop();
      throw error;
    }
    return started;
  }

  private constructor(browser: Browser, port: number) {
    const ports = ['sql', 'http', 'peer', 'console'].flatMap((name, i) => [
      `--${name}-port`,
      `${port + i * NODES_MAX}`,
    ]);
    this.#browser = browser;
    this.#sqlPort = port;
    this.#demo = new Command(['demo', '--data', this.#dir, ...ports]);
    this.origin = `http://127.0.0.1:${port + 3 * NODES_MAX}`;
  }

  async open(options: BrowserContextOptions = {}): Promise<ConsolePage> {
    const page = await this.#browser.newPage({
      viewport: { width: 1280, height: 800 },
      ...options,
    });
    page.setDefaultTimeout(WAIT_MAX_MS);
    const opened = new ConsolePage(page, this.origin);
    await page.goto(`${this.origin}/console/`);
    return opened;
  }

  connect(node: number, database = 'quorate'): Promise<WireClient> {
    const port = this.#sqlPort + node - 1;
    return WireClient.connect({ host: '127.0.0.1', port, user: 'quorate', database });
  }

  /** Removes the files of the backup location `file:NAME`. */
  loseBackup(name: string): void {
    fs.rmSync(path.join(this.#dir, 'backups', name), { recursive: true });
  }

  async stopDemo(): Promise<void> {
    this.#demo.child.kill('SIGINT');
    await this.#demo.exit;
  }

  async stop(): Promise<void> {
    await Promise.all([this.#browser.close(), this.stopDemo()]);
    fs.rmSync(this.#dir, { recursive: true, force: true });
  }
}

export class ConsolePage {
  readonly page: Page;
  /** Script errors, security policy violations, and requests to other origins. */
  readonly mishaps: string[] = [];

  constructor(page: Page, origin: string) {
    this.page = page;
    page.on('pageerror', (error) => this.mishaps.push(error.message));
    page.on('console', (message) => {
      if (/Content Security Policy|Trusted/.test(message.text())) this.mishaps.push(message.text());
    });
    page.on('request', (request) => {
      if (!request.url().startsWith(`${origin}/`)) this.mishaps.push(request.url());
    });
  }

  panel(name: string): Locator {
    return this.page.getByRole('region', { name });
  }

  press(name: string, within: Page | Locator = this.page): Promise<void> {
    return within.getByRole('button', { name }).click();
  }

  go(tab: string): Promise<void> {
    return this.page.getByRole('navigation').getByRole('link', { name: tab }).click();
  }

  /** Changes the SQL user of the whole page. */
  async viewAs(user: string): Promise<void> {
    await this.press('viewing as');
    const form = this.page.locator('main > .login');
    await form.getByLabel('user').fill(user);
    await this.press('Connect', form);
  }

  /** Types a statement at the SQL prompt. Returns the element that shows the statement and its result. */
  async send(sql: string, node = 1): Promise<Locator> {
    await this.page.getByLabel('Node to query').selectOption(`${node}`);
    const input = this.page.getByRole('textbox', { name: 'SQL' });
    await input.fill(sql);
    await input.press('Enter');
    const exchange = this.page.locator('.exchange').filter({ hasText: sql }).last();
    await exchange.waitFor();
    return exchange;
  }

  /** Types a statement at the SQL prompt and waits for its result. Returns the element that shows both. */
  async ask(sql: string, node = 1): Promise<Locator> {
    const exchange = await this.send(sql, node);
    await exchange.getByText('running…').waitFor({ state: 'detached' });
    return exchange;
  }

  /**
   * Plays one chapter of the tour to its end, calling `atRest` whenever it pauses for the reader. Returns the text that
   * it displayed.
   */
  async tour(title: string, atRest?: (count: number) => Promise<void>): Promise<string> {
    const tour = this.panel('Tour');
    await this.press(title, tour);
    if ((await this.page.locator('.tour.needsNodes').count()) > 0) await this.press('Add nodes');
    for (let rests = 0; ; rests++) {
      const phase = this.page.locator('.tour:is(.resting, .done, .broken)');
      if ((await phase.getAttribute('class'))?.includes('resting') !== true) break;
      await atRest?.(rests);
      await this.press('Continue', tour);
    }
    const story = await tour.getByRole('log').innerText();
    if ((await this.page.locator('.tour.broken').count()) > 0) throw new Error(story);
    return story;
  }
}
