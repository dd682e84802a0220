/** Starts the compared systems, and runs one measurement on one of them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import { runSql } from '../driver/queries.ts';
import type { CoordBenchFlags } from '../flags/target-flags.ts';
import type { Runner } from '../runner.ts';
import type { CellRun, Sample } from '../targets/benchmark-target.ts';
import { SqlFailure } from '../workload.ts';
import type { Coordinator, OnFailure } from './coordinator.ts';
import type { KeyTable } from './sql-coordinator.ts';
import { SQL_SCHEMA, sqlCoordinator } from './sql-coordinator.ts';
import type { Trial } from './window.ts';
import { Window } from './window.ts';

/** The longest time that a measurement may take beyond its warm-up and its window. */
const OVERTIME_MAX_SECONDS = 60;
const LEADER_MAX_MS = 20_000;
const LEADER_POLL_MS = 100;
const TRIES_MAX = 3;

/** One system and one of its interfaces. */
export interface Side<C extends Coordinator = Coordinator> {
  readonly name: string;
  start(runner: Runner): Promise<{ pids: readonly number[]; connect: (onFailure: OnFailure) => C }>;
}

export interface Measurement<C extends Coordinator = Coordinator> {
  /** The data whose leader the clients are placed by. */
  readonly data: 'keys' | 'locks';
  readonly run: (trial: Trial<C>) => Promise<Sample>;
}

async function quorateOf(runner: Runner, { 'quorate-etcd-port': port }: CoordBenchFlags) {
  const target = await runner.quorate({ flags: ['--etcd-port', String(port)] });
  const urls = target.nodes.map(({ host }, i) => `http://${host}:${port + i}`);
  return { target, urls, pids: target.nodes.map(({ pid }) => must(pid)) };
}

export type ClientClass<C> = new (urls: readonly string[], onFailure: OnFailure) => C;

/** Returns a side that speaks etcd's API: Quorate's etcd port if `quorate` is given, and otherwise etcd. */
export function etcdSide<C extends Coordinator>(
  Client: ClientClass<C>,
  quorate?: CoordBenchFlags,
): Side<C> {
  const start: Side<C>['start'] = async (runner) => {
    const { urls, pids } = await (quorate ? quorateOf(runner, quorate) : runner.etcd());
    return { pids, connect: (onFailure) => new Client(urls, onFailure) };
  };
  return { name: quorate ? 'Quorate' : 'etcd', start };
}

export function sqlSide(flags: CoordBenchFlags, table: KeyTable): Side {
  const start: Side['start'] = async (runner) => {
    const { target, pids } = await quorateOf(runner, flags);
    await runner.once('coordination tables', () => runSql(target, ...SQL_SCHEMA));
    return { pids, connect: (onFailure) => sqlCoordinator(target, table, onFailure) };
  };
  return { name: 'Quorate SQL', start };
}

/** Takes one sample. It repeats a window in which the leader changed, because the clients were then misplaced. */
export async function measureOn<C extends Coordinator>(
  side: Side<C>,
  { data, run }: Measurement<C>,
  runner: Runner,
  { warmUpSeconds, seconds }: Pick<CellRun, 'warmUpSeconds' | 'seconds'>,
): Promise<Sample> {
  const { pids, connect } = await side.start(runner);
  const take = async (coordinator: C): Promise<Sample | undefined> => {
    const leader = await findLeader(coordinator, data);
    const prefix = `bench/${++runner.once('trials', () => ({ count: 0 })).count}`;
    const window = new Window(pids, warmUpSeconds, seconds);
    const sample = await run({ coordinator, leader, prefix, window });
    const { violations = [] } = sample;
    return violations.length > 0 || (await coordinator.leaderOf(data)) === leader
      ? sample
      : undefined;
  };
  const maxSeconds = warmUpSeconds + seconds + OVERTIME_MAX_SECONDS;
  const timeout = new QuorateError('bench', `the measurement took more than ${maxSeconds} s`);
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const { promise: failed, reject: fail } = Promise.withResolvers<never>();
    const coordinator = connect(fail);
    const timer = setTimeout(() => fail(timeout), 1000 * maxSeconds);
    const sample = await Promise.race([take(coordinator), failed]).finally(() => {
      clearTimeout(timer);
      // Closing the connections makes every operation that is still running fail, which ends its loop.
      coordinator.close();
    });
    if (sample !== undefined) return sample;
  }
  throw new QuorateError('bench', `the leader changed in each of ${TRIES_MAX} windows`);
}

/** A new cluster refuses calls for a moment, so errors count only at the deadline. */
async function findLeader(coordinator: Coordinator, data: Measurement['data']): Promise<number> {
  let problem = 'no member is the leader';
  for (const endMs = performance.now() + LEADER_MAX_MS; performance.now() < endMs;) {
    try {
      const leader = await coordinator.leaderOf(data);
      if (leader !== undefined) return leader;
    } catch (error) {
      if (!(error instanceof SqlFailure)) throw error;
      problem = error.message;
    }
    await sleep(LEADER_POLL_MS);
  }
  throw new QuorateError('bench', `cannot find the leader: ${problem}`);
}
