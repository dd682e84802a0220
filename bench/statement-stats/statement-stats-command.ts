/**
 * `quorate bench statement-stats` measures the cost of the statement statistics. It runs pgbench against one cluster,
 * alternately with `pg_stat_statements.track` on and off, and compares the nodes' CPU time per transaction. The exit
 * code is 1 if a workload costs at least 3 % more, beyond the margin of error.
 */
import fs from 'node:fs';
import path from 'node:path';
import type { StatementStatsFlags } from '../flags/workload-flags.ts';
import { DEFAULT_NODE_COUNT, portsOf, startCluster } from '../driver/cluster.ts';
import type { Target } from '../driver/target.ts';
import { withSession } from '../driver/measure.ts';
import { runPgbench } from '../peers/pgbench.ts';
import { temporaryDirectory } from '../peers/programs.ts';
import { estimateOf } from '../statistics.ts';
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

export async function runStatementStatsCommand(flags: StatementStatsFlags): Promise<number> {
  const cluster = await startCluster({
    nodes: DEFAULT_NODE_COUNT,
    ...portsOf(flags),
    isDemo: false,
    flags: [],
  });
  const { dir, remove } = temporaryDirectory('quorate-bench-script-');
  try {
    const setUp = [WEBAPP, SHOP].flatMap(({ tables, data }) => [...tables, ...data]);
    await withSession(cluster.target, async (session) => {
      for (const sql of [...setUp, 'analyze']) await session.query(sql);
    });
    let isCheap = true;
    for (const { name, protocol, scripts } of WORKLOADS) {
      const files = scripts.flatMap((text, i) => {
        const file = path.join(dir, `${i}.sql`);
        fs.writeFileSync(file, `${text}\n`);
        return ['-f', file];
      });
      const { mean, margin } = estimateOf(
        await ratiosOf(cluster.target, ['-M', protocol, ...files], flags),
      );
      process.stdout.write(
        `${name}: ${mean.toFixed(3)} (± ${margin.toFixed(3)}) times the CPU time without statistics\n`,
      );
      isCheap &&= mean - margin < RATIO_MAX;
    }
    return isCheap ? 0 : 1;
  } finally {
    remove();
    await cluster.stop();
  }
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
    const beforeMs = await cpuMsOf(target);
    const { succeeded, failed } = await runPgbench(nodes, {
      script,
      clients: flags.clients,
      seconds,
    });
    return ((await cpuMsOf(target)) - beforeMs) / (succeeded + failed);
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

async function cpuMsOf(target: Target): Promise<number> {
  const nodes = await target.observe();
  return nodes.reduce(
    (sum, { counters }) => sum + (counters['cpuUserMs'] ?? NaN) + (counters['cpuSystemMs'] ?? NaN),
    0,
  );
}
