/** Tests the locks that a write to an uncontended table does not wait for (TXN-34). */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const ONE_WAY_MS = 10;
/** Takes optimistic locks in every table, so that a test can make them fail. */
const ALWAYS: Partial<NodeSettings> = { contentionOff: ['lock-history'] };
const OPEN = ['BEGIN', 'SELECT n FROM item WHERE id = 9'];
const add = (id: number): string => `UPDATE item SET n = n + 1 WHERE id = ${id}`;
const lock = (id: number, how = 'UPDATE'): string =>
  `SELECT n FROM item WHERE id = ${id} FOR ${how}`;

/** Returns two clients on different nodes, neither of which leads. The tables have had a few writers. */
async function start(settings: Partial<NodeSettings> = {}, size = 3) {
  const at = await Setting.startUnsealed(7, settings, size);
  const { world, cluster } = at;
  const [gateway, otherGateway] = at.others;
  const one = await world.settle(at.connect(gateway));
  const other = await world.settle(at.connect(otherGateway));
  await at.all(one, [
    'CREATE TABLE item (id int PRIMARY KEY, n int)',
    'CREATE TABLE note (id int PRIMARY KEY, tag text UNIQUE, item int REFERENCES item)',
    'INSERT INTO item SELECT generate_series(1, 20), 0',
  ]);
  const delay = (minMs: number, maxMs = minMs): void => {
    cluster.net.faults = { lossRate: 0, duplicateRate: 0, delayMinMs: minMs, delayMaxMs: maxMs };
  };
  delay(ONE_WAY_MS);
  for (const [i, client] of [one, other, one, other].entries()) {
    await at.all(client, [...OPEN, add(20), `INSERT INTO note VALUES (-${i}, NULL, 20)`, 'COMMIT']);
    await world.run(100);
  }
  /** Returns the output of each statement, followed by its round trips. */
  const timed = async (client: Client, texts: readonly string[]): Promise<string[]> => {
    const output: string[] = [];
    for (const text of texts) {
      const fromMs = world.nowMs;
      const [result] = await at.all(client, [text]);
      output.push(`${result} in ${Math.round((world.nowMs - fromMs) / (2 * ONE_WAY_MS))}`);
    }
    return output;
  };
  /** Starts a statement that must block, and returns a function that waits for its output. */
  const blocked = async (client: Client, text: string): Promise<() => Promise<string>> => {
    let output: string | undefined;
    const running = client.run(text).then((result) => (output = result));
    await world.run(300);
    expect(output).toBeUndefined();
    return () => world.settle(running);
  };
  const counters = () => must(cluster.at(gateway).node).status().counters;
  return { at, one, other, delay, timed, blocked, counters };
}

it('a first lock skips the opening round while transactions read nothing else', async () => {
  const { at, one, timed, counters } = await start();
  for (let i = 0; i < 16; i++) await at.all(one, ['BEGIN', add(1), 'COMMIT']);
  const localReads = counters()['rangeReadsSettled'];
  const transfer = async (): Promise<string[]> =>
    (await timed(one, ['BEGIN', add(2), add(3), 'COMMIT'])).slice(1, 3);
  expect(await transfer()).toEqual(['UPDATE 1 in 1', 'UPDATE 1 in 1']);
  expect(counters()['rangeReadsSettled']).toBe(localReads);
  await at.world.run(100);
  expect(await transfer()).toEqual(['UPDATE 1 in 1', 'UPDATE 1 in 0']);
});

