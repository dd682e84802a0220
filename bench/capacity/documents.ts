/** The table of `quorate bench capacity`: wide rows with one secondary index, and checksums that are known in advance. */
import { randomBytes } from 'node:crypto';
import { must } from '../../base/assert.ts';
import { withSession } from '../driver/measure.ts';
import type { Target } from '../driver/target.ts';
import type { Session } from '../workload.ts';
import { copyRows } from '../workloads/support.ts';

const BODY_BYTES = 16_000;
/** Rows repeat these bodies, but too far apart for compression to notice. */
const BODIES = 101;
const ROWS_PER_COPY = 500;
const LOADERS = 2;
const ROWS_PER_OWNER = 4;

const SCHEMA = `
  CREATE TABLE documents (id bigint PRIMARY KEY, owner int NOT NULL, revision int NOT NULL, title text, body text);
  CREATE INDEX ON documents (owner);
  CREATE TABLE bodies (n int PRIMARY KEY, body text)`;
const SUMS = `SELECT count(*), sum(owner), count(*) FILTER (WHERE d.body = b.body), sum(revision)
  FROM documents d LEFT JOIN bodies b ON b.n = d.id % ${BODIES}`;

export class Documents {
  readonly rows: number;
  /** A quarter of each body is random, so that it compresses to about a third of its size. */
  readonly #bodies = Array.from({ length: BODIES }, () =>
    randomBytes((BODY_BYTES * 3) / 16)
      .toString('base64')
      .padEnd(BODY_BYTES, '.'),
  );

  constructor(bytes: number) {
    this.rows = Math.ceil(bytes / BODY_BYTES);
  }

  /** Owners are scattered, so that the index is not written in key order. */
  ownerOf(id: number): number {
    return (id * 7919) % Math.ceil(this.rows / ROWS_PER_OWNER);
  }

  async load(target: Target, onProgress: (rows: number) => void): Promise<void> {
    await withSession(target, async (session) => {
      await session.query(SCHEMA);
      const bodies = this.#bodies.map((body, n) => `${n}\t${body}`);
      await copyRows(session, 'bodies', bodies);
    });
    let [next, loaded] = [0, 0];
    const copyAll = async (session: Session): Promise<void> => {
      while (next < this.rows) {
        const [from, to] = [next, Math.min(this.rows, next + ROWS_PER_COPY)];
        next = to;
        await session.copyIn('COPY documents FROM STDIN', this.#lines(from, to));
        onProgress((loaded += to - from));
      }
    };
    await Promise.all(Array.from({ length: LOADERS }, (_, i) => withSession(target, copyAll, i)));
  }

  /** Reads every row, and throws if a checksum is wrong. Returns the sum of the revisions. */
  async check(session: Session): Promise<number> {
    const found = must((await session.query(SUMS))[0]?.rows[0]).map(Number);
    let owners = 0;
    for (let id = 0; id < this.rows; id++) owners += this.ownerOf(id);
    const expected = [this.rows, owners, this.rows];
    if (expected.some((sum, i) => sum !== found[i]))
      throw new Error(`the sums are ${found.join(', ')}; expected ${expected.join(', ')}`);
    return must(found[3]);
  }

  *#lines(from: number, to: number): Iterable<string> {
    for (let id = from; id < to; id++)
      yield `${id}\t${this.ownerOf(id)}\t0\tDocument ${id}\t${this.#bodies[id % BODIES]}\n`;
  }
}
