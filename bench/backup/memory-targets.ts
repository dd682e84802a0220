/**
 * Measures the peak resident memory of the nodes while a continuous backup to MinIO copies one huge transaction, and
 * while MinIO is stopped under many small ones. Each measurement has a new cluster.
 */
import { randomBytes } from 'node:crypto';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../src/base/errors.ts';
import type { BackupBenchFlags } from '../../src/bin/cli/bench-commands.ts';
import { withSession } from '../driver/measure.ts';
import { anonymousBytesOf } from '../driver/observe.ts';
import type { Minio } from '../peers/minio.ts';
import { startMinio, whyNoMinio } from '../peers/minio.ts';
import type { Part, Sample } from '../targets/benchmark-target.ts';
import { joined, limitedTo } from '../targets/benchmark-target.ts';
import type { Resources } from '../targets/resources.ts';
import type { Session } from '../workload.ts';
import { catchUp, run, startContinuous } from './backup-jobs.ts';

const MIB = 1 << 20;
const SAMPLE_MS = 50;
const ROW_BYTES = 1024;
const ROWS_PER_MIB = MIB / ROW_BYTES;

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
      for (let i = 0; i < mib; i++) await copyRows(session, i, 1);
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
        await copyRows(session, 0, mib);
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
    const pids = target.nodes.map(({ pid = 0 }) => pid);
    let peakBytes = 0;
    const sampler = setInterval(() => {
      peakBytes = Math.max(peakBytes, ...pids.map((pid) => anonymousBytesOf(pid) ?? Infinity));
    }, SAMPLE_MS);
    try {
      const location = `s3://${minio.bucket}/memory`;
      await run(target, 'CREATE TABLE blobs (id int PRIMARY KEY, body text)');
      await startContinuous(target, location);
      await withSession(target, (session) => write(session, minio));
      await catchUp(target, location);
      await run(target, `CANCEL BACKUP '${location}'`);
      await run(target, `RESTORE TABLE blobs AS restored FROM '${location}'`);
      const [[count] = []] = await run(target, 'SELECT count(*) FROM restored');
      const isComplete = Number(count) === mib * ROWS_PER_MIB;
      const violations = isComplete ? [] : [`${count} of ${mib * ROWS_PER_MIB} rows were restored`];
      if (peakBytes === Infinity) throw new QuorateError('bench', 'a node has exited');
      return { value: peakBytes / MIB, failed: 0, violations };
    } finally {
      clearInterval(sampler);
      await cluster.stop();
    }
  } finally {
    await minio.stop();
  }
}

/** Writes `mib` MiB in one transaction. The text is random, so that compression cannot hide its size. */
function copyRows(session: Session, fromMib: number, mib: number): Promise<unknown> {
  return session.copyIn('COPY blobs FROM STDIN', rows(fromMib * ROWS_PER_MIB, mib * ROWS_PER_MIB));
}

function* rows(firstId: number, count: number): Iterable<string> {
  for (let id = firstId; id < firstId + count; id++) {
    yield `${id}\t${randomBytes((ROW_BYTES * 3) / 4).toString('base64')}\n`;
  }
}
