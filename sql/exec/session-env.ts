/**
 * The ports through which a session gets time, randomness and timers. `base/env` implements them, and tests supply
 * virtual ones.
 */
import type { Timestamp } from '../../base/timestamp.ts';
import { EPOCH_UNIX_MS, POSTGRES_EPOCH_UNIX_MS, TICKS_PER_MS } from '../../base/timestamp.ts';
import type { Counters } from '../../base/counters.ts';
import type { RunQueue } from '../../base/run-queue.ts';

export interface SessionTimer {
  cancel(): void;
}

export interface SessionEnv {
  readonly clock: {
    /** Unix milliseconds, fractional. */
    wallMs(): number;
    /** Milliseconds on a clock that never goes backward. */
    monotonicMs(): number;
    /** Like `monotonicMs`, but also advances while the machine is suspended. */
    bootMs?(): number;
    /**
     * How far `wallMs` is ahead of the clock from which cluster timestamps derive. Only a test that sets the date has
     * an offset, because timestamps can neither go back nor precede 2025.
     */
    dateOffsetMs?(): number;
  };
  readonly random: {
    /** Uniform in [0, 1). */
    next(): number;
    bytes(count: number): Uint8Array;
  };
  readonly scheduler: {
    after(delayMs: number, fn: () => void): SessionTimer;
    /** Runs `fn` after the I/O events of the current event-loop iteration. */
    defer(fn: () => void): void;
    /** Runs `fn` at the end of the current event-loop iteration. If it is absent, `defer` is used. */
    deferLast?(fn: () => void): void;
    readonly runQueue?: RunQueue;
  };
  readonly counters: Counters;
}

/** Converts Unix milliseconds to microseconds since 2000-01-01 UTC, the representation of SQL timestamps. */
export function microsOf(wallMs: number): bigint {
  return BigInt(Math.floor((wallMs - POSTGRES_EPOCH_UNIX_MS) * 1000));
}

/** The epoch of the cluster's clock. */
const EPOCH_MICROS = microsOf(EPOCH_UNIX_MS);

/** Converts a cluster timestamp to microseconds since 2000-01-01 UTC. */
export function microsOfTimestamp(ts: Timestamp): bigint {
  return EPOCH_MICROS + (BigInt(ts) * 1000n) / BigInt(TICKS_PER_MS);
}

/** The inverse of `microsOfTimestamp`. It rounds up so that a timestamp survives the round trip. */
export function timestampOfMicros(micros: bigint): Timestamp {
  return Number(((micros - EPOCH_MICROS) * BigInt(TICKS_PER_MS) + 999n) / 1000n) as Timestamp;
}

/** Rounds up, so that a read at the resulting time sees a commit at `ts`. */
export function microsAtOrAfter(ts: Timestamp): bigint {
  const micros = microsOfTimestamp(ts);
  return timestampOfMicros(micros) < ts ? micros + 1n : micros;
}
