/**
 * Compares a full backup with `pg_dump -Fc` and a restore with `pg_restore`, and measures how much of pgbench's
 * throughput a continuous backup costs. The first two run before any load, so both systems hold the same rows.
 */
import path from 'node:path';
import { must } from '../../base/assert.ts';
import type { BackupBenchFlags } from '../flags/target-flags.ts';
import { withSession } from '../driver/measure.ts';
import { connectSession } from '../driver/session.ts';
import type { Endpoint, Target } from '../driver/target.ts';
import { loadPgbench, runPgbench, whyNoPgbench } from '../peers/pgbench.ts';
import { NO_SEQSCAN, whyNoPostgres } from '../peers/postgres.ts';
import { findProgram, runProgram, temporaryDirectory } from '../peers/programs.ts';
import type { BenchmarkTarget, Cell, CellRun, Part, Sample } from '../targets/benchmark-target.ts';
import type { Resources } from '../targets/resources.ts';
import { BackupCluster } from './backup-cluster.ts';
import { TPCB, checkPgbench, jobOf, run, startContinuous } from './backup-jobs.ts';

/** In a window of this length, the restorable point must advance, or the backup was not doing its work. */
const SEGMENT_SECONDS_MAX = 20;

export function speedTargets(flags: BackupBenchFlags): Part {
  const cell = (name: string, phase: number, measure: Measure): Cell => ({
    name,
    phase,
    measure: (resources, cellRun) => measure(resources, flags, cellRun),
  });
  return {
    cells: [
      cell('BACKUP', 0, fullBackup),
      cell('pg_dump', 0, pgDump),
      cell('RESTORE', 1, restore),
      cell('pg_restore', 1, pgRestore),
      cell('TPC-B with a backup', 2, throughputWithBackup),
      cell('TPC-B without a backup', 2, throughputWithoutBackup),
      cell('TPC-B on PostgreSQL', 2, throughputOfPostgres),
    ],
    targets: targetsOf(flags),
  };
}

type Measure = (resources: Resources, flags: BackupBenchFlags, run: CellRun) => Promise<Sample>;

function targetsOf({ scale, clients }: BackupBenchFlags): BenchmarkTarget[] {
  const whyNoPeer = (): string | undefined => whyNoPgbench() ?? whyNoPostgres() ?? whyNoDump();
  const time = { unit: 'milliseconds', limits: { bar: 1, aim: 0.5 }, missing: whyNoPeer } as const;
  const rate = {
    title: `TPC-B with a continuous backup, c${clients}`,
    ours: 'TPC-B with a backup',
    unit: 'per second',
  } as const;
  return [
    {
      ...time,
      name: 'full',
      title: `full backup, scale ${scale}`,
      peer: 'pg_dump -Fc',
      ours: 'BACKUP',
      theirs: 'pg_dump',
    },
    {
      ...time,
      name: 'restore',
      title: `restore, scale ${scale}`,
      peer: 'pg_restore, ANY 1',
      ours: 'RESTORE',
      theirs: 'pg_restore',
    },
    {
      ...rate,
      name: 'throughput-cost',
      peer: 'itself without a backup',
      theirs: 'TPC-B without a backup',
      limits: { bar: 0.85, aim: 0.95 },
      missing: whyNoPgbench,
    },
    {
      ...rate,
      name: 'throughput-postgres',
      peer: 'PostgreSQL ANY 1, read committed',
      theirs: 'TPC-B on PostgreSQL',
      limits: undefined,
      missing: whyNoPeer,
    },
  ];
}

const fullBackup: Measure = async (resources, { scale }) => {
  const cluster = await BackupCluster.loaded(resources, scale);
  return cluster.withLocation((location) =>
    timed(() => run(cluster.target, `BACKUP TO '${location}' WITH (standalone)`)),
  );
};

const restore: Measure = async (resources, { scale }) => {
  const cluster = await BackupCluster.loaded(resources, scale);
  const { target } = cluster;
  return cluster.withLocation(async (location) => {
    await run(target, `BACKUP TO '${location}' WITH (standalone)`);
    const sql = `RESTORE DATABASE postgres AS restored FROM '${location}'`;
    return checkAndDrop(target, scale, await timed(() => run(target, sql)));
  });
};

