/** Times queries that one client repeats on Quorate and on PostgreSQL, and checks that both return the same rows. */
import type { Session } from '../workload.ts';
import type { Cell, Group } from './benchmark-target.ts';
import type { ComparedTask, Side } from './postgres-comparison.ts';
import { SIDES, benchmarkTargetOf, cellName, targetOf } from './postgres-comparison.ts';

/** Fraction of the measurement window that one query gets per sample. It is small because there are many queries. */
const WINDOW_SHARE = 1 / 30;
/** Warm-up time per query and side. Without it, short queries would mostly measure JIT compilation. */
const WARM_UP_MS = 1000;

export interface TimedQuery extends ComparedTask {
  readonly sql: string;
  readonly data: Data;
  readonly warmUpMs?: number;
}

export interface Data {
  readonly name: string;
  readonly load: (session: Session) => Promise<void>;
}

/** The latest query result of each cell, by cell name. */
export const answers = new Map<string, string>();

/** Repeats a query for `windowMs`, at least once, and returns its mean time and its result. */
async function timeOf(
  session: Session,
  sql: string,
  windowMs: number,
): Promise<{ readonly micros: number; readonly answer: string }> {
  const start = performance.now();
  for (let count = 1; ; count++) {
    const results = await session.query(sql);
    const tookMs = performance.now() - start;
    if (tookMs < windowMs) continue;
    return { micros: (tookMs * 1000) / count, answer: JSON.stringify(results.at(-1)?.rows) };
  }
}

export function cellOf(
  { name, sql, data, warmUpMs = WARM_UP_MS }: Omit<TimedQuery, 'title' | 'limits'>,
  side: Side,
): Cell {
  const cell = cellName(name, side);
  return {
    name: cell,
    measure: async (resources, { seconds, repetition }) => {
      const session = await (await targetOf(resources, side)).connect(0, 1);
      try {
        await resources.once(`${data.name} on ${side}`, async () => {
          await data.load(session);
          await session.query('vacuum analyze');
        });
        // A short warm-up is used instead of `--warmup`, which would take longer than all measurement windows together.
        if (repetition === 1) await timeOf(session, sql, warmUpMs);
        const { micros, answer } = await timeOf(session, sql, seconds * 1000 * WINDOW_SHARE);
        answers.set(cell, answer);
        return { value: micros, failed: 0, violations: [] };
      } finally {
        session.close();
      }
    },
  };
}

export function groupOf(
  questions: readonly TimedQuery[],
  { means = [], targets }: Pick<Group, 'means' | 'targets'>,
): Group {
  return {
    cells: questions.flatMap((question) => SIDES.map((side) => cellOf(question, side))),
    means,
    targets: [...targets, ...questions.map(benchmarkTargetOf)],
    check: () => {
      const differ = questions.filter(({ name }) => {
        const [ours, theirs] = SIDES.map((side) => answers.get(cellName(name, side)));
        return ours !== undefined && theirs !== undefined && ours !== theirs;
      });
      return Promise.resolve(
        differ.map(({ name }) => `the result of ${name} differs from PostgreSQL's`),
      );
    },
  };
}
