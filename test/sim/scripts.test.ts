/** The golden SQL scripts over a whole cluster: what they say does not depend on where rows and clients are. */
import { readFileSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'vitest';
import type { ClusterHostOptions } from '../support/cluster-host.ts';
import { clusterHost } from '../support/cluster-host.ts';
import { ROOT } from '../support/project-root.ts';
import { runGolden } from '../support/sql-golden.ts';

const DIR = path.join(ROOT, 'test/golden/sql');
const scripts = readdirSync(DIR).filter((name) => name.endsWith('.txt'));

const ABOUT_LOCKS = new Set(['anomalies.txt', 'row-locks.txt', 'savepoints.txt']);

const PLACES: readonly [string, ClusterHostOptions][] = [
  ['at the leader', { at: 'leader' }],
  ['at another node', { at: 'other' }],
  ['over many ranges', { at: 'other', isSplit: true }],
  ['with changes that are deferred', { at: 'leader', settings: { deferAfterWaits: 0 } }],
];

/** Only blocks defer changes. Who waits for whom is another matter where these wait for their COMMIT. */
function mayDefer(file: string): boolean {
  const hasBlocks = /\b(begin|start transaction)\b/i.test(
    readFileSync(path.join(DIR, file), 'utf8'),
  );
  return hasBlocks && !ABOUT_LOCKS.has(file);
}

/**
 * All run over many ranges. In one range those about locks run at both places, and of the others a third, by their names: at the
 * leader, where changes are deferred if they have blocks. With SIM_ALL_PLACES all run everywhere.
 */
function runsAt(file: string, { at, isSplit, settings }: ClusterHostOptions): boolean {
  if (isSplit === true) return true;
  const isDeferring = settings !== undefined;
  if (isDeferring && !mayDefer(file)) return false;
  if (process.env['SIM_ALL_PLACES'] !== undefined || ABOUT_LOCKS.has(file)) return true;
  return file.length % 3 === 0 && at === 'leader' && isDeferring === mayDefer(file);
}

describe.each(PLACES)('sql scripts %s', (_, options) => {
  for (const file of scripts.sort()) {
    if (!runsAt(file, options)) continue;
    it(file, async () => runGolden(path.join(DIR, file), await clusterHost(options)));
  }
});
