import { describe, expect, it } from 'vitest';
import {
  bootClock,
  fineWallClock,
  nodeClock,
  suspendedClock,
} from '../../../base/env/node/node-clock.ts';

/** Returns a fake machine whose wall clock is its uptime plus `aheadMs`, rounded down to milliseconds. */
function machine(aheadMs: number) {
  const state = { nowMs: 0.4, aheadMs };
  const clock = fineWallClock(
    () => Math.floor(state.nowMs + state.aheadMs),
    () => state.nowMs,
  );
  return { state, clock };
}

describe('the wall clock', () => {
  it("has microsecond resolution, and stays within the system clock's millisecond", () => {
    const { state, clock } = machine(1.7e12);
    // The clock calibrates itself by observing the system's millisecond change.
    while (state.nowMs < 50) {
      state.nowMs += 0.01;
      clock();
    }
    let before = clock();
    for (let i = 0; i < 1000; i++) {
      state.nowMs += 0.013;
      const now = clock();
      expect(now - before).toBeCloseTo(0.013, 1);
      expect(Math.floor(now)).toBe(Math.floor(state.nowMs + 1.7e12));
      before = now;
    }
  });

  it('follows the system clock when that is set', () => {
    const { state, clock } = machine(1.7e12);
    for (const aheadMs of [1.8e12, 1.6e12 + 0.3]) {
      state.nowMs += 1;
      state.aheadMs = aheadMs;
      expect(Math.floor(clock())).toBe(Math.floor(state.nowMs + aheadMs));
    }
  });

  it('does not go backward unless the system clock does', () => {
    let before = nodeClock.wallMs();
    let fractions = 0;
    for (let i = 0; i < 20_000; i++) {
      const now = nodeClock.wallMs();
      expect(Math.floor(now * 1000)).toBeGreaterThanOrEqual(Math.floor(before * 1000));
      if (now % 1 !== 0) fractions++;
      before = now;
    }
    expect(fractions).toBeGreaterThan(10_000);
  });
});

describe('boot time', () => {
  it('advances past the monotonic clock during a suspend, regardless of the wall clock', () => {
    const now = { wall: 1e12, uptime: 5000, monotonic: 100 };
    const bootMs = bootClock(
      () => now.wall,
      () => now.uptime,
      () => now.monotonic,
    );
    const distance = (): number => bootMs() - now.monotonic;
    const pass = (wall: number, uptime: number, monotonic: number): void => {
      now.wall += wall;
      now.uptime += uptime;
      now.monotonic += monotonic;
    };
    const before = distance();
    pass(10, 10, 10);
    expect(distance()).toBe(before);
    pass(20, 2000, 20);
    expect(distance()).toBe(before + 1980);
    pass(3010, 10, 10);
    expect(distance()).toBe(before + 4980);
  });
});

it('the suspended time includes a sleep at once, but not a step of the wall clock', () => {
  const now = { wall: 1e12, uptime: 5000 };
  const suspendedMs = suspendedClock(
    () => now.wall,
    () => now.uptime,
    () => 100,
  );
  const before = suspendedMs();
  now.wall += 60_000;
  expect(suspendedMs()).toBe(before);
  now.wall += 9000;
  now.uptime += 9000;
  expect(suspendedMs()).toBe(before + 9000);
});
