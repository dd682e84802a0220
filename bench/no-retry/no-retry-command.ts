/**
 * `npm run bench -- no-retry` runs application transactions without retry loops on Quorate and on PostgreSQL, and
 * prints a table for each pattern. The exit code is 1 if an invariant is violated on Quorate. A missed target is not an
 * error.
 */
import { must } from '../../base/assert.ts';
import { MECHANISMS } from '../../base/contention/mechanisms.ts';
import { QuorateError } from '../../base/errors.ts';
import { MODE_VALUES } from '../../sql/catalog/tables/concurrency-mode.ts';
import { chosen, numbersIn } from '../chosen.ts';
import type { ClusterFinder } from '../driver/cluster.ts';
import type { Connection, Database, Sql } from '../driver/database.ts';
import { databaseOf } from '../driver/database.ts';
import { cannotDelay, latencyOf } from '../driver/latency.ts';
import type { NoRetryFlags } from '../flags/workload-flags.ts';
import { simulate } from '../layouts/simulated-cluster.ts';
import { SERIALIZABLE, whyNoPostgres } from '../peers/postgres.ts';
import { withRunner } from '../runner.ts';
import { print } from '../table.ts';
import { BASIC_PATTERNS } from './basic-patterns.ts';
import { BYSTANDER_PATTERNS } from './bystander-patterns.ts';
import { Bystanders } from './bystanders.ts';
import { MECHANISM_PATTERNS } from './mechanism-patterns.ts';
import { ORM_PATTERNS } from './orm-patterns.ts';
import type { IsolationLevel, Outcome, Pattern } from './pattern.ts';
import { PatternRun } from './pattern.ts';
import type { Phase } from './report.ts';
import { formatPattern } from './report.ts';
import { withRetryLoop } from './retry-loop.ts';
import { splitTables } from './split-tables.ts';

export const PATTERNS: readonly Pattern[] = [
  ...BASIC_PATTERNS,
  ...ORM_PATTERNS,
  ...BYSTANDER_PATTERNS,
];
const CLIENTS_MAX = 250;

export async function runNoRetryCommand(
  flags: NoRetryFlags,
  findCluster: ClusterFinder,
): Promise<number> {
  const offered = [...PATTERNS, ...MECHANISM_PATTERNS];
  const patterns = flags.only?.split(',').flatMap((name) => chosen('--only', name, offered));
  const counts =
    flags.clients === undefined ? undefined : numbersIn('--clients', flags.clients, 1, CLIENTS_MAX);
  const { without = 'none', simulate: seed } = flags;
  const mechanisms = MECHANISMS.map((name) => ({ name }));
  const off = without === 'none' ? [] : chosen('--without', without, mechanisms);
  const settings = { contentionOff: off.map(({ name }) => name) };
  if (!MODE_VALUES.includes(flags.mode ?? 'auto'))
    throw new QuorateError('config', `--mode must be one of ${MODE_VALUES.join(', ')}`);
  const isRunning = flags.url !== undefined || flags.data !== undefined;
  if (isRunning && (flags.without !== undefined || seed !== undefined)) {
    const problem = '--without and --simulate need a new cluster: omit --url and --data';
    throw new QuorateError('config', problem);
  }
  const latency = latencyOf(flags);
  if (latency !== undefined && (isRunning || seed !== undefined))
    throw cannotDelay('a running or simulated cluster', 'omit --url, --data and --simulate');
  if (latency !== undefined && !flags['quorate-only'])
    throw cannotDelay('PostgreSQL', 'add --quorate-only');
  const running = isRunning ? await findCluster(flags) : undefined;
  let whyNot = flags['quorate-only'] ? '--quorate-only was given' : whyNoPostgres();
  if (seed !== undefined) whyNot = '--simulate was given';
  if (whyNot !== undefined) print(`PostgreSQL is not measured: ${whyNot}\n`);
  const levels: IsolationLevel[] = whyNot === undefined ? ['read committed', 'serializable'] : [];
  const onPostgres = { ...flags, split: false, mode: undefined };
  return withRunner(flags, async (runner) => {
    const real = async (): Promise<Database> =>
      databaseOf(running ?? (await runner.quorate({ flags: ['--contention-off', without] })));
    let exitCode = 0;
    for (const pattern of patterns ?? PATTERNS) {
      const clients = counts ?? (pattern.clients === undefined ? [8, 32] : [pattern.clients]);
      const work = (database: Database, how = flags) =>
        measurePattern(database, pattern, clients, how);
      const quorate = await (seed === undefined
        ? work(await real())
        : simulate(seed, settings, work));
      const postgres = new Map<IsolationLevel, readonly Phase[]>();
      for (const level of levels) {
        const server = await runner.postgres(level === 'serializable' ? SERIALIZABLE : '');
        postgres.set(level, await work(databaseOf(server), onPostgres));
      }
      const judged =
        flags.mode === 'serial' || flags.retry ? { ...pattern, failureTarget: 0 } : pattern;
      print(formatPattern({ pattern: judged, quorate, postgres }));
      if (quorate.some(({ isInvariantTrue }) => !isInvariantTrue)) exitCode = 1;
    }
    return exitCode;
  });
}

/** Measures a cold phase with the first client count, and then a warm phase on the same tables with each count. */
async function measurePattern(
  database: Database,
  pattern: Pattern,
  counts: readonly number[],
  flags: NoRetryFlags,
): Promise<Phase[]> {
  const connections = [await database.connect(0)];
  try {
    const admin = must(connections[0]).sql;
    const hasBystanders = pattern.bystander !== undefined;
    const pauseMs = hasBystanders ? flags['bystander-pause'] : flags.pause;
    const connectOne = async (client: number): Promise<Connection> => {
      const connection = await database.connect(client);
      return { sql: withPause(connection.sql, database, pauseMs), close: () => connection.close() };
    };
    const connect = async (count: number): Promise<Sql[]> => {
      for (let i = 0; i < count; i++) connections.push(await connectOne(i));
      return connections.slice(-count).map(({ sql }) => sql);
    };
    const run = new PatternRun(flags.retry ? withRetryLoop(pattern, connectOne) : pattern, admin);
    await run.load(flags.mode);
    if (flags.split) await splitTables(database, admin);
    const bystanders = hasBystanders
      ? new Bystanders(run, await connect(flags.bystanders), database)
      : undefined;
    const phases: Phase[] = [];
    for (const clients of [...counts.slice(0, 1), ...counts]) {
      const isCold = phases.length === 0;
      const sessions = await connect(clients);
      const measure = async (): Promise<Outcome & { seconds: number }> => {
        const startMs = database.nowMs();
        const elapsed = (): number => (database.nowMs() - startMs) / 1000;
        const operations = isCold ? flags['cold-operations'] : flags.operations;
        const outcome = await run.run(sessions, operations, () => elapsed() > flags.seconds);
        return { ...outcome, seconds: elapsed() };
      };
      const outcome = await (bystanders?.around(measure) ?? measure());
      phases.push({ ...outcome, isCold, clients, isInvariantTrue: await run.isInvariantTrue() });
      for (const connection of connections.splice(-clients)) connection.close();
    }
    await run.drop();
    return phases;
  } finally {
    for (const connection of connections) connection.close();
  }
}

/** The pause stands for the application's own work. */
function withPause(sql: Sql, database: Database, pauseMs: number): Sql {
  if (pauseMs === 0) return sql;
  return async (text, ...values) => {
    const rows = await sql(text, ...values);
    await database.sleep(pauseMs);
    return rows;
  };
}
