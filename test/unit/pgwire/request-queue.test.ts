/** Tests how many client requests start in each event-loop iteration, and in which order. */
import { expect, it, onTestFinished } from 'vitest';
import { Counters } from '../../../base/counters.ts';
import { installHeapGauge } from '../../../base/heap-gauge.ts';
import { RequestQueue } from '../../../src/app/pgwire/request-queue.ts';
import { ManualScheduler } from '../../support/manual-scheduler.ts';

/**
 * Submits requests that take 0.25 ms each, and returns those that started together. A capital letter stands for a
 * request of an open transaction, and a digit for one of a superuser. A space ends a burst, and the next one arrives when the queue is empty.
 */
async function started(requests: string, counters = new Counters()): Promise<string[]> {
  let nowMs = 0;
  const scheduler = new ManualScheduler('manual');
  const queue = new RequestQueue({ clock: { monotonicMs: () => nowMs }, scheduler, counters });
  let order = '';
  for (const burst of requests.split(' ')) {
    for (const name of burst) {
      const start = (): void => {
        order += name;
        nowMs += 0.25;
      };
      if (queue.admits() || (/\d/.test(name) && queue.mayPass())) start();
      else queue.add(start, /[A-Z]/.test(name), /\d/.test(name));
    }
    for (let left = burst.length; left > 0; left--) {
      order += ' ';
      await scheduler.runIteration();
    }
  }
  return order.trim().split(/ +/);
}

it('queues nothing within the budget', async () => {
  const counters = new Counters();
  expect(await started('aB', counters)).toEqual(['aB']);
  expect(counters.sqlRequestsQueued).toBe(0);
});

it('starts requests in order, and doubles the budget from 0.5 ms to 2 ms while some wait', async () => {
  const counters = new Counters();
  const batches = await started('abcdefghijklmnopqrstuvwx', counters);
  expect(batches).toEqual(['ab', 'cdef', 'ghijklmn', 'opqrstuv', 'wx']);
  expect(counters).toMatchObject({
    sqlRequestsQueued: 22,
    sqlRequestsQueuedNow: 0,
    sqlQueueMs: 57.75,
  });
});

it('returns to the short budget once the queue is empty', async () => {
  expect(await started('abcdefg hijk')).toEqual(['ab', 'cdef', 'g', 'hi', 'jk']);
});

it('prefers open transactions, but gives other requests every ninth turn', async () => {
  const order = await started('abxyzABCDEFGHIJKLMNOPQ');
  expect(order.join('')).toBe('abABCDEFGHxIJKLMNOPyQz');
});

it('lets one superuser pass, and gives the others every other turn', async () => {
  expect((await started('abcdEFg0123')).join('')).toBe('ab01E2F3cdg');
});

it('starts only the requests of superusers while the heap waits for a collection', async () => {
  let [nowMs, isFull, order] = [0, true, ''];
  installHeapGauge({
    hasRoomFor: () => true,
    isExhausted: (isUrgent) => (isFull && isUrgent !== true ? undefined : false),
  });
  onTestFinished(() => installHeapGauge(undefined));
  const scheduler = new ManualScheduler('manual');
  const after = (_: number, fn: () => void) => (scheduler.defer(fn), { cancel: () => undefined });
  const queue = new RequestQueue({
    clock: { monotonicMs: () => nowMs },
    scheduler: Object.assign(scheduler, { after }),
    counters: new Counters(),
  });
  const wait = async (): Promise<string> => {
    for (let i = 0; i < 6; i++, nowMs += 10) await scheduler.runIteration();
    return order;
  };
  for (const name of 'a1b') {
    expect(queue.admits()).toBe(false);
    queue.add(() => (order += name), false, name === '1');
  }
  expect(await wait()).toBe('1');
  isFull = false;
  expect(await wait()).toBe('1ab');
});
