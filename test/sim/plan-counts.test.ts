/**
 * Checks the answers, rows read and round trips of `npm run bench -- plans` on small tables, against plan-counts.txt.
 * After an intended change, `GOLDEN_UPDATE=1 npx vitest run test/sim/plan-counts` records them again. If the hash of an
 * answer changes, compare it with PostgreSQL's by running `npm run bench -- plans --rows 2000`.
 */
import { createHash } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { expect, it } from 'vitest';
import { APPLICATIONS } from '../../bench/plans/comparison.ts';
import { countOnCluster } from '../../bench/plans/simulated-counts.ts';
import { ROOT } from '../support/project-root.ts';

const RECORD = path.join(ROOT, 'test/sim/plan-counts.txt');
const ROWS = 2000;
const GATEWAY = 5;
const HEADER = ['statement', 'answer', 'rows read', 'round trips'];

/** Round trips vary slightly with the timing of periodic messages. A large gain must be recorded, so that it is kept. */
function expectNear(count: number, recorded: number, what: string): void {
  expect.soft(count, what).toBeLessThanOrEqual(recorded * 1.2 + 2);
  expect.soft(count, what).toBeGreaterThanOrEqual(recorded / 2 - 2);
}

function lineOf([name, ...cells]: readonly (string | number)[]): string {
  return `${String(name).padEnd(32)}${cells.map((cell) => String(cell).padStart(13)).join('')}\n`;
}

it('every statement keeps its recorded answer, rows read and round trips', async () => {
  const measured: [name: string, hash: string, rowsRead: number, trips: number][] = [];
  for (const application of APPLICATIONS) {
    for (const [name, { answer, rowsRead, trips }] of await countOnCluster(application, ROWS, [
      GATEWAY,
    ])) {
      expect.soft(answer, name).not.toEqual([]);
      const hash = createHash('sha256').update(answer.join('\n')).digest('hex').slice(0, 8);
      measured.push([`${application.name}/${name}`, hash, rowsRead, trips]);
    }
  }
  if (process.env['GOLDEN_UPDATE'] === '1')
    fs.writeFileSync(RECORD, [HEADER, ...measured].map(lineOf).join(''));
  const lines = fs.readFileSync(RECORD, 'utf8').trimEnd().split('\n');
  const recorded = lines.slice(1).map((line) => line.split(/ +/));
  expect(measured.map((row) => row.slice(0, 2))).toEqual(recorded.map((row) => row.slice(0, 2)));
  for (const [i, [name, , rowsRead, trips]] of measured.entries()) {
    expectNear(rowsRead, Number(recorded[i]![2]), `rows read by ${name}`);
    expectNear(trips, Number(recorded[i]![3]), `round trips of ${name}`);
  }
});
