/**
 * Guards the counts of `quorate bench cost`. After an intended change, `GOLDEN_UPDATE=1 npx vitest run test/e2e/cost`
 * records them again. V8's objects differ between its versions, so bytes are compared only on the recorded Node.js.
 */
import fs from 'node:fs';
import { expect, it } from 'vitest';
import { FIGURES, measureCosts } from '../../bench/cost/cost-command.ts';
import { sumOf } from '../../bench/cost/v8-counts.ts';

const RECORD = new URL('cost.json', import.meta.url);
const RISE_MAX = 1.03;
/** A gain that is not recorded could be lost again without notice. */
const FALL_MAX = 0.9;
const NAMES = ['pgbench-N', 'tpcb-split', 'comment', 'order'];

it('no count of a transaction has risen over its recorded value', async () => {
  const costs = await measureCosts(NAMES);
  const node = `${process.versions.node.split('.')[0]} ${process.arch}`;
  const counts: Record<string, number> = {};
  for (const cost of costs)
    for (const figure of FIGURES)
      counts[`${cost.name} ${figure}`] = Math.round(sumOf(cost[figure]));
  if (process.env['GOLDEN_UPDATE'] === '1')
    fs.writeFileSync(RECORD, `${JSON.stringify({ node, counts }, undefined, 2)}\n`);
  const recorded = JSON.parse(fs.readFileSync(RECORD, 'utf8'));
  expect(Object.keys(counts)).toEqual(Object.keys(recorded.counts));
  for (const [name, count] of Object.entries(counts)) {
    if (name.endsWith('bytes') && node !== recorded.node) continue;
    expect.soft(count, name).toBeLessThan(recorded.counts[name] * RISE_MAX);
    expect.soft(count, name).toBeGreaterThan(recorded.counts[name] * FALL_MAX);
  }
}, 600_000);
