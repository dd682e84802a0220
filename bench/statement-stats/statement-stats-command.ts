/**
 * `npm run bench -- statement-stats` measures the cost of the statement statistics. It runs pgbench against one
 * cluster, alternately with `pg_stat_statements.track` on and off, and compares the nodes' CPU time per transaction.
 * The exit code is 1 if a workload costs at least 3 % more, beyond the margin of error.
 */
import { observed, totalCounters } from '../driver/observe.ts';
import { runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import type { StatementStatsFlags } from '../flags/workload-flags.ts';
import { runPgbench, scriptFiles } from '../peers/pgbench.ts';
import { withRunner } from '../runner.ts';
import { estimateOf } from '../statistics.ts';
import { startTable } from '../table.ts';
import { SHOP } from '../workloads/applications/shop.ts';
import { WEBAPP } from '../workloads/applications/webapp.ts';

const RATIO_MAX = 1.03;
/** V8 compiles the hot code during this time. */
const WARM_UP_SECONDS = 20;
const POINT_READ = '\\set id random(1, 20000)\nselect name from users where id = :id;';

const WORKLOADS = [
  { name: 'point reads, prepared', protocol: 'prepared', scripts: [POINT_READ] },
  { name: 'point reads, simple', protocol: 'simple', scripts: [POINT_READ] },
  ...[WEBAPP, SHOP].map(({ name, scripts }) => ({
    name,
    protocol: 'extended',
    scripts: scripts.map(({ text }) => text),
  })),
];

export function runStatementStatsCommand(flags: StatementStatsFlags): Promise<number> {
  return withRunner(flags, async (runner) => {
    const target = await runner.quorate({ isDemo: false });
    const setUp = [WEBAPP, SHOP].flatMap(({ tables, data }) => [...tables, ...data]);
    await runSql(target, ...setUp, 'analyze');
    const printRow = startTable(['workload and protocol', 'CPU time with / without statistics']);
    let isCheap = true;
    for (const { name, protocol, scripts } of WORKLOADS) {
      const script = ['-M', protocol, ...scriptFiles(runner.directory(), scripts)];
      const { mean, margin } = estimateOf(await ratiosOf(target, script, flags));
      printRow([name, `${mean.toFixed(3)} ± ${margin.toFixed(3)}`]);
      isCheap &&= mean - margin < RATIO_MAX;
    }
    return isCheap ? 0 : 1;
  });
}

/** Each repetition runs off, on, on and off, which cancels out a steady drift. */
async function ratiosOf(
  target: Target,
  script: readonly string[],
  flags: StatementStatsFlags,
): Promise<readonly number[]> {
  const cost = async (track: 'top' | 'none', seconds = flags.seconds): Promise<number> => {
    const options = `-c pg_stat_statements.track=${track}`;
    const nodes = target.endpoints.map((endpoint) => ({ ...endpoint, options }));
    const run = { script, clients: flags.clients, seconds };
    const [{ succeeded, failed }, usage] = await observed(target, () => runPgbench(nodes, run));
    const { cpuUserMs = NaN, cpuSystemMs = NaN } = totalCounters(usage);
    return (cpuUserMs + cpuSystemMs) / (succeeded + failed);
  };
  for (const track of ['none', 'top'] as const) await cost(track, WARM_UP_SECONDS / 2);
  const ratios: number[] = [];
  for (let i = 0; i < flags.repetitions; i++) {
    const before = await cost('none');
    const tracked = (await cost('top')) + (await cost('top'));
    ratios.push(tracked / (before + (await cost('none'))));
  }
  return ratios;
}
