/**
 * Runs a benchmark on real processes. A `Runner` starts each server and loads each data set on first use. It stops the
 * servers and removes their files when the benchmark ends, fails or is interrupted.
 */
import { must } from '../base/assert.ts';
import { QuorateError } from '../base/errors.ts';
import type { ClusterOptions, LocalCluster, Ports, QuorateTarget } from './driver/cluster.ts';
import { DEFAULT_NODE_COUNT, PORT_FLAGS, startCluster } from './driver/cluster.ts';
import { stopOnSignal } from './driver/interruption.ts';
import { cannotDelay, latencyOf } from './driver/latency.ts';
import { measure, withSession } from './driver/measure.ts';
import type { Measurement } from './driver/result.ts';
import type { MeasureOptions, Target } from './driver/target.ts';
import type { LatencyFlags } from './flags/common-flags.ts';
import type { Etcd } from './peers/etcd.ts';
import { startEtcd } from './peers/etcd.ts';
import type { PostgresOptions } from './peers/postgres.ts';
import { startPostgres } from './peers/postgres.ts';
import { temporaryDirectory } from './peers/programs.ts';
import type { Session, Workload } from './workload.ts';
import { SqlFailure } from './workload.ts';

export type RunnerFlags = Ports &
  Partial<LatencyFlags & Record<'postgres-port' | 'etcd-port', number>>;

/** How a Quorate cluster differs from the default: three nodes of this build, with default settings. */
export type Variant = Partial<ClusterOptions>;

/** Tables that several measurements share. Every `Workload` is such a data set. */
export interface Data {
  readonly name: string;
  load(session: Session, target: Target): Promise<unknown>;
  /** Returns the violations after the last measurement. */
  check?(session: Session): Promise<readonly string[]>;
}

/** Offset between the ports of PostgreSQL with and without standbys. */
const POSTGRES_PORT_STEP = 10;
/** Offset between the ports of Quorate's variants. It clears all default ports. */
const VARIANT_PORT_STEP = 200;

export async function withRunner<T>(
  flags: RunnerFlags,
  work: (runner: Runner) => Promise<T>,
): Promise<T> {
  const runner = new Runner(flags);
  try {
    return await work(runner);
  } catch (error) {
    if (!(error instanceof SqlFailure)) throw error;
    throw new QuorateError('bench', `the benchmark failed: ${error.message} (${error.sqlState})`);
  } finally {
    await runner.stop();
  }
}

export class Runner {
  readonly #flags: RunnerFlags;
  readonly #variant: Variant;
  readonly #made = new Map<string, unknown>();
  readonly #checks: (() => Promise<readonly string[]>)[] = [];
  readonly #cleanUps: (() => unknown)[] = [];
  #variantCount = 0;

  constructor(flags: RunnerFlags, variant: Variant = {}) {
    this.#flags = flags;
    this.#variant = variant;
  }

  /** Returns the runner of a variant, which has its own cluster and its own data. */
  of(variant: Variant | undefined): Runner {
    if (variant === undefined) return this;
    return this.once(JSON.stringify(variant), () => {
      const flags = { ...this.#flags };
      const step = ++this.#variantCount * VARIANT_PORT_STEP;
      for (const port of PORT_FLAGS) flags[port] += step;
      const runner = this.keep(new Runner(flags, variant));
      this.#checks.push(() => runner.check());
      return runner;
    });
  }

  /** Returns the value named `what`, which `make` creates on first use. */
  once<T>(what: string, make: () => T): T {
    return this.#made.getOrInsertComputed(what, () => make()) as T;
  }

  /** Arranges for the server to stop with this runner. */
  keep<Kept extends { stop(): unknown }>(server: Kept): Kept {
    const stop = (): unknown => server.stop();
    // A signal stops only a nested runner's servers. A stopped runner would start new ones for the next measurement.
    if (!(server instanceof Runner)) this.#cleanUps.push(stopOnSignal(stop));
    this.#cleanUps.push(stop);
    return server;
  }

  /** Creates a temporary directory. */
  directory(): string {
    const { dir, remove } = temporaryDirectory('quorate-bench-files-');
    this.#cleanUps.push(remove);
    return dir;
  }

  /** `options` apply if this call starts the cluster. */
  cluster(options: Variant = {}): Promise<LocalCluster> {
    return this.once('Quorate', async () => {
      const usual = { nodes: DEFAULT_NODE_COUNT, latency: latencyOf(this.#flags) };
      return this.keep(await startCluster(this.#flags, { ...usual, ...options, ...this.#variant }));
    });
  }

  async quorate(options?: Variant): Promise<QuorateTarget> {
    return (await this.cluster(options)).target;
  }

  /** `settings` apply to the target's sessions. `options` apply if this call starts the server. */
  async postgres(settings = '', options: Partial<PostgresOptions> = {}): Promise<Target> {
    const { standbys = 2 } = options;
    const name = standbys === 2 ? 'postgres' : 'postgres alone';
    const port =
      this.#peerPort('PostgreSQL', 'postgres-port') + (standbys === 2 ? 0 : POSTGRES_PORT_STEP);
    const start = async () => this.keep(await startPostgres({ ...options, port, standbys }));
    return (await this.once(name, start)).target(name, settings);
  }

  etcd(): Promise<Etcd> {
    const port = this.#peerPort('etcd', 'etcd-port');
    return this.once('etcd', async () => this.keep(await startEtcd(port)));
  }

  /** Throws if Quorate runs with added latency, because a comparison with the peer would then be unfair. */
  #peerPort(peer: string, flag: 'postgres-port' | 'etcd-port'): number {
    if (latencyOf(this.#flags) === undefined) return must(this.#flags[flag]);
    throw cannotDelay(peer, 'select targets that compare Quorate with itself, or use --baseline');
  }

  /** Opens one session on each node. */
  async sessions(target: Target): Promise<Session[]> {
    const sessions = await Promise.all(target.endpoints.map((_, i) => target.connect(i)));
    for (const session of sessions) this.#cleanUps.push(() => session.close());
    return sessions;
  }

  /** Loads the data unless the target already has it, and returns the target. */
  async load(target: Target, data: Data): Promise<Target> {
    const what = `${data.name} on ${target.name}`;
    await this.once(what, async () => {
      await withSession(target, (session) => data.load(session, target));
      const check = data.check?.bind(data);
      if (check === undefined) return;
      this.#checks.push(async () =>
        (await withSession(target, check)).map((each) => `${what}: ${each}`),
      );
    });
    return target;
  }

  /** Measures one window of a workload whose data is loaded once, and checked by `check`. */
  async measure(target: Target, workload: Workload, options: MeasureOptions): Promise<Measurement> {
    await this.load(target, workload);
    return measure(target, workload, { ...options, isLoading: false, isChecking: false });
  }

  /** Checks all loaded data, including that of the variants, and returns the violations. */
  async check(): Promise<string[]> {
    const failed = (error: unknown): string[] => [`a data check could not run: ${String(error)}`];
    const violations: string[] = [];
    for (const check of this.#checks) violations.push(...(await check().catch(failed)));
    return violations;
  }

  /** Stops everything, in reverse order. Further use starts new servers. */
  async stop(): Promise<void> {
    this.#made.clear();
    this.#checks.length = 0;
    // A failed step must not leave the other servers running, because they would keep this process alive.
    const errors: unknown[] = [];
    for (const cleanUp of this.#cleanUps.splice(0).reverse()) {
      try {
        await cleanUp();
      } catch (error) {
        errors.push(error);
      }
    }
    if (errors.length > 0) throw errors[0];
  }
}
