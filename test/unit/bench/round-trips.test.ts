/**
 * Checks that each statement takes the number of round trips that the manual promises, for every location of the
 * client.
 */
import fs from 'node:fs';
import path from 'node:path';
import { expect, it } from 'vitest';
import { PLACES, TRANSACTIONS, measureRoundTrips } from '../../../bench/round-trips/by-leader.ts';
import { ROOT } from '../../support/project-root.ts';

const ONE_WAY_MS = 10;

/** Parses the manual's table of round trips. Returns each statement's count for every client location. */
function promised(): Record<string, readonly number[]> {
  const text = fs.readFileSync(path.join(ROOT, 'docs/guide/transactions-and-retries.md'), 'utf8');
  const section = /^\| statement +\| the first two .*\n(?:\|.*\n)+/m.exec(text)?.[0] ?? '';
  const rows = [...section.matchAll(/^\| (.+) \|$/gm)].map(([, row = '']) =>
    row.split('|').map((cell) => cell.trim()),
  );
  return Object.fromEntries(
    rows.slice(2).map(([name, ...cells]) => [name, cells.slice(0, PLACES.length).map(Number)]),
  );
}

it('statements take the documented number of round trips', async () => {
  const measured = await measureRoundTrips(TRANSACTIONS, ONE_WAY_MS);
  const trips = [...measured].map(([name, times]) => [
    name,
    times.map((ms) => Math.round(ms / (2 * ONE_WAY_MS))),
  ]);
  expect(Object.fromEntries(trips)).toEqual(promised());
});