describe('a write to an uncontended table', () => {
  const WRITES = [
    add(1),
    'UPDATE item SET n = n + 1 WHERE id BETWEEN 1 AND 3 RETURNING n',
    "INSERT INTO note VALUES (1, 'a', 1)",
    "INSERT INTO note VALUES (2, 'b', 2), (3, 'c', 3)",
    "INSERT INTO note VALUES (4, 'a', 4) ON CONFLICT (tag) DO UPDATE SET item = 5",
    'MERGE INTO item USING (VALUES (6)) v (id) ON item.id = v.id WHEN MATCHED THEN UPDATE SET n = 7',
    'DELETE FROM item WHERE id = 7',
  ];
  const CONTENTS = [
    'SELECT sum(n), count(*) FROM item',
    'SELECT * FROM note WHERE id > 0 ORDER BY id',
  ];

  it('waits for no round trip, and has the same results as with ordinary locks', async () => {
    const results = [];
    for (const shortcutsOff of [[], ['optimistic-locks']] as const) {
      const { at, one, timed } = await start({ shortcutsOff });
      await at.all(one, OPEN);
      const output = (await timed(one, WRITES)).map((line) => line.split(' in '));
      expect(output.map(([, trips]) => trips !== '0')).toEqual(
        WRITES.map(() => shortcutsOff.length > 0),
      );
      results.push([output.map(([result]) => result), await at.all(one, ['COMMIT', ...CONTENTS])]);
    }
    expect(results[0]).toEqual(results[1]);
  });

  it('takes the snapshot together with the first lock', async () => {
    const { one, timed } = await start();
    expect(await timed(one, ['BEGIN', add(1), add(2)])).toEqual([
      'BEGIN in 0',
      'UPDATE 1 in 1',
      'UPDATE 1 in 0',
    ]);
  });

  it('reports a violated constraint itself', async () => {
    const { at, one } = await start();
    for (const [values, state] of [
      ['(-1, NULL, 1)', '23505'],
      ['(1, NULL, 99)', '23503'],
    ]) {
      const output = await at.all(one, [
        ...OPEN,
        add(1),
        `INSERT INTO note VALUES ${values}`,
        'ROLLBACK',
      ]);
      expect(output[3]).toBe(state);
    }
  });

  it('blocks other transactions until it ends or rolls back to a savepoint', async () => {
    const { at, one, other, blocked, counters } = await start();
    const before = must(counters().locksOptimistic);
    await at.all(one, [...OPEN, add(1), 'SAVEPOINT s', add(2), 'ROLLBACK TO s']);
    expect(must(counters().locksOptimistic) - before).toBe(2);
    expect(
      await at.all(other, [
        lock(1, 'UPDATE NOWAIT'),
        lock(1, 'UPDATE SKIP LOCKED'),
        lock(2, 'UPDATE NOWAIT'),
      ]),
    ).toEqual(['55P03', 'SELECT 0', 'SELECT 1 0']);
    await at.all(other, ['BEGIN']);
    const second = await blocked(other, `${add(1)} RETURNING n`);
    await at.all(one, ['COMMIT']);
    expect(await second()).toBe('UPDATE 1 2');
  });

  it.each([
    ['a locking clause', [lock(1, 'SHARE')]],
    ['LOCK TABLE', ['LOCK TABLE item IN SHARE MODE']],
  ])('waits for %s that came after its snapshot', async (_, texts) => {
    const { at, one, other, blocked } = await start();
    await at.all(one, OPEN);
    await at.all(other, ['BEGIN', ...texts]);
    const update = await blocked(one, add(1));
    await at.all(other, ['COMMIT']);
    expect([await update(), ...(await at.all(one, ['COMMIT']))]).toEqual(['UPDATE 1', 'COMMIT']);
  });

  it.each([
    ['one range', []],
    ['two ranges', ['ALTER TABLE item SPLIT AT VALUES (5)', 'SELECT pg_sleep(2)']],
  ])('waits for a writer that was open at its snapshot, in %s', async (_, setUp) => {
    const { at, one, other, blocked } = await start();
    await at.all(one, setUp);
    await at.all(other, [...OPEN, add(1)]);
    await at.all(one, OPEN);
    const second = await blocked(one, `${add(1)} RETURNING n`);
    await at.all(other, ['COMMIT']);
    expect(await second()).toBe('UPDATE 1 2');
  });

  it('waits once two writers have been open together, so a deadlock ends a statement', async () => {
    const { at, one, other, blocked } = await start();
    await at.all(one, ['BEGIN', add(1)]);
    await at.all(other, ['BEGIN', add(2)]);
    const first = await blocked(one, add(2));
    expect([...(await at.all(other, [add(1)])), await first()].sort()).toEqual([
      '40P01',
      'UPDATE 1',
    ]);
  });

  it.each([
    ['in an old transaction', 'SELECT pg_sleep(2)'],
    ['with a lock timeout', "SET LOCAL lock_timeout = '1min'"],
    ['in a block that cannot be replayed', 'DECLARE c CURSOR FOR SELECT 1'],
  ])('waits for its lock %s', async (_, text) => {
    const { at, one, timed } = await start(ALWAYS);
    await at.all(one, [...OPEN, text, add(2)]);
    expect(await timed(one, [add(1)])).toEqual(['UPDATE 1 in 1']);
  });

  it('sees a newer version that its replica has applied', async () => {
    const { at, one, other } = await start(ALWAYS);
    await at.all(one, OPEN);
    await at.all(other, [add(1), add(2), 'SELECT pg_sleep(0.2)']);
    expect(await at.all(one, [`${add(1)} RETURNING n`, 'COMMIT'])).toEqual([
      'UPDATE 1 2',
      'COMMIT',
    ]);
  });
});

