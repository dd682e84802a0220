/** Tests that turns and reservations end when their holders are idle, and that cycles through them end (TXN-45). */
import { serialize } from 'pg-protocol';
import { describe, expect, it } from 'vitest';
import { CollectingSink } from '../../src/app/sim/collecting-sink.ts';
import { SimClock, SimProcess } from '../../src/app/sim/world.ts';
import { Connection } from '../sql-checker/connection.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const SERIAL = 'ALTER TABLE a SET (concurrency_mode = serial)';
const RESERVING = 'ALTER TABLE a SET (concurrency_mode = reserving)';
const READ = 'SELECT n FROM a WHERE id = 1';
const ADVISORY = 'SELECT pg_advisory_lock(1)';
const add = (table: string, id = 1): string => `UPDATE ${table} SET n = n + 1 WHERE id = ${id}`;

async function start(setup = '') {
  const at = await Setting.start(1);
  const { world } = at;
  let pid = 0;
  /** Connects to the next node, and starts the statements. */
  const open = async (text: string): Promise<Client & { readonly done: Promise<string> }> => {
    const client = await world.settle(at.connect(1 + (pid % 3), 'quorate', 'u', ++pid));
    const done = client.run(text);
    await world.run(30);
    return { ...client, done };
  };
  const within = async (ms: number, running: Promise<string>): Promise<string> => {
    let output = 'waits';
    void running.then((result) => (output = result));
    await world.run(ms);
    return output;
  };
  const admin = await open('');
  const output = await at.all(admin, [
    'CREATE TABLE a (id int PRIMARY KEY, n int); CREATE TABLE b (LIKE a INCLUDING ALL)',
    'INSERT INTO a VALUES (1, 0), (2, 0); INSERT INTO b TABLE a',
    'ALTER TABLE b SPLIT AT VALUES (0)',
    'ALTER TABLE b SET (concurrency_mode = locking)',
    setup,
  ]);
  expect(output.filter((each) => /^\d/.test(each))).toEqual([]);
  return { at, world, admin, open, within };
}

describe.each([
  ['a turn', SERIAL],
  ['a reservation', RESERVING],
])('the holder of %s', (_, mode) => {
  it.each([
    ['row', [`BEGIN; ${add('b')}`], add('b')],
    ['table', ['BEGIN; LOCK b'], add('b')],
    ['advisory lock', [ADVISORY], ADVISORY],
    ['waiter', [ADVISORY, `BEGIN; ${add('b')}; ${ADVISORY}`], add('b')],
  ])("is idle behind an idle session's %s", async (_what, blockers, blocked) => {
    const { admin, open, within } = await start(mode);
    for (const text of blockers) await open(text);
    await open(`BEGIN; ${READ}; ${blocked}`);
    const write = admin.run(add('a'));
    expect([await within(700, write), await within(900, write)]).toEqual(['waits', 'UPDATE 1']);
  });

  it('is busy behind a busy session', async () => {
    const { admin, open, within } = await start(mode);
    await open(`BEGIN; ${add('b')}; SELECT pg_sleep(9)`);
    await open(`BEGIN; ${READ}; ${add('b')}`);
    expect(await within(2200, admin.run(add('a')))).toBe('waits');
  });

  it('is busy while its client reads slowly, and idle when that stops', async () => {
    const { world, admin, open, within } = await start(mode);
    const { session } = await open(`BEGIN; ${READ}`);
    let rowCount = 0;
    const row = (): Promise<void> => {
      session.clientWait = () => 'ClientWrite';
      session.noteClientWait();
      return new Promise((resolve) => void world.after(++rowCount < 4 ? 600 : 60_000, resolve));
    };
    const sink = Object.assign(new CollectingSink(() => session.format()), { row });
    void session.simpleQuery('SELECT generate_series(1, 9)', sink);
    const write = admin.run(`BEGIN; ${READ} FOR UPDATE`);
    expect(await within(2600, write)).toBe('waits');
    expect(await within(600, write)).toBe('BEGIN; SELECT 1 0');
  });

  it('is idle while its client sends no COPY data', async () => {
    const { at, world, admin, within } = await start(mode);
    const process = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
    const ports = {
      dialer: at.cluster.dialers.dialerOf(process),
      scheduler: process.env.scheduler,
    };
    const endpoint = { ...ports, host: 'sim2', port: 1, user: 'quorate', database: 'quorate' };
    const client = await world.settle(Connection.open(endpoint, 'public'));
    await world.settle(client.query(`BEGIN; ${READ}`));
    void client.send([serialize.query('SELECT pg_sleep(0.7); COPY b FROM STDIN')]);
    const write = admin.run(add('a'));
    expect([await within(1500, write), await within(600, write)]).toEqual(['waits', 'UPDATE 1']);
  });

  it('and a writer with an advisory lock leave their cycle without an error', async () => {
    for (const write of [add('a', 1), 'INSERT INTO a SELECT generate_series(3, 2000), 0']) {
      const { open, within } = await start(mode);
      const owner = await open(ADVISORY);
      const holder = await open(`BEGIN; SELECT sum(n) FROM a; ${ADVISORY}`);
      expect(await within(900, owner.run(write))).toMatch(/^(UPDATE|INSERT)/);
      owner.session.close();
      expect(await within(200, holder.done)).toMatch(/^BEGIN/);
    }
  });
});

