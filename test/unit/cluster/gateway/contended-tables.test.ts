import { describe, expect, it } from 'vitest';
import { ContendedTables } from '../../../../cluster/gateway/programs/contended-tables.ts';

describe('contended tables', () => {
  const clock = { nowMs: 0, monotonicMs: () => clock.nowMs };
  const wait = (tables: ContendedTables, tableId: number, times: number, everyMs: number): void => {
    for (let i = 0; i < times; i++) {
      tables.noteWait(tableId);
      clock.nowMs += everyMs;
    }
  };

  it('are tables with many lock waits in one second, and stay contended for ten seconds', () => {
    const tables = new ContendedTables(clock, 4);
    wait(tables, 1, 3, 10);
    expect(tables.isContended(1)).toBe(false);
    wait(tables, 2, 40, 500);
    expect(tables.isContended(2)).toBe(false);
    wait(tables, 1, 4, 10);
    expect(tables.isContended(1)).toBe(true);
    expect(tables.isContended(2)).toBe(false);
    clock.nowMs += 9900;
    expect(tables.isContended(1)).toBe(true);
    clock.nowMs += 200;
    expect(tables.isContended(1)).toBe(false);
  });

  it('stay contended twice as long on each recurrence, up to about five minutes', () => {
    const tables = new ContendedTables(clock, 4);
    const lastsMs = (): number => {
      wait(tables, 1, 4, 0);
      const from = clock.nowMs;
      while (tables.isContended(1)) clock.nowMs += 1000;
      return clock.nowMs - from;
    };
    const times = [lastsMs(), lastsMs(), lastsMs(), lastsMs(), lastsMs(), lastsMs(), lastsMs()];
    expect(times).toEqual([10, 20, 40, 80, 160, 320, 320].map((s) => s * 1000));
    clock.nowMs += 320_000;
    expect(lastsMs()).toBe(10_000);
  });

  it('include every table when the wait threshold is 0', () => {
    expect(new ContendedTables(clock, 0).isContended(3)).toBe(true);
  });

  it('are limited to a thousand entries', () => {
    const tables = new ContendedTables(clock, 1);
    for (let tableId = 0; tableId <= 1000; tableId++) tables.noteWait(tableId);
    expect([tables.isContended(0), tables.isContended(1), tables.isContended(1000)]).toEqual([
      false,
      true,
      true,
    ]);
  });
});
