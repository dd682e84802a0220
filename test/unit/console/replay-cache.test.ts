/** Checks that the console builds one replay at a time, and caches a few. */
import { expect, it } from 'vitest';
import type { ReplayRequest } from '../../../src/app/console/api.ts';
import { POSTS, orRefusal } from '../../../src/app/console/calls.ts';
import { ReplayCache } from '../../../src/app/console/replay-cache.ts';

function setUp() {
  const begun: { resolve: (json: string) => void; reject: (error: Error) => void }[] = [];
  const timers: (() => void)[] = [];
  const replays = new ReplayCache(
    () => new Promise((resolve, reject) => begun.push({ resolve, reject })),
    { after: (_, fn) => ({ cancel: () => undefined, at: timers.push(fn) }) },
  );
  const ask = async (request: ReplayRequest) =>
    (await orRefusal(() => replays.answer(request))).body;
  return { begun, timers, ask };
}

const RUNNING = '{"state":"running"}';
const DONE = '{"state":"done","replay":[1]}';

it('builds one replay at a time, and each only once', async () => {
  const { begun, timers, ask } = setUp();
  const impatient = ask({ seed: 1 });
  timers[0]!();
  expect(await impatient).toBe(RUNNING);
  const asked = [ask({ seed: 1 }), ask({ scenario: 'paxos' })];
  begun[0]!.resolve('[1]');
  expect(await Promise.all(asked)).toEqual([DONE, RUNNING]);
  expect(await ask({ seed: 1 })).toBe(DONE);
  expect(begun).toHaveLength(1);
});

it('reports a failure once, and evicts the oldest of thirteen replays', async () => {
  const { begun, ask } = setUp();
  const failing = ask({ seed: 1 });
  begun[0]!.reject(new Error('no memory'));
  expect(await failing).toBe('could not generate the replay: no memory\n');
  for (const seed of [...Array.from({ length: 13 }, (_, i) => i + 1), 1]) {
    const count = begun.length;
    const asked = ask({ seed });
    begun[count]!.resolve('[1]');
    expect(await asked).toBe(DONE);
  }
});

it.each([
  {},
  { scenario: '--page' },
  { scenario: 'toString' },
  { seed: 0 },
  { seed: '1' },
  { seed: 2 ** 32 },
])('refuses %j', (body) =>
  expect(() => POSTS['/console/api/replay'](body)).toThrow(/"(scenario|seed)"/),
);