const pgDump: Measure = async (resources, { scale }) => {
  const endpoint = must((await loadedPostgres(resources, scale)).endpoints[0]);
  return withFile((file) => timed(() => runClient('pg_dump', endpoint, ['-Fc', '-f', file])));
};

const pgRestore: Measure = async (resources, { scale }) => {
  const target = await loadedPostgres(resources, scale);
  const endpoint = must(target.endpoints[0]);
  return withFile(async (file) => {
    await runClient('pg_dump', endpoint, ['-Fc', '-f', file]);
    await run(target, 'CREATE DATABASE restored');
    const into = { ...endpoint, database: 'restored' };
    return checkAndDrop(target, scale, await timed(() => runClient('pg_restore', into, [file])));
  });
};

const throughputWithBackup: Measure = async (resources, flags, cellRun) => {
  const cluster = await BackupCluster.loaded(resources, flags.scale);
  const { target } = cluster;
  return cluster.withLocation(async (location) => {
    await startContinuous(target, location);
    const sample = await throughput(target, flags, cellRun);
    const { restorableToMs } = await withSession(target, (session) => jobOf(session, location));
    const lagSeconds = Math.round((Date.now() - restorableToMs) / 1000);
    if (lagSeconds <= SEGMENT_SECONDS_MAX) return sample;
    return { ...sample, violations: [`the backup fell ${lagSeconds} s behind pgbench`] };
  });
};

const throughputWithoutBackup: Measure = async (resources, flags, cellRun) =>
  throughput((await BackupCluster.loaded(resources, flags.scale)).target, flags, cellRun);

const throughputOfPostgres: Measure = async (resources, flags, cellRun) =>
  throughput(await loadedPostgres(resources, flags.scale, NO_SEQSCAN), flags, cellRun);

async function throughput(
  { endpoints }: Target,
  { scale, clients }: BackupBenchFlags,
  { warmUpSeconds, seconds }: CellRun,
): Promise<Sample> {
  const load = { script: TPCB, scale, clients };
  if (warmUpSeconds > 0) await runPgbench(endpoints, { ...load, seconds: warmUpSeconds });
  const { throughput: value, failed } = await runPgbench(endpoints, { ...load, seconds });
  return { value, failed, violations: [] };
}

async function loadedPostgres(resources: Resources, scale: number, settings = ''): Promise<Target> {
  const target = await resources.postgres(2, settings);
  await resources.once('pgbench on postgres', () => loadPgbench(must(target.endpoints[0]), scale));
  return target;
}

async function timed(work: () => Promise<unknown>): Promise<Sample> {
  const startMs = performance.now();
  await work();
  return { value: performance.now() - startMs, failed: 0, violations: [] };
}

/** Adds the violations in the database `restored` to the sample, and drops that database. */
async function checkAndDrop(target: Target, scale: number, sample: Sample): Promise<Sample> {
  const session = await connectSession({ ...must(target.endpoints[0]), database: 'restored' });
  const violations = await checkPgbench(session, scale).finally(() => session.close());
  await run(target, 'DROP DATABASE restored WITH (FORCE)');
  return { ...sample, violations };
}

function withFile<T>(work: (file: string) => Promise<T>): Promise<T> {
  const { dir, remove } = temporaryDirectory('quorate-bench-dump-');
  return work(path.join(dir, 'dump')).finally(remove);
}

function whyNoDump(): string | undefined {
  const missing = ['pg_dump', 'pg_restore'].find((name) => findProgram(name) === undefined);
  return missing && `${missing} is not installed`;
}

function runClient(
  program: 'pg_dump' | 'pg_restore',
  { host, port, user, database }: Endpoint,
  args: readonly string[],
): Promise<string> {
  const where = ['-h', host, '-p', String(port), '-U', user, '-d', database];
  return runProgram(must(findProgram(program)), [...where, ...args]);
}
