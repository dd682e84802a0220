/** Runs real client libraries on Quorate and on PostgreSQL with two standbys. */
import { must } from '../../base/assert.ts';
import { withSession } from '../driver/measure.ts';
import type { Endpoint, Target } from '../driver/target.ts';
import { timeMs } from '../driver/wait.ts';
import type { Runner } from '../runner.ts';
import type { BenchmarkTarget, CellRun, Group, Sample } from '../targets/benchmark-target.ts';
import { toolSample } from '../targets/benchmark-target.ts';
import { type SqlSystem, againstPostgres, serverOf } from '../targets/postgres-comparison.ts';
import { type Library, type LibraryClient, urlOf } from './library.ts';
import { DRIZZLE, SEQUELIZE } from './orms.ts';
import { BULLMQ, PG_BOSS, openBullMqCalls } from './queues.ts';

/** A library has one instance for each of Quorate's nodes, and as many on PostgreSQL. */
const INSTANCES = 3;
const LOOPS_PER_INSTANCE = 4;
const CALLS_PER_SECOND = 200;
/** Without this, the leader would move to the only client. */
const FIXED_LEADER = { flags: ['--shortcuts-off', 'gathered-leaders'] };

const needsOf = ({ packages }: Library): string[] => packages.map((name) => `npm:${name}`);

async function serverWith(library: Library, runner: Runner, system: SqlSystem): Promise<Target> {
  return runner.load(await serverOf(runner, system), {
    name: library.name,
    load: (_, { endpoints }) => library.setUp(urlOf(must(endpoints[0]))),
  });
}

function rateTarget(library: Library): BenchmarkTarget {
  const { name, title } = library;
  return againstPostgres(
    { name: `libraries-${name}`, title, unit: 'per second', needs: needsOf(library) },
    async (runner, system, run) => {
      const { endpoints } = await serverWith(library, runner, system);
      const clients: LibraryClient[] = [];
      try {
        for (let i = 0; i < INSTANCES; i++)
          clients.push(await library.open(urlOf(must(endpoints[i % endpoints.length]))));
        return await toolSample(run, (seconds) => runLoops(clients, seconds));
      } finally {
        await Promise.all(clients.map((client) => client.close()));
      }
    },
  );
}

async function runLoops(clients: readonly LibraryClient[], seconds: number) {
  const endMs = performance.now() + seconds * 1000;
  let succeeded = 0;
  const loop = async ({ step }: LibraryClient): Promise<void> => {
    for (await step(); performance.now() < endMs; await step()) succeeded++;
  };
  const loops = clients.flatMap((each) => Array.from({ length: LOOPS_PER_INSTANCE }, () => each));
  await Promise.all(loops.map(loop));
  return { throughput: succeeded / seconds, succeeded, failed: 0 };
}

async function nodeOf(target: Target, role: 'leader' | 'follower'): Promise<Endpoint> {
  const [ranges] = await withSession(target, (session) => session.query('SHOW RANGES'));
  const leader = Number(must(ranges?.rows[0])[3]);
  return must(target.endpoints[role === 'leader' ? leader - 1 : leader % target.endpoints.length]);
}

async function timeCalls(endpoint: Endpoint, { warmUpSeconds, seconds }: CellRun): Promise<Sample> {
  const [warmUps, count] = [
    Math.ceil(warmUpSeconds * CALLS_PER_SECOND),
    seconds * CALLS_PER_SECOND,
  ];
  const { step, close } = await openBullMqCalls(urlOf(endpoint), warmUps + count);
  const call = async (times: number): Promise<void> => {
    for (let i = 0; i < times; i++) await step();
  };
  try {
    await call(warmUps);
    return { value: (1000 * (await timeMs(() => call(count)))) / count };
  } finally {
    await close();
  }
}

function callTarget(role: 'leader' | 'follower', bar: number): BenchmarkTarget {
  const place = role === 'leader' ? 'at the leader' : 'through a follower';
  const heading = { name: `libraries-call-${role}`, title: `BullMQ: the call for a job, ${place}` };
  const target = againstPostgres(
    { ...heading, unit: 'microseconds', limits: { bar }, needs: needsOf(BULLMQ) },
    async (runner, system, run) => {
      const server = await serverWith(BULLMQ, runner, system);
      const endpoint = system === 'quorate' ? await nodeOf(server, role) : server.endpoints[0];
      return timeCalls(must(endpoint), run);
    },
  );
  return { ...target, ours: { ...target.ours, variant: FIXED_LEADER } };
}

export const LIBRARY_GROUPS: readonly Group[] = [
  [callTarget('follower', 3.5), callTarget('leader', 2.5)],
  [BULLMQ, PG_BOSS, SEQUELIZE, DRIZZLE].map(rateTarget),
];
