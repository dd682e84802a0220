/** Tests the order in which a node resumes long work. */
import { expect, it } from 'vitest';
import { RunQueue, SLICE_MS } from '../../../base/run-queue.ts';
import { TimeSlice } from '../../../sql/exec/time-slice.ts';
import { ManualScheduler } from '../../support/manual-scheduler.ts';

/** Runs ten long statements, and returns those that got a slice in each of six event-loop iterations. */
async function turnsBeside(
  otherWorkMs: number,
  backgroundId?: number,
  superuserId?: number,
): Promise<number[][]> {
  let nowMs = 0;
  let lastTasks: (() => void)[] = [];
  const queue = new RunQueue({
    clock: { monotonicMs: () => nowMs },
    scheduler: { defer: () => expect.unreachable(), deferLast: (fn) => void lastTasks.push(fn) },
  });
  const iterations: number[][] = [];
  const statement = async (id: number): Promise<void> => {
    for (;;) {
      await queue.nextTurn(
        id === backgroundId ? 'background' : id === superuserId ? 'superuser' : 'statement',
      );
      iterations.at(-1)?.push(id);
      nowMs++;
    }
  };
  for (let id = 0; id < 10; id++) void statement(id);
  while (iterations.length < 6) {
    iterations.push([]);
    nowMs += otherWorkMs;
    const due = lastTasks;
    lastTasks = [];
    for (const task of due) task();
    await Promise.resolve();
  }
  return iterations;
}

it('gives one long statement a slice in each iteration, in turn', async () => {
  expect(await turnsBeside(0.1)).toEqual([[0], [1], [2], [3], [4], [5]]);
});

it('leaves long statements a third of the time when short ones fill the iterations', async () => {
  expect((await turnsBeside(9)).map((ids) => ids.length)).toEqual([3, 4, 4, 4, 4, 4]);
});

it('resumes only a few statements after a stall', async () => {
  expect((await turnsBeside(1000)).map((ids) => ids.length)).toEqual([4, 4, 4, 4, 4, 4]);
});

it('alternates between a background job and the statements', async () => {
  expect(await turnsBeside(0.1, 9)).toEqual([[9], [0], [9], [1], [9], [2]]);
});

it('gives a superuser a turn in each round', async () => {
  expect(await turnsBeside(0.1, 9, 8)).toEqual([[9], [8], [0], [9], [8], [1]]);
});

it('grants no further time slices in an iteration that has become long', async () => {
  let nowMs = 0;
  const manual = new ManualScheduler('manual');
  const clock = { monotonicMs: () => nowMs };
  const runQueue = new RunQueue({ clock, scheduler: manual });
  const scheduler = { defer: (fn: () => void) => manual.defer(fn), runQueue };
  for (let iteration = 0; iteration < 2; iteration++) {
    const startMs = nowMs;
    for (let woken = 0; woken < 100; woken++)
      if (new TimeSlice({ clock, scheduler }).spentMs() < SLICE_MS) nowMs += SLICE_MS;
    expect(nowMs - startMs).toBe(20);
    await manual.runIteration();
  }
});
