/**
 * `quorate bench no-retry` runs application transactions without retry loops on Quorate and on PostgreSQL, and prints a
 * table for each pattern. The exit code is 1 if an invariant is violated on Quorate. A missed target is not an error.
 */
import { performance } from 'node:perf_hooks';
import process from 'node:process';
import { setTimeout as sleep } from 'node:timers/promises';
import { QuorateError } from '../../base/errors.ts';
import type { NoRetryFlags } from '../../src/bin/cli/bench-commands.ts';
import { DEFAULT_NODE_COUNT, portsOf, startCluster } from '../driver/cluster.ts';
import { withSession } from '../driver/measure.ts';
import type { DriverSession, Target } from '../driver/target.ts';
import { SERIALIZABLE, startPostgres, whyNoPostgres } from '../peers/postgres.ts';
import type { Session, Statement } from '../workload.ts';
import type { IsolationLevel, Pattern, Sql } from './pattern.ts';
import { PatternRun } from './pattern.ts';
import { PATTERNS } from './all-patterns.ts';
import type { Phase } from './report.ts';
import { formatPattern } from './report.ts';
import { runningCluster } from '../driver/running-cluster.ts';
import { didYouMean } from '../../base/similar-words.ts';

const COLD_OPERATIONS = 800;
const CLIENTS_MAX = 250;

export async function runNoRetryCommand(flags: NoRetryFlags): Promise<number> {
  const patterns = flags.only?.split(',').map(patternNamed) ?? PATTERNS;
  const counts = flags.clients?.split(',').map(clientCountOf);
  const servers: { stop(): Promise<void> }[] = [];
  try {
    let target: Target;
    if (flags.url === undefined && flags.data === undefined) {
      const cluster = await startCluster({ nodes: DEFAULT_NODE_COUNT, ...portsOf(flags) });
      servers.push(cluster);
      target = cluster.target;
    } else target = await runningCluster(flags);
    const peers = new Map<IsolationLevel, Target>();
    const whyNot = flags['quorate-only'] ? '--quorate-only was given' : whyNoPostgres();
    if (whyNot === undefined) {
      const postgres = await startPostgres({ port: flags['postgres-port'], standbys: 2 });
      servers.push(postgres);
      peers.set('read committed', postgres.target('postgres', ''));
      peers.set('serializable', postgres.target('postgres', SERIALIZABLE));
    } else process.stdout.write(`PostgreSQL is not measured: ${whyNot}\n\n`);

    let exitCode = 0;
    for (const pattern of patterns) {
      const clients = counts ?? (pattern.clients === undefined ? [8, 32] : [pattern.clients]);
      const quorate = await measurePattern(target, pattern, clients, flags);
      const postgres = new Map<IsolationLevel, readonly Phase[]>();
      for (const [level, peer] of peers)
        postgres.set(level, await measurePattern(peer, pattern, clients, flags));
      process.stdout.write(`${formatPattern({ pattern, quorate, postgres })}\n`);
      if (quorate.some(({ isInvariantTrue }) => !isInvariantTrue)) exitCode = 1;
    }
    return exitCode;
  } finally {
    for (const server of servers) await server.stop();
  }
}

function patternNamed(name: string): Pattern {
  const pattern = PATTERNS.find((each) => each.name === name);
  if (pattern !== undefined) return pattern;
  const names = PATTERNS.map((each) => each.name);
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
function measurePattern(
  target: Target,
  pattern: Pattern,
  counts: readonly number[],
  flags: NoRetryFlags,
): Promise<Phase[]> {
  return withSession(target, async (admin) => {
    const run = new PatternRun(pattern, sqlOf(admin, 0));
    await run.load();
    const phases: Phase[] = [];
    for (const clients of [...counts.slice(0, 1), ...counts]) {
      const isCold = phases.length === 0;
      const sessions: DriverSession[] = [];
      try {
        for (let i = 0; i < clients; i++) sessions.push(await target.connect(i, clients));
        const start = performance.now();
        const elapsed = (): number => (performance.now() - start) / 1000;
        const outcome = await run.run(
          sessions.map((session) => sqlOf(session, flags.pause)),
          isCold ? COLD_OPERATIONS : flags.operations,
          () => elapsed() > flags.seconds,
        );
        const seconds = elapsed();
        phases.push({
          ...outcome,
          isCold,
          clients,
          seconds,
          isInvariantTrue: await run.isInvariantTrue(),
        });
      } finally {
        for (const session of sessions) session.close();
      }
    }
    await run.drop();
    return phases;
  });
}

/** Prepares each statement that has parameters once. The pause stands for the application's own work. */
function sqlOf(session: Session, pauseMs: number): Sql {
  const statements = new Map<string, Statement>();
  return async (text, ...values) => {
    const statement = statements.get(text) ?? { name: `s${statements.size}`, text };
    statements.set(text, statement);
    const fields = values.map((value) => value?.toString() ?? null);
    const result =
      fields.length === 0
        ? (await session.query(text)).at(-1)
        : await session.execute(statement, fields);
    if (pauseMs > 0) await sleep(pauseMs);
    return result?.rows ?? [];
  };
}
