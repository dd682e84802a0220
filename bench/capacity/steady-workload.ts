/** Updates by key and reads by the secondary index, at a fixed rate and over all rows. */
import { randomInt } from 'node:crypto';
import { runBeside } from '../driver/scheduled-latency.ts';
import type { Target } from '../driver/target.ts';
import type { Session } from '../workload.ts';
import type { Documents } from './documents.ts';

/** Six clients, spread over the nodes. */
const NODES = [0, 1, 2, 3, 4, 5];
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
  runBeside(work: () => Promise<unknown>): ReturnType<typeof runBeside> {
    const clients = { target: this.#target, nodes: NODES, everyMs: EVERY_MS };
    return runBeside(work, clients, (session, client, i) => {
      const id = randomInt(this.#documents.rows);
      return (i + client) % 2 === 0 ? this.#update(session, id) : this.#read(session, id);
    });
  }

  async #update(session: Session, id: number): Promise<void> {
    this.updates.sent++;
    await session.execute(UPDATE, [String(id)]);
    this.updates.acknowledged++;
  }

  async #read(session: Session, id: number): Promise<void> {
    const { rows } = await session.execute(READ, [String(this.#documents.ownerOf(id))]);
    if (!rows.some(([found]) => found === String(id))) this.wrongReads++;
  }
}
