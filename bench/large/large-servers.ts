/** The servers of `quorate bench large`, with pgbench's tables at one size. Asking for another size replaces them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import type { LargeBenchFlags } from '../flags/target-flags.ts';
import { run } from '../backup/backup-jobs.ts';
import type { LocalCluster } from '../driver/cluster.ts';
import { clusterIn } from '../driver/cluster.ts';
import { RESTART_FLAGS, loseDisk, untilHealthy } from '../driver/node-faults.ts';
import { cpuSecondsOf, totalCounters, usageBetween } from '../driver/observe.ts';
import type { Target } from '../driver/target.ts';
import { loadPgbench } from '../peers/pgbench.ts';
import type { Postgres } from '../peers/postgres.ts';
import { startPostgres } from '../peers/postgres.ts';
import { temporaryDirectory } from '../peers/programs.ts';
import type { Side } from '../targets/postgres-comparison.ts';
import type { Resources } from '../targets/resources.ts';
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
  readonly #resources: Resources;
  readonly #flags: LargeBenchFlags;
  readonly #backups = temporaryDirectory('quorate-bench-backups-');
  readonly #loads = new Map<Side, Promise<Cost>>();
  #scale = 0;
  #cluster: LocalCluster | undefined;
  #postgres: Postgres | undefined;
  /** The elections during all measurements so far. */
  elections = 0;

  static of(resources: Resources, flags: LargeBenchFlags): LargeServers {
    return resources.own('large servers', () => new LargeServers(resources, flags));
  }

  private constructor(resources: Resources, flags: LargeBenchFlags) {
    this.#resources = resources;
    this.#flags = flags;
  }

  /** Starts a side and loads its tables, unless that is done. Returns it with the cost of the load. */
  async loaded(side: Side, scale: number): Promise<{ target: Target; load: Cost }> {
    if (scale !== this.#scale) await this.#stopServers();
    this.#scale = scale;
    if (!this.#loads.has(side)) this.#loads.set(side, this.#load(side, scale));
    const load = await must(this.#loads.get(side));
    return { target: this.#target(side), load };
  }

  async #load(side: Side, scale: number): Promise<Cost> {
    const { memory, warmup, 'postgres-port': port } = this.#flags;
    if (side === 'postgres') {
      const configuration = `shared_buffers = '${memory}MB'`;
      this.#postgres = await startPostgres({ port, standbys: 2, configuration });
    } else {
      this.#cluster = await this.#resources.startQuorate([
        `--memory=${memory}MiB`,
        `--backup-dir=${this.#backups.dir}`,
        ...RESTART_FLAGS,
      ]);
      if (warmup > 0) await warmUp(this.#target(side));
    }
    await this.settle();
    return this.costOf(side, () => loadPgbench(must(this.#target(side).endpoints[0]), scale));
  }

  #target(side: Side): Target {
    if (side === 'postgres') return must(this.#postgres).target('PostgreSQL', '');
    return clusterIn(must(this.#cluster).dir);
  }

  async costOf(side: Side, work: () => Promise<unknown>): Promise<Cost> {
    const before = await this.#target(side).observe();
    const startMs = performance.now();
    await work();
    const seconds = (performance.now() - startMs) / 1000;
    const nodes = usageBetween(before, await this.#target(side).observe(), []);
    const elections = totalCounters(nodes).raftElections ?? 0;
    this.elections += elections;
    const cpuSeconds = nodes.reduce((sum, node) => sum + (node.cpuSeconds ?? 0), 0);
    return { seconds, cpuSeconds, elections };
  }

  /** Waits for the checkpoints and compactions of earlier work, which would slow down the next measurement. */
  async settle(): Promise<void> {
    const cpuSeconds = async (): Promise<number> => {
      const postgres = (await this.#postgres?.target('', '').observe()) ?? [];
      const nodes = this.#cluster === undefined ? [] : clusterIn(this.#cluster.dir).nodes;
      const each = [
        ...postgres.map((server) => server.cpuSeconds),
        ...nodes.map(({ pid }) => cpuSecondsOf(must(pid))),
      ];
      return each.reduce((sum: number, seconds) => sum + (seconds ?? 0), 0);
    };
    for (let waited = 0; waited < SETTLE_SECONDS_MAX; waited++) {
      const before = await cpuSeconds();
      await sleep(1000);
      if ((await cpuSeconds()) - before < IDLE_CORES) return;
    }
  }

  /** Kills a node and moves its data away. Returns a function that waits until the node has been rebuilt. */
  async loseDisk(nodeId: number): Promise<() => Promise<void>> {
    const { dir } = must(this.#cluster);
    await loseDisk(dir, nodeId);
    return () => untilHealthy(dir, nodeId);
  }

  async #stopServers(): Promise<void> {
    await this.#cluster?.stop();
    await this.#postgres?.stop();
    this.#cluster = this.#postgres = undefined;
    this.#loads.clear();
  }

  async stop(): Promise<void> {
    await this.#stopServers();
    this.#backups.remove();
  }
}

/** Runs every change on small tables. V8's compiler would otherwise add the same time to both sizes. */
async function warmUp(target: Target): Promise<void> {
  await loadPgbench(must(target.endpoints[0]), 2);
  for (const [i, { prepare, statement }] of BULK_CHANGES.entries()) {
    const slice = sliceOf(2, i);
    if (prepare !== undefined) await run(target, prepare(slice));
    await run(target, statement(slice));
  }
  const tables = await run(target, "SELECT tablename FROM pg_tables WHERE schemaname = 'public'");
  await run(target, `DROP TABLE ${tables.map(([name]) => name).join(', ')}`);
}
