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

  isDone(what: string): boolean {
    return this.#done.has(what);
  }

  async quorate(settings: Settings = 'default'): Promise<Target> {
    return (await this.#cluster(settings)).target;
  }

  async postgres(standbys: 0 | 2, settings: string): Promise<Target> {
    let started = this.#postgres.get(standbys);
    if (started === undefined) {
      const port = this.#ports.postgres + (standbys === 2 ? 0 : PORT_STEP);
      started = startPostgres({ port, standbys });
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
    for (const server of await Promise.allSettled(running)) {
      if (server.status === 'fulfilled') await server.value?.stop();
    }
  }

  #cluster(settings: Settings): Promise<LocalCluster> {
    const known = this.#clusters.get(settings);
    if (known !== undefined) return known;
    const step = settings === 'default' ? 0 : PORT_STEP;
    const { sql, http, peer } = this.#ports;
    const started = startCluster({
      nodes: NODES,
      sqlPort: sql + step,
      httpPort: http + step,
      peerPort: peer + step,
      flags: settings === 'default' ? [] : SWITCHED_OFF,
    });
    this.#clusters.set(settings, started);
    return started;
  }
}
