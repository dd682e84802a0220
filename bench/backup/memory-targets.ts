/**
 * Measures the peak resident memory of the nodes while a continuous backup to MinIO copies one huge transaction, and
 * while MinIO is stopped under many small ones. Each measurement has a new cluster.
 */
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import type { BackupBenchFlags } from '../flags/target-flags.ts';
import { withSession } from '../driver/measure.ts';
import { BLOBS_PER_MIB, CREATE_BLOBS, MIB, PeakMemory, copyBlobs } from '../driver/peak-memory.ts';
import type { Minio } from '../peers/minio.ts';
import { startMinio, whyNoMinio } from '../peers/minio.ts';
import type { Part, Sample } from '../targets/benchmark-target.ts';
import { joined, limitedTo } from '../targets/benchmark-target.ts';
import type { Resources } from '../targets/resources.ts';
import type { Session } from '../workload.ts';
import { catchUp, run, startContinuous } from './backup-jobs.ts';

type Write = (session: Session, minio: Minio) => Promise<unknown>;

export function memoryTargets(flags: BackupBenchFlags): Part {
  const { memory, write: mib, seconds } = flags;
  const target = (name: string, title: string, write: Write): Part =>
    limitedTo(
      memory,
      { name, title, unit: 'MiB', missing: whyNoMinio },
      { measure: (resources) => peakMemory(resources, flags, write) },
    );
  const whileStalled: Write = async (session, { pid }) => {
    process.kill(pid, 'SIGSTOP');
    try {
      for (let i = 0; i < mib; i++) await copyBlobs(session, i, 1);
      await sleep(seconds * 1000);
    } finally {
      process.kill(pid, 'SIGCONT');
    }
  };
  return joined(
    target(
      'memory-transaction',
      `peak memory with a transaction of ${mib} MiB`,
      async (session) => {
        await session.query(`SET txn_max_bytes = ${2 * mib * MIB}`);
        await copyBlobs(session, 0, mib);
      },
    ),
    target('memory-stall', `peak memory with ${mib} MiB for a stalled store`, whileStalled),
  );
}

async function peakMemory(
  resources: Resources,
  { memory, write: mib, 's3-port': port }: BackupBenchFlags,
  write: Write,
): Promise<Sample> {
  const minio = await startMinio(port);
  try {
    const cluster = await resources.startQuorate(['--memory', `${memory}MiB`, ...minio.nodeFlags]);
    const { target } = cluster;
    const peaks = new PeakMemory(target);
    try {
      const location = `s3://${minio.bucket}/memory`;
      await run(target, CREATE_BLOBS);
      await startContinuous(target, location);
      await withSession(target, (session) => write(session, minio));
      await catchUp(target, location);
      await run(target, `CANCEL BACKUP '${location}'`);
      await run(target, `RESTORE TABLE blobs AS restored FROM '${location}'`);
      const [[count] = []] = await run(target, 'SELECT count(*) FROM restored');
      const isComplete = Number(count) === mib * BLOBS_PER_MIB;
      const violations = isComplete
        ? []
        : [`${count} of ${mib * BLOBS_PER_MIB} rows were restored`];
      return { value: Math.max(...peaks.mibOfNodes()), failed: 0, violations };
    } finally {
      peaks.stop();
      await cluster.stop();
    }
  } finally {
    await minio.stop();
  }
}
