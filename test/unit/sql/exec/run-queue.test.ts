/** Tests the order in which a node resumes statements that have yielded. */
import { expect, it } from 'vitest';
import { RunQueue } from '../../../../sql/exec/run-queue.ts';

/** Runs ten long statements, and returns those that got a slice in each of six event-loop iterations. */
async function turnsBeside(otherWorkMs: number): Promise<number[][]> {
  let nowMs = 0;
  let lastTasks: (() => void)[] = [];
  const queue = new RunQueue({
    clock: { monotonicMs: () => nowMs },
    scheduler: { defer: () => expect.unreachable(), deferLast: (fn) => void lastTasks.push(fn) },
  });
  const iterations: number[][] = [];
  const statement = async (id: number): Promise<void> => {
    for (;;) {
      await queue.nextTurn();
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
