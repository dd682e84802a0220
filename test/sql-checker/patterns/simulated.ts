/** Plays the same schedules on simulated clusters with different shortcuts. The seed chooses the schedules. */
import { inspect } from 'node:util';
import { SHORTCUTS } from '../../../base/shortcuts.ts';
import type { NodeSettings } from '../../../src/app/node/config.ts';
import { EmbeddedCluster } from '../../../src/app/sim/cluster.ts';
import {
  drawThresholds,
  formatThresholds,
  valuesOf,
  withThresholds,
} from '../../../src/app/sim/shrunk-thresholds.ts';
import { SimClock, SimProcess, SimWorld, seededRandom } from '../../../src/app/sim/world.ts';
import { PATTERNS } from './patterns.ts';
import type { Outcome, Pattern, Server } from './schedule.ts';
import { playSchedule } from './schedule.ts';

const SESSION_SWITCHES = [
  'transaction_replay',
  'read_reservations',
  'backdate_commits',
  'row_programs',
];
/** Without `reservations`, transactions run the plain protocol. */
const CONTENTION_SWITCHES = ['reservations', 'new'] as const;
const SWITCHES = [...SHORTCUTS, ...SESSION_SWITCHES, 'deferral', ...CONTENTION_SWITCHES];
const TICK_MS = 5;
/** A request that has no reply after this many ticks waits for another session. */
const TICKS_MAX = 20;
const SCHEDULE_MAX_MS = 600_000;

export interface PatternOptions {
  readonly seed: number;
  readonly patterns?: readonly Pattern[];
  /** The number of schedules of each pattern. */
  readonly schedules: number;
  /** False keeps the usual thresholds in all runs. */
  readonly isShrinking?: boolean;
}

/**
 * Each schedule runs with all shortcuts on, with all off, and with a random half off. One of these three runs, chosen by
 * the seed, has shrunk thresholds.
 */
export async function checkPatterns(options: PatternOptions): Promise<Outcome> {
  const { seed, isShrinking = true } = options;
  const random = seededRandom(seed);
  let committed = 0;
  for (const [i, off] of [[], SWITCHES, SWITCHES.filter(() => random.next() < 0.5)].entries()) {
    const shrunk = isShrinking && i === seed % 3 ? valuesOf(drawThresholds(seed)) : {};
    const outcome = await withThresholds(
      ({ name }) => shrunk[name],
      () => playAll(options, off),
    ).catch((error: unknown) => ({ committed: 0, failure: inspect(error) }));
    committed += outcome.committed;
    if (outcome.failure === undefined) continue;
    const setting = `seed ${seed}, switched off: ${off.join(', ') || 'nothing'}; shrunk thresholds: ${formatThresholds(shrunk)}`;
    return { committed, failure: `${setting}\n${outcome.failure}` };
  }
  return { committed, failure: undefined };
}

async function playAll(
  { seed, patterns = PATTERNS, schedules }: PatternOptions,
  off: readonly string[],
): Promise<Outcome> {
  const world = new SimWorld(seed);
  const server = await startServer(world, seed % 4 === 0 ? 6 : 3, off);
  let committed = 0;
  for (const pattern of patterns) {
    for (let i = 0; i < schedules; i++) {
      const outcome = await world.settle(playSchedule(server, pattern, seed + i), SCHEDULE_MAX_MS);
      committed += outcome.committed;
      if (outcome.failure === undefined) continue;
      return { committed, failure: `${pattern.name}, schedule ${seed + i}\n${outcome.failure}` };
    }
  }
  return { committed, failure: undefined };
}

export async function startServer(
  world: SimWorld,
  size: number,
  off: readonly string[],
): Promise<Server> {
  const settings: Partial<NodeSettings> = {
    shortcutsOff: SHORTCUTS.filter((name) => off.includes(name)),
    contentionOff: CONTENTION_SWITCHES.filter((name) => off.includes(name)),
    deferAfterWaits: off.includes('deferral') ? Number.MAX_SAFE_INTEGER : 0,
  };
  const cluster = new EmbeddedCluster(world, { size, settings, hasScratch: true });
  await cluster.start();
  const process = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
  const { scheduler } = process.env;
  const login = {
    dialer: cluster.dialers.dialerOf(process),
    scheduler,
    port: 1,
    user: 'quorate',
    database: 'quorate',
  };
  return {
    endpoint: (node) => ({ ...login, host: `sim${1 + (node % size)}` }),
    async untilBlocked(unanswered) {
      for (let ticks = 0; ticks < TICKS_MAX && unanswered() > 0; ticks++)
        await scheduler.sleep(TICK_MS);
      await scheduler.sleep(TICK_MS);
    },
    sessionTuning: SESSION_SWITCHES.filter((name) => off.includes(name)).map(
      (name) => `SET ${name} = off`,
    ),
    tableTuning: (table, dice) => [
      ...dice.pick([], [], [`ALTER TABLE ${table} SPLIT AT VALUES (2)`]),
      ...dice.pick([], [], [`ALTER TABLE ${table} SET (concurrency_mode = 'optimistic')`]),
    ],
  };
}
