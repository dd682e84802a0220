/**
 * Runs the SQL checker against three real nodes, with PostgreSQL 15 as the oracle. The seed chooses the rounds, but not
 * their timing, so a failure may need several runs to recur.
 */
import { seededRandom } from '../../src/app/sim/world.ts';
import { nodeClock } from '../../base/env/node/node-clock.ts';
import { nodeScheduler } from '../../base/env/node/node-scheduler.ts';
import { tcpDialer } from '../../base/env/node/net/tcp-dialer.ts';
import { ProcessCluster } from '../support/process-cluster.ts';
import { RealPostgres, SUPERUSER } from '../support/real-postgres.ts';
import type { Endpoint } from './connection.ts';
import { errorOf } from './connection.ts';
import { Coverage } from './coverage.ts';
import { drawRounds } from './generator.ts';
import { findLateConflict } from './history.ts';
import { Oracle } from './oracle.ts';
import { FAULT_ERRORS, Player } from './player.ts';
import type { Round } from './script.ts';
import type { Failure } from './shrink.ts';
import { REPETITIONS, SHRINKS_MAX, reportOf, shrink } from './shrink.ts';

export interface ProcessOptions {
  readonly seed: number;
  readonly rounds: number;
  /** Further rounds follow until each of these counters has risen at some node, up to `EXTRA_ROUNDS_MAX`. */
  readonly untilUsed?: readonly string[];
  readonly theme?: string | undefined;
  readonly shrinksMax?: number | undefined;
}

const NODES = 3;
const EXTRA_ROUNDS_MAX = 100;

/** Returns the report of the first failure, or undefined if every round is strictly serializable. */
export async function checkProcesses(
  options: ProcessOptions,
  coverage: Coverage,
): Promise<string | undefined> {
  const postgres = await RealPostgres.start('15', 'host all all 127.0.0.1/32 trust\n');
  const oracle = new Oracle(endpointOf(postgres.port, SUPERUSER, 'postgres'));
  let cluster: ProcessCluster | undefined;
  try {
    cluster = await ProcessCluster.start({ nodes: NODES });
    const report = await checkRounds(cluster, oracle, options, coverage);
    await addCounters(cluster, coverage);
    return report;
  } finally {
    oracle.close();
    await cluster?.stop();
    await postgres.stop();
  }
}

async function addCounters(cluster: ProcessCluster, coverage: Coverage): Promise<void> {
  for (const { id } of cluster.nodes)
    coverage.addCounters((await cluster.status(id))?.counters ?? {});
}

async function hasUsed(cluster: ProcessCluster, counters: readonly string[]): Promise<boolean> {
  const coverage = new Coverage();
  await addCounters(cluster, coverage);
  return coverage.missing(counters).length === 0;
}

async function checkRounds(
  cluster: ProcessCluster,
  oracle: Oracle,
  { seed, rounds, untilUsed = [], theme, shrinksMax = SHRINKS_MAX }: ProcessOptions,
  coverage: Coverage,
): Promise<string | undefined> {
  const conditions = { nodes: NODES, hasFaults: false, hasExactClocks: true, theme };
  const target = {
    ...conditions,
    random: seededRandom(seed + 1),
    endpoint: (node: number) => endpointOf(cluster.node(node).sqlPort, 'quorate', 'quorate'),
    pause: (ms: number) => nodeScheduler.sleep(ms),
    wallMs: () => nodeClock.wallMs(),
  };
  const player = new Player(target, 'player');
  const play = async (round: Round): Promise<Failure | undefined> => {
    const played = await player.play(round);
    // A node that gets no CPU time for a while looks like a failed one.
    const hasFaults = played.requests.some(({ reply }) =>
      FAULT_ERRORS.includes(errorOf(reply)?.code ?? ''),
    );
    const recording = { ...played, hasFaults };
    coverage.addRound(recording);
    const violation = findLateConflict(recording) ?? (await oracle.check(recording));
    return violation === undefined ? undefined : { recording, violation };
  };
  const reproduce = async (round: Round): Promise<Failure | undefined> => {
    let failure: Failure | undefined;
    for (let i = 0; i < REPETITIONS && failure === undefined; i++) failure = await play(round);
    return failure;
  };
  const drawn = drawRounds(seededRandom(seed), { ...conditions, isOraclePostgres15: true });
  for (let number = 1; number <= rounds + EXTRA_ROUNDS_MAX; number++) {
    if (number > rounds && (await hasUsed(cluster, untilUsed))) break;
    const failure = await play(drawn.next().value);
    if (failure !== undefined)
      return reportOf(number, failure, await shrink(failure, reproduce, shrinksMax));
  }
  return undefined;
}

export function endpointOf(port: number, user: string, database: string): Endpoint {
  return { dialer: tcpDialer, scheduler: nodeScheduler, host: '127.0.0.1', port, user, database };
}
