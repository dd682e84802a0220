/**
 * The real clock and timers, captured when this module loads. Fake timers that a test installs later do not affect
 * them.
 */
import timers from 'node:timers';

export const { setTimeout: setRealTimeout, clearTimeout: clearRealTimeout } = timers;
const { setImmediate: setRealImmediate } = timers;
const nextTick = process.nextTick.bind(process);
const uptime = process.uptime.bind(process);

/** Reads the monotonic clock. Until V8 has optimized it, `performance.now` costs several times as much. */
export function realMs(): number {
  return uptime() * 1000;
}

export const RealDate = Date;
export const realWallMs = Date.now;

/** Yields to the event loop, so that other sockets and timers can run. */
export function yieldToEventLoop(): Promise<void> {
  return new Promise((resolve) => setRealImmediate(resolve));
}

/** Resolves after all pending microtasks have run. This holds only if it is called from a promise continuation. */
export function promisesDrained(): Promise<void> {
  return new Promise((resolve) => nextTick(resolve));
}
