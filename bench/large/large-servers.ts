/** The servers of `quorate bench large`, with pgbench's tables at one size. Asking for another size replaces them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { restartingCluster } from '../driver/node-faults.ts';
import { observed, totalCounters } from '../driver/observe.ts';
import { runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import { timeMs } from '../driver/wait.ts';
import type { LargeBenchFlags } from '../flags/target-flags.ts';
import { loadPgbench } from '../peers/pgbench.ts';
import { Runner } from '../runner.ts';
import { sumBy } from '../statistics.ts';
import type { SqlSystem } from '../targets/postgres-comparison.ts';
import { serverOf } from '../targets/postgres-comparison.ts';
import { BULK_CHANGES, ROWS_PER_SCALE, sliceOf } from './bulk-changes.ts';

/** The servers count as idle if together they use less than this share of a core for a second. */
const IDLE_CORES = 0.15;
const SETTLE_SECONDS_MAX = 60;

/** What a piece of work cost. The CPU time and the elections are totals of all nodes. */
export interface Cost {
  readonly seconds: number;
  readonly cpuSeconds: number;
  readonly elections: number;
}

/** Returns pgbench's scales for a tenth of the rows, and for all of them. */
export function scalesOf({ rows }: LargeBenchFlags): { small: number; large: number } {
  const large = Math.round(rows / ROWS_PER_SCALE);
  return { small: Math.round(large / 10), large };
}

export class LargeServers {
  readonly runner: Runner;
  readonly #flags: LargeBenchFlags;
  #scale = 0;
  #running: SqlSystem[] = [];
  /** The elections during all measurements so far. */
  elections = 0;

  static of(owner: Runner, flags: LargeBenchFlags): LargeServers {
    return owner.once('servers', () => new LargeServers(owner.keep(new Runner(flags)), flags));
  }

  private constructor(runner: Runner, flags: LargeBenchFlags) {
    this.runner = runner;
    this.#flags = flags;
  }

  /** Starts a system and loads its tables, unless that is done. Returns it with the cost of the load. */
  async loaded(system: SqlSystem, scale: number): Promise<{ target: Target; load: Cost }> {
    if (scale !== this.#scale) {
      await this.runner.stop();
      this.#running = [];
      this.#scale = scale;
    }
    const load = await this.runner.once(`the load of ${system}`, () => this.#load(system));
    return { target: await serverOf(this.runner, system), load };
  }

  async #load(system: SqlSystem): Promise<Cost> {
    const { memory, warmup } = this.#flags;
    const target = await (system === 'postgres'
      ? this.runner.postgres('', { configuration: `shared_buffers = '${memory}MB'` })
      : this.runner.quorate(restartingCluster(memory, this.runner.directory())));
    this.#running.push(system);
    if (system === 'quorate' && warmup > 0) await warmUp(target);
    await this.settle();
    return this.costOf(target, () => loadPgbench(target, this.#scale));
  }

  async costOf(target: Target, work: () => Promise<unknown>): Promise<Cost> {
    const [ms, nodes] = await observed(target, () => timeMs(work));
    const elections = totalCounters(nodes).raftElections ?? 0;
    this.elections += elections;
    const cpuSeconds = sumBy(nodes, (node) => node.cpuSeconds ?? 0);
    return { seconds: ms / 1000, cpuSeconds, elections };
  }

  /** Waits for the checkpoints and compactions of earlier work, which would slow down the next measurement. */
  async settle(): Promise<void> {
    const targets = await Promise.all(this.#running.map((each) => serverOf(this.runner, each)));
    const cpuSeconds = async (): Promise<number> => {
      const nodes = await Promise.all(targets.map((target) => target.observe()));
      return sumBy(nodes.flat(), (node) => node.cpuSeconds ?? 0);
    };
    for (let waited = 0; waited < SETTLE_SECONDS_MAX; waited++) {
      const before = await cpuSeconds();
      await sleep(1000);
      if ((await cpuSeconds()) - before < IDLE_CORES) return;
    }
  }
}

/** Runs every change on small tables. V8's compiler would otherwise add the same time to both sizes. */
async function warmUp(target: Target): Promise<void> {
  await loadPgbench(target, 2);
  for (const [i, { prepare, statement }] of BULK_CHANGES.entries()) {
    const slice = sliceOf(2, i);
    if (prepare !== undefined) await runSql(target, prepare(slice));
    await runSql(target, statement(slice));
  }
  const tables = await runSql(
    target,
    "SELECT tablename FROM pg_tables WHERE schemaname = 'public'",
  );
  await runSql(target, `DROP TABLE ${tables.map(([name]) => name).join(', ')}`);
}
