/** `npm run bench -- backup` measures backups and restores, and checks them against their benchmark targets. */
import { setTimeout as sleep } from 'node:timers/promises';
import { withSession } from '../driver/measure.ts';
import { BLOBS_PER_MIB, CREATE_BLOBS, MIB, copyBlobs, peakMemory } from '../driver/peak-memory.ts';
import { differences, queryNumber, runSql } from '../driver/queries.ts';
import type { BackupBenchFlags } from '../flags/target-flags.ts';
import type { Minio } from '../peers/minio.ts';
import { startMinio } from '../peers/minio.ts';
import { withRunner } from '../runner.ts';
import type { BenchmarkTarget, Group, Sample } from '../targets/benchmark-target.ts';
import { limitedTo } from '../targets/benchmark-target.ts';
import { runAndReport } from '../targets/run-and-report.ts';
import type { Session } from '../workload.ts';
import { catchUp, startContinuous } from './backup-jobs.ts';
import { failureTargets } from './failure-targets.ts';
import { speedTargets } from './speed-targets.ts';

type Write = (session: Session, minio: Minio) => Promise<unknown>;

export function runBackupCommand(
  flags: BackupBenchFlags,
  args: readonly string[],
): Promise<number> {
  // These parts form one group, so that pgbench's tables are loaded only once.
  const groups = [[...speedTargets(flags), ...failureTargets(flags)], memoryTargets(flags)];
  return runAndReport(groups, flags, ['bench', 'backup', ...args]);
}

/**
 * Measures the peak resident memory of the nodes while a continuous backup to MinIO copies one huge transaction, and
 * while MinIO is stopped under many small ones. Each measurement has a new cluster.
 */
function memoryTargets(flags: BackupBenchFlags): Group {
  const { memory, write: mib, seconds } = flags;
  const target = (name: string, title: string, write: Write): BenchmarkTarget => {
    const measure = () => backUpAndRestore(flags, write);
    return limitedTo(memory, { name, title, unit: 'MiB', needs: ['minio'] }, { measure });
  };
  const atOnce: Write = async (session) => {
    await session.query(`SET txn_max_bytes = ${2 * mib * MIB}`);
    await copyBlobs(session, 0, mib);
  };
  const whileStalled: Write = async (session, { pid }) => {
    process.kill(pid, 'SIGSTOP');
    try {
      for (let i = 0; i < mib; i++) await copyBlobs(session, i, 1);
      await sleep(seconds * 1000);
    } finally {
      process.kill(pid, 'SIGCONT');
    }
  };
  return [
    target('memory-transaction', `peak memory with a transaction of ${mib} MiB`, atOnce),
    target('memory-stall', `peak memory with ${mib} MiB for a stalled store`, whileStalled),
  ];
}

function backUpAndRestore(flags: BackupBenchFlags, write: Write): Promise<Sample> {
  const { memory, write: mib, 's3-port': port } = flags;
  return withRunner(flags, async (runner) => {
    const minio = runner.keep(await startMinio(port));
    const target = await runner.quorate({ flags: [`--memory=${memory}MiB`, ...minio.nodeFlags] });
    const location = `s3://${minio.bucket}/memory`;
    return peakMemory(target, async () => {
      await runSql(target, CREATE_BLOBS);
      await startContinuous(target, location);
      await withSession(target, (session) => write(session, minio));
      await catchUp(target, location);
      await runSql(target, `CANCEL BACKUP '${location}'`);
      await runSql(target, `RESTORE TABLE blobs AS restored FROM '${location}'`);
      const count = await queryNumber(target, 'SELECT count(*) FROM restored');
      return differences('restored rows', count, mib * BLOBS_PER_MIB);
    });
  });
}
