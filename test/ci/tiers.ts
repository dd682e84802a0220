/** Assigns the test files to the tiers (docs/internals/testing.md). Every file is in exactly one. */
import { globSync } from 'node:fs';
import path from 'node:path';
import { ROOT } from '../support/project-root.ts';

/** Files in the folders of the quick tier that are too slow for it. `quick-budget.ts` names new ones. */
const TOO_SLOW = [
  'test/golden/sql/{local-long,waiting-*}.test.ts',
  'test/unit/bench/**/*.test.ts',
  'test/unit/{base/sorted-map,migrate/migrate,sql/types/json,storage/engine/damage}.test.ts',
  'test/unit/cluster/{gateway/write-buffer,gateway/write-spill,replica/outcome-table}.test.ts',
  'test/unit/console/prompt.test.ts',
  'test/unit/history/metrics-history.test.ts',
  'test/unit/import/{ambiguity,import-file,text-forms,xlsx}.test.ts',
  'test/unit/sql/exec/{copy,index-filler,large-cascades,node-memory,offloaded-calls,spilling}.test.ts',
  'test/unit/sql/{introspection/{catalog-work,system-catalog},parser/parse,replication/subscription-worker}.test.ts',
  'test/unit/sql/plan/{complexity,correlated,index-searches,rows-read}.test.ts',
  'test/unit/sql-checker/oracle.test.ts',
  'test/unit/sql/session/{access-matrix,large-statements,long-texts,privileges}.test.ts',
  'test/unit/sql/{additions,backup/restore,monitoring/index-suggestions}.test.ts',
  'test/unit/storage/mvcc/{live-size,memtable,mvcc-level,version-rows}.test.ts',
  'test/unit/storage/raftlog/raft-log-recovery.test.ts',
  'test/unit/testing/{cluster,explore}.test.ts',
];
const QUICK = [
  'test/{unit,golden,compliance,ci}/**/*.test.ts',
  'test/docs/generated/**/*.test.ts',
  'test/tidy.test.ts',
  'test/e2e/smoke.test.ts',
];
const SLOW = [...TOO_SLOW, 'test/{property,fuzz,thresholds}/**/*.test.ts'];
const SIM = ['test/sim/**/*.test.ts'];
const WINDOWS = ['test/windows/*.test.ts'];

/** Returns the matching files in alphabetical order, relative to the root. */
export function filesMatching(
  include: readonly string[],
  exclude: readonly string[] = [],
): string[] {
  return globSync(include, { cwd: ROOT, exclude: [...exclude, '**/node_modules'] })
    .map((file) => file.replaceAll(path.sep, '/'))
    .sort();
}

export const TIERS = {
  quick: filesMatching(QUICK, TOO_SLOW),
  slow: filesMatching(SLOW),
  sim: filesMatching(SIM),
  e2e: filesMatching(['test/**/*.test.ts'], [...QUICK, ...SLOW, ...SIM, ...WINDOWS]),
  windows: filesMatching(WINDOWS),
};

/** These files give the same result however busy the machine is. */
export const DETERMINISTIC = [...TIERS.quick, ...TIERS.slow, ...TIERS.sim];
