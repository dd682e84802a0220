/**
 * Launches a headless Chromium, found through the `CHROMIUM` variable or on the PATH. Its background networking is
 * disabled.
 */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import type { Browser } from 'playwright-core';
import { chromium } from 'playwright-core';

/** In order of preference. The headless shell has no browser interface to draw, and needs less CPU time. */
const NAMES = ['chromium-headless-shell', 'chromium', 'chromium-browser', 'google-chrome'];
const MISSING = 'Chromium, which is not on the PATH (CHROMIUM may name it)';

function findChromium(): string | undefined {
  const dirs = (process.env.PATH ?? '').split(path.delimiter);
  const candidates = NAMES.flatMap((name) => dirs.map((dir) => path.join(dir, name)));
  return process.env.CHROMIUM ?? candidates.find((file) => fs.existsSync(file));
}

/**
 * Returns whether browser tests should run, and prints a notice if they are skipped. In CI they always run, and fail if
 * Chromium is missing.
 */
export function wantsChromium(): boolean {
  if (findChromium() !== undefined || process.env.CI === 'true') return true;
  process.stderr.write(`skipped: tests that need ${MISSING}\n`);
  return false;
}

export function launchChromium(): Promise<Browser> {
  const executablePath = findChromium();
  if (executablePath === undefined) throw new Error(`this needs ${MISSING}`);
  return chromium.launch({
    executablePath,
    args: ['--disable-gpu', '--disable-quic', '--disable-background-networking'],
  });
}
