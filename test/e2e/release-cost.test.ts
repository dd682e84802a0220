/**
 * Checks that `release-cost.json` has the counts of the last release, by measuring that commit. After a new
 * version has started, or `bench/cost` has changed, `MEASURE_RELEASE=1 npx vitest run test/e2e/release-cost` writes the
 * file.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { PREVIOUS_VERSION } from '../../base/version.ts';
import {
  RELEASE_RECORD,
  measure,
  readRecord,
  risesOver,
  writeRecord,
} from '../support/cost-counts.ts';
import { ROOT } from '../support/project-root.ts';
import { commitOfRelease, install, sourceOf } from '../support/released-program.ts';

/** Two measurements of the same code differ by less than this. */
const REPEATS_WITHIN_PERCENT = 1;

/** The present `bench/cost` replaces the release's, so that both are measured alike. */
async function prepare(dir: string, source: Buffer): Promise<void> {
  await install(source, dir);
  fs.rmSync(path.join(dir, 'bench/cost'), { recursive: true });
  fs.cpSync(path.join(ROOT, 'bench/cost'), path.join(dir, 'bench/cost'), { recursive: true });
}

it('the recorded counts are those of the last release', { timeout: 900_000 }, async ({ skip }) => {
  const commit = commitOfRelease(PREVIOUS_VERSION);
  const source = sourceOf(commit) ?? skip('this clone has no history back to that release');
  // Not in `node_modules`, where the counts would take the simulator for a library of the server.
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-release-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true, force: true }));
  await prepare(dir, source);
  const measured = await measure(dir);
  if (process.env['MEASURE_RELEASE'] === '1') writeRecord(RELEASE_RECORD, { commit, ...measured });
  const recorded = readRecord(RELEASE_RECORD);
  expect(recorded).toMatchObject({ commit });
  expect(Object.keys(recorded.counts)).toEqual(Object.keys(measured.counts));
  for (const [name, rise] of risesOver(recorded, measured))
    expect
      .soft(Math.abs(rise), `difference of ${name} in percent`)
      .toBeLessThan(REPEATS_WITHIN_PERCENT);
});
