/**
 * The real clocks. While Linux is suspended, `performance.now` stands still, but the system's uptime and usually the
 * wall clock continue. `bootMs` follows both of those, so it diverges from the monotonic clock if either does
 * (LEASE-4). A virtual machine paused by its host cannot be detected, because all of its clocks stop.
 */
import os from 'node:os';
import { performance } from 'node:perf_hooks';
import type { Clock } from '../env.ts';
import { platform } from './platform.ts';

/**
 * Returns a wall clock with sub-millisecond resolution, which `Date.now` lacks. The fraction is interpolated from the
 * monotonic clock. The whole milliseconds always match the system clock, so adjustments to it take effect.
 */
export function fineWallClock(wholeMs: () => number, monotonicMs: () => number): () => number {
  /** The current estimate of the wall clock minus the monotonic clock. */
  let offsetMs = wholeMs() - monotonicMs();
  return () => {
    const whole = wholeMs();
    const monotonic = monotonicMs();
    const fine = monotonic + offsetMs;
    if (fine >= whole && fine < whole + 1) return fine;
    offsetMs = (fine < whole ? whole : whole + LAST_FRACTION) - monotonic;
    return monotonic + offsetMs;
  };
}

/** A fraction that lies within the last microsecond of a millisecond. */
const LAST_FRACTION = 0.9995;

/** Returns a clock that jumps forward across a machine suspension, even if the wall clock is set back afterward. */
export function bootClock(
  wallMs: () => number,
  uptimeMs: () => number,
  monotonicMs: () => number,
): () => number {
  let uptimeAheadMs = 0;
  let lookedMs = Number.NEGATIVE_INFINITY;
  return () => {
    const now = monotonicMs();
    if (now - lookedMs >= UPTIME_EVERY_MS) {
      uptimeAheadMs = uptimeMs() - now;
      lookedMs = now;
    }
    return wallMs() + uptimeAheadMs;
  };
}

/** The uptime is cached for this long, because reading it opens a file and its resolution is no finer. */
const UPTIME_EVERY_MS = 10;

/** A smaller move of the wall clock against the monotonic clock is not examined for a suspension. */
const WALL_MOVE_MIN_MS = 100;

/**
 * Implements `Clock.suspendedMs`. It reads the uptime whenever the wall clock has jumped, so the first reading after a
 * suspension already explains that jump.
 */
export function suspendedClock(
  wallMs: () => number,
  uptimeMs: () => number,
  monotonicMs: () => number,
): () => number {
  let wallAheadMs = Number.NEGATIVE_INFINITY;
  let uptimeAheadMs = 0;
  return () => {
    const aheadMs = wallMs() - monotonicMs();
    if (Math.abs(aheadMs - wallAheadMs) >= WALL_MOVE_MIN_MS) {
      wallAheadMs = aheadMs;
      uptimeAheadMs = uptimeMs() - monotonicMs();
    }
    return uptimeAheadMs;
  };
}

/** Where the monotonic clock stands in for the uptime, it counts a suspension itself, and a lease simply expires. */
function systemUptimeMs(): number {
  return platform().hasFineUptime ? os.uptime() * 1000 : performance.now();
}

export function realClock(): Clock {
  const wholeMs = (): number => Date.now();
  const monotonicMs = (): number => performance.now();
  return {
    wallMs: fineWallClock(wholeMs, monotonicMs),
    monotonicMs,
    cpuMs: () => {
      const { user, system } = process.threadCpuUsage();
      return (user + system) / 1000;
    },
    suspendedMs: suspendedClock(wholeMs, systemUptimeMs, monotonicMs),
    bootMs: bootClock(wholeMs, systemUptimeMs, monotonicMs),
  };
}

export const nodeClock: Clock = realClock();
