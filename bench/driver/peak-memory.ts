/** Samples the resident memory of a cluster's nodes, and writes the large transactions that put it to the test. */
import { randomBytes } from 'node:crypto';
import { QuorateError } from '../../base/errors.ts';
import type { Session } from '../workload.ts';
import type { QuorateTarget } from './cluster.ts';
import { anonymousBytesOf } from './observe.ts';

export const MIB = 1 << 20;
const SAMPLE_MS = 50;
const BLOB_BYTES = 1024;
export const BLOBS_PER_MIB = MIB / BLOB_BYTES;
export const CREATE_BLOBS = 'CREATE TABLE blobs (id int PRIMARY KEY, body text)';

export class PeakMemory {
  readonly #timer: NodeJS.Timeout;
  /** One entry per node, which is infinite if the node has exited. */
  #bytes: readonly number[] = [];

  constructor({ nodes }: QuorateTarget) {
    this.#timer = setInterval(() => {
      this.#bytes = nodes.map(({ pid = 0 }, i) =>
        Math.max(this.#bytes[i] ?? 0, anonymousBytesOf(pid) ?? Infinity),
      );
    }, SAMPLE_MS);
  }

  mibOfNodes(): number[] {
    if (this.#bytes.includes(Infinity)) throw new QuorateError('bench', 'a node has exited');
    return this.#bytes.map((bytes) => bytes / MIB);
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}

/** Writes `mib` MiB in one transaction. The text is random, so that compression cannot hide its size. */
export function copyBlobs(session: Session, fromMib: number, mib: number): Promise<unknown> {
  return session.copyIn(
    'COPY blobs FROM STDIN',
    rows(fromMib * BLOBS_PER_MIB, mib * BLOBS_PER_MIB),
  );
}

function* rows(firstId: number, count: number): Iterable<string> {
  for (let id = firstId; id < firstId + count; id++) {
    yield `${id}\t${randomBytes((BLOB_BYTES * 3) / 4).toString('base64')}\n`;
  }
}
