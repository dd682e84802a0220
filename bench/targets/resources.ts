/**
 * Manages the servers that benchmark targets are measured on. A server starts on first use and stops when its group is
 * finished. While one side is measured, the other is idle and uses a few percent of a core.
 */
import type { ClusterOptions, LocalCluster } from '../driver/cluster.ts';
import { startCluster } from '../driver/cluster.ts';
import { cannotDelay } from '../driver/latency.ts';
import type { Target } from '../driver/target.ts';
import type { Etcd } from '../peers/etcd.ts';
import { startEtcd } from '../peers/etcd.ts';
import type { Postgres } from '../peers/postgres.ts';
import { startPostgres } from '../peers/postgres.ts';

/** Base ports. Each cluster or server also uses a few ports after its base. */
export interface Ports {
  readonly sql: number;
  readonly http: number;
  readonly peer: number;
  readonly postgres: number;
  readonly etcd: number;
}

/** How a Quorate cluster differs from the default: three nodes of this build, with default settings. */
export type Variant = Partial<
  Pick<ClusterOptions, 'nodes' | 'flags' | 'node' | 'program' | 'latency'>
>;

interface Stoppable {
  stop(): Promise<void>;
}

export const NODES = 3;
/** Offset between the ports of the first and second PostgreSQL server. */
const PORT_STEP = 10;
/** Offset between the ports of Quorate's variants. It clears all default ports. */
const VARIANT_PORT_STEP = 200;

export class Resources {
  readonly #ports: Ports;
  readonly #variant: Variant;
  readonly #variants = new Map<string, Resources>();
  #quorate: Promise<LocalCluster> | undefined;
  #lastStarted: LocalCluster | undefined;
  /** PostgreSQL servers, keyed by their number of standbys. */
  readonly #postgres = new Map<0 | 2, Promise<Postgres>>();
  #etcd: Promise<Etcd> | undefined;
  readonly #owned = new Map<string, Partial<Stoppable>>();
  readonly #done = new Set<string>();

  constructor(ports: Ports, variant: Variant = {}) {
    this.#ports = ports;
    this.#variant = variant;
  }

  /** Returns the resources of a variant, which has its own cluster and its own setup steps. */
  of(variant: Variant | undefined): Resources {
    if (variant === undefined) return this;
    const key = JSON.stringify(variant);
    const step = (this.#variants.size + 1) * VARIANT_PORT_STEP;
    const { sql, http, peer } = this.#ports;
    const ports = { ...this.#ports, sql: sql + step, http: http + step, peer: peer + step };
    const resources =
      this.#variants.get(key) ??
      new Resources(ports, { ...variant, latency: this.#variant.latency });
    this.#variants.set(key, resources);
    return resources;
  }

  /** Runs a setup step, such as loading data, unless the step named `what` has already run. */
  async once(what: string, run: () => Promise<void>): Promise<void> {
    if (this.#done.has(what)) return;
    await run();
    this.#done.add(what);
  }

  /** Returns the server or state named `what`, which `make` creates on first use. It is stopped with the others. */
  own<T extends object>(what: string, make: () => T): T {
    if (!this.#owned.has(what)) this.#owned.set(what, make());
    return this.#owned.get(what) as T;
  }

  /** Starts a cluster that the caller must stop. It has the ports of the default cluster. */
  async startQuorate(flags: readonly string[]): Promise<LocalCluster> {
    const { sql: sqlPort, http: httpPort, peer: peerPort } = this.#ports;
    const options = { nodes: NODES, sqlPort, httpPort, peerPort, flags, ...this.#variant };
    return (this.#lastStarted = await startCluster(options));
  }

  async restartQuorate(): Promise<void> {
    await this.#lastStarted?.restart();
  }

  isDone(what: string): boolean {
    return this.#done.has(what);
  }

  async quorate(): Promise<Target> {
    return (await (this.#quorate ??= this.startQuorate([]))).target;
  }

  /** Throws if Quorate runs with added latency, because a comparison with `what` would then be unfair. */
  requireNoLatency(what: string): void {
    if (this.#variant.latency === undefined) return;
    throw cannotDelay(what, 'select targets that compare Quorate with itself, or use --baseline');
  }

  /** `settings` apply to the target's sessions. `configuration` applies to the server, if this call starts it. */
  async postgres(standbys: 0 | 2, settings: string, configuration = ''): Promise<Target> {
    this.requireNoLatency('PostgreSQL');
    let started = this.#postgres.get(standbys);
    if (started === undefined) {
      const port = this.#ports.postgres + (standbys === 2 ? 0 : PORT_STEP);
      started = startPostgres({ port, standbys, configuration });
      this.#postgres.set(standbys, started);
    }
    return (await started).target('postgres', settings);
  }

  etcd(): Promise<Etcd> {
    this.requireNoLatency('etcd');
    return (this.#etcd ??= startEtcd(this.#ports.etcd));
  }

  /** Stops all servers, skipping those that failed to start. */
  async stop(): Promise<void> {
    const none = Promise.resolve(undefined);
    const running = [this.#quorate ?? none, ...this.#postgres.values(), this.#etcd ?? none];
    this.#quorate = this.#lastStarted = undefined;
    this.#postgres.clear();
    this.#etcd = undefined;
    this.#done.clear();
    const owned = [...this.#owned.values(), ...this.#variants.values()];
    this.#owned.clear();
    this.#variants.clear();
    for (const server of owned) await server.stop?.();
    for (const server of await Promise.allSettled(running)) {
      if (server.status === 'fulfilled') await server.value?.stop();
    }
  }
}
