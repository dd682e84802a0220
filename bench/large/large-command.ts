/**
 * `npm run bench -- large` measures bulk changes on data that exceeds the nodes' memory, beside PostgreSQL with two
 * synchronous standbys. It runs on pgbench's tables at a tenth of `--rows` first, and then on new servers at the full
 * size. Bulk changes cannot be undone, so everything is measured once.
 */
import type { LargeBenchFlags } from '../flags/target-flags.ts';
import { PGBENCH_INVARIANTS, PREPARED, runPgbench } from '../peers/pgbench.ts';
import type { Cell, CellRun, Group, Heading, Sample } from '../targets/benchmark-target.ts';
import { toolSample } from '../targets/benchmark-target.ts';
import { againstPostgres, withMemoizedCells } from '../targets/postgres-comparison.ts';
import { runAndReport } from '../targets/run-and-report.ts';
import type { BulkChange } from './bulk-changes.ts';
import { BULK_CHANGES, ROWS_PER_SCALE } from './bulk-changes.ts';
import { interferenceTargets } from './interference-targets.ts';
import type { Cost, Setting } from './large-servers.ts';
import { checked, costOf, runChange, scalesOf, settingOf, settle } from './large-servers.ts';

type Work = (at: Setting, run: CellRun) => Promise<Sample>;

export function runLargeCommand(flags: LargeBenchFlags, args: readonly string[]): Promise<number> {
  // The parts form one group, so that the tables are loaded only once. Each cell checks its own data.
  const group = [...speedTargets(flags), ...interferenceTargets(flags)];
  return runAndReport([group], { ...flags, repeat: 1 }, ['bench', 'large', ...args]);
}

/**
 * Compares the load, the bulk changes and small statements with PostgreSQL at both sizes, and the two sizes with each
 * other. The time of bulk work is given per million rows, so that the sizes are comparable.
 */
function speedTargets(flags: LargeBenchFlags): Group {
  const atSize = (size: 'small' | 'large', heading: Heading, work: Work) => {
    const scale = scalesOf(flags)[size];
    const name = `${heading.name}-${size}`;
    const title = `${heading.title}, table of ${scale / 10} M rows`;
    // The small size comes before all other cells, because a change of size replaces the servers.
    const sized = { ...heading, name, title, phase: size === 'small' ? -1 : 0, needs: ['pgbench'] };
    const target = againstPostgres(sized, async (runner, system, run) =>
      work(await settingOf(runner, flags, system, scale), run),
    );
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
    const work: Work = (at, run) => rate(at, run, script, flags.clients);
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
    ...BULK_CHANGES.flatMap((each, i) => times(each.name, each.title, change(each, i))),
  ];
}

function load(at: Setting): Promise<Sample> {
  const rows = at.scale * ROWS_PER_SCALE;
  const check = `SELECT count(*) = ${rows} AND sum(aid) = ${rows}::bigint * ${rows + 1} / 2
    FROM pgbench_accounts`;
  return checked(at, perMillion(at.load, rows), 'data after the load', check);
}

function change(bulk: BulkChange, index: number): Work {
  return (at) =>
    runChange(at, bulk, index, async (work, rows) => perMillion((await costOf(at, work))[1], rows));
}

function perMillion(cost: Cost, rows: number): Sample {
  return { value: (cost.seconds * 1e9) / rows, details: cost };
}

async function rate(at: Setting, run: CellRun, script: string, clients: number): Promise<Sample> {
  const options = { script: [script, ...PREPARED], scale: at.scale, clients };
  const runFor = (seconds: number) => runPgbench(at.target.endpoints, { ...options, seconds });
  await settle(at.servers);
  const [sample] = await costOf(at, () => toolSample(run, runFor));
  const balances = PGBENCH_INVARIANTS['accounts and history agree'];
  return script === '-S' ? sample : checked(at, sample, 'data after pgbench -N', balances);
}
