/**
 * Runs the SQL checker in the simulator. The seed chooses the number of nodes, the faults, the shrunk thresholds and
 * the rounds. The oracle checks the recordings after the simulation. So it cannot affect the trace, and neither a broken
 * rule nor a shrunk threshold affects it.
 */
import type { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import type { ThresholdValues } from '../../src/app/sim/shrunk-thresholds.ts';
import { formatThresholds, minimizeThresholds } from '../../src/app/sim/shrunk-thresholds.ts';
import type { SimulationOptions } from '../../src/app/sim/simulation.ts';
import { simulate } from '../../src/app/sim/simulation.ts';
import type { Workload, WorkloadContext } from '../../src/app/sim/workload.ts';
import { SimClock, SimProcess, seededRandom } from '../../src/app/sim/world.ts';
import type { Counters } from '../../base/counters.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { Coverage } from './coverage.ts';
import type { Conditions } from './generator.ts';
import { THEMES, drawRounds } from './generator.ts';
import { findLateConflict } from './history.ts';
import { Oracle } from './oracle.ts';
import type { Recording, Target } from './player.ts';
import { Player } from './player.ts';
import { referenceEndpoint } from './reference.ts';
import type { Round } from './script.ts';
import type { Failure } from './shrink.ts';
import { REPETITIONS, SHRINKS_MAX, reportOf, shrink } from './shrink.ts';
import { FAULTS } from '../../src/app/sim/fault-kinds.ts';
import { IS_FULL_SIZE } from '../support/property-runs.ts';
import { privileges } from '../../src/app/sim/workloads/privileges.ts';

export interface SimulatedOptions {
  readonly seed: number;
  readonly theme?: string | undefined;
  readonly moves?: Conditions['moves'];
  readonly pauseMaxMs?: Conditions['pauseMaxMs'];
  readonly settings?: SimulationOptions['settings'];
  readonly thresholds?: SimulationOptions['thresholds'];
  readonly broken?: Rule | undefined;
  /** With 0, a failure is reported as found: neither its round nor its thresholds are minimized. */
  readonly shrinksMax?: number | undefined;
  /** The fraction of a whole run's virtual time to simulate. */
  readonly length?: number;
}

/** Players run at the same time, each in its own schema, so that a fault meets several rounds. */
const PLAYERS = 2;
/** Virtual minutes of a run. Rounds are slower under faults. */
const MINUTES = { calm: 0.06, faulty: 0.25 };

/** Every four consecutive seeds cover 3 and 6 nodes, with and without faults. */
function conditionsOf({ seed, theme, moves, pauseMaxMs }: SimulatedOptions): Conditions {
  const hasFaults = seed % 2 === 0;
  const needsExactClocks = THEMES.some((each) => each.name === theme && each.needsExactClocks);
  const nodes = seed % 4 < 2 ? 3 : 6;
  const hasExactClocks = needsExactClocks || seed % 3 === 0;
  return { nodes, hasFaults, hasExactClocks, theme, moves, pauseMaxMs };
}

/** Returns the report of the first failure, or undefined if every round is strictly serializable. */
export async function checkSimulated(
  options: SimulatedOptions,
  coverage = new Coverage(),
): Promise<string | undefined> {
  const conditions = conditionsOf(options);
  const { seed, broken, settings, length, shrinksMax = SHRINKS_MAX } = options;
  const runWith = (thresholds: Run['thresholds'], counted?: Coverage): Promise<Result> => {
    const players = Array.from({ length: PLAYERS }, (_, i) =>
      drawRounds(seededRandom(seed * PLAYERS + i), conditions),
    );
    return run({ seed, broken, settings, thresholds, conditions, players, length }, counted);
  };
  let result = await runWith(options.thresholds, coverage);
  if (!hasFailed(result)) return undefined;
  if (shrinksMax > 0) {
    await minimizeThresholds(result.thresholds, async (fewer) => {
      const next = await runWith(fewer);
      if (hasFailed(next)) result = next;
      return hasFailed(next);
    });
  }
  const { failure, number = 0, crash, thresholds } = result;
  const story = `${result.story}\nshrunk thresholds: ${formatThresholds(thresholds)}`;
  if (failure === undefined) return `${story}\n${crash}`;
  let tries = 0;
  const reproduceWith = (hasFaults: boolean) => async (round: Round) => {
    const rounds = Array.from({ length: hasFaults ? 5 * REPETITIONS : REPETITIONS }, () => round);
    const again = {
      seed: seed + ++tries,
      broken,
      settings,
      thresholds,
      conditions: { ...conditions, hasFaults },
    };
    return (await run({ ...again, players: [rounds.values()] })).failure;
  };
  // A failure rarely depends on the faults, and runs without them are much cheaper.
  let shrunk = await shrink(failure, reproduceWith(false), shrinksMax);
  if (shrunk === failure && conditions.hasFaults)
    shrunk = await shrink(failure, reproduceWith(true), shrinksMax / 3);
  return `${story}\n${reportOf(number, failure, shrunk)}`;
}

interface Run {
  readonly seed: number;
  readonly broken: Rule | undefined;
  readonly settings: SimulationOptions['settings'];
  readonly thresholds: SimulationOptions['thresholds'];
  readonly conditions: Conditions;
  /** The rounds of each player. */
  readonly players: readonly Iterator<Round>[];
  readonly length?: number | undefined;
}

interface Result {
  readonly failure?: Failure;
  /** The position of the failed round, from 1. */
  readonly number?: number;
  /** A failure that the simulator's own checks found. */
  readonly crash: string | undefined;
  readonly story: string;
  readonly thresholds: ThresholdValues;
}

function hasFailed({ failure, crash }: Result): boolean {
  return failure !== undefined || crash !== undefined;
}

async function run(
  { seed, broken, settings, thresholds, conditions, players, length = 1 }: Run,
  coverage = new Coverage(),
): Promise<Result> {
  const recordings: Recording[] = [];
  const counters: Counters[] = [];
  const simulation = simulationOf(seed, conditions);
  const minutes = simulation.minutes * length;
  // A simulation overruns its duration by up to three seconds, which is several times a short run without faults.
  const playMs = conditions.hasFaults || IS_FULL_SIZE ? Infinity : minutes * 60_000;
  const workloads = players.map((rounds, i) =>
    workloadOf(`player${i}`, conditions, rounds, recordings, playMs),
  );
  // Its changes of the roles invalidate the players' plans, and make their statements check their rights again.
  if (conditions.hasFaults) workloads.push(privileges());
  const watcher: SimulationOptions['watcher'] = (cluster) => {
    cluster.onStarted.add(({ process }) => process && counters.push(process.env.counters));
    return { onTransaction: () => undefined, onFailure: () => undefined };
  };
  const report = await withBroken(broken, () =>
    simulate({ ...simulation, minutes, settings, thresholds, workloads, watcher }),
  );
  coverage.addProbes(report.reached);
  for (const each of counters) coverage.addCounters(each);
  const story = [report.setting, ...report.story].join('\n');
  const result = { crash: report.failure, story, thresholds: report.thresholds };
  const oracle = new Oracle(referenceEndpoint());
  try {
    for (const [i, recording] of recordings.entries()) {
      coverage.addRound(recording);
      const violation = findLateConflict(recording) ?? (await oracle.check(recording));
      if (violation !== undefined)
        return { ...result, failure: { recording, violation }, number: i + 1 };
    }
    return result;
  } finally {
    oracle.close();
  }
}

function simulationOf(
  seed: number,
  { nodes, hasFaults, hasExactClocks }: Conditions,
): SimulationOptions {
  const common = { seed, nodes, hasExactClocks, thinkMs: 5, calmMs: 0 };
  if (!hasFaults) return { ...common, minutes: MINUTES.calm, faults: [] };
  if (!hasExactClocks) return { ...common, minutes: MINUTES.faulty };
  const random = seededRandom(seed);
  const faults = FAULTS.filter((fault) => !fault.includes('clock') && random.next() < 0.3);
  return { ...common, minutes: MINUTES.faulty, faults, reshapes: ['move'] };
}

function workloadOf(
  name: string,
  conditions: Conditions,
  rounds: Iterator<Round>,
  recordings: Recording[],
  playMs: number,
): Workload {
  let endMs: number | undefined;
  let player: Player | undefined;
  return {
    name,
    clients: 1,
    setUp: () => Promise.resolve(),
    async step(_client, context) {
      player ??= new Player(targetOf(context, conditions), name);
      const { nowMs } = context.cluster.world;
      endMs ??= nowMs + playMs;
      const next = nowMs < endMs ? rounds.next() : undefined;
      if (next === undefined || next.done === true) await context.pause(1000);
      else recordings.push(await player.play(next.value));
    },
  };
}

function targetOf(
  { cluster, random, pause }: WorkloadContext,
  { nodes, hasFaults, hasExactClocks }: Conditions,
): Target {
  const { world } = cluster;
  const process = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
  const dialer = cluster.dialers.dialerOf(process);
  const { scheduler, clock } = process.env;
  return {
    nodes,
    hasFaults,
    random,
    pause,
    wallMs: hasExactClocks ? () => clock.wallMs() : undefined,
    onCommit: (node) => cluster.onCommit?.(memberOf(cluster, node)),
    endpoint(node) {
      const host = `sim${memberOf(cluster, node)}`;
      return { dialer, scheduler, host, port: 1, user: 'quorate', database: 'quorate' };
    },
  };
}

/** Maps a node of a script to a member of the cluster, whose membership may have changed. */
function memberOf(cluster: EmbeddedCluster, node: number): number {
  const members = cluster.members();
  return members[(node - 1) % members.length]?.id ?? node;
}
