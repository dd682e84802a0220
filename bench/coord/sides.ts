/** Starts the compared systems, and runs one measurement on one of them. */
import { setTimeout as sleep } from 'node:timers/promises';
import { must } from '../../base/assert.ts';
import { QuorateError } from '../../base/errors.ts';
import type { LocalCluster } from '../driver/cluster.ts';
import { runSql } from '../driver/queries.ts';
import type { CoordBenchFlags } from '../flags/target-flags.ts';
import type { Runner } from '../runner.ts';
import type { CellRun, Sample } from '../targets/benchmark-target.ts';
import { SqlFailure } from '../workload.ts';
import type { Coordinator, OnFailure } from './coordinator.ts';
import type { KeyTable } from './sql-coordinator.ts';
import { SQL_SCHEMA, SqlCoordinator } from './sql-coordinator.ts';
import type { Trial } from './window.ts';
import { Window } from './window.ts';

/** The longest time that a measurement may take beyond its warm-up and its window. */
const OVERTIME_MAX_MS = 60_000;
const LEADER_MAX_MS = 20_000;
const LEADER_POLL_MS = 100;
const TRIES_MAX = 3;

/** One system and one of its interfaces. */
export interface Side<C extends Coordinator = Coordinator> {
  readonly name: string;
  readonly start: (runner: Runner) => Promise<Started<C>>;
}

interface Started<C extends Coordinator> {
  readonly pids: readonly number[];
  readonly connect: (onFailure: OnFailure) => C;
}

export interface Measurement<C extends Coordinator = Coordinator> {
  /** The data whose leader the clients are placed by. */
  readonly data: 'keys' | 'locks';
  readonly run: (trial: Trial<C>) => Promise<Sample>;
}

function quorateOf(runner: Runner, flags: CoordBenchFlags): Promise<LocalCluster> {
  return runner.cluster({ flags: ['--etcd-port', String(flags['quorate-etcd-port'])] });
}

function pidsOf({ target }: LocalCluster): number[] {
  return target.nodes.map(({ pid }) => must(pid));
}

type ClientClass<C> = new (urls: readonly string[], onFailure: OnFailure) => C;

export function etcdSide<C extends Coordinator>(Client: ClientClass<C>): Side<C> {
  const start: Side<C>['start'] = async (runner) => {
    const { urls, pids } = await runner.etcd();
    return { pids, connect: (onFailure) => new Client(urls, onFailure) };
  };
  return { name: 'etcd', start };
}

/** Returns Quorate's etcd port and etcd, both with the given client. */
export function etcdApiSides<C extends Coordinator>(
  flags: CoordBenchFlags,
  Client: ClientClass<C>,
): readonly [quorate: Side<C>, etcd: Side<C>] {
  const quorate: Side<C>['start'] = async (runner) => {
    const cluster = await quorateOf(runner, flags);
    const port = flags['quorate-etcd-port'];
    const urls = cluster.target.nodes.map(({ host }, i) => `http://${host}:${port + i}`);
    return { pids: pidsOf(cluster), connect: (onFailure) => new Client(urls, onFailure) };
  };
  return [{ name: 'Quorate', start: quorate }, etcdSide(Client)];
}

export function sqlSide(flags: CoordBenchFlags, table: KeyTable): Side {
  const start: Side['start'] = async (runner) => {
    const cluster = await quorateOf(runner, flags);
    const { target } = cluster;
    await runner.once('coordination tables', () => runSql(target, ...SQL_SCHEMA));
    return {
      pids: pidsOf(cluster),
      connect: (onFailure) => new SqlCoordinator(target, table, onFailure),
    };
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
  const started = await side.start(runner);
  const maxMs = (warmUpSeconds + seconds) * 1000 + OVERTIME_MAX_MS;
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const sample = await withCoordinator(started, maxMs, async (coordinator) => {
      const leader = await findLeader(coordinator, data);
      const prefix = `bench/${++runner.once('trials', () => ({ count: 0 })).count}`;
      const window = new Window(started.pids, warmUpSeconds, seconds);
      const taken = await run({ coordinator, leader, prefix, window });
      const { violations = [] } = taken;
      const counts = violations.length > 0 || (await coordinator.leaderOf(data)) === leader;
      return counts ? taken : undefined;
    });
    if (sample !== undefined) return sample;
  }
  throw new QuorateError('bench', `the leader changed in each of ${TRIES_MAX} windows`);
}

/** Closing the connections makes every operation that is still running fail, which ends its loop. */
async function withCoordinator<C extends Coordinator, T>(
  { connect }: Started<C>,
  maxMs: number,
  use: (coordinator: C) => Promise<T>,
): Promise<T> {
  let fail: OnFailure;
  const failed = new Promise<never>((_resolve, reject) => (fail = reject));
  const coordinator = connect((error) => fail(error));
  const timer = setTimeout(() => {
    fail(new QuorateError('bench', `the measurement did not finish within ${maxMs / 1000} s`));
  }, maxMs);
  try {
    return await Promise.race([use(coordinator), failed]);
  } finally {
    clearTimeout(timer);
    coordinator.close();
  }
}

/** A new cluster refuses calls for a moment, so errors count only at the deadline. */
async function findLeader(coordinator: Coordinator, data: Measurement['data']): Promise<number> {
  const deadlineMs = performance.now() + LEADER_MAX_MS;
  let problem = 'no member is the leader';
  while (performance.now() < deadlineMs) {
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
