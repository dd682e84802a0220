/** Starts and observes backup jobs, on a cluster with a backup directory and pgbench's tables. */
import fs from 'node:fs';
import path from 'node:path';
import { QuorateError } from '../../base/errors.ts';
import type { LocalCluster } from '../driver/cluster.ts';
import { withSession } from '../driver/measure.ts';
import { failedChecks, runSql } from '../driver/queries.ts';
import type { Target } from '../driver/target.ts';
import { waitFor } from '../driver/wait.ts';
import type { BackupBenchFlags } from '../flags/target-flags.ts';
import { PGBENCH_INVARIANTS, loadPgbench } from '../peers/pgbench.ts';
import type { Runner } from '../runner.ts';
import type { Cell, CellRun, Sample } from '../targets/benchmark-target.ts';
import type { Field, Session } from '../workload.ts';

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

/** Times are in Unix milliseconds, and 0 if the job has none yet. */
type Job = Readonly<Record<'nodeId' | 'restorableToMs' | 'resolvedMs', number>>;

export async function jobOf(session: Session, location: string): Promise<Job> {
  const [jobs] = await session.query('SHOW BACKUP JOBS');
  const row = jobs?.rows.find(([first]) => first === location) ?? [];
  const [, , state, nodeId, restorableTo, resolved, , , error] = row;
  if (state === undefined || state === 'failed')
    throw new QuorateError('bench', `the backup to ${location} failed: ${error ?? 'no job'}`);
  const msOf = (time: Field = null): number => (time === null ? 0 : Date.parse(time));
  return { nodeId: Number(nodeId), restorableToMs: msOf(restorableTo), resolvedMs: msOf(resolved) };
}

/** Waits until the location can be restored to the current time, which takes at least one more segment. */
export function catchUp(target: Target, location: string): Promise<void> {
  const nowMs = Date.now();
  return withSession(target, (session) => {
    const hasSegment = async () => (await jobOf(session, location)).restorableToMs > nowMs;
    return waitFor(`a segment in ${location}`, hasSegment);
  });
}

/** Starts a continuous backup, and waits until it has written its full backup and a segment. */
export async function startContinuous(target: Target, location: string): Promise<void> {
  await runSql(target, `BACKUP TO '${location}' WITH (continuous)`);
  await catchUp(target, location);
}

/** Checks pgbench's restored tables, and returns the violations. */
export function checkPgbench(target: Target, scale: number): Promise<string[]> {
  const isComplete = `select count(*) = ${scale * 100_000} from pgbench_accounts`;
  const checks = { ...PGBENCH_INVARIANTS, 'all accounts exist': isComplete };
  return withSession(target, (session) => failedChecks(session, checks));
}
