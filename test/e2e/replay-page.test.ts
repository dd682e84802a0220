/** Opens the replay pages that `quorate sim` writes in a browser, and checks the command's errors for invalid flags. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, describe, expect, it } from 'vitest';
import { makeReplay } from '../../src/app/host/process/replay-process.ts';
import { unpackReplay } from '../../src/app/console/packed-replay.ts';
import { launchChromium, wantsChromium } from '../support/chromium.ts';
import { quorate } from '../support/command-line.ts';
import { Command } from '../support/command.ts';

const MARKUP = '</script><!-- <img src=x> $& <b>';
const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-replay-'));
const at = (name: string): string => path.join(directory, name);

afterAll(() => fs.rmSync(directory, { recursive: true }));

async function sim(...args: string[]): Promise<{ code: number | null; output: string }> {
  const command = new Command(['sim', ...args]);
  await new Promise((resolve) => command.child.once('close', resolve));
  return { code: await command.exit, output: command.output };
}

describe('quorate sim', () => {
  it.runIf(wantsChromium())(
    'writes replay pages that step forward and back, make no requests, and escape HTML',
    async () => {
      fs.writeFileSync(
        at('own.mjs'),
        `export default { clients: 1, async setUp() {}, async step(client, { fail }) {
        fail((await client.query("SELECT '${MARKUP}'")).join()); } };`,
      );
      const [browser, scenario, seeds] = await Promise.all([
        launchChromium(),
        sim('--scenario', 'figure-8', '--page', at('scenario.html')),
        sim('--seeds', '4..9', '--workload', at('own.mjs'), '--page', at('seed.html')),
      ]);
      try {
        expect([scenario.code, seeds.code]).toEqual([0, 1]);
        const page = await browser.newPage();
        const mishaps: string[] = [];
        page.on('pageerror', (error) => mishaps.push(error.message));
        page.on('console', (message) => mishaps.push(message.text()));
        page.on(
          'request',
          (request) => request.isNavigationRequest() || mishaps.push(request.url()),
        );
        const waitForStatus = (text: string) =>
          page.getByRole('status').getByText(text).first().waitFor();
        const secondOf = (node: number) =>
          page.locator(`.log [data-node="${node}"] .entry`).nth(1).getAttribute('aria-label');

        await page.goto(pathToFileURL(at('scenario.html')).href);
        await page.keyboard.press('End');
        await waitForStatus('its entry 2 is overwritten too');
        expect(await secondOf(1)).toContain('term 3, applied');
        await page.keyboard.press('ArrowLeft');
        await waitForStatus('overwrites that entry');
        expect(await secondOf(1)).toContain('term 2');
        await page.getByRole('button', { name: 'Previous fault' }).click();
        await waitForStatus('why this rule is needed');
        await page.getByRole('slider').fill('0');
        await page.getByRole('button', { name: 'Play' }).click();
        await page.getByLabel('Speed').selectOption('10');
        await waitForStatus('its entry 2 is overwritten too');

        await page.goto(pathToFileURL(at('seed.html')).href);
        expect(await page.title()).toContain('Seed 4: a check failed');
        await page.keyboard.press('v');
        await waitForStatus('A check failed');
        expect(await page.locator('.violation pre').textContent()).toBe(MARKUP);
        expect(await page.locator('img').count()).toBe(0);
        expect(mishaps).toEqual([]);
      } finally {
        await browser.close();
      }
    },
  );

  it('outputs a scenario as text, and as a replay for the console', async () => {
    const [text, json] = await Promise.all([
      sim('--scenario', 'split-vote'),
      makeReplay({ scenario: 'split-vote' }),
    ]);
    const { steps } = unpackReplay(JSON.parse(json));
    expect(text.output.replace(/\s+/g, ' ')).toContain(
      `${steps.length}. ${steps.at(-1)!.caption} node 2,`,
    );
  });

  it.each([
    [
      ['--scenario', 'figure-9'],
      /unknown scenario "figure-9" \(did you mean figure-7 or figure-8\?\); choose one of:\n {2}split-vote/,
    ],
    [['--scenario', 'paxos', '--seed', '2'], /--seed cannot be used with --scenario/],
    [['--minutes', '1000', '--page', at('none/out.html')], /out\.html" cannot be written/],
    [['--break', 'all'], /unknown rule "all"; choose from: .*BACKUP-1, CLOCK-1/],
  ])('fails immediately with an explanation for arguments %j', async (args, words) => {
    const failure = { code: 1, stdout: '', stderr: expect.stringMatching(words) };
    expect(await quorate('sim', ...args)).toMatchObject(failure);
  });
});
