/** The progress checker: runs the application of a seed on a simulated cluster, and reports its broken promises. */
import type { BulkSizes } from '../../base/bulk-sizes.ts';
import { withBulkSizes } from '../../src/app/sim/small-bulk.ts';
import { seededRandom } from '../../src/app/sim/world.ts';
import { Dice } from '../sql-checker/themes/theme.ts';
import type { Role } from './activities.ts';
import { BYSTANDERS, rolesOf } from './activities.ts';
import type { Application } from './application.ts';
import { drawApplication, formatApplication } from './application.ts';
import { Client } from './client.ts';
import type { History } from './history.ts';
import { NO_REPLY, failureOf, formatAttempt, formatChange, overlaps } from './history.ts';
import { monitor } from './monitor.ts';
import type { Violation } from './promises.ts';
import { Judge } from './promises.ts';
import { invariantsOf } from './schema.ts';
import { Stage, rowsOf } from './stage.ts';

const ACTIVE_MS = 4000;
/** The bystanders go on for this long, to meet any remedy that outlasts its conflicts. */
const AFTERWARDS_MS = 1000;
const RUN_MAX_MS = 600_000;

const SMALL: Partial<BulkSizes> = {
  partBytes: 1000,
  runBytes: 2000,
  writePageBytes: 400,
  pageRows: 16,
  indexRowsMin: 20,
  valuelessLocks: 8,
  batchedRows: 8,
};
const BULK_SIZES: Readonly<Record<Application['bulk'], Partial<BulkSizes>>> = {
  default: {},
  small: SMALL,
  spans: { ...SMALL, rowLocks: 20, denseRowLocks: 10 },
};

export interface Outcome {
  readonly application: Application;
  readonly history: History;
  /** The first violation of each promise. */
  readonly violations: readonly Violation[];
}

/** The seed chooses whatever `fixed` leaves open. */
export function checkProgress(seed: number, fixed: Partial<Application> = {}): Promise<Outcome> {
  const dice = new Dice(seededRandom(Math.imul(seed, 0x9e3779b1)));
  const application = { ...drawApplication(seed, dice), ...fixed };
  return withBulkSizes(BULK_SIZES[application.bulk], async () => {
    const stage = new Stage(seed, application, dice);
    const { world, history, cluster } = stage;
    await stage.start();
    await world.settle(play(stage), RUN_MAX_MS);
    if (cluster.fatal.length > 0) throw new Error('a node has failed', { cause: cluster.fatal[0] });
    const all = [
      ...(await world.settle(checkData(stage))),
      ...new Judge(history, application).violations(),
    ];
    const violations = all.filter(
      (each) => each === all.find(({ promise }) => promise === each.promise),
    );
    return { application, history, violations };
  });
}

async function play(stage: Stage): Promise<void> {
  const { world, application, dice } = stage;
  const act = async ({ thinkMs, pauseMs, next }: Role, untilMs: number): Promise<void> => {
    const client = await Client.connect(stage, pauseMs);
    for (;;) {
      await stage.sleep(dice.int(1, thinkMs));
      if (world.nowMs > untilMs) return;
      await client.run(next(dice, application.bulk));
    }
  };
  const endMs = world.nowMs + ACTIVE_MS;
  let isOver = false;
  const clients = Promise.all([
    ...rolesOf(application.activities).map((role) => act(role, endMs)),
    ...BYSTANDERS.map((role) => act(role, endMs + AFTERWARDS_MS)),
    ...(application.ranges === 'changing' ? [stage.changeRanges(endMs)] : []),
  ]);
  await Promise.all([clients.finally(() => (isOver = true)), monitor(stage, () => isOver)]);
}

async function checkData(stage: Stage): Promise<Violation[]> {
  const { attempts, totals } = stage.history;
  // A request without a reply is a violation already, and may or may not have committed.
  if (attempts.some((attempt) => failureOf(attempt)?.error?.code === NO_REPLY)) return [];
  const connection = await stage.connect(1);
  for (const [text, expected] of invariantsOf(totals)) {
    const found = Number(await rowsOf(connection, text));
    if (found !== expected)
      return [
        {
          promise: 'the results are right',
          problem: `${text} returns ${found} instead of ${expected}`,
        },
      ];
  }
  return [];
}

/** Describes each violation with the tries of its transaction and its first blocker. Undefined if there is none. */
export function reportOf({ application, history, violations }: Outcome): string | undefined {
  if (violations.length === 0) return undefined;
  const lines = [formatApplication(application)];
  for (const attempt of new Set(violations.map((each) => each.attempt))) {
    const own = violations.filter((each) => each.attempt === attempt);
    lines.push('', ...own.map(({ promise, problem }) => `broken: ${promise}: ${problem}`));
    if (attempt === undefined) continue;
    lines.push(...[...attempt.earlier.slice(-2), attempt].map(formatAttempt));
    const seen = attempt.requests.flatMap(({ sightings }) => sightings);
    const blocker = history.attempts.find(({ pid, startMs, endMs }) =>
      seen.some(({ atMs, blockers }) => blockers.includes(pid) && startMs < atMs && atMs < endMs),
    );
    if (blocker !== undefined) lines.push(`blocked by: ${formatAttempt(blocker)}`);
    for (const change of history.rangeChanges.filter((each) => overlaps(each, attempt)))
      lines.push(`meanwhile: ${formatChange(change)}`);
  }
  return lines.join('\n');
}
