/**
 * Compares a full backup with `pg_dump -Fc` and a restore with `pg_restore`, and measures how much of pgbench's
 * throughput a continuous backup costs. The first two run before any load, so both systems hold the same rows.
 */
import path from 'node:path';
import { withSession } from '../driver/measure.ts';
import { endpointOf, inDatabase, runSql } from '../driver/queries.ts';
import { timeMs } from '../driver/wait.ts';
import type { BackupBenchFlags } from '../flags/target-flags.ts';
import { runClient } from '../peers/client-programs.ts';
import { PREPARED, runPgbench } from '../peers/pgbench.ts';
import { NO_SEQSCAN } from '../peers/postgres.ts';
import { temporaryDirectory } from '../peers/programs.ts';
import type { Cell, Group, Sample } from '../targets/benchmark-target.ts';
import { toolSample } from '../targets/benchmark-target.ts';
import { READ_COMMITTED_PEER } from '../targets/postgres-comparison.ts';
import type { BackupTrial } from './backup-jobs.ts';
import {
  checkPgbench,
  jobOf,
  onBackupCluster,
  startContinuous,
  withAccounts,
} from './backup-jobs.ts';

/** In a window of this length, the restorable point must advance, or the backup was not doing its work. */
const SEGMENT_SECONDS_MAX = 20;

/** On PostgreSQL, the location is the file of a dump. */
type Trial = Omit<BackupTrial, 'cluster'>;
type Work = (trial: Trial) => Promise<Sample>;

export function speedTargets(flags: BackupBenchFlags): Group {
  const { scale, clients } = flags;
  const onQuorate = (name: string, phase: number, work: Work): Cell => ({
    name,
    phase,
    measure: onBackupCluster(flags, work),
  });
  const onPostgres = (name: string, phase: number, work: Work, settings = ''): Cell => ({
    name,
    phase,
    measure: async (runner, run) => {
      const target = await withAccounts(runner, await runner.postgres(settings), scale);
      const { dir, remove } = temporaryDirectory('quorate-bench-dump-');
      return work({ ...flags, target, location: path.join(dir, 'dump'), run }).finally(remove);
    },
  });
  const needs = ['pgbench', 'postgres', 'pg_dump', 'pg_restore'];
  const time = { unit: 'milliseconds', limits: { bar: 1, aim: 0.5 }, needs } as const;
  const rate = {
    title: `TPC-B with a continuous backup, c${clients}`,
    ours: onQuorate('TPC-B with a backup', 2, throughputWithBackup),
    unit: 'per second',
  } as const;
  return [
    {
      ...time,
      name: 'full',
      title: `full backup, scale ${scale}`,
      peer: 'pg_dump -Fc',
      ours: onQuorate('BACKUP', 0, fullBackup),
      theirs: onPostgres('pg_dump', 0, pgDump),
    },
    {
      ...time,
      name: 'restore',
      title: `restore, scale ${scale}`,
      peer: 'pg_restore, ANY 1',
      ours: onQuorate('RESTORE', 1, restore),
      theirs: onPostgres('pg_restore', 1, pgRestore),
    },
    {
      ...rate,
      name: 'throughput-cost',
      peer: 'itself without a backup',
      theirs: onQuorate('TPC-B without a backup', 2, throughput),
      limits: { bar: 0.85, aim: 0.95 },
      needs: ['pgbench'],
    },
    {
      ...rate,
      name: 'throughput-postgres',
      peer: READ_COMMITTED_PEER,
      theirs: onPostgres('TPC-B on PostgreSQL', 2, throughput, NO_SEQSCAN),
      needs,
    },
  ];
}

const fullBackup: Work = async ({ target, location }) => ({
  value: await timeMs(() => runSql(target, `BACKUP TO '${location}' WITH (standalone)`)),
});

const pgDump: Work = async ({ target, location }) => ({
  value: await timeMs(() => runClient('pg_dump', endpointOf(target), ['-Fc', '-f', location])),
});

const restore: Work = async (trial) => {
  await fullBackup(trial);
  const sql = `RESTORE DATABASE postgres AS restored FROM '${trial.location}'`;
  return timeRestore(trial, () => runSql(trial.target, sql));
};

const pgRestore: Work = async (trial) => {
  await pgDump(trial);
  await runSql(trial.target, 'CREATE DATABASE restored');
  const into = endpointOf(inDatabase(trial.target, 'restored'));
  return timeRestore(trial, () => runClient('pg_restore', into, [trial.location]));
};

/** Times the work, and then checks and drops the database `restored`. */
async function timeRestore({ target, scale }: Trial, work: () => Promise<unknown>) {
  const value = await timeMs(work);
  const violations = await checkPgbench(inDatabase(target, 'restored'), scale);
  await runSql(target, 'DROP DATABASE restored WITH (FORCE)');
  return { value, violations };
}

const throughput: Work = ({ target, scale, clients, run }) =>
  toolSample(run, (seconds) =>
    runPgbench(target.endpoints, { script: PREPARED, scale, clients, seconds }),
  );

const throughputWithBackup: Work = async (trial) => {
  const { target, location } = trial;
  await startContinuous(target, location);
  const sample = await throughput(trial);
  const { restorableToMs } = await withSession(target, (session) => jobOf(session, location));
  const lagSeconds = Math.round((Date.now() - restorableToMs) / 1000);
  if (lagSeconds <= SEGMENT_SECONDS_MAX) return sample;
  return { ...sample, violations: [`the backup fell ${lagSeconds} s behind pgbench`] };
};
