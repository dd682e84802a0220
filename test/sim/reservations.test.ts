/** TXN-22: tests which reads learn to take reservations, what waits for them, and how those waits end. */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const read = (k: number): string => `select v from t where k = ${k}`;
const write = (k: number, v: number): string => `update t set v = ${v} where k = ${k}`;
const UNSEALED = 'begin isolation level serializable';

interface Started {
  /** The statement's result, or undefined while it waits. */
  output: string | undefined;
}

class Shop {
  readonly at: Setting;
  readonly clients: readonly Client[];
  #lastPid = 100;

  private constructor(at: Setting, clients: readonly Client[]) {
    this.at = at;
    this.clients = clients;
  }

  /** Connects clients to the three nodes in turn. With `isSplit`, rows 5 to 9 of `t` lie in a second range. */
  static async open(count = 3, isSplit = false): Promise<Shop> {
    const at = await Setting.start(1);
    const clients: Client[] = [];
    for (let i = 0; i < count; i++) {
      clients.push(await at.world.settle(at.connect(1 + (i % 3), 'quorate', 'u', i + 1)));
    }
    const shop = new Shop(at, clients);
    await shop.run(0, 'create table t (k int primary key, v int)', 'create table log (v int)');
    await shop.run(0, 'insert into t select generate_series(0, 9), 0');
    if (isSplit) await shop.run(0, 'alter table t split at values (5)');
    return shop;
  }

  /** Runs the statements in order, and returns the result of the last one. */
  async run(client: number, ...texts: string[]): Promise<string | undefined> {
    return (await this.at.all(must(this.clients[client]), texts)).at(-1);
  }

