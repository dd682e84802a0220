/**
 * Manages the servers that benchmark targets are measured on. A server starts on first use and stops when its group is
 * finished. While one side is measured, the other is idle and uses a few percent of a core.
 */
import type { LocalCluster } from '../driver/cluster.ts';
import { startCluster } from '../driver/cluster.ts';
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

/** Selects a Quorate cluster: the default configuration, or one with Raft batching and pipelining turned off. */
export type Settings = 'default' | 'switched off';

interface Stoppable {
  stop(): Promise<void>;
}

export const NODES = 3;
const SWITCHED_OFF = ['--raft-batch', 'off', '--raft-pipeline', 'off'];
/** Offset between the ports of the first and second cluster or server of one kind. */
const PORT_STEP = 10;

export class Resources {
  readonly #ports: Ports;
  readonly #clusters = new Map<Settings, Promise<LocalCluster>>();
  /** PostgreSQL servers, keyed by their number of standbys. */
  readonly #postgres = new Map<0 | 2, Promise<Postgres>>();
  #etcd: Promise<Etcd> | undefined;
  readonly #owned = new Map<string, Stoppable>();
  readonly #done = new Set<string>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Runs a setup step, such as loading data, unless the step named `what` has already run. */
  async once(what: string, run: () => Promise<void>): Promise<void> {
    if (this.#done.has(what)) return;
    await run();
    this.#done.add(what);
  }

  /** Returns the server named `what`, which `make` creates on first use. It is stopped with the others. */
  own<T extends Stoppable>(what: string, make: () => T): T {
    if (!this.#owned.has(what)) this.#owned.set(what, make());
    return this.#owned.get(what) as T;
  }

  /** Starts a cluster that the caller must stop. With a `portStep` of 0, it has the ports of the default cluster. */
  startQuorate(flags: readonly string[], portStep = 0): Promise<LocalCluster> {
    const { sql, http, peer } = this.#ports;
    return startCluster({
      nodes: NODES,
      sqlPort: sql + portStep,
      httpPort: http + portStep,
      peerPort: peer + portStep,
      flags,
    });
  }

  isDone(what: string): boolean {
    return this.#done.has(what);
  }

  async quorate(settings: Settings = 'default'): Promise<Target> {
    return (await this.#cluster(settings)).target;
  }

  /** `settings` apply to the target's sessions. `configuration` applies to the server, if this call starts it. */
  async postgres(standbys: 0 | 2, settings: string, configuration = ''): Promise<Target> {
    let started = this.#postgres.get(standbys);
    if (started === undefined) {
      const port = this.#ports.postgres + (standbys === 2 ? 0 : PORT_STEP);
      started = startPostgres({ port, standbys, configuration });
      this.#postgres.set(standbys, started);
    }
    return (await started).target('postgres', settings);
  }

  async etcd(): Promise<Target> {
    this.#etcd ??= startEtcd(this.#ports.etcd);
    return (await this.#etcd).target;
  }

  /** Stops all servers, skipping those that failed to start. */
  async stop(): Promise<void> {
    const none = Promise.resolve(undefined);
    const running = [...this.#clusters.values(), ...this.#postgres.values(), this.#etcd ?? none];
    this.#clusters.clear();
    this.#postgres.clear();
    this.#etcd = undefined;
    this.#done.clear();
    const owned = [...this.#owned.values()];
    this.#owned.clear();
    for (const server of owned) await server.stop();
    for (const server of await Promise.allSettled(running)) {
      if (server.status === 'fulfilled') await server.value?.stop();
    }
  }

  #cluster(settings: Settings): Promise<LocalCluster> {
    const known = this.#clusters.get(settings);
    if (known !== undefined) return known;
    const started =
      settings === 'default' ? this.startQuorate([]) : this.startQuorate(SWITCHED_OFF, PORT_STEP);
    this.#clusters.set(settings, started);
    return started;
  }
}