describe('the checks of a statement at a node without replicas', () => {
  it.each([
    'INSERT INTO line VALUES (1, 1, 1)',
    'INSERT INTO line VALUES (1, 1, 1), (2, 2, 2)',
    'INSERT INTO line VALUES (1, 1, 1) ON CONFLICT DO NOTHING',
  ])('share one round trip: %s', async (text) => {
    const { at, timed } = await start({}, 4);
    const client = await at.world.settle(at.connect(4));
    await at.all(client, [
      'CREATE TABLE line (id int PRIMARY KEY, item int REFERENCES item, note int REFERENCES note)',
      'INSERT INTO note (id) VALUES (1), (2)',
      'BEGIN',
      text,
      'ROLLBACK',
      ...OPEN,
    ]);
    expect((await timed(client, [text]))[0]).toMatch(/^INSERT 0 \d in 1$/);
  });
});

describe('an optimistic lock that is not available', () => {
  it.each([
    ['COMMIT', '2'],
    ['ROLLBACK', '1'],
  ])('makes COMMIT wait for the %s of the holder', async (end, n) => {
    const { at, one, other, blocked } = await start(ALWAYS);
    await at.all(other, ['BEGIN', add(1)]);
    expect((await at.all(one, [...OPEN, add(1)]))[2]).toBe('UPDATE 1');
    const commit = await blocked(one, 'COMMIT');
    expect(await at.all(other, [end])).toEqual([end]);
    expect(await commit()).toBe('COMMIT');
    expect(await at.all(one, [lock(1, 'UPDATE NOWAIT')])).toEqual([`SELECT 1 ${n}`]);
  });

  it('makes the writers of the table wait on all nodes', async () => {
    const { at, one, other, timed, counters } = await start();
    await at.all(one, [...OPEN, 'SAVEPOINT s']);
    // The leader commits this update before the other replicas have applied it.
    const update = other.run(add(1));
    await at.world.run(ONE_WAY_MS + 1);
    expect(await at.all(one, [add(1), 'COMMIT'])).toEqual(['UPDATE 1', 'COMMIT']);
    expect(await at.world.settle(update)).toBe('UPDATE 1');
    expect(counters().txnsOptimisticFailed).toBe(1);
    await at.all(other, OPEN);
    expect(await timed(other, [`${add(1)} RETURNING n`])).toEqual(['UPDATE 1 3 in 1']);
  });

  it.each([['COMMIT'], [lock(3)]])(
    'causes no deadlock at %s, if both lock in the same order',
    async (text) => {
      const { at, one, other, blocked } = await start(ALWAYS);
      await at.all(other, ['BEGIN', lock(1)]);
      await at.all(one, [...OPEN, add(1), add(2)]);
      const waiting = await blocked(one, text);
      expect(await at.all(other, [lock(2), lock(3), add(2), 'COMMIT'])).toEqual([
        'SELECT 1 0',
        'SELECT 1 0',
        'UPDATE 1',
        'COMMIT',
      ]);
      await waiting();
      await at.all(one, ['COMMIT']);
      expect(await at.all(one, ['SELECT n FROM item WHERE id < 3 ORDER BY id'])).toEqual([
        'SELECT 2 1 2',
      ]);
    },
  );

  it('waits for a schema change, and commits under the new schema', async () => {
    const { at, one, other, blocked } = await start();
    await at.all(one, OPEN);
    await at.all(other, ['BEGIN', 'CREATE INDEX ON note (item)']);
    await at.all(one, ['INSERT INTO note VALUES (1, NULL, 3)']);
    const commit = await blocked(one, 'COMMIT');
    await at.all(other, ['COMMIT']);
    expect(await commit()).toBe('COMMIT');
    expect(await at.all(one, ['SELECT id FROM note WHERE item = 3'])).toEqual(['SELECT 1 1']);
  });
});

