/**
 * The servers of `npm run bench -- large`, with pgbench's tables at one size. Asking for another size replaces them.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { withSession } from '../driver/measure.ts';
import { restartingCluster } from '../driver/node-faults.ts';
import { observed, totalCounters } from '../driver/observe.ts';
import { failedChecks, runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import type { LargeBenchFlags } from '../flags/target-flags.ts';
import { loadPgbench } from '../peers/pgbench.ts';
import { Runner } from '../runner.ts';
import { sumBy } from '../statistics.ts';
import type { Sample } from '../targets/benchmark-target.ts';
import type { SqlSystem } from '../targets/postgres-comparison.ts';
import type { BulkChange } from './bulk-changes.ts';
import { BULK_CHANGES, ROWS_PER_SCALE, sliceOf } from './bulk-changes.ts';

/** The servers count as idle if together they use less than this share of a core for a second. */
const IDLE_CORES = 0.15;
const SETTLE_SECONDS_MAX = 60;

/** What a piece of work cost. The CPU time and the elections are totals of all nodes. */
export type Cost = Readonly<Record<'seconds' | 'CPU seconds' | 'elections', number>>;

/** Returns pgbench's scales for a tenth of the rows, and for all of them. */
export function scalesOf({ rows }: LargeBenchFlags): { small: number; large: number } {
  const large = Math.round(rows / ROWS_PER_SCALE);
  return { small: Math.round(large / 10), large };
}

/** One system with its loaded tables. */
export interface Setting {
  readonly servers: Servers;
  readonly target: Target;
  readonly scale: number;
  readonly load: Cost;
}

interface Servers {
  readonly runner: Runner;
  scale: number;
  running: Target[];
  /** The elections during all measurements so far. */
  elections: number;
}

export function serversOf(owner: Runner, flags: LargeBenchFlags): Servers {
  const start = () => ({
    runner: owner.keep(new Runner(flags)),
    scale: 0,
    running: [],
    elections: 0,
  });
  return owner.once('servers', start);
}

/** Starts a system and loads its tables, unless that is done. */
export async function settingOf(
  owner: Runner,
  flags: LargeBenchFlags,
  system: SqlSystem,
  scale: number,
): Promise<Setting> {
  const { memory, warmup } = flags;
  const servers = serversOf(owner, flags);
  const { runner } = servers;
  if (scale !== servers.scale) {
    await runner.stop();
    Object.assign(servers, { scale, running: [] });
  }
  return runner.once(`the load of ${system}`, async () => {
    const target = await (system === 'postgres'
      ? runner.postgres('', { configuration: `shared_buffers = '${memory}MB'` })
      : runner.quorate(restartingCluster(memory, runner.directory())));
    servers.running.push(target);
    if (system === 'quorate' && warmup > 0) await warmUp(target);
    await settle(servers);
    const [, load] = await costOf({ servers, target }, () => loadPgbench(target, scale));
    return { servers, target, scale, load };
  });
}

export async function costOf<T>(
  { servers, target }: Pick<Setting, 'servers' | 'target'>,
  work: () => Promise<T>,
): Promise<[result: T, cost: Cost]> {
  const [{ result, seconds }, nodes] = await observed(target, async () => {
    const startMs = performance.now();
    return { result: await work(), seconds: (performance.now() - startMs) / 1000 };
  });
  const elections = totalCounters(nodes).raftElections ?? 0;
  servers.elections += elections;
  const cpuSeconds = sumBy(nodes, (node) => node.cpuSeconds ?? 0);
  return [result, { seconds, 'CPU seconds': cpuSeconds, elections }];
}

/** Waits for the checkpoints and compactions of earlier work, which would slow down the next measurement. */
export async function settle({ running }: Servers): Promise<void> {
  for (let waited = 0; waited < SETTLE_SECONDS_MAX; waited++) {
    const usages = await Promise.all(running.map((each) => observed(each, () => sleep(1000))));
    const nodes = usages.flatMap(([, usage]) => usage);
    if (sumBy(nodes, (node) => node.cpuSeconds ?? 0) < IDLE_CORES) return;
  }
}

/** Runs a bulk change on idle servers, and checks it. `measure` gets the timed statement and its number of rows. */
export async function runChange(
  at: Setting,
  { title, prepare, statement, check }: BulkChange,
  sliceIndex: number,
  measure: (work: () => Promise<unknown>, rows: number) => Promise<Sample>,
): Promise<Sample> {
  const slice = sliceOf(at.scale, sliceIndex);
  if (prepare !== undefined) await runSql(at.target, prepare(slice));
  await settle(at.servers);
  const sample = await measure(() => runSql(at.target, statement(slice)), slice.rows);
  return checked(at, sample, `data after ${title}`, check(slice));
}

/** Adds a violation to the sample unless the query returns true. */
export async function checked(
  { target }: Setting,
  sample: Sample,
  what: string,
  query: string,
): Promise<Sample> {
  const found = await withSession(target, (session) => failedChecks(session, { [what]: query }));
  return { ...sample, violations: found.concat(sample.violations ?? []) };
}

/** Runs every change on small tables. V8's compiler would otherwise add the same time to both sizes. */
async function warmUp(target: Target): Promise<void> {
  await loadPgbench(target, 2);
  for (const [i, { prepare, statement }] of BULK_CHANGES.entries()) {
    const slice = sliceOf(2, i);
    if (prepare !== undefined) await runSql(target, prepare(slice));
    await runSql(target, statement(slice));
  }
  const tables = await runSql(target, "SELECT tablename FROM pg_tables WHERE schemaname='public'");
  await runSql(target, `DROP TABLE ${tables.map(([name]) => name).join(', ')}`);
}
