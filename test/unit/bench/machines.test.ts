/**
 * Tests the simulated CPU of `npm run bench -- scale` and `bench cost`, and the pgbench scripts that their clients run.
 */
import { expect, it } from 'vitest';
import { SeededRandom } from '../../../bench/driver/random.ts';
import type { Session } from '../../../bench/workload.ts';
import { scriptClient } from '../../../bench/workloads/pgbench-script.ts';
import { SimCpu } from '../../../src/app/sim/cpu.ts';
import { SimClock, SimWorld } from '../../../src/app/sim/world.ts';

/** Each task takes 1 ms, and only sending and receiving cost more. */
function newCpu() {
  const world = new SimWorld(1);
  const costs = { send: 10, receive: 100, sync: 0, wake: 0 };
  const cpu = new SimCpu(world, costs, { start: () => undefined, stop: () => 1 });
  const log: string[] = [];
  const note = (name: string) => log.push(`${world.nowMs} ${name}`);
  return { world, cpu, log, note };
}

it('input that arrives while the CPU is busy forms the next batch', async () => {
  const { world, cpu, log, note } = newCpu();
  let isFlushDue = false;
  const request = (name: string) => () => {
    note(name);
    if (isFlushDue) return;
    isFlushDue = true;
    cpu.deferLast(() => {
      isFlushDue = false;
      note('flush');
      cpu.charge('send');
    });
    cpu.defer(() => note('deferred'));
  };
  for (const [i, name] of ['a', 'b', 'c'].entries())
    world.after(i / 2, () => cpu.input(request(name)));
  await world.run(100);
  expect(log.join()).toBe('0 a,1 deferred,2 flush,13 b,14 c,15 deferred,16 flush');
  expect(cpu.busyMs).toBe(27);
});

it('the tasks of an iteration run in a row, each at its own virtual time', async () => {
  const { world, cpu, log, note } = newCpu();
  cpu.input(() => note('a'));
  cpu.input(() => {
    note('b');
    world.after(5, () => note('output of b'));
  });
  world.after(0.5, () => note('other process'));
  await world.run(100);
  expect(log).toEqual(['0 a', '1 b', '0.5 other process', '6 output of b']);
});

it('a connection is read once in each iteration', async () => {
  const { world, cpu } = newCpu();
  for (const peer of [1, 2, 1]) cpu.input(() => cpu.chargeRead(peer));
  world.after(50, () => cpu.input(() => cpu.chargeRead(1)));
  await world.run(1000);
  expect(cpu.calls).toMatchObject({ receive: 3, wake: 1 });
});

it("a task's promise continuations are part of its time", async () => {
  const { world, cpu, log, note } = newCpu();
  cpu.input(() => void Promise.resolve().then(() => cpu.charge('send')));
  cpu.input(() => note('next'));
  await world.run(100);
  expect(log).toEqual(['11 next']);
});

it('the monotonic clock advances during a task, so a time budget can end it', async () => {
  const world = new SimWorld(1);
  const clock = new SimClock(world, { skewMs: 0, rate: 1 });
  let workMs = 0;
  const timer = { start: () => void (workMs = 0), elapsed: () => workMs, stop: () => workMs };
  const cpu = new SimCpu(world, { send: 0, receive: 0, sync: 0, wake: 0 }, timer);
  const readings: number[] = [];
  const work = () => {
    workMs += 3;
    readings.push(clock.monotonicMs());
  };
  cpu.input(() => [1, 2].forEach(work));
  cpu.input(work);
  world.after(20, () => readings.push(clock.monotonicMs()));
  await world.run(100);
  expect(readings).toEqual([3, 6, 9, 20]);
});

async function callsOf(text: string, runs = 1): Promise<unknown[][]> {
  const calls: unknown[][] = [];
  const execute: Session['execute'] = (statement, values) => {
    calls.push([statement.text, ...values]);
    return Promise.resolve({ rows: [['found']], tag: '' });
  };
  const client = scriptClient({ name: 'test', text }, 'extended', new SeededRandom(1));
  for (let i = 0; i < runs; i++) await client.run({ execute } as Session);
  return calls;
}

it('a pgbench script computes its variables, and passes them as parameters', async () => {
  const script = `\\set a 2 + 3 * (4 - -1) % 4
    \\set b :a / 2 - random(1, 1)
    select :a::int, ':b;' as id \\gset
    select :id, :b;`;
  expect(await callsOf(script)).toEqual([
    ["select $1::int, ':b;' as id ", '5'],
    ['select $1, $2', 'found', '1'],
  ]);
});

it('random_zipfian stays within its bounds, and prefers low values', async () => {
  const calls = await callsOf('\\set n random_zipfian(5, 9, 1.1)\nselect :n;', 1000);
  const counts = [5, 6, 7, 8, 9].map((n) => calls.filter(([, value]) => value === `${n}`).length);
  expect(counts.reduce((a, b) => a + b)).toBe(1000);
  expect(counts).toEqual(counts.toSorted((a, b) => b - a));
  expect(counts[4]).toBeGreaterThan(0);
});

it.each(['\\sleep 1', '\\set a hash(1)', '\\set a 1 2', '\\set a (1', 'select 1'])(
  'the unsupported script %s is refused',
  (text) => expect(callsOf(text)).rejects.toThrow('cannot run the pgbench script'),
);
