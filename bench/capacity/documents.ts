/**
 * The table of `npm run bench -- capacity` and its steady workload. The rows are wide, and their checksums are known.
 */
import { randomBytes, randomInt } from 'node:crypto';
import { must } from '../../base/assert.ts';
import { withSession } from '../driver/measure.ts';
import { runBeside } from '../driver/scheduled-latency.ts';
import type { Target } from '../driver/target.ts';
import type { Session } from '../workload.ts';
import { copyRows, numbered } from '../workloads/support.ts';

const BODY_BYTES = 16_000;
/** Rows repeat these bodies, but too far apart for compression to notice. */
const BODIES = 101;
const ROWS_PER_COPY = 500;
const LOADERS = 2;
const ROWS_PER_OWNER = 4;
/** Six clients, spread over the nodes. */
const CLIENTS = { nodes: [0, 1, 2, 3, 4, 5], everyMs: 200 };

const SCHEMA = `
  CREATE TABLE documents (id bigint PRIMARY KEY, owner int NOT NULL, revision int NOT NULL, title text, body text);
  CREATE INDEX ON documents (owner);
  CREATE TABLE bodies (n int PRIMARY KEY, body text)`;
const SUMS = `SELECT count(*), sum(owner), count(*) FILTER (WHERE d.body = b.body), sum(revision)
  FROM documents d LEFT JOIN bodies b ON b.n = d.id % ${BODIES}`;
const UPDATE = { name: 'edit', text: 'UPDATE documents SET revision = revision + 1 WHERE id = $1' };
const READ = { name: 'list', text: 'SELECT id, title FROM documents WHERE owner = $1' };

export class Documents {
  readonly rows: number;
  readonly #target: Target;
  /** Bounds on the sum of the revisions. An update that has failed may have been committed. */
  readonly #updates = { acknowledged: 0, sent: 0 };
  #wrongReads = 0;
  /** A quarter of each body is random, so that it compresses to about a third of its size. */
  readonly #bodies = Array.from({ length: BODIES }, () =>
    randomBytes((BODY_BYTES * 3) / 16)
      .toString('base64')
      .padEnd(BODY_BYTES, '.'),
  );

  constructor(target: Target, bytes: number) {
    this.#target = target;
    this.rows = Math.ceil(bytes / BODY_BYTES);
  }

  /** Owners are scattered, so that the index is not written in key order. */
  #ownerOf(id: number): number {
    return (id * 7919) % Math.ceil(this.rows / ROWS_PER_OWNER);
  }

  /** Returns a remark with the progress over time. */
  async load(): Promise<string> {
    await withSession(this.#target, async (session) => {
      await session.query(SCHEMA);
      const bodies = this.#bodies.map((body, n) => `${n}\t${body}`);
      await copyRows(session, 'bodies', bodies);
    });
    const rowOf = (id: number): string =>
      `${id}\t${this.#ownerOf(id)}\t0\tDocument ${id}\t${this.#bodies[id % BODIES]}`;
    const seconds: string[] = [];
    let [next, loaded, sinceMs] = [0, 0, performance.now()];
    const copy = async (session: Session): Promise<void> => {
      while (next < this.rows) {
        const [from, count] = [next, Math.min(this.rows - next, ROWS_PER_COPY)];
        next += count;
        await copyRows(session, 'documents', numbered(from, count, rowOf));
        loaded += count;
        if (loaded * 5 < (seconds.length + 1) * this.rows) continue;
        seconds.push(((performance.now() - sinceMs) / 1000).toFixed(0));
        sinceMs = performance.now();
      }
    };
    await Promise.all(
      Array.from({ length: LOADERS }, (_, i) => withSession(this.#target, copy, i)),
    );
    return `${this.rows} rows; seconds for each fifth: ${seconds.join(', ')}`;
  }

  /** Updates by key and reads by the secondary index, at a fixed rate and over all rows, until `work` settles. */
  runBeside(work: () => Promise<unknown>): ReturnType<typeof runBeside> {
    return runBeside(work, { ...CLIENTS, target: this.#target }, async (session, client, i) => {
      const id = randomInt(this.rows);
      if ((i + client) % 2 === 0) {
        this.#updates.sent++;
        await session.execute(UPDATE, [String(id)]);
        this.#updates.acknowledged++;
      } else {
        const { rows } = await session.execute(READ, [String(this.#ownerOf(id))]);
        if (!rows.some(([found]) => found === String(id))) this.#wrongReads++;
      }
    });
  }

  /** Reads every row. Throws if a checksum is wrong, an update is lost, or a read has missed its row. */
  async check(session: Session): Promise<void> {
    const least = this.#updates.acknowledged;
    const found = must((await session.query(SUMS))[0]?.rows[0]).map(Number);
    let owners = 0;
    for (let id = 0; id < this.rows; id++) owners += this.#ownerOf(id);
    const [expected, revisions] = [[this.rows, owners, this.rows], must(found[3])];
    if (expected.some((sum, i) => sum !== found[i]))
      throw new Error(`the sums are ${found.join(', ')}; expected ${expected.join(', ')}`);
    if (revisions < least || revisions > this.#updates.sent)
      throw new Error(`found ${revisions} updates; expected ${least} to ${this.#updates.sent}`);
    if (this.#wrongReads > 0) throw new Error(`${this.#wrongReads} reads missed their row`);
  }
}
