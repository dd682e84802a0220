/** Runs a scenario with the plan of each seed and checks each run. The first failing run is shrunk and reported. */
import { EPOCH_UNIX_MS } from '../../../base/timestamp.ts';
import { ClusterPool } from '../cluster.ts';
import { Connection } from '../connection.ts';
import { realMs } from '../real-time.ts';
import { ClusterRuntime, emptyImage } from '../cluster-runtime.ts';
import type { ExploreResult, Scenario } from '../types.ts';
import { ExploreError } from './explore-error.ts';
import type { HistoryEvent } from './history.ts';
import { isCausedByTransientError, transactionsOf } from './history.ts';
import type { Plan, Step } from './plan.ts';
import { PlanGenerator, randomOf } from './plan.ts';
import { Replayer } from './replayer.ts';
import type { Start } from './run.ts';
import { Run } from './run.ts';
import { scenarioPool } from './scenario-pool.ts';
import { shrink } from './shrink.ts';
import { errorText, formatTrace } from './trace.ts';

export interface Exploration {
  readonly seeds: readonly number[];
  readonly nodes: number;
  readonly faults: boolean;
}

interface Finding {
  readonly kind: ExploreError['kind'];
  /** A one-sentence description of the failure. */
  readonly what: string;
  readonly cause?: unknown;
}

interface Failure extends Finding {
  readonly history: readonly HistoryEvent[];
}

/** Fixed start time of the wall clock, so that runs are reproducible: 2026-01-01 12:00 UTC. */
const WALL_MS = EPOCH_UNIX_MS + 365.5 * 86_400_000;

export async function exploreSeeds(
  scenario: Scenario,
  { seeds, nodes, faults }: Exploration,
): Promise<ExploreResult> {
  const explorer = await Explorer.setUp(scenario, nodes);
  const undecided: number[] = [];
  for (const seed of seeds) {
    const plan = new PlanGenerator(seed, Object.keys(scenario.clients), nodes, faults);
    const result = await explorer.run(plan, (names) => plan.draw(names), true);
    if (result === 'undecided') undecided.push(seed);
    else if (result !== 'passed') throw errorOf(seed, await explorer.shortest(plan, result));
  }
  return { seeds: seeds.length, undecided };
}

class Explorer {
  readonly #scenario: Scenario;
  readonly #start: Start;
  readonly #replayer: Replayer;

  static async setUp(scenario: Scenario, nodes: number): Promise<Explorer> {
    const start = await startOf(scenario, nodes);
    // Opening this first cluster also replays the image's logs and checkpoints it. Every seed then starts from the same
    // image, whichever seeds ran before.
    const room = new ClusterRuntime(start.image, {
      pace: 'virtual',
      wallMs: start.wallMs,
      dateOffsetMs: start.dateOffsetMs,
      random: randomOf(0, 0),
    });
    try {
      await room.open();
      return new Explorer(
        scenario,
        start,
        await Replayer.of(start, await Connection.open(room, 1)),
      );
    } finally {
      room.close();
    }
  }

  private constructor(scenario: Scenario, start: Start, replayer: Replayer) {
    this.#scenario = scenario;
    this.#start = start;
    this.#replayer = replayer;
  }

  async run(
    plan: Plan,
    next: (names: readonly string[]) => Step | undefined,
    isReplayed: boolean,
  ): Promise<Failure | 'passed' | 'undecided'> {
    const run = new Run(this.#start, plan);
    try {
      await run.play(this.#scenario.clients, next);
      const history = [...run.history];
      const result = await this.#judge(run, isReplayed);
      return typeof result === 'string' ? result : { ...result, history };
    } finally {
      run.room.close();
    }
  }

  shortest(plan: Plan, failure: Failure): Promise<Failure> {
    const attempt = async (simpler: Plan): Promise<Failure | undefined> => {
      const steps = [...simpler.steps];
      const result = await this.run(
        simpler,
        () => steps.shift(),
        failure.kind === 'serializability',
      );
      return typeof result !== 'string' && isAlike(result, failure) ? result : undefined;
    };
    return shrink({ plan, failure }, { attempt, lengthOf: ({ history }) => history.length });
  }

  /**
   * Checks a finished run. Serializability is checked before client errors and the invariant, so that the application
   * is not blamed for a database bug.
   */
  async #judge(run: Run, isReplayed: boolean): Promise<Finding | 'passed' | 'undecided'> {
    const stuck = run.actors.find(({ isOver }) => !isOver);
    if (stuck !== undefined) {
      return {
        kind: 'stuck',
        what: `${stuck.name} did not finish, even with no faults active.`,
      };
    }
    const connection = await Connection.open(run.room, 1);
    const transactions = isReplayed ? transactionsOf(run.history) : undefined;
    const verdict = transactions && (await this.#replayer.judge(transactions, connection));
    if (verdict === 'not serializable') {
      const what =
        'no serial order of these transactions produces these results and final rows. This is a bug in Quorate; please report it.';
      return { kind: 'serializability', what };
    }
    const finding = thrownIn(run.history) ?? (await this.#checkInvariant(run, connection));
    return finding ?? (verdict === 'undecided' ? 'undecided' : 'passed');
  }

  async #checkInvariant(run: Run, connection: Connection): Promise<Finding | undefined> {
    const outcomes = Object.fromEntries(run.actors.map(({ name, outcome }) => [name, outcome]));
    const db = scenarioPool(async (isShared) =>
      isShared ? connection : Connection.open(run.room, 1),
    );
    try {
      if ((await this.#scenario.invariant?.(db, outcomes)) !== false) return undefined;
      return { kind: 'invariant', what: 'the invariant does not hold.' };
    } catch (cause) {
      if (run.room.failure !== undefined) throw run.room.failure;
      return { kind: 'invariant', what: `the invariant does not hold. ${errorText(cause)}`, cause };
    }
  }
}

async function startOf(scenario: Scenario, nodes: number): Promise<Start> {
  const cluster = new ClusterPool({
    image: emptyImage(nodes),
    pace: 'virtual',
    random: randomOf(0, 3),
    wallMs: WALL_MS,
    realMs: realMs(),
    dateOffsetMs: 0,
  });
  try {
    await scenario.setup?.(await cluster.publish(undefined));
    const room = await cluster.start();
    const image = await room.image();
    const wallMs = Math.ceil(room.timeline.wallMs / 1000) * 1000;
    return { image, wallMs, dateOffsetMs: room.dateOffsetMs };
  } finally {
    await cluster.close();
  }
}

function thrownIn(history: readonly HistoryEvent[]): Finding | undefined {
  for (const event of history) {
    if (event.kind !== 'threw' || isCausedByTransientError(event.error)) continue;
    const { client, error: cause } = event;
    return { kind: 'client', what: `${client} throws ${errorText(cause)}`, cause };
  }
  return undefined;
}

function isAlike(a: Finding, b: Finding): boolean {
  const sortOf = ({ cause }: Finding): string => errorText(cause).split(':')[0] ?? '';
  return a.kind === b.kind && sortOf(a) === sortOf(b);
}

function errorOf(seed: number, { kind, what, cause, history }: Failure): ExploreError {
  const lines = [
    `seed ${seed}: ${what.trim()}`,
    '',
    'Shortest failing trace found:',
    ...formatTrace(history),
    '',
    `To reproduce it, call explore(scenario, { seeds: [${seed}] }) and keep the other options unchanged.`,
  ];
  return new ExploreError(lines.join('\n'), { seed, kind, cause });
}
