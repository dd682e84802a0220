/**
 * Runs one fault, and measures it with the probes. A round has three phases: the fault, the
 * recovery, and a few more seconds that would show a relapse.
 */
import { setTimeout as pause } from 'node:timers/promises';
import type { Route, Write } from './probe-log.ts';
import type { Probes } from './probes.ts';

/** The target for a write pause, and for a recovery. */
export const RECOVERY_MAX_MS = 5000;
/** A node serves during a fault if it commits on every range within this last part of the fault. */
const SERVING_WINDOW_MS = 5000;
const WATCH_AFTER_MS = 3000;
/** This limit only turns a hang into a failure. */
const WAIT_MAX_MS = 90_000;
const POLL_MS = 50;

export interface Injection {
  /** The row of the report. */
  readonly name: string;
  readonly words: string;
  /** The recovery from a restart has no target, because it depends on how much of the log the node must replay. */
  readonly kind: 'network' | 'pause' | 'restart';
  /** The nodes that cannot serve, because they are cut off, killed, paused or broken. */
  readonly lost: readonly number[];
  /** The ranges that have no majority without the lost nodes. */
  readonly lostRanges?: readonly number[];
  /** Zero for an instantaneous fault, whose recovery is measured from that instant. */
  readonly holdMs: number;
  readonly begin: () => Promise<void> | void;
  readonly end: () => Promise<void> | void;
}

export type UnnamedInjection = Omit<Injection, 'name'>;

export interface Measured {
  readonly injection: Injection;
  /** The longest write pause during the fault on the nodes that must serve. Undefined if there are none. */
  readonly pauseMs: number | undefined;
  /** The routes that had to serve during the fault, and did not. */
  readonly unserved: readonly Route[];
  /** The failed writes through the nodes that must serve, and through the lost nodes. */
  readonly servingFailures: readonly Write[];
  readonly lostFailures: readonly Write[];
  /** The time until `/ready` returned 503 on every node that was cut off. Undefined if none was. */
  readonly unreadyMs: number | undefined;
  /** The time from the end of the fault until a new write had committed on every range through every node. */
  readonly recoveryMs: number;
  /** The longest write pause in the seconds after the recovery. */
  readonly relapseMs: number;
}

export class Rounds {
  readonly all: Measured[] = [];
  readonly #probes: Probes;
  readonly #isShort: boolean;
  readonly #onMeasured: (round: Measured) => void;

  /** In the short form, a fault lasts until its expected effects have been seen, instead of for a fixed time. */
  constructor(probes: Probes, isShort: boolean, onMeasured: (round: Measured) => void) {
    this.#probes = probes;
    this.#isShort = isShort;
    this.#onMeasured = onMeasured;
  }

  /** Waits until a new write has committed on every range through every node. Throws if that does not happen. */
  async whenServing(): Promise<void> {
    const { log, routes } = this.#probes;
    await waitFor(() => this.#probes.isConnected);
    const fromMs = performance.now();
    await waitFor(() => log.stalled(routes, fromMs).length === 0);
    const stalled = log.stalled(routes, fromMs);
    if (stalled.length > 0)
      throw new Error(`no write for ${WAIT_MAX_MS / 1000} s ${describeRoutes(stalled)}`);
  }

  async run(injection: Injection): Promise<void> {
    const { log, routes } = this.#probes;
    const { kind, lost, lostRanges = [], holdMs } = injection;
    const ofLost = routes.filter(({ node }) => lost.includes(node));
    const serving = routes.filter(
      ({ node, range }) => !lost.includes(node) && !lostRanges.includes(range),
    );
    const cutOff = kind === 'network' ? lost : [];
    log.clear();
    const fromMs = performance.now();
    await injection.begin();
    const begunMs = performance.now();
    const unreadyAfterMs = (): number =>
      Math.max(0, ...cutOff.map((id) => log.unreadyAfterMs(id, fromMs)));

    if (this.#isShort && holdMs > 0)
      await waitFor(
        () => log.stalled(serving, begunMs).length === 0 && unreadyAfterMs() < Infinity,
      );
    else await pause(holdMs);
    const toMs = holdMs === 0 ? fromMs : performance.now();
    const windowMs = this.#isShort ? begunMs : Math.max(begunMs, toMs - SERVING_WINDOW_MS);
    const unserved = holdMs === 0 ? [] : log.stalled(serving, windowMs);
    const unreadyMs = cutOff.length === 0 ? undefined : unreadyAfterMs();

    await injection.end();
    await waitFor(() => log.stalled(routes, toMs).length === 0);
    const recoveryMs = log.resumedMs(routes, toMs);
    const recoveredMs = Math.min(toMs + recoveryMs, performance.now());
    if (!this.#isShort && recoveryMs < Infinity) {
      await pause(WATCH_AFTER_MS);
      const watchedMs = performance.now();
      await waitFor(() => log.stalled(routes, watchedMs).length === 0);
    }

    const round: Measured = {
      injection,
      pauseMs:
        serving.length === 0
          ? undefined
          : log.longestPauseMs(serving, fromMs, holdMs === 0 ? recoveredMs : toMs),
      unserved,
      servingFailures: log.failures(serving, fromMs),
      lostFailures: log.failures(ofLost, fromMs),
      unreadyMs,
      recoveryMs,
      relapseMs: log.longestPauseMs(routes, recoveredMs, performance.now()),
    };
    this.all.push(round);
    this.#onMeasured(round);
    if (recoveryMs === Infinity)
      throw new Error(`no recovery ${describeRoutes(log.stalled(routes, toMs))}`);
  }
}

/** Returns a text such as "through node 1 on ranges 0, 4; through node 2 on ranges 4". */
export function describeRoutes(routes: readonly Route[]): string {
  const nodes = [...new Set(routes.map(({ node }) => node))];
  const rangesAt = (id: number): string =>
    routes.flatMap(({ node, range }) => (node === id ? [range] : [])).join(', ');
  return nodes.map((id) => `through node ${id} on ranges ${rangesAt(id)}`).join('; ');
}

/** Resolves when the condition is true, or after `WAIT_MAX_MS`. */
async function waitFor(isMet: () => boolean): Promise<void> {
  const deadlineMs = performance.now() + WAIT_MAX_MS;
  while (!isMet() && performance.now() < deadlineMs) await pause(POLL_MS);
}