describe('a transaction that relies on waiting', () => {
  const ADVISORY = 'SELECT pg_advisory_xact_lock(1)';

  it.each([
    ['SKIP LOCKED', [lock(5, 'UPDATE SKIP LOCKED'), `${add(1)} RETURNING n`]],
    ['an advisory lock', [ADVISORY, 'SELECT sum(n) FROM item', `${add(1)} RETURNING n`]],
  ])('waits for the locks that follow %s', async (_, texts) => {
    const { at, one, counters } = await start(ALWAYS);
    const before = counters().locksOptimistic;
    expect((await at.all(one, [...OPEN, ...texts])).at(-1)).toBe('UPDATE 1 1');
    expect(counters().locksOptimistic).toBe(before);
  });

  it.each([
    ['waits for the locks that follow a locking clause, if its range has', [add(7)], 1],
    ['does not wait after a locking clause, if its range has not', [], 0],
  ])('%s had a commit since the snapshot', async (_, meanwhile, trips) => {
    const { at, one, other, timed } = await start(ALWAYS);
    await at.all(one, OPEN);
    await at.all(other, meanwhile);
    // After an early reply, the leader may not have applied the commit yet. This read waits for that.
    await at.all(other, ['SELECT n FROM item WHERE id = 7']);
    await at.all(one, [lock(5)]);
    expect(await timed(one, [add(1)])).toEqual([`UPDATE 1 in ${trips}`]);
  });

  it('does not deadlock if all lock a row before an advisory lock', async () => {
    const { at, one, other, blocked } = await start(ALWAYS);
    await at.all(other, ['BEGIN', lock(1)]);
    await at.all(one, [...OPEN, add(1)]);
    const waiting = await blocked(one, ADVISORY);
    expect((await at.all(other, [ADVISORY, add(1), 'COMMIT'])).at(-1)).toBe('COMMIT');
    expect(await waiting()).toMatch(/^SELECT 1/);
    expect(await at.all(one, ['COMMIT', lock(1)])).toEqual(['COMMIT', 'SELECT 1 2']);
  });

  it('does not fail in an autocommit statement that cannot be retried', async () => {
    const { at, one, other, blocked } = await start(ALWAYS);
    await at.all(other, ['BEGIN', add(1)]);
    const body = `${add(2)}; COMMIT; PERFORM n FROM item WHERE id = 9; ${add(1)};`;
    const waiting = await blocked(one, `DO $$ BEGIN ${body} END $$`);
    await at.all(other, ['COMMIT']);
    expect(await waiting()).toBe('DO');
  });

  it('gets 23505 for a concurrent duplicate key, at the latest from COMMIT', async () => {
    const { at, one, other, blocked } = await start(ALWAYS);
    const insert = (id: number): string => `INSERT INTO note VALUES (${id}, NULL, 1)`;
    await at.all(other, ['BEGIN', insert(1)]);
    await at.all(one, [...OPEN, insert(1)]);
    await at.all(other, ['COMMIT']);
    expect(await at.all(one, ['COMMIT'])).toEqual(['23505']);
    expect((await at.all(one, [...OPEN, insert(1), 'ROLLBACK']))[2]).toBe('23505');
    await at.all(other, ['BEGIN', insert(2)]);
    const waiting = await blocked(
      one,
      'INSERT INTO note SELECT 2, NULL, id FROM item WHERE id = 9',
    );
    await at.all(other, ['COMMIT']);
    expect(await waiting()).toBe('23505');
  });

  it('gets 23505 from the INSERT itself after a savepoint', async () => {
    const { at, one, other, blocked } = await start(ALWAYS);
    await at.all(other, ['BEGIN', "INSERT INTO note VALUES (1, 'a')"]);
    await at.all(one, [...OPEN, 'SAVEPOINT s']);
    const waiting = await blocked(one, "INSERT INTO note VALUES (2, 'a')");
    await at.all(other, ['COMMIT']);
    expect(await waiting()).toBe('23505');
  });

  it('gets 40001 if it has seen that a concurrent duplicate key was unused', async () => {
    const { at, one, other } = await start(ALWAYS);
    await at.all(one, ['SET read_reservations = off']);
    await at.all(one, [...OPEN, "SELECT FROM note WHERE tag = 'a'"]);
    await at.all(other, ['BEGIN', "INSERT INTO note VALUES (1, 'a')"]);
    await at.all(one, ["INSERT INTO note VALUES (2, 'a')"]);
    await at.all(other, ['COMMIT']);
    expect(await at.all(one, ['COMMIT'])).toEqual(['40001']);
  });

  it('leaks no lock if its first request arrives after a confirmation and the commit', async () => {
    const { at, one, other, delay } = await start(ALWAYS);
    await at.all(one, OPEN);
    delay(200);
    await at.all(one, [add(1)]);
    await at.world.run(1);
    delay(ONE_WAY_MS);
    await at.all(one, [lock(2), 'COMMIT', 'SELECT pg_sleep(0.3)']);
    expect(await at.all(other, [lock(1, 'UPDATE NOWAIT')])).toEqual(['SELECT 1 1']);
  });
});

