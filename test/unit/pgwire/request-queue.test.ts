/** Tests how many client requests start in each event-loop iteration, and in which order. */
import { expect, it } from 'vitest';
import { Counters } from '../../../base/counters.ts';
import { RequestQueue } from '../../../src/app/pgwire/request-queue.ts';
import { ManualScheduler } from '../../support/manual-scheduler.ts';

/**
 * Submits requests that take 0.5 ms each, and returns those that started together. A capital letter stands for a request
 * of an open transaction.
 */
async function started(requests: string, counters = new Counters()): Promise<string[]> {
  let nowMs = 0;
  const scheduler = new ManualScheduler('manual');
  const queue = new RequestQueue({ clock: { monotonicMs: () => nowMs }, scheduler, counters });
  let order = '';
  for (const name of requests) {
    const start = (): void => {
      order += name;
      nowMs += 0.5;
    };
    if (queue.admits()) start();
    else queue.add(start, name < 'a');
  }
  for (let left = requests.length; left > 0; left--) {
    order += ' ';
    await scheduler.runIteration();
  }
  return order.trim().split(/ +/);
}

it('queues nothing within the budget', async () => {
  const counters = new Counters();
  expect(await started('abCd', counters)).toEqual(['abCd']);
  expect(counters.sqlRequestsQueued).toBe(0);
});

it('starts requests for 2 ms in each iteration, in order', async () => {
  const counters = new Counters();
  expect(await started('abcdefghij', counters)).toEqual(['abcd', 'efgh', 'ij']);
  expect(counters).toMatchObject({
    sqlRequestsQueued: 6,
    sqlRequestsQueuedNow: 0,
    sqlQueueMs: 7.5,
  });
});

it('prefers open transactions, but gives other requests every ninth turn', async () => {
  const order = await started('abcdxyzABCDEFGHIJKLMNOPQ');
  expect(order.join('')).toBe('abcdABCDEFGHxIJKLMNOPyQz');
});
