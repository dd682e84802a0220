/**
 * `npm run bench -- compare-peers` compares Quorate with PostgreSQL and etcd, if they are installed, and checks the
 * ratios of the medians against the benchmark targets. The two sides of each comparison are measured alternately in one
 * run. The exit code is 1 if a data check fails. A missed target is a result and not an error.
 */
import { LIBRARY_GROUPS } from './libraries/library-targets.ts';
import fs from 'node:fs';
import path from 'node:path';
import { QuorateError } from '../base/errors.ts';
import { didYouMean } from '../base/similar-words.ts';
import { UsageError } from '../src/app/flags/flag-parser.ts';
import type { PeersFlags } from './flags/target-flags.ts';
import { ANALYTICS_GROUPS } from './targets/analytics-targets.ts';
import { APPLICATION_GROUPS } from './targets/application-targets.ts';
import type { Group } from './targets/benchmark-target.ts';
import { comparedWith } from './targets/benchmark-target.ts';
import { DATA_SHAPE_GROUP } from './targets/data-shape-targets.ts';
import { ETCD_GROUP, SELF_GROUPS, TPCC_TARGET } from './targets/driver-targets.ts';
import { INTROSPECTION_GROUP } from './targets/introspection-targets.ts';
import { LOADING_GROUP } from './targets/loading-targets.ts';
import { PGBENCH_GROUP } from './targets/pgbench-targets.ts';
import { REPORT_INTERFERENCE_GROUP } from './targets/report-interference-targets.ts';
import { ROUTINE_GROUP } from './targets/routine-targets.ts';
import { runAndReport, selects } from './targets/run-and-report.ts';
import { SYSBENCH_GROUP, SYSBENCH_READS_GROUP } from './targets/sysbench-targets.ts';

export const GROUPS: readonly Group[] = [
  ...APPLICATION_GROUPS,
  ...LIBRARY_GROUPS,
  [TPCC_TARGET],
  PGBENCH_GROUP,
  ETCD_GROUP,
  SYSBENCH_GROUP,
  SYSBENCH_READS_GROUP,
  ...SELF_GROUPS,
  INTROSPECTION_GROUP,
  ...ANALYTICS_GROUPS,
  DATA_SHAPE_GROUP,
  ROUTINE_GROUP,
  REPORT_INTERFERENCE_GROUP,
  LOADING_GROUP,
];

/** `targets` is the positional form of `--only`. `commands` names the other subcommands of `quorate bench`. */
export async function runComparePeersCommand(
  chosen: PeersFlags,
  { targets: selection, commands }: { targets: string | undefined; commands: readonly string[] },
  args: readonly string[],
): Promise<number> {
  // `compare-peers` is the default subcommand, so a mistyped subcommand arrives here.
  const names = GROUPS.flat().map(({ name }) => name);
  const isTarget = (word: string): boolean => names.some((name) => selects(word, name));
  if (selection !== undefined && !selection.split(',').every(isTarget)) {
    const problem = `unknown command or benchmark target '${selection}'`;
    throw new UsageError(
      problem + didYouMean(selection, [...commands, ...names]),
      'npm run bench --',
    );
  }
  const only = chosen.only ?? selection;
  const groups = chosen.baseline === undefined ? GROUPS : againstBuild(chosen.baseline);
  return runAndReport(groups, { ...chosen, only }, ['bench', 'compare-peers', ...args]);
}

function againstBuild(dir: string): Group[] {
  const program = path.resolve(dir, 'dist/src/bin/quorate.js');
  if (!fs.existsSync(program))
    throw new QuorateError('config', `${program} does not exist; run "npm run build" in ${dir}`);
  return GROUPS.map((group) => comparedWith(group, 'the baseline', { program }));
}
