/**
 * Guards the counts of `npm run bench -- cost`, against their last recording and against the last release. After an
 * intended change, `GOLDEN_UPDATE=1 npx vitest run test/e2e/cost` renews the recording. It does not renew the release's
 * counts, so small rises cannot add up unnoticed.
 */
import path from 'node:path';
import { beforeAll, expect, it } from 'vitest';
import { PREVIOUS_VERSION } from '../../base/version.ts';
import type { Allowance, Measurement } from '../support/cost-counts.ts';
import {
  RELEASE_RECORD,
  TOLERANCE_PERCENT,
  measure,
  problemsBeside,
  readRecord,
  risesOver,
  writeRecord,
} from '../support/cost-counts.ts';
import { ROOT } from '../support/project-root.ts';
import { commitOfRelease } from '../support/released-program.ts';

const SAFE_DEFAULTS =
  'writing statements are sealed (TXN-63), a majority confirms each read (READ-1), and each statement checks its rights (ACCESS-1)';
/** The accepted rises over the last release, such as `'order calls': { percent: 5, reason: '…' }`. */
const ALLOWANCES: Readonly<Record<string, Allowance>> = {
  'pgbench-N calls': { percent: 40.5, reason: SAFE_DEFAULTS },
  'pgbench-N functions': { percent: 15.7, reason: SAFE_DEFAULTS },
  'pgbench-N bytes': { percent: 75.5, reason: SAFE_DEFAULTS },
  'tpcb-split calls': { percent: 32.0, reason: SAFE_DEFAULTS },
  'tpcb-split functions': { percent: 25.6, reason: SAFE_DEFAULTS },
  'tpcb-split bytes': { percent: 72.3, reason: SAFE_DEFAULTS },
  'comment calls': { percent: 22.4, reason: SAFE_DEFAULTS },
  'comment functions': { percent: 10.0, reason: SAFE_DEFAULTS },
  'comment bytes': { percent: 48.1, reason: SAFE_DEFAULTS },
  'order calls': { percent: 18.8, reason: SAFE_DEFAULTS },
  'order functions': { percent: 11.2, reason: SAFE_DEFAULTS },
  'order bytes': { percent: 48.0, reason: SAFE_DEFAULTS },
};

const RECORD = path.join(ROOT, 'test/e2e/cost.json');
/** A gain that is not recorded could be lost again without notice. */
const FALL_MAX_PERCENT = 10;

let measured: Measurement;

beforeAll(async () => {
  measured = await measure(ROOT);
  if (process.env['GOLDEN_UPDATE'] === '1') writeRecord(RECORD, measured);
}, 600_000);

it('no count of a transaction has risen over its recorded value', () => {
  const recorded = readRecord(RECORD);
  expect(Object.keys(measured.counts)).toEqual(Object.keys(recorded.counts));
  for (const [name, rise] of risesOver(recorded, measured)) {
    expect.soft(rise, `rise of ${name} in percent`).toBeLessThan(TOLERANCE_PERCENT);
    expect.soft(rise, `rise of ${name} in percent`).toBeGreaterThan(-FALL_MAX_PERCENT);
  }
});

it('no count has risen over the last release without an allowance', () => {
  const release = readRecord(RELEASE_RECORD);
  const advice = 'measure the last release, as the header of release-cost.test.ts describes';
  expect(release, advice).toMatchObject({ commit: commitOfRelease(PREVIOUS_VERSION) });
  expect(problemsBeside(release, measured, ALLOWANCES)).toEqual([]);
});
