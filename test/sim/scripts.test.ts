/**
 * Runs the golden SQL scripts on a cluster with one range. Their output must not depend on which node the client uses.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { clusterHost } from '../support/cluster-host.ts';
import { ALL_SCRIPTS, SCRIPTS_DIR, describeSqlScripts } from '../support/script-shards.ts';
import { scaledSample } from '../support/property-runs.ts';

const ABOUT_LOCKS = ['anomalies.txt', 'row-locks.txt', 'savepoints.txt'];
/** Deferral changes which statement of these scripts waits for a lock, or reports a conflict or a stale fence. */
const CHANGED_BY_DEFERRAL = [...ABOUT_LOCKS, 'coord-fence.txt', 'draw-order.txt', 'merge.txt'];

/** Only transaction blocks defer updates. */
function mayDefer(file: string): boolean {
  const text = readFileSync(path.join(SCRIPTS_DIR, file), 'utf8');
  return /\b(begin|start transaction)\b/i.test(text) && !CHANGED_BY_DEFERRAL.includes(file);
}

const SAMPLE = scaledSample(ALL_SCRIPTS.filter((file) => !ABOUT_LOCKS.includes(file)));

describeSqlScripts('sql scripts at the leader', [...ABOUT_LOCKS, ...SAMPLE], (file) =>
  clusterHost({ file, at: 'leader' }),
);
describeSqlScripts(
  'sql scripts at another node',
  [...ABOUT_LOCKS, ...SAMPLE].filter((file) => file !== 'anomalies.txt'),
  (file) => clusterHost({ file, at: 'other' }),
);
// With an optimistic lock, the 40001 of a lost update can come from COMMIT instead of the UPDATE.
describeSqlScripts('sql scripts at another node, waiting for locks', ['anomalies.txt'], (file) =>
  clusterHost({ file, at: 'other', settings: { shortcutsOff: ['optimistic-locks'] } }),
);
describeSqlScripts('sql scripts with changes that are deferred', SAMPLE.filter(mayDefer), (file) =>
  clusterHost({ file, at: 'leader', settings: { deferAfterWaits: 0 } }),
);
