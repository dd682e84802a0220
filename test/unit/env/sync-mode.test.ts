import { describe, expect, it } from 'vitest';
import { SyncMode } from '../../../base/env/node/disk/sync-mode.ts';

/** A fake event loop whose busy and idle times the test controls. */
class Loop {
  active = 0;
  idle = 0;
  readonly mode = new SyncMode(() => ({ active: this.active, idle: this.idle }));

  /**
   * Runs `count` syncs of `tookMs` each, with `workMs` of work and `sleepMs` of idle time before each. Returns how many
   * ran inline rather than in a thread.
   */
  inPlace(count: number, tookMs: number, workMs = 0.2, sleepMs = 0.8): number {
    let found = 0;
    for (let i = 0; i < count; i++) {
      this.active += workMs;
      this.idle += sleepMs;
      if (!this.mode.next()) continue;
      found++;
      this.active += tookMs;
      this.mode.note(tookMs);
    }
    return found;
  }
}

describe('syncs', () => {
  it('run inline on a fast disk, despite a single slow sync', () => {
    const loop = new Loop();
    expect(loop.inPlace(1000, 0.15)).toBe(1000);
    expect(loop.inPlace(1, 5)).toBe(1);
    expect(loop.inPlace(1000, 0.15)).toBe(1000);
    expect(loop.inPlace(1, 100)).toBe(1);
    expect(loop.inPlace(1000, 0.15)).toBe(1000);
  });

  it('move to a thread on a slow disk, except for occasional probes', () => {
    expect(new Loop().inPlace(10_000, 8)).toBeLessThan(100);
  });

  it('run inline again when the disk becomes fast', () => {
    const loop = new Loop();
    loop.inPlace(1000, 8);
    loop.inPlace(10_000, 0.15);
    expect(loop.inPlace(1000, 0.15)).toBe(1000);
  });

  it('move to a thread while the event loop is busy, and back when it is not', () => {
    const loop = new Loop();
    expect(loop.inPlace(1000, 0.15, 0.9, 0.1)).toBeLessThan(100);
    expect(loop.inPlace(1000, 0.15)).toBeGreaterThan(900);
    expect(loop.inPlace(1000, 0.15, 0.75, 0.25)).toBeLessThan(100);
    expect(loop.inPlace(1000, 0.15, 0.55, 0.45)).toBeGreaterThan(900);
  });

  it('do not count their own time as event-loop load', () => {
    expect(new Loop().inPlace(1000, 0.8, 0.2, 0)).toBe(1000);
  });
});
