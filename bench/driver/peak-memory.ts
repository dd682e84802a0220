/** Samples the resident memory of a cluster's nodes, and writes the large transactions that put it to the test. */
import { randomBytes } from 'node:crypto';
import { QuorateError } from '../../base/errors.ts';
import type { Sample } from '../targets/benchmark-target.ts';
import type { Session } from '../workload.ts';
import { copyRows, numbered } from '../workloads/support.ts';
import type { QuorateTarget } from './cluster.ts';
import { anonymousBytesOf } from './observe.ts';

export const MIB = 1 << 20;
const SAMPLE_MS = 50;
const BLOB_BYTES = 1024;
export const BLOBS_PER_MIB = MIB / BLOB_BYTES;
export const CREATE_BLOBS = 'CREATE TABLE blobs (id int PRIMARY KEY, body text)';

/** Runs the work, which returns its violations. The sample is the highest memory use of any node meanwhile, in MiB. */
export async function peakMemory(
  { nodes }: QuorateTarget,
  work: () => Promise<readonly string[]>,
): Promise<Sample> {
  let mibs: readonly number[] = [];
  const sampler = setInterval(() => {
    mibs = nodes.map(({ pid = 0 }, i) =>
      Math.max(mibs[i] ?? 0, (anonymousBytesOf(pid) ?? Infinity) / MIB),
    );
  }, SAMPLE_MS);
  const violations = await work().finally(() => clearInterval(sampler));
  if (mibs.includes(Infinity)) throw new QuorateError('bench', 'a node has exited');
  const details = Object.fromEntries(mibs.map((mib, i) => [`node ${i + 1}, MiB`, mib]));
  return { value: Math.max(...mibs), violations, details };
}

/** Writes `mib` MiB in one transaction. The text is random, so that compression cannot hide its size. */
export function copyBlobs(session: Session, fromMib: number, mib: number): Promise<unknown> {
  const row = (id: number) => `${id}\t${randomBytes((BLOB_BYTES * 3) / 4).toString('base64')}`;
  return copyRows(session, 'blobs', numbered(fromMib * BLOBS_PER_MIB, mib * BLOBS_PER_MIB, row));
}
