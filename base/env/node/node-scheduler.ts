/**
 * The real scheduler, on the Node.js event loop. Its timers do not keep the process alive, only sockets do. Each
 * event-loop iteration ends with two immediates: one for `defer` tasks and one for `deferLast` tasks. The microtask
 * queue is drained between them.
 */
import type { Scheduler } from '../env.ts';
import { RunQueue } from '../../run-queue.ts';
import { nodeClock } from './node-clock.ts';

type Task = () => void;

let tasks: Task[] = [];
let lastTasks: Task[] = [];
let isArmed = false;

function arm(): void {
  if (isArmed) return;
  isArmed = true;
  setImmediate(runTasks);
  setImmediate(runLastTasks);
}

function defer(fn: Task): void {
  tasks.push(fn);
  arm();
}

function deferLast(fn: Task): void {
  lastTasks.push(fn);
  arm();
}

function runTasks(): void {
  const due = tasks;
  tasks = [];
  runAll(due, (left) => (tasks = [...left, ...tasks]));
}

function runLastTasks(): void {
  isArmed = false;
  try {
    // First run the tasks that promise callbacks deferred between the two immediates.
    runTasks();
    const due = lastTasks;
    lastTasks = [];
    runAll(due, (left) => (lastTasks = [...left, ...lastTasks]));
  } finally {
    if (tasks.length + lastTasks.length > 0) arm();
  }
}

/**
 * Runs tasks in order. If one throws, the exception reaches the event loop as it would from a separate immediate, and
 * the remaining tasks are passed to `keep`.
 */
function runAll(due: readonly Task[], keep: (left: readonly Task[]) => void): void {
  let done = 0;
  try {
    for (const task of due) {
      done++;
      task();
    }
  } finally {
    if (done < due.length) keep(due.slice(done));
  }
}

/** A deadline that has passed gives a negative delay, for which Node.js would print a warning. */
export const nodeScheduler: Scheduler = {
  after(delayMs, fn) {
    const timer = setTimeout(fn, Math.max(0, delayMs));
    timer.unref();
    return { cancel: () => clearTimeout(timer) };
  },
  defer,
  deferLast,
  runQueue: new RunQueue({ clock: nodeClock, scheduler: { defer, deferLast } }),
  sleep(delayMs, signal) {
    return new Promise((resolve, reject) => {
      if (signal?.aborted === true) {
        reject(asError(signal.reason));
        return;
      }
      const onAbort = (): void => {
        clearTimeout(timer);
        reject(asError(signal?.reason));
      };
      const timer = setTimeout(
        () => {
          signal?.removeEventListener('abort', onAbort);
          resolve();
        },
        Math.max(0, delayMs),
      );
      timer.unref();
      signal?.addEventListener('abort', onAbort, { once: true });
    });
  },
};

function asError(reason: unknown): Error {
  return reason instanceof Error ? reason : new Error(String(reason));
}
