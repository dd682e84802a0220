/** Runs the applications' statements on one Quorate node and on one PostgreSQL server, from one client. */
import { must } from '../../base/assert.ts';
import type { Sql } from '../driver/database.ts';
import { REAL_CLOCK } from '../driver/database.ts';
import type { Runner } from '../runner.ts';
import { meanOf, spreadOf } from '../statistics.ts';
import type { SqlSystem } from '../targets/postgres-comparison.ts';
import type { Application } from './application.ts';
import { loadScript } from './application.ts';
import { BILLING } from './billing.ts';
import type { Observed, Query } from './execution.ts';
import { differenceOf, durationOf, observe } from './execution.ts';
import { SHOP } from './shop.ts';

export const APPLICATIONS: readonly Application[] = [SHOP, BILLING];

export interface Timed extends Observed {
  readonly ms: number;
}

export interface Compared extends Readonly<Record<SqlSystem, Timed>> {
  readonly name: string;
  /** Quorate's time divided by PostgreSQL's. */
  readonly ratio: number;
}

/** PostgreSQL does not count the rows that parallel workers read, and JIT compilation only slows these statements. */
const POSTGRES_SETTINGS = '-c jit=off -c max_parallel_workers_per_gather=0';
/** A slow statement is not repeated after this time. */
const STATEMENT_MAX_MS = 1000;

/** Loads the data on first use. A time is the median of `runs` executions. */
export async function compare(
  runner: Runner,
  application: Application,
  rows: number,
  runs: number,
): Promise<Compared[]> {
  const measureOn = async (system: SqlSystem, query: Query): Promise<Timed> => {
    const sql = await runner.once(`${application.name} of ${rows} rows on ${system}`, () =>
      load(runner, system, loadScript(application, rows)),
    );
    const observed = await observe(sql, system, query);
    const times: number[] = [];
    const endMs = REAL_CLOCK.nowMs() + STATEMENT_MAX_MS;
    do times.push(await durationOf(sql, query, REAL_CLOCK));
    while (times.length < runs && REAL_CLOCK.nowMs() < endMs);
    return { ...observed, ms: spreadOf(times).median };
  };
  const compared: Compared[] = [];
  for (const [name, query] of Object.entries(application.statements)) {
    const [postgres, quorate] = [
      await measureOn('postgres', query),
      await measureOn('quorate', query),
    ];
    compared.push({ name, postgres, quorate, ratio: quorate.ms / postgres.ms });
  }
  return compared;
}

/** Returns a session that sends unnamed statements, as most ORMs do. */
async function load(runner: Runner, system: SqlSystem, script: readonly string[]): Promise<Sql> {
  const target = await (system === 'quorate'
    ? runner.quorate({ nodes: 1 })
    : runner.postgres(POSTGRES_SETTINGS, { standbys: 0 }));
  const session = must((await runner.sessions(target))[0]);
  for (const text of script) await session.query(text);
  // PostgreSQL's index-only scans need the visibility map.
  if (system === 'postgres') await session.query('VACUUM');
  return async (text, ...values) => {
    if (values.length === 0) return (await session.query(text)).at(-1)?.rows ?? [];
    const fields = values.map((value) => value?.toString() ?? null);
    return (await session.execute({ name: '', text }, fields)).rows;
  };
}

export function wrongAnswer(name: string, actual: Observed, expected: Observed): string[] {
  const difference = differenceOf(actual.answer, expected.answer);
  return difference === undefined
    ? []
    : [`${name} has another answer than on PostgreSQL: ${difference}`];
}

export function geometricMeanMs(compared: readonly Compared[], system: SqlSystem): number {
  return Math.exp(meanOf(compared.map((each) => Math.log(each[system].ms))));
}

export function worstOf(compared: readonly Compared[]): Compared {
  return compared.reduce((worst, each) => (each.ratio > worst.ratio ? each : worst));
}
