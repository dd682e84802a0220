/** A cluster with a backup directory and pgbench's tables, which a benchmark may destroy and replace. */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { must } from '../../base/assert.ts';
import type { LocalCluster, QuorateTarget } from '../driver/cluster.ts';
import { clusterIn } from '../driver/cluster.ts';
import { loadPgbench } from '../peers/pgbench.ts';
import { temporaryDirectory } from '../peers/programs.ts';
import type { Resources } from '../targets/resources.ts';
import { run } from './backup-jobs.ts';

/** A killed node stays down for longer than any measurement that needs it down. */
const RESTART_AFTER_SECONDS = 20;

export class BackupCluster {
  readonly #resources: Resources;
  readonly #backups = temporaryDirectory('quorate-bench-backups-');
  #cluster: LocalCluster | undefined;
  #locationCount = 0;

  /** Returns the cluster of the current group, and starts and loads it on first use. */
  static async loaded(resources: Resources, scale: number): Promise<BackupCluster> {
    const cluster = resources.own('backup cluster', () => new BackupCluster(resources));
    await resources.once('pgbench on the backup cluster', async () => {
      await cluster.startEmpty();
      await loadPgbench(must(cluster.target.endpoints[0]), scale);
    });
    return cluster;
  }

  private constructor(resources: Resources) {
    this.#resources = resources;
  }

  /** The nodes, with their current process ids. Node `n` is at index `n - 1`. */
  get target(): QuorateTarget {
    return clusterIn(must(this.#cluster).dir);
  }

  /** Stops the current cluster, deletes its data directories, and starts a new one. */
  async startEmpty(): Promise<void> {
    await this.#cluster?.stop();
    this.#cluster = await this.#resources.startQuorate([
      '--backup-dir',
      this.#backups.dir,
      '--restart-after',
      String(RESTART_AFTER_SECONDS),
    ]);
  }

  kill(nodeIds: readonly number[]): void {
    const { nodes } = this.target;
    for (const id of nodeIds) process.kill(must(nodes[id - 1]?.pid), 'SIGKILL');
  }

  /** Runs `work` with an unused location. Afterward, it ends the location's job and deletes its files. */
  async withLocation<T>(work: (location: string) => Promise<T>): Promise<T> {
    const name = `backup${++this.#locationCount}`;
    try {
      return await work(`file:${name}`);
    } finally {
      // The statement fails if the location has no job, as after a standalone backup.
      await run(this.target, `CANCEL BACKUP 'file:${name}'`).catch(() => undefined);
      fs.rmSync(path.join(this.#backups.dir, name), { recursive: true, force: true });
    }
  }

  async stop(): Promise<void> {
    await this.#cluster?.stop();
    this.#backups.remove();
  }
}