it.each([
  ['turns', SERIAL],
  ['reservations', RESERVING],
])('a queue for %s behind one idle session costs one timeout', async (_, mode) => {
  const { at, world, admin, open, within } = await start(mode);
  const update = `BEGIN; ${READ}; ${add('a')}; COMMIT`;
  for (let i = 0; i < 6; i++) await world.settle((await open(update)).done);
  const idle = await open(`BEGIN; ${add('b')}`);
  const queue: Promise<string>[] = [];
  while (queue.length < 20) queue.push((await open(`BEGIN; ${READ}; ${add('b')}; COMMIT`)).done);
  const last = admin.run(`BEGIN; ${READ}; COMMIT`);
  expect(await within(100, last)).toBe('waits');
  expect(await within(1500, last)).toMatch(/COMMIT$/);
  await at.all(idle, ['COMMIT']);
  await world.settle(Promise.all(queue));
  expect(await at.all(admin, ['SELECT sum(n) FROM b'])).toEqual(['SELECT 1 21']);
});

it('a row program that waits at its leader is part of a deadlock', async () => {
  const { open, within } = await start();
  for (let node = 1; node <= 3; node++) {
    const holder = await open(`BEGIN; ${add('b')}`);
    const owner = await open(ADVISORY);
    const locking = holder.run(ADVISORY);
    await within(30, locking);
    expect(await within(900, Promise.race([locking, owner.run(add('b'))]))).toBe('40P01');
    for (const { session } of [holder, owner]) session.close();
  }
});

it('blocks that reload a version on a second connection neither stall nor fail', async () => {
  const { open, within } = await start();
  const versionOn = async (side: Client): Promise<number> =>
    Number(/SELECT 1 (\d+)/.exec(await side.run(`BEGIN; ${READ}; ROLLBACK`))?.[1]);
  const claim = async ([main, side]: readonly [Client, Client]): Promise<string> => {
    await main.run('BEGIN');
    let output = 'UPDATE 0';
    while (output === 'UPDATE 0') {
      const version = await versionOn(side);
      await main.run('SELECT id, n FROM a WHERE id = 1');
      output = await main.run(`${add('a')} AND n = ${version}`);
    }
    return main.run('COMMIT');
  };
  const pairs: [Client, Client][] = [];
  while (pairs.length < 4) pairs.push([await open(''), await open('')]);
  const all = Promise.all(pairs.map(claim)).then((outputs) => outputs.join(' '));
  expect(await within(500, all)).toBe('COMMIT COMMIT COMMIT COMMIT');
});
