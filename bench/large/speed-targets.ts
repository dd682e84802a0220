/**
 * Compares the load, the bulk changes and small statements with PostgreSQL at both sizes, and the two sizes with each
 * other. The time of bulk work is given per million rows, so that the sizes are comparable.
 */
import { runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import type { LargeBenchFlags } from '../flags/target-flags.ts';
import { PGBENCH_INVARIANTS, PREPARED, runPgbench } from '../peers/pgbench.ts';
import type {
  BenchmarkTarget,
  Cell,
  CellRun,
  Group,
  Heading,
  Sample,
} from '../targets/benchmark-target.ts';
import { toolSample } from '../targets/benchmark-target.ts';
import { againstPostgres, withMemoizedCells } from '../targets/postgres-comparison.ts';
import type { BulkChange } from './bulk-changes.ts';
import { BULK_CHANGES, ROWS_PER_SCALE, sliceOf, violationsOf } from './bulk-changes.ts';
import type { Cost } from './large-servers.ts';
import { LargeServers, scalesOf } from './large-servers.ts';

type Size = 'small' | 'large';

interface Setting {
  readonly servers: LargeServers;
  readonly target: Target;
  readonly load: Cost;
  readonly scale: number;
  readonly clients: number;
  readonly run: CellRun;
}

type Work = (setting: Setting) => Promise<Sample>;

export function speedTargets(flags: LargeBenchFlags): Group {
  const atSize = (size: Size, heading: Heading, work: Work): BenchmarkTarget => {
    const scale = scalesOf(flags)[size];
    const name = `${heading.name}-${size}`;
    const title = `${heading.title}, table of ${scale / 10} M rows`;
    // The small size comes before all other cells, because a change of size replaces the servers.
    const sized = { ...heading, name, title, phase: size === 'small' ? -1 : 0, needs: ['pgbench'] };
    const target = againstPostgres(sized, async (runner, system, run) => {
      const servers = LargeServers.of(runner, flags);
      const loaded = await servers.loaded(system, scale);
      return work({ ...loaded, servers, scale, clients: flags.clients, run });
    });
    return withMemoizedCells(target);
  };
  const times = (name: string, title: string, work: Work): Group => {
    const heading: Heading = { name, title: `${title} per M rows`, unit: 'milliseconds' };
    const small = atSize('small', heading, work);
    const large = atSize('large', { ...heading, limits: { bar: 2, aim: 1 } }, work);
    const growth = { peer: 'itself at the small size', theirs: small.ours, limits: { bar: 1.2 } };
    return [small, large, { ...large, ...growth, name: `${name}-growth` }];
  };
  const rates = (name: string, script: string): Group => {
    const heading: Heading = { name, title: `pgbench ${script}`, unit: 'per second' };
    const work: Work = (setting) => rate(setting, script);
    const [small, large] = [atSize('small', heading, work), atSize('large', heading, work)];
    const measure: Cell['measure'] = async (runner, run) => {
      const valueOf = async (cell: Cell) => (await cell.measure(runner, run)).value;
      const ratio = (await valueOf(small.ours)) / (await valueOf(small.theirs));
      return { value: ratio * (await valueOf(large.theirs)) };
    };
    const theirs = { name: `${name}, expected`, measure };
    const growth = { peer: "the small size's ratio", theirs, limits: { bar: 0.9 } };
    return [small, large, { ...large, ...growth, name: `${name}-growth` }];
  };
  // The small statements come before the changes, and find the tables as loaded.
  return [
    ...times('load', 'pgbench -i', load),
    ...rates('reads', '-S'),
    ...rates('writes', '-N'),
    ...BULK_CHANGES.flatMap((each, i) => times(each.name, each.title, (at) => change(at, each, i))),
  ];
}

async function load({ target, load: cost, scale }: Setting): Promise<Sample> {
  const rows = scale * ROWS_PER_SCALE;
  const check = `SELECT count(*) = ${rows} AND sum(aid) = ${rows}::bigint * ${rows + 1} / 2
    FROM pgbench_accounts`;
  return perMillion(cost, rows, await violationsOf(target, 'the load', check));
}

async function change(
  { servers, target, scale }: Setting,
  { title, prepare, statement, check }: BulkChange,
  index: number,
): Promise<Sample> {
  const slice = sliceOf(scale, index);
  if (prepare !== undefined) await runSql(target, prepare(slice));
  await servers.settle();
  const cost = await servers.costOf(target, () => runSql(target, statement(slice)));
  return perMillion(cost, slice.rows, await violationsOf(target, title, check(slice)));
}

function perMillion(cost: Cost, rows: number, violations: readonly string[]): Sample {
  const { seconds, cpuSeconds, elections } = cost;
  const details = { seconds, 'CPU seconds': cpuSeconds, elections };
  return { value: (seconds * 1e9) / rows, violations, details };
}

async function rate(
  { servers, target, scale, clients, run }: Setting,
  script: string,
): Promise<Sample> {
  const options = { script: [script, ...PREPARED], scale, clients };
  await servers.settle();
  let sample: Sample = { value: 0 };
  await servers.costOf(target, async () => {
    sample = await toolSample(run, (seconds) =>
      runPgbench(target.endpoints, { ...options, seconds }),
    );
  });
  if (script === '-S') return sample;
  const balances = PGBENCH_INVARIANTS['accounts and history agree'];
  return { ...sample, violations: await violationsOf(target, 'pgbench -N', balances) };
}
