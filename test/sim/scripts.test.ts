/**
 * Runs the golden SQL scripts on a cluster with one range. Their output must not depend on which node the client uses.
 */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { clusterHost } from '../support/cluster-host.ts';
import { ALL_SCRIPTS, SCRIPTS_DIR, describeSqlScripts } from '../support/script-shards.ts';
import { scaledSample } from '../support/property-runs.ts';

const ABOUT_LOCKS = ['anomalies.txt', 'row-locks.txt', 'savepoints.txt'];

/** The scripts that run at the leader's node. Listing a script that does not exist fails the test. */
const AT_LEADER = `
  advisory-locks array-assignment catalogs change-clauses clock comments dates deferred deparsed-expressions
  drop-public edges enums function-texts functions-indexed inheritance inverted-plans joins json-functions
  json-operators leader-preference merge min-max names object-identities partition-changes partition-keys patterns
  plans policies prepared range-types rare-functions replicas roles routine-privileges settings text-search
  time-with-zone triggers trigrams types user-aggregates views window-clauses`
  .trim()
  .split(/\s+/)
  .map((name) => `${name}.txt`);

/**
 * Returns true if a script should run with deferred updates. Only transaction blocks defer updates. Scripts that wait
 * for the lock of an UPDATE are excluded, because deferral changes those waits.
 */
function mayDefer(file: string): boolean {
  const text = readFileSync(path.join(SCRIPTS_DIR, file), 'utf8');
  return (
    /\b(begin|start transaction)\b/i.test(text) && ![...ABOUT_LOCKS, 'merge.txt'].includes(file)
  );
}

const isEverywhere = process.env['SIM_ALL_PLACES'] !== undefined;

describeSqlScripts(
  'sql scripts at the leader',
  isEverywhere
    ? ALL_SCRIPTS
    : [...ABOUT_LOCKS, ...scaledSample(AT_LEADER.filter((file) => !mayDefer(file)))],
  () => clusterHost({ at: 'leader' }),
);
describeSqlScripts(
  'sql scripts at another node',
  (isEverywhere ? ALL_SCRIPTS : ABOUT_LOCKS).filter((file) => file !== 'anomalies.txt'),
  () => clusterHost({ at: 'other' }),
);
// With an optimistic lock, the 40001 of a lost update can come from COMMIT instead of the UPDATE.
describeSqlScripts('sql scripts at another node, waiting for locks', ['anomalies.txt'], () =>
  clusterHost({ at: 'other', settings: { shortcutsOff: ['optimistic-locks'] } }),
);
describeSqlScripts(
  'sql scripts with changes that are deferred',
  isEverywhere ? ALL_SCRIPTS.filter(mayDefer) : scaledSample(AT_LEADER.filter(mayDefer)),
  () => clusterHost({ at: 'leader', settings: { deferAfterWaits: 0 } }),
);
