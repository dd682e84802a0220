/**
 * Compares the load, the bulk changes and small statements with PostgreSQL at both sizes, and the two sizes with each
 * other. The time of bulk work is given per million rows, so that the sizes are comparable.
 */
import { must } from '../../base/assert.ts';
import type { LargeBenchFlags } from '../flags/target-flags.ts';
import { run } from '../backup/backup-jobs.ts';
import { PGBENCH_INVARIANTS, runPgbench, whyNoPgbench } from '../peers/pgbench.ts';
import type { BenchmarkTarget, Cell, Part, Sample } from '../targets/benchmark-target.ts';
import type { Side } from '../targets/postgres-comparison.ts';
import {
  SIDES,
  benchmarkTargetOf,
  cellName,
  throughputTargetOf,
} from '../targets/postgres-comparison.ts';
import type { Resources } from '../targets/resources.ts';
import type { BulkChange } from './bulk-changes.ts';
import { BULK_CHANGES, ROWS_PER_SCALE, sliceOf, violationsOf } from './bulk-changes.ts';
import type { Cost } from './large-servers.ts';
import { LargeServers, scalesOf } from './large-servers.ts';

const SIZES = ['small', 'large'] as const;
type Size = (typeof SIZES)[number];

interface Setting {
  readonly servers: LargeServers;
  readonly side: Side;
  readonly scale: number;
  readonly flags: LargeBenchFlags;
}

interface Work {
  readonly name: string;
  readonly title: string;
  readonly isRate: boolean;
  readonly measure: (setting: Setting) => Promise<Sample>;
}

/** In the order in which they run. The small statements come before the changes, and find the tables as loaded. */
const WORKS: readonly Work[] = [
  { name: 'load', title: 'pgbench -i', isRate: false, measure: load },
  { name: 'reads', title: 'pgbench -S', isRate: true, measure: (at) => rate(at, '-S') },
  { name: 'writes', title: 'pgbench -N', isRate: true, measure: (at) => rate(at, '-N') },
  ...BULK_CHANGES.map((each, i): Work => ({
    name: each.name,
    title: each.title,
    isRate: false,
    measure: (at) => change(at, each, i),
  })),
];

export function speedTargets(flags: LargeBenchFlags): Part {
  const scales = scalesOf(flags);
  /** Takes each sample only once, because the cell of the expected rate uses those of other cells. */
  const sampleOf = (resources: Resources, work: Work, size: Size, side: Side): Promise<Sample> => {
    const servers = LargeServers.of(resources, flags);
    return resources.own(cellName(`${work.name}-${size}`, side), () =>
      work.measure({ servers, side, scale: scales[size], flags }),
    );
  };
  const cellsOf = (work: Work, size: Size): Cell[] =>
    SIDES.map((side) => ({
      name: cellName(`${work.name}-${size}`, side),
      measure: (resources) => sampleOf(resources, work, size, side),
    }));
  const expectedRate = (work: Work): Cell => ({
    name: `${work.name}, expected`,
    measure: async (resources) => {
      const ours = await sampleOf(resources, work, 'small', 'quorate');
      const theirs = await sampleOf(resources, work, 'small', 'postgres');
      const { value } = await sampleOf(resources, work, 'large', 'postgres');
      return { value: (value * ours.value) / theirs.value, failed: 0, violations: [] };
    },
  });
  const comparison = ({ name, title, isRate }: Work, size: Size): BenchmarkTarget => {
    const task = { name: `${name}-${size}`, missing: whyNoPgbench };
    const table = `table of ${scales[size] / 10} M rows`;
    if (isRate)
      return throughputTargetOf({ ...task, title: `${title}, ${table}`, limits: undefined });
    const limits = size === 'large' ? { bar: 2, aim: 1 } : undefined;
    const perRow = benchmarkTargetOf({ ...task, title: `${title} per M rows, ${table}`, limits });
    return { ...perRow, unit: 'milliseconds' };
  };
  const growth = (work: Work): BenchmarkTarget => ({
    ...comparison(work, 'large'),
    name: `${work.name}-growth`,
    ...(work.isRate
      ? { peer: "the small size's ratio", theirs: `${work.name}, expected`, limits: { bar: 0.9 } }
      : {
          peer: 'itself at the small size',
          theirs: cellName(`${work.name}-small`, 'quorate'),
          limits: { bar: 1.2 },
        }),
  });
  return {
    cells: [
      ...SIZES.flatMap((size) => WORKS.flatMap((work) => cellsOf(work, size))),
      ...WORKS.filter(({ isRate }) => isRate).map(expectedRate),
    ],
    targets: WORKS.flatMap((work) => [
      ...SIZES.map((size) => comparison(work, size)),
      growth(work),
    ]),
  };
}

async function load({ servers, side, scale }: Setting): Promise<Sample> {
  const { target, load: cost } = await servers.loaded(side, scale);
  const rows = scale * ROWS_PER_SCALE;
  const check = `SELECT count(*) = ${rows} AND sum(aid) = ${rows}::bigint * ${rows + 1} / 2
    FROM pgbench_accounts`;
  return perMillion(cost, rows, await violationsOf(target, 'the load', check));
}

async function change(
  { servers, side, scale }: Setting,
  { title, prepare, statement, check }: BulkChange,
  index: number,
): Promise<Sample> {
  const { target } = await servers.loaded(side, scale);
  const slice = sliceOf(scale, index);
  if (prepare !== undefined) await run(target, prepare(slice));
  await servers.settle();
  const cost = await servers.costOf(side, () => run(target, statement(slice)));
  return perMillion(cost, slice.rows, await violationsOf(target, title, check(slice)));
}

function perMillion(cost: Cost, rows: number, violations: readonly string[]): Sample {
  const { seconds, cpuSeconds, elections } = cost;
  const details = { seconds, 'CPU seconds': cpuSeconds, elections };
  return { value: (seconds * 1e9) / rows, failed: 0, violations, details };
}

async function rate({ servers, side, scale, flags }: Setting, script: string): Promise<Sample> {
  const { target } = await servers.loaded(side, scale);
  const { clients, seconds, warmup } = flags;
  const options = { script: [script, '-M', 'prepared'], scale, clients };
  await servers.settle();
  let outcome = { throughput: 0, failed: 0 };
  await servers.costOf(side, async () => {
    if (warmup > 0) await runPgbench(target.endpoints, { ...options, seconds: warmup });
    outcome = await runPgbench(target.endpoints, { ...options, seconds });
  });
  const [, balances] = must(PGBENCH_INVARIANTS[1]);
  const violations = script === '-S' ? [] : await violationsOf(target, 'pgbench -N', balances);
  return { value: outcome.throughput, failed: outcome.failed, violations };
}
