/**
 * `quorate bench no-retry` runs application transactions without retry loops on Quorate and on PostgreSQL, and prints a
 * table for each pattern. The exit code is 1 if an invariant is violated on Quorate. A missed target is not an error.
 */
import process from 'node:process';
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import type { NoRetryFlags } from '../flags/workload-flags.ts';
import { MECHANISMS } from '../../base/contention/mechanisms.ts';
import { chosen } from '../chosen.ts';
import { DEFAULT_NODE_COUNT, portsOf, startCluster } from '../driver/cluster.ts';
import type { Database, Sql } from '../driver/database.ts';
import { databaseOf } from '../driver/database.ts';
import { cannotDelay, latencyOf } from '../driver/latency.ts';
import type { Target } from '../driver/target.ts';
import { SERIALIZABLE, startPostgres, whyNoPostgres } from '../peers/postgres.ts';
import type { IsolationLevel, Pattern } from './pattern.ts';
import { PatternRun } from './pattern.ts';
import { PATTERNS } from './all-patterns.ts';
import { MECHANISM_PATTERNS } from './mechanism-patterns.ts';
import { simulate } from '../layouts/simulated-cluster.ts';
import type { Phase } from './report.ts';
import { formatPattern } from './report.ts';
import { splitTables } from './split-tables.ts';
import type { ClusterFinder } from '../driver/cluster.ts';
import { didYouMean } from '../../base/similar-words.ts';
import { MODE_VALUES } from '../../sql/catalog/tables/concurrency-mode.ts';

const CLIENTS_MAX = 250;

export async function runNoRetryCommand(flags: NoRetryFlags, findCluster: ClusterFinder): Promise<number> {
  const patterns = flags.only?.split(',').map(patternNamed) ?? PATTERNS;
  const counts = flags.clients?.split(',').map(clientCountOf);
  const { without = 'none', simulate: seed } = flags;
  const mechanisms = MECHANISMS.map((name) => ({ name }));
  const off = without === 'none' ? [] : chosen('--without', without, mechanisms);
  const settings = { contentionOff: off.map(({ name }) => name) };
  if (!MODE_VALUES.includes(flags.mode ?? 'auto'))
    throw new QuorateError('config', `--mode must be one of ${MODE_VALUES.join(', ')}`);
  const isRunning = flags.url !== undefined || flags.data !== undefined;
  if (isRunning && (flags.without !== undefined || seed !== undefined)) {
    throw new QuorateError(
      'config',
      '--without and --simulate need a new cluster: omit --url and --data',
    );
  }
  const latency = latencyOf(flags);
  if (latency !== undefined && (isRunning || seed !== undefined))
    throw cannotDelay('a running or simulated cluster', 'omit --url, --data and --simulate');
  if (latency !== undefined && !flags['quorate-only'])
    throw cannotDelay('PostgreSQL', 'add --quorate-only');
  const servers: { stop(): Promise<void> }[] = [];
  try {
    let withQuorate: (work: (database: Database) => Promise<Phase[]>) => Promise<Phase[]>;
    if (seed !== undefined) withQuorate = (work) => simulate(seed, settings, work);
    else if (isRunning) {
      const target = await findCluster(flags);
      withQuorate = (work) => work(databaseOf(target));
    } else {
      const options = { nodes: DEFAULT_NODE_COUNT, flags: ['--contention-off', without] };
      const cluster = await startCluster({ ...options, ...portsOf(flags), latency });
      servers.push(cluster);
      withQuorate = (work) => work(databaseOf(cluster.target));
    }
    const peers = new Map<IsolationLevel, Target>();
    let whyNot = flags['quorate-only'] ? '--quorate-only was given' : whyNoPostgres();
    if (seed !== undefined) whyNot = '--simulate was given';
    if (whyNot === undefined) {
      const postgres = await startPostgres({ port: flags['postgres-port'], standbys: 2 });
      servers.push(postgres);
      peers.set('read committed', postgres.target('postgres', ''));
      peers.set('serializable', postgres.target('postgres', SERIALIZABLE));
    } else process.stdout.write(`PostgreSQL is not measured: ${whyNot}\n\n`);

    let exitCode = 0;
    for (const pattern of patterns) {
      const clients = counts ?? (pattern.clients === undefined ? [8, 32] : [pattern.clients]);
      const quorate = await withQuorate((database) =>
        measurePattern(database, pattern, clients, flags),
      );
      const postgres = new Map<IsolationLevel, readonly Phase[]>();
      for (const [level, peer] of peers)
        postgres.set(
          level,
          await measurePattern(databaseOf(peer), pattern, clients, {
            ...flags,
            split: false,
            mode: undefined,
          }),
        );
      const judged = flags.mode === 'serial' ? { ...pattern, failureTarget: 0 } : pattern;
      process.stdout.write(`${formatPattern({ pattern: judged, quorate, postgres })}\n`);
      if (quorate.some(({ isInvariantTrue }) => !isInvariantTrue)) exitCode = 1;
    }
    return exitCode;
  } finally {
    for (const server of servers) await server.stop();
  }
}

function patternNamed(name: string): Pattern {
  const all = [...PATTERNS, ...MECHANISM_PATTERNS];
  const pattern = all.find((each) => each.name === name);
  if (pattern !== undefined) return pattern;
  const names = all.map((each) => each.name);
  throw new QuorateError(
    'config',
    `unknown pattern "${name}"${didYouMean(name, names)}; the patterns are ${names.join(', ')}`,
  );
}

function clientCountOf(text: string): number {
  const count = Number(text);
  if (Number.isInteger(count) && count >= 1 && count <= CLIENTS_MAX) return count;
  throw new QuorateError(
    'config',
    `--clients takes numbers from 1 to ${CLIENTS_MAX}, not "${text}"`,
  );
}

/** Measures a cold phase with the first client count, and then a warm phase on the same tables with each count. */
async function measurePattern(
  database: Database,
  pattern: Pattern,
  counts: readonly number[],
  flags: NoRetryFlags,
): Promise<Phase[]> {
  const connections = [await database.connect(0, 1)];
  try {
    const admin = must(connections[0]).sql;
    const run = new PatternRun(pattern, admin);
    await run.load(flags.mode);
    if (flags.split) await splitTables(database, admin);
    const phases: Phase[] = [];
    for (const clients of [...counts.slice(0, 1), ...counts]) {
      const isCold = phases.length === 0;
      for (let i = 0; i < clients; i++) connections.push(await database.connect(i, clients));
      const startMs = database.nowMs();
      const elapsed = (): number => (database.nowMs() - startMs) / 1000;
      const outcome = await run.run(
        connections.slice(1).map(({ sql }) => withPause(sql, database, flags.pause)),
        isCold ? flags['cold-operations'] : flags.operations,
        () => elapsed() > flags.seconds,
      );
      const seconds = elapsed();
      const isInvariantTrue = await run.isInvariantTrue();
      phases.push({ ...outcome, isCold, clients, seconds, isInvariantTrue });
      for (const connection of connections.splice(1)) connection.close();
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
