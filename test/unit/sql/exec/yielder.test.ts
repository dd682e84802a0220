import { expect, it } from 'vitest';
import { run } from '../../../../base/steps.ts';
import { Yielder, ROWS_PER_WRITE } from '../../../../sql/exec/operator.ts';
import { noteSteps } from '../../../../base/work-budget.ts';
import { TimeSlice } from '../../../../sql/exec/time-slice.ts';

it('yields more often when rows are written than when they are read', async () => {
  let pauses = 0;
  const { signal } = new AbortController();
  const ports = {
    signal,
    workMemBytes: 0,
    pause: (): void => {
      pauses++;
    },
  };
  const reader = new Yielder(ports);
  for (let i = 0; i < 100; i++) await run(reader.after(100));
  expect(pauses).toBe(2);
  const writer = new Yielder(ports, ROWS_PER_WRITE);
  for (let i = 0; i < 100; i++) await run(writer.after(100));
  expect(pauses).toBe(2 + 33);
});

it('yields after much work even if the clock stands still', () => {
  const slice = new TimeSlice({
    clock: { monotonicMs: () => 0 },
    scheduler: { defer: () => undefined },
  });
  const yielder = new Yielder({
    signal: new AbortController().signal,
    pause: () => undefined,
    slice,
  });
  const due = [1, 2, 3].map(() => {
    noteSteps(100_000);
    return yielder.isDue();
  });
  expect(due).toEqual([false, false, true]);
});
