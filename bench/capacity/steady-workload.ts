/** Updates by key and reads by the secondary index, at a fixed rate and over all rows. */
import { randomInt } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { scheduledLatencies } from '../driver/scheduled-latency.ts';
import type { DriverSession, Target } from '../driver/target.ts';
import { SqlFailure } from '../workload.ts';
import type { Documents } from './documents.ts';

const CLIENTS = 6;
const EVERY_MS = 200;
const UPDATE = { name: 'edit', text: 'UPDATE documents SET revision = revision + 1 WHERE id = $1' };
const READ = { name: 'list', text: 'SELECT id, title FROM documents WHERE owner = $1' };

export class SteadyWorkload {
  /** Bounds on the sum of the revisions. An update that has failed may have been committed. */
  readonly updates = { acknowledged: 0, sent: 0 };
  /** The number of reads that have missed their row. */
  wrongReads = 0;
  readonly #target: Target;
  readonly #documents: Documents;

  constructor(target: Target, documents: Documents) {
    this.#target = target;
    this.#documents = documents;
  }

  /** Runs until `work` settles. Returns the latencies in microseconds, and the SQLSTATE of each failure. */
  async runBeside(work: Promise<unknown>): Promise<{ times: number[]; failures: string[] }> {
    let endMs = Infinity;
    void Promise.allSettled([work]).then(() => (endMs = performance.now()));
    const failures: string[] = [];
    const clients = Array.from({ length: CLIENTS }, (_, i) =>
      this.#runClient(i, (dueMs) => dueMs > endMs, failures),
    );
    return { times: (await Promise.all(clients)).flat(), failures };
  }

  /** A client that loses its connection continues at the next node. */
  async #runClient(
    firstNode: number,
    isOver: (dueMs: number) => boolean,
    failures: string[],
  ): Promise<number[]> {
    await sleep((firstNode * EVERY_MS) / CLIENTS);
    let node = firstNode;
    let session: DriverSession | undefined;
    const operation = async (i: number): Promise<void> => {
      try {
        if (session?.isClosed !== false) session = await this.#target.connect(node++, CLIENTS);
        const id = randomInt(this.#documents.rows);
        await ((i + firstNode) % 2 === 0 ? this.#update(session, id) : this.#read(session, id));
      } catch (error) {
        if (!(error instanceof SqlFailure)) throw error;
        failures.push(error.sqlState);
      }
    };
    return scheduledLatencies(EVERY_MS, isOver, operation).finally(() => session?.close());
  }

  async #update(session: DriverSession, id: number): Promise<void> {
    this.updates.sent++;
    await session.execute(UPDATE, [String(id)]);
    this.updates.acknowledged++;
  }

  async #read(session: DriverSession, id: number): Promise<void> {
    const { rows } = await session.execute(READ, [String(this.#documents.ownerOf(id))]);
    if (!rows.some(([found]) => found === String(id))) this.wrongReads++;
  }
}
