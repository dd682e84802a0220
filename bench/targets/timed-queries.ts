/** Times queries that one client repeats on Quorate and on PostgreSQL, and checks that both return the same rows. */
import { withSession } from '../driver/measure.ts';
import { meanTimeUs } from '../driver/wait.ts';
import type { Data, Runner } from '../runner.ts';
import type { Result } from '../workload.ts';
import type {
  BenchmarkTarget,
  Cell,
  CellRun,
  Heading,
  Limits,
  Sample,
} from './benchmark-target.ts';
import type { SqlSystem } from './postgres-comparison.ts';
import { againstPostgres, serverOf } from './postgres-comparison.ts';

/** Fraction of the measurement window that one query gets per sample. It is small because there are many queries. */
const WINDOW_SHARE = 1 / 30;
/** Warm-up time per query and side. Without it, short queries would mostly measure JIT compilation. */
const WARM_UP_MS = 1000;

export interface TimedQuery {
  /** Within a group, all queries of the same name must return the same rows. */
  readonly name: string;
  /** The statements of a list are sent one at a time. The last one gives the result. */
  readonly sql: string | readonly string[];
  readonly data: Data;
  readonly warmUpMs?: number;
}

export async function timeQuery(
  { name, sql, data, warmUpMs = WARM_UP_MS }: TimedQuery,
  runner: Runner,
  system: SqlSystem,
  { seconds, repetition }: CellRun,
): Promise<Sample> {
  const target = await runner.load(await serverOf(runner, system), {
    name: data.name,
    load: (session, into) => data.load(session, into).then(() => session.query('vacuum analyze')),
  });
  return withSession(target, async (session) => {
    let results: Result[] = [];
    const texts = [sql].flat();
    const query = async (): Promise<void> => {
      for (const text of texts) results = await session.query(text);
    };
    // A short warm-up is used instead of `--warmup`, which would take longer than all measurement windows together.
    if (repetition === 1) await meanTimeUs(warmUpMs, query);
    const value = await meanTimeUs(seconds * 1000 * WINDOW_SHARE, query);
    const answer = JSON.stringify(results.at(-1)?.rows);
    const isSame = answer === runner.once(`the answer to ${name}`, () => answer);
    return { value, violations: isSame ? [] : ["the result differs from the query's first run"] };
  });
}

export function queryTarget(query: TimedQuery & Omit<Heading, 'unit'>): BenchmarkTarget {
  return againstPostgres({ ...query, unit: 'microseconds' }, (...on) => timeQuery(query, ...on));
}

/** Returns a target for each query. A key is the end of the target's name, a colon and the title. */
export function queryTargets(
  common: Pick<TimedQuery, 'data' | 'warmUpMs'> & { prefix: string; limits: Limits },
  queries: Readonly<Record<string, TimedQuery['sql']>>,
): BenchmarkTarget[] {
  return Object.entries(queries).map(([key, sql]) => {
    const [name, title = ''] = key.split(': ');
    return queryTarget({ ...common, name: `${common.prefix}-${name}`, title, sql });
  });
}

/** Returns a cell that runs the query on Quorate. */
export function queryCell(name: string, query: TimedQuery): Cell {
  return { name, measure: (runner, run) => timeQuery(query, runner, 'quorate', run) };
}
