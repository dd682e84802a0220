/** A cluster with a backup directory and pgbench's tables. */
import fs from 'node:fs';
import path from 'node:path';
import type { LocalCluster } from '../driver/cluster.ts';
import { runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import type { BackupBenchFlags } from '../flags/target-flags.ts';
import { loadPgbench } from '../peers/pgbench.ts';
import type { Runner } from '../runner.ts';
import type { Cell, CellRun, Sample } from '../targets/benchmark-target.ts';

/** A killed node stays down for longer than any measurement that needs it down. */
const RESTART_AFTER_SECONDS = 20;

export function withAccounts(runner: Runner, target: Target, scale: number): Promise<Target> {
  return runner.load(target, { name: 'pgbench', load: () => loadPgbench(target, scale) });
}

export interface BackupTrial extends BackupBenchFlags {
  readonly cluster: LocalCluster;
  readonly target: Target;
  /** An unused location. After the measurement, its job is ended and its files are deleted. */
  readonly location: string;
  readonly run: CellRun;
}

export function onBackupCluster(
  flags: BackupBenchFlags,
  work: (trial: BackupTrial) => Promise<Sample>,
): Cell['measure'] {
  return async (runner, run) => {
    const backups = runner.once('backups', () => ({ dir: runner.directory(), count: 0 }));
    const cluster = await runner.cluster({
      flags: [`--backup-dir=${backups.dir}`, `--restart-after=${RESTART_AFTER_SECONDS}`],
    });
    const target = await withAccounts(runner, cluster.target, flags.scale);
    const name = `backup${++backups.count}`;
    try {
      return await work({ ...flags, cluster, target, location: `file:${name}`, run });
    } finally {
      // The statement fails if the location has no job, as after a standalone backup.
      await runSql(target, `CANCEL BACKUP 'file:${name}'`).catch(() => undefined);
      fs.rmSync(path.join(backups.dir, name), { recursive: true, force: true });
    }
  };
}
