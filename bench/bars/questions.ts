/** Statements that one client sends again and again, to Quorate and to PostgreSQL: both have to answer the same. */
import type { Session } from '../workload.ts';
import type { Cell, Group } from './bar.ts';
import type { Compared, Side } from './beside-postgres.ts';
import { SIDES, barOf, cellName, targetOf } from './beside-postgres.ts';

/** A sample is a question asked again and again for this part of the window: there are many questions. */
const WINDOW_SHARE = 1 / 30;
/** Of each question on each side: until then the compiler is what short ones measure. */
const WARM_UP_MS = 1000;

export interface Question extends Compared {
  readonly sql: string;
  readonly data: Data;
}

export interface Data {
  readonly name: string;
  readonly load: (session: Session) => Promise<void>;
}

/** What each cell was answered last. */
export const answers = new Map<string, string>();

/** Asks again and again, once at least. */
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

export function cellOf({ name, sql, data }: Omit<Question, 'title' | 'limits'>, side: Side): Cell {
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
        // Instead of `--warmup`, which would take longer than all windows together.
        if (repetition === 1) await timeOf(session, sql, WARM_UP_MS);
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
  questions: readonly Question[],
  { means = [], bars }: Pick<Group, 'means' | 'bars'>,
): Group {
  return {
    cells: questions.flatMap((question) => SIDES.map((side) => cellOf(question, side))),
    means,
    bars: [...bars, ...questions.map(barOf)],
    check: () => {
      const differ = questions.filter(({ name }) => {
        const [ours, theirs] = SIDES.map((side) => answers.get(cellName(name, side)));
        return ours !== undefined && theirs !== undefined && ours !== theirs;
      });
      return Promise.resolve(differ.map(({ name }) => `${name} is not what PostgreSQL answers`));
    },
  };
}