describe('the mutants of TXN-34', () => {
  /** Returns how the holder of an explicit lock ends, while a writer of its row tries to commit. */
  const holderOf = (broken: Rule | undefined): Promise<string[]> =>
    withBroken(broken, async () => {
      const { at, one, other } = await start(ALWAYS);
      await at.all(other, ['BEGIN', lock(1)]);
      await at.all(one, [...OPEN, add(1)]);
      const commit = one.run('COMMIT');
      await at.world.run(300);
      const output = await at.all(other, [add(1), 'COMMIT']);
      await at.world.settle(commit);
      return output;
    });

  it('let a commit overwrite a locked row', async () => {
    expect(await holderOf(undefined)).toEqual(['UPDATE 1', 'COMMIT']);
    expect(await holderOf('TXN-34')).toContain('40001');
  });

  /** Returns whether the row is free after a transaction whose end has overtaken its lock request. */
  const rowAfter = (end: string, broken: Rule | undefined): Promise<string[]> =>
    withBroken(broken, async () => {
      const { at, one, other, delay } = await start();
      await at.all(one, OPEN);
      delay(200);
      await at.all(one, [add(1)]);
      await at.world.run(1);
      delay(ONE_WAY_MS);
      await at.all(one, [end, 'SELECT pg_sleep(0.5)']);
      return at.all(other, ['SELECT FROM item WHERE id = 1 FOR UPDATE NOWAIT']);
    });

  it.each(['COMMIT', 'ROLLBACK'])('leak a lock that %s has overtaken', async (end) => {
    expect(await rowAfter(end, undefined)).toEqual(['SELECT 1']);
    expect(await rowAfter(end, 'TXN-34 late')).toEqual(['55P03']);
  });
});