  /** Runs one block alone on each node. */
  async teach(...texts: string[]): Promise<void> {
    for (const node of [1, 2, 3]) {
      const client = await this.at.world.settle(
        this.at.connect(node, 'quorate', 'u', ++this.#lastPid),
      );
      expect((await this.at.all(client, ['begin', ...texts, 'commit'])).at(-1)).toBe('COMMIT');
      await this.at.world.run(50);
    }
  }

  /** Starts a statement and gives it 100 ms, which is enough unless it waits. */
  async start(client: number, text: string): Promise<Started> {
    const started: Started = { output: undefined };
    void must(this.clients[client])
      .run(text)
      .then((output) => (started.output = output));
    await this.at.world.run(100);
    return started;
  }

  async after(ms: number, started: Started): Promise<string | undefined> {
    await this.at.world.run(ms);
    return started.output;
  }

  count(name: 'reservationWaits' | 'reservationTimeouts' | 'reservationCycles'): number {
    const counts = this.at.cluster.machines.map(({ node }) => must(node).status().counters[name]);
    return counts.reduce((sum: number, count) => sum + (count ?? 0), 0);
  }
}

/** Returns a shop in which client 0 holds a reservation of row 1, and the other clients have begun a block. */
async function reserved(count = 3): Promise<Shop> {
  const shop = await Shop.open(count);
  await shop.teach(read(0), write(0, 1));
  await shop.run(0, 'begin', read(1));
  for (let i = 1; i < count; i++) await shop.run(i, 'begin');
  return shop;
}

describe('a read that no transaction has run before', () => {
  /** Client 0 is running the read, and clients 3 and 6 of the same node have begun a block. */
  async function begun(): Promise<Shop> {
    const shop = await Shop.open(7);
    for (const client of [3, 6]) await shop.run(client, 'begin');
    await shop.run(0, 'begin', read(1));
    return shop;
  }

  it('waits for its first execution, and then reserves', async () => {
    const shop = await begun();
    const [second, third] = [await shop.start(3, read(1)), await shop.start(6, read(1))];
    await shop.run(0, write(1, 10), 'commit');
    expect([await shop.after(100, second), third.output]).toEqual(['SELECT 1 10', undefined]);
    expect(await shop.run(3, write(1, 11), 'commit')).toBe('COMMIT');
    expect(await shop.after(100, third)).toBe('SELECT 1 11');
  });

  it('delays the writers of its rows, and says why', async () => {
    const shop = await begun();
    await shop.run(3, read(2));
    expect((await shop.start(1, write(4, 1))).output).toBe('UPDATE 1');
    const writer = await shop.start(1, write(1, 1));
    const reasons = `select string_agg(reservation_reason, ' ') from pg_stat_activity`;
    expect([writer.output, await shop.run(2, reasons)]).toEqual([undefined, 'SELECT 1 new new']);
    await shop.run(0, 'commit');
    expect(await shop.after(100, writer)).toBe('UPDATE 1');
  });

  it('reserves only the first batch of a long scan', async () => {
    const shop = await Shop.open();
    await shop.run(0, 'insert into t select generate_series(10, 2500), 0');
    // Until the leader has applied these rows, the first batch seems to reach to the end.
    await shop.at.world.run(100);
    await shop.run(0, 'begin', 'select sum(k + v) from t');
    expect((await shop.start(1, write(2400, 1))).output).toBe('UPDATE 1');
    expect((await shop.start(1, write(1, 1))).output).toBeUndefined();
  });

  it('reserves nothing once a block has only read with it', async () => {
    const shop = await begun();
    await shop.run(0, 'commit');
    await shop.run(3, read(1));
    expect([await shop.run(1, write(1, 1)), shop.count('reservationWaits')]).toEqual([
      'UPDATE 1',
      0,
    ]);
  });

  it('lets blocks on all nodes add to a list and count it at the same time', async () => {
    const shop = await Shop.open(5);
    const add = async (client: Client): Promise<string> => {
      for (const text of ['begin', 'insert into log values (1)']) await client.run(text);
      const count = await client.run('select count(*) from log where v = 1');
      return `${count} ${await client.run('commit')}`;
    };
    const results = await shop.at.world.settle(Promise.all(shop.clients.map(add)));
    expect(results.sort()).toEqual([1, 2, 3, 4, 5].map((n) => `SELECT 1 ${n} COMMIT`));
  });

  it('makes a scan wait that has meanwhile learned to reserve', async () => {
    const shop = await Shop.open();
    const count = 'select count(*) from t where v = 7';
    await shop.run(0, 'create index on t (v)', 'begin', count, 'insert into t values (10, 7)');
    await shop.at.world.run(50);
    await shop.run(1, 'begin');
    const waiting = await shop.start(1, count);
    await shop.run(0, 'commit');
    expect(await shop.after(100, waiting)).toBe('SELECT 1 1');
  });

  it('stops waiting for a busy holder after reservation_timeout', async () => {
    const shop = await begun();
    await shop.start(0, 'select pg_sleep(5)');
    const second = await shop.start(3, read(1));
    expect([await shop.after(800, second), await shop.after(200, second)]).toEqual([
      undefined,
      'SELECT 1 0',
    ]);
  });

  it.each([
    'select sum(v) from t where k in (1, 8)',
    'select value_of(1) + value_of(2) + value_of(3)',
  ])('waits that long only once, however many requests it makes: %s', async (query) => {
    const shop = await Shop.open(2, true);
    const body = 'begin return (select v from t where k = i); end';
    await shop.run(0, `create function value_of(i int) returns int language plpgsql as '${body}'`);
    await shop.run(0, 'begin', 'select * from t where k in (1, 2, 3, 8)');
    await shop.start(0, 'select pg_sleep(5)');
    await shop.run(1, 'begin');
    const second = await shop.start(1, query);
    expect([await shop.after(800, second), await shop.after(200, second)]).toEqual([
      undefined,
      'SELECT 1 0',
    ]);
  });

  it('obeys statement_timeout, and does not wait in a read-only block', async () => {
    const shop = await begun();
    await shop.run(3, 'set statement_timeout = 30');
    expect((await shop.start(3, read(1))).output).toMatch(/57014/);
    await shop.run(6, 'set transaction read only');
    expect((await shop.start(6, read(1))).output).toBe('SELECT 1 0');
  });
});

describe('a read that is followed by a write', () => {
  it('queues after one execution on its node, and sees the value of the previous holder', async () => {
    const shop = await reserved();
    const [second, third] = [await shop.start(1, read(1)), await shop.start(2, read(1))];
    await shop.run(0, write(1, 10), 'commit');
    expect([await shop.after(100, second), third.output]).toEqual(['SELECT 1 10', undefined]);
    expect(await shop.run(1, write(1, 11), 'commit')).toBe('COMMIT');
    expect(await shop.after(100, third)).toBe('SELECT 1 11');
    expect(await shop.run(0, 'select sum(reservation_waits) from pg_stat_conflicts')).toBe(
      'SELECT 1 2',
    );
  });

  it('does not time out in a long queue of busy transactions', async () => {
    const shop = await Shop.open(32);
    await shop.teach(read(0), write(0, 1));
    const increment = async (client: Client): Promise<string> => {
      await client.run('begin');
      const value = Number((await client.run(read(1))).split(' ')[2]);
      await new Promise<void>((resolve) => shop.at.world.after(500, resolve));
      await client.run(write(1, value + 1));
      return client.run('commit');
    };
    await shop.at.world.settle(Promise.all(shop.clients.map(increment)));
    expect(await shop.run(0, read(1))).toBe('SELECT 1 32');
    expect(shop.count('reservationTimeouts')).toBe(0);
  });

  it('moves the snapshot after its wait, or keeps it if an earlier read has changed', async () => {
    const shop = await Shop.open();
    const earlier = 'select count(*) from log';
    await shop.teach(earlier, read(0), write(0, 1));
    for (const [change, seen] of [
      ['select 1', 'SELECT 1 7'],
      ['insert into log values (1)', 'SELECT 1 7'],
    ] as const) {
      await shop.run(0, 'begin', earlier, read(1));
      await shop.run(1, 'begin', earlier);
      const waiting = await shop.start(1, read(1));
      await shop.run(0, write(1, change === 'select 1' ? 7 : 8), change, 'commit');
      expect(await shop.after(100, waiting)).toBe(seen);
      expect(await shop.run(1, 'commit')).toBe('COMMIT');
    }
  });

  it('replays the block after its wait, if an earlier read has changed but not its result', async () => {
    const shop = await Shop.open();
    const earlier = 'select count(*) < 5 from log';
    await shop.teach(earlier, read(0), write(0, 1));
    await shop.run(0, 'begin', earlier, read(1));
    await shop.run(1, 'begin', earlier);
    const waiting = await shop.start(1, read(1));
    await shop.run(0, write(1, 7), 'insert into log values (1)', 'commit');
    expect(await shop.after(200, waiting)).toBe('SELECT 1 7');
    expect(await shop.run(1, write(1, 8), 'commit')).toBe('COMMIT');
  });

  it('does not move a snapshot that was exported', async () => {
    const shop = await Shop.open();
    const exporting = 'select pg_export_snapshot()';
    await shop.teach(exporting, read(0), write(0, 1));
    await shop.run(0, 'begin', exporting);
    await shop.run(1, write(1, 7));
    expect(await shop.run(0, read(1))).toBe('SELECT 1 0');
  });

  it('waits for a transaction that has already locked the row', async () => {
    const shop = await reserved();
    await shop.run(1, write(2, 5));
    const waiting = await shop.start(2, read(2));
    await shop.run(1, 'commit');
    expect(await shop.after(100, waiting)).toBe('SELECT 1 5');
  });

  it('queues scans for each value of their filter, and only the inserts that match it', async () => {
    const shop = await Shop.open(4);
    const find = (v: number): string => `select count(*) from log where v = ${v}`;
    const add = (v: number): string => `insert into log values (${v})`;
    await shop.teach(find(0), add(0));
    for (const client of [0, 1, 2]) await shop.run(client, 'begin');
    await shop.run(0, find(1));
    expect((await shop.start(1, find(2))).output).toBe('SELECT 1 0');
    expect((await shop.start(3, add(3))).output).toBe('INSERT 0 1');
    const [same, matching] = [await shop.start(2, find(1)), await shop.start(3, add(2))];
    expect([same.output, matching.output]).toEqual([undefined, undefined]);
    await shop.run(0, add(1), 'commit');
    await shop.run(1, 'rollback');
    expect([await shop.after(100, same), matching.output]).toEqual(['SELECT 1 1', 'INSERT 0 1']);
  });

  it.each([
    'select count(*) from t, lateral (select count(*) from log where log.v = t.k) n where k = $',
    'select count(log.v) from t left join log on log.v = t.k where k = $',
    'select count(*) from log where v = (select k from t where k = $)',
    'select count(*) from log where v in (select k from t where k = $)',
  ])('queues scans for each join value: %s', async (text) => {
    const shop = await Shop.open(4);
    const find = (v: number): string => text.replace('$', String(v));
    const add = (v: number): string => `insert into log values (${v})`;
    await shop.teach(find(0), add(0));
    for (const client of [0, 1, 2]) await shop.run(client, 'begin');
    await shop.run(0, find(1));
    expect((await shop.start(1, find(2))).output).toMatch(/^SELECT 1/);
    expect((await shop.start(3, add(3))).output).toBe('INSERT 0 1');
    const [same, matching] = [await shop.start(2, find(1)), await shop.start(3, add(2))];
    expect([same.output, matching.output]).toEqual([undefined, undefined]);
  });

  it('stops reserving once most of its blocks only read', async () => {
    const shop = await Shop.open();
    await shop.teach(read(0), write(0, 1));
    for (let i = 0; i < 4; i++) await shop.teach(read(0));
    await shop.run(0, 'begin', read(1));
    expect((await shop.start(1, write(1, 1))).output).toBe('UPDATE 1');
  });
});

describe('a reservation', () => {
  it('is ignored by other rows, read-only statements, NOWAIT, SKIP LOCKED and sessions that opt out', async () => {
    const shop = await reserved(2);
    await shop.run(1, 'rollback');
    const past = `select v from t as of system time '-1ms' where k = 1`;
    for (const texts of [
      [read(1)],
      ['begin', read(2)],
      ['begin read only', read(1)],
      ['begin', past],
      ['begin', `${read(1)} for update nowait`],
      ['begin', `${read(1)} for update skip locked`],
      ['begin', 'set local read_reservations = off', read(1)],
    ]) {
      expect(await shop.run(1, ...texts)).toBe('SELECT 1 0');
      await shop.run(1, 'rollback');
    }
    expect(shop.count('reservationWaits') + shop.count('reservationTimeouts')).toBe(0);
  });

  it('is ignored by SKIP LOCKED and NOWAIT in a function or a long statement', async () => {
    const shop = await reserved();
    const contending = await shop.start(1, read(1));
    await shop.run(0, 'rollback');
    expect(await shop.after(100, contending)).toBe('SELECT 1 0');
    await shop.run(1, 'rollback');
    const first = 'select k from t order by k limit 1 for update';
    const bodies = {
      take: `${first} skip locked`,
      mark: `update t set v = 1 where k = (${first} skip locked) returning k`,
      grab: `${first} nowait`,
    };
    for (const [name, body] of Object.entries(bodies)) {
      await shop.run(0, `create function ${name}() returns int language sql as '${body}'`);
    }
    await shop.run(2, 'rollback');
    for (const [text, output] of [
      ['select take()', 'SELECT 1 1'],
      ['select mark()', 'SELECT 1 1'],
      ['select grab()', '55P03'],
      [`${first} ${' '.repeat(9000)} skip locked`, 'SELECT 1 1'],
    ] as const) {
      await shop.run(0, 'begin', write(0, 2));
      await shop.run(1, 'begin');
      expect((await shop.start(1, text)).output, text.slice(0, 20)).toBe(output);
      for (const client of [0, 1]) await shop.run(client, 'rollback');
    }
  });

  it.each([
    ['the claim', 0, 1],
    ['another reader', 1, 0],
  ])('of %s protects the rows that are joined to claimed ones', async (_, first, second) => {
    const shop = await Shop.open();
    await shop.run(0, 'create table job (k int primary key)', 'insert into job values (1)');
    const reads = [
      'select v from (select k from job limit 1 for update skip locked) j left join t using (k)',
      read(1),
    ];
    for (const text of reads) await shop.teach(text, write(1, 0));
    for (const client of [0, 1]) await shop.run(client, 'begin');
    expect(await shop.run(first, must(reads[first]))).toBe('SELECT 1 0');
    const waiting = await shop.start(second, must(reads[second]));
    expect(waiting.output).toBeUndefined();
    expect(await shop.run(first, write(1, 1), 'commit')).toBe('COMMIT');
    expect(await shop.after(100, waiting)).toBe('SELECT 1 1');
    expect(await shop.run(second, write(1, 2), 'commit')).toBe('COMMIT');
  });

  it('leaves a waiter the full time to find a new leader', async () => {
    const shop = await reserved();
    const { leader, others, cluster } = shop.at;
    const client = others[1] - 1;
    const waiting = await shop.start(client, read(1));
    for (let i = 0; i < 9; i++) {
      await shop.run(0, 'select 1');
      await shop.at.world.run(400);
    }
    expect(waiting.output).toBeUndefined();
    cluster.crash(leader);
    expect(await shop.after(5000, waiting)).toBe('SELECT 1 0');
  });

  it('is lost by an idle holder, whose write then fails validation', async () => {
    const shop = await reserved();
    const waiting = await shop.start(1, read(1));
    expect(await shop.after(500, waiting)).toBeUndefined();
    expect(await shop.after(500, waiting)).toBe('SELECT 1 0');
    await shop.run(1, write(1, 1), 'commit');
    expect((await shop.start(2, read(1))).output).toBe('SELECT 1 1');
    await shop.run(2, 'rollback');
    expect(await shop.run(0, write(1, 1))).toBe('40001');
    expect(shop.count('reservationTimeouts')).toBe(1);
  });

  it('and a lock of its idle holder in another range cost one timeout together', async () => {
    const shop = await Shop.open(2, true);
    await shop.run(
      0,
      'alter table t set (concurrency_mode = reserving)',
      'begin',
      read(1),
      write(7, 1),
    );
    await shop.run(1, 'begin', read(1));
    expect((await shop.start(1, read(7))).output).toBe('SELECT 1 0');
  });

  it('is kept by a holder that runs other statements', async () => {
    const shop = await reserved();
    const waiting = await shop.start(1, read(1));
    for (let i = 0; i < 6; i++) {
      await shop.run(0, 'select 1');
      expect(await shop.after(400, waiting)).toBeUndefined();
    }
  });

  it('is kept by a holder that runs one long statement', async () => {
    const shop = await reserved();
    const waiting = await shop.start(1, read(1));
    await shop.run(0, 'select pg_sleep(3)', write(1, 5), 'commit');
    expect(await shop.after(100, waiting)).toBe('SELECT 1 5');
  });

  it('makes writers wait, and lets its holder go first', async () => {
    const shop = await reserved();
    await shop.run(2, 'rollback');
    const locking = await shop.start(1, 'select v from t where k = 1 for update');
    expect(await shop.run(0, write(1, 10), 'commit')).toBe('COMMIT');
    expect(await shop.after(100, locking)).toBe('SELECT 1 10');
    await shop.run(1, 'rollback');
    await shop.run(0, 'begin', read(1));
    const alone = await shop.start(2, 'update t set v = v + 1 where k = 1');
    expect(await shop.run(0, write(1, 20), 'commit')).toBe('COMMIT');
    expect(await shop.after(100, alone)).toBe('UPDATE 1');
    expect(await shop.run(0, read(1))).toBe('SELECT 1 21');
  });

  it.each([
    ['one range', false, 100],
    ['two ranges', true, 400],
  ])(
    'gives a cycle with a row lock in %s to the older transaction',
    async (_, isSplit, withinMs) => {
      for (const older of [0, 1]) {
        const shop = await Shop.open(2, isSplit);
        await shop.teach(read(0), write(0, 1));
        for (const client of [older, 1 - older]) {
          await shop.run(client, 'begin', client === 0 ? read(1) : `${read(7)} for update`);
          await shop.at.world.run(100);
        }
        const ends = [
          await shop.start(0, `${write(7, 2)}; commit`),
          await shop.start(1, `${write(1, 1)}; commit`),
        ];
        await shop.at.world.run(2 * withinMs);
        expect(ends.map(({ output }) => output?.split(' ')[0])).toEqual(
          older === 0 ? ['UPDATE', '40001'] : ['40001', 'UPDATE'],
        );
      }
    },
  );

  it('ends a cycle of three ranges, and the next one much sooner', async () => {
    const shop = await Shop.open(3, true);
    await shop.run(0, 'alter table t split at values (8)');
    await shop.teach(read(0), read(1), write(0, 1), write(1, 1));
    const keys = [2, 6, 9];
    const waitedMs: number[] = [];
    for (let round = 0; round < 2; round++) {
      for (const [i, key] of keys.entries()) await shop.run(i, 'begin', read(key));
      const reads = keys.map((_, i) => must(shop.clients[i]).run(read(must(keys[(i + 1) % 3]))));
      let isBroken = false;
      void Promise.race(reads).then(() => (isBroken = true));
      let ms = 0;
      for (; !isBroken; ms += 5) await shop.at.world.run(5);
      waitedMs.push(ms);
      expect(shop.count('reservationCycles')).toBe(round + 1);
      const ends = reads.map((done, i) => done.then(() => must(shop.clients[i]).run('rollback')));
      await shop.at.world.settle(Promise.all(ends));
      await shop.at.world.run(100);
    }
    expect(waitedMs[0]).toBeLessThan(250);
    expect(waitedMs[1]).toBeLessThan(40);
  });

  it('is kept while its holder waits in another range, if there is no cycle', async () => {
    const shop = await Shop.open(3, true);
    await shop.teach(read(0), read(1), write(0, 1), write(1, 1));
    await shop.run(0, 'begin', read(7));
    await shop.run(1, 'begin', read(1));
    await shop.run(2, 'begin', read(8));
    const [holder, waiter] = [await shop.start(1, read(7)), await shop.start(2, read(1))];
    for (let i = 0; i < 5; i++) {
      await shop.run(0, 'select 1');
      expect([await shop.after(400, waiter), holder.output]).toEqual([undefined, undefined]);
    }
  });

  it('is shared after a conflict, until the statement has run often without one', async () => {
    const shop = await Shop.open(4);
    const block = [UNSEALED, read(1), 'insert into log values (1)'];
    await shop.run(0, ...block, 'commit', ...block);
    await shop.run(2, write(1, 1));
    expect(await shop.run(0, 'commit')).toBe('40001');
    for (const client of [0, 3]) await shop.run(client, ...block);
    const writer = await shop.start(2, write(1, 2));
    for (const client of [0, 3]) expect(await shop.run(client, 'commit')).toBe('COMMIT');
    expect(await shop.after(100, writer)).toBe('UPDATE 1');
    expect(shop.count('reservationWaits')).toBe(1);
    for (let i = 0; i < 256; i++) await shop.run(0, ...block, 'commit');
    await shop.run(0, ...block);
    expect((await shop.start(2, write(1, 3))).output).toBe('UPDATE 1');
  });

  it('stays while a scan waits at its first batch for rows that appear in a later one', async () => {
    const shop = await Shop.open(4);
    const find = (v: number): string => `select 1 from log where v = ${v} limit 1`;
    const add = (v: number): string => `insert into log values (${v})`;
    let next = 0;
    const runAlone = async (count: number): Promise<void> => {
      for (const end = next + count; next < end; next++)
        await shop.run(0, 'begin', find(next), ...(next % 4 === 1 ? [add(next)] : []), 'commit');
    };
    await shop.run(0, 'insert into log select -generate_series(10, 500)');
    await runAlone(8);
    await shop.run(0, 'begin', find(-1));
    await shop.run(2, add(-1));
    expect(await shop.run(0, add(-1), 'commit')).not.toBe('COMMIT');
    await runAlone(200);

    await shop.run(0, 'begin', find(-2));
    await shop.run(3, 'begin');
    const rival = await shop.start(3, find(-2));
    await shop.run(0, add(-2), 'commit');
    expect(await shop.after(100, rival)).toBe('SELECT 1 1');
    await shop.run(3, 'commit');

    await runAlone(100);
    await shop.run(0, 'begin', find(-3));
    expect((await shop.start(2, add(-3))).output).toBeUndefined();
  });

  it('is given up by a block whose earlier reserved read has changed', async () => {
    const shop = await Shop.open();
    await shop.teach(read(0), read(1), write(0, 1), write(1, 1));
    await shop.run(0, 'begin', read(1));
    await shop.at.world.run(1500);
    await shop.run(1, 'update t set v = 9 where k in (1, 2)');
    await shop.run(0, read(2));
    expect((await shop.start(1, write(2, 3))).output).toBe('UPDATE 1');
  });
});

describe('only conflicts wait (TXN-44)', () => {
  it.each([
    ['select count(*) from w', 'delete from w where k in (1, 7)'],
    ['select count(*) from w where a = 0', 'update w set a = 1 where k in (1, 7)'],
    ['select sum(a) from w', 'update w set a = 1 where k = 1'],
  ])('`%s` delays `%s`, but no update of another column', async (query, change) => {
    const shop = await Shop.open();
    await shop.run(
      0,
      'create table w (k int primary key, a int, b int)',
      'insert into w select k, 0, 0 from t',
      'alter table w split at values (5)',
    );
    const block = [UNSEALED, query, 'insert into log values (1)'];
    await shop.run(0, ...block, 'commit', ...block);
    await shop.run(1, 'insert into w values (10, 0, 0), (11, 1, 0)');
    expect(await shop.run(0, 'commit')).toBe('40001');
    await shop.run(0, ...block, 'commit', ...block);
    const waits = shop.count('reservationWaits');
    for (let i = 0; i < 2; i++)
      await shop.run(
        1,
        'begin',
        'select b from w where k = 2',
        'update w set b = b + 1 where k = 2',
        'commit',
      );
    expect(shop.count('reservationWaits')).toBe(waits);
    await shop.run(1, UNSEALED, change);
    const commit = await shop.start(1, 'commit');
    expect([commit.output, await shop.run(0, 'commit')]).toEqual([undefined, 'COMMIT']);
    expect(await shop.after(100, commit)).toBe('COMMIT');
  });

  it('a scan with a limit waits only for the rows that it reaches', async () => {
    const shop = await Shop.open();
    await shop.run(0, 'alter table t set (concurrency_mode = reserving)', 'begin', read(9));
    await shop.run(1, 'begin');
    expect((await shop.start(1, 'select v from t order by k limit 1')).output).toBe('SELECT 1 0');
    expect((await shop.start(1, 'select v from t order by k desc limit 1')).output).toBeUndefined();
  });

  it.each([false, true])(
    'opposite orders queue only their rows, while they go on (split: %s)',
    async (isSplit) => {
      const shop = await Shop.open(3, isSplit);
      const { world } = shop.at;
      await shop.teach(read(0), read(1), write(0, 1), write(1, 1));
      let value = 1;
      /** Returns the number of aborts, and the duration of the slowest block. */
      const pay = async (client: number, from: number, to: number): Promise<[number, number]> => {
        let [aborts, slowestMs] = [0, 0];
        for (const untilMs = world.nowMs + 12_000; world.nowMs < untilMs;) {
          const beganMs = world.nowMs;
          for (const text of [
            'begin',
            read(from),
            read(to),
            write(from, ++value),
            write(to, value),
            'commit',
          ]) {
            const output = await must(shop.clients[client]).run(text);
            if (text === 'commit' && output !== 'COMMIT') aborts++;
            if (text.startsWith('select'))
              await new Promise<void>((resolve) => world.after(150, resolve));
          }
          slowestMs = Math.max(slowestMs, world.nowMs - beganMs);
        }
        return [aborts, slowestMs];
      };
      const [one, other, bystander] = await world.settle(
        Promise.all([pay(0, 1, 7), pay(1, 7, 1), pay(2, 2, 8)]),
      );
      expect(one[0] + other[0]).toBeLessThanOrEqual(4);
      expect(bystander[0]).toBe(0);
      expect(bystander[1]).toBeLessThan(350);
      // The window closes after 64 commits without a wait, and each node reports 16 at a time.
      for (let i = 0; i < 48; i++) await shop.teach(read(1), read(7), write(1, i), write(7, i));
      await shop.run(0, 'begin', read(1));
      await shop.run(1, 'begin');
      expect((await shop.start(1, read(7))).output).toMatch(/^SELECT/);
    },
  );
});

describe('a set mode holds (TXN-47)', () => {
  it.each(['optimistic', 'locking'])(
    'no read waits in the mode %s, whatever was learned',
    async (mode) => {
      const shop = await Shop.open();
      await shop.teach(read(0), write(0, 1));
      await shop.run(0, `alter table t set (concurrency_mode = ${mode})`);
      await shop.at.world.run(50);
      for (const client of [0, 1])
        await shop.run(client, 'begin', read(1), read(99), 'select sum(v) from t');
      expect([await shop.run(2, write(1, 1)), shop.count('reservationWaits')]).toEqual([
        'UPDATE 1',
        0,
      ]);
    },
  );
});
