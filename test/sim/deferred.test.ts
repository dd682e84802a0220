/** Tests updates that are deferred until the commit (TXN-34), through SQL sessions on a three-node cluster. */
import { describe, expect, it } from 'vitest';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const CREATE = [
  'CREATE TABLE t (k int PRIMARY KEY, v int NOT NULL CHECK (v < 100))',
  'INSERT INTO t VALUES (1, 0), (2, 0), (3, 0)',
];
const add = (k: number, n: number): string => `UPDATE t SET v = v + ${n} WHERE k = ${k}`;
const read = (k: number): string => `SELECT v FROM t WHERE k = ${k}`;

interface Three {
  readonly at: Setting;
  /** One client at the leader's node, and then one at each of the other two nodes. */
  readonly clients: readonly [Client, Client, Client];
}

/** Starts a cluster in which every table counts as contended, and warms up the plan cache of every node. */
async function start(seed: number): Promise<Three> {
  const at = await Setting.startUnsealed(seed, { deferAfterWaits: 0 });
  const ids = [at.leader, ...at.others];
  const clients: Client[] = [];
  for (const id of ids) clients.push(await at.world.settle(at.connect(id)));
  const [here, one, two] = clients as [Client, Client, Client];
  await at.all(here, CREATE);
  for (const client of clients) {
    await at.all(client, [add(3, 1), add(3, 1), read(3), read(3), `${read(3)} FOR UPDATE`]);
  }
  return { at, clients: [here, one, two] };
}

describe('a deferred update of a contended row', () => {
  it('sends no request until the commit, and blocks no other transaction', async () => {
    const { at, clients } = await start(1);
    const [here, one, two] = clients;
    for (const client of clients) {
      const node = [at.leader, ...at.others][clients.indexOf(client)] ?? 0;
      const counted = await at.counted(node, () => at.all(client, ['BEGIN', add(1, 1)]));
      expect(counted).toMatchObject({
        changesDeferred: 1,
        rangeLocksLocal: 0,
        rangeLocksRemote: 0,
      });
    }
    expect(await at.all(here, ['COMMIT'])).toEqual(['COMMIT']);
    const counted = await at.counted(at.others[0], () => at.all(one, ['COMMIT']));
    expect(counted).toMatchObject({ txnsOnePhase: 1, rangePreparesRemote: 1, deferralsUndone: 0 });
    // The third client's uncommitted update is not visible.
    expect(await at.all(here, [read(1)])).toEqual(['SELECT 1 2']);
    expect(await at.all(two, ['COMMIT', read(1)])).toEqual(['COMMIT', 'SELECT 1 3']);
  });

  it("uses its transaction's start time, and is not deferred with RETURNING", async () => {
    const { at, clients } = await start(20);
    const [, one] = clients;
    const stamp = 'UPDATE s SET at = now() WHERE k = 1';
    const returning = `${add(1, 1)} RETURNING v`;
    await at.all(one, [
      'CREATE TABLE s (k int PRIMARY KEY, at timestamptz)',
      'INSERT INTO s VALUES (1)',
    ]);
    await at.all(one, [stamp, returning]);
    // The prediction reads the gateway's replica, which must have applied the row.
    await at.world.run(200);
    let output: string[] = [];
    const counted = await at.counted(at.others[0], async () => {
      output = await at.all(one, ['BEGIN', returning, stamp, 'SELECT now()', 'COMMIT']);
    });
    expect(counted).toMatchObject({ changesDeferred: 1, deferralsUndone: 0 });
    expect(output[1]).toBe('UPDATE 1 2');
    expect(await at.all(one, ['SELECT at FROM s'])).toEqual([output[3]]);
  });

  it('checks a constraint that reads a large value which the row has gained since', async () => {
    const { at, clients } = await start(1);
    const [here, one] = clients;
    await at.all(here, [
      "ALTER TABLE t ADD doc text DEFAULT '', ADD CHECK (v < 10 OR doc NOT LIKE 'closed%')",
    ]);
    for (const [k, word, outcome] of [
      [1, 'open', 'COMMIT'],
      [2, 'closed', '40001'],
    ] as const) {
      await at.all(one, [add(k, 1), add(k, 1)]);
      await at.world.run(200);
      const counted = await at.counted(at.others[0], () => at.all(one, ['BEGIN', add(k, 10)]));
      expect(counted).toMatchObject({ changesDeferred: 1 });
      await at.all(here, [`UPDATE t SET doc = repeat('${word}', 1000) WHERE k = ${k}`]);
      expect(await at.all(one, ['COMMIT'])).toEqual([outcome]);
    }
    const stored = 'SELECT v, length(doc) FROM t WHERE k < 3 ORDER BY k';
    expect(await at.all(here, [stored])).toEqual(['SELECT 2 12 4000 2 6000']);
  });

  it('is visible to later statements in its transaction', async () => {
    const { at, clients } = await start(2);
    for (const client of clients) {
      const output = await at.all(client, ['BEGIN', add(1, 5), read(1), add(1, 5), 'COMMIT']);
      expect(output[2]).toBe(`SELECT 1 ${5 + 10 * clients.indexOf(client)}`);
    }
    const [here] = clients;
    const scan = await at.all(here, ['BEGIN', add(2, 7), 'SELECT sum(v) FROM t', 'ROLLBACK']);
    expect(scan[2]).toBe('SELECT 1 43');
    expect(await at.all(here, ['SELECT v FROM t ORDER BY k'])).toEqual(['SELECT 3 30 0 6']);
  });

  it('stays deferred while a change reads other tables', async () => {
    const { at, clients } = await start(2);
    const [, one] = clients;
    await at.all(one, ['CREATE TABLE u (n int)']);
    const copy = 'INSERT INTO u SELECT count(*) FROM u';
    const counted = await at.counted(at.others[0], () => at.all(one, ['BEGIN', add(1, 5), copy]));
    expect(counted).toMatchObject({ changesDeferred: 1, rangeLocksLocal: 0, rangeLocksRemote: 0 });
  });

  it.each([
    ['a change of a setting', ["SELECT set_config('app.v', v::text, true) FROM t WHERE k = 1"]],
    ['a WITH query that writes', [`WITH w AS (INSERT INTO u VALUES (1)) ${read(1)}`]],
    ['a volatile function', ['SELECT v + f() FROM t WHERE k = 1']],
    [
      'MERGE',
      [
        'MERGE INTO u USING t ON k = n WHEN NOT MATCHED AND k = 1 THEN INSERT VALUES (v)',
        'TABLE u',
      ],
    ],
    ['the subquery of a change', [`INSERT INTO u VALUES (1) RETURNING (${read(1)})`]],
    ['a cursor', [`DECLARE c CURSOR FOR ${read(1)}`, add(1, 1), 'FETCH c']],
    ['a locking cursor', [`DECLARE c CURSOR FOR ${read(1)} FOR UPDATE`, 'FETCH c']],
  ])('is visible to %s', async (_, texts) => {
    const { at, clients } = await start(2);
    const [, one] = clients;
    await at.all(one, [
      'CREATE TABLE u (n int)',
      "CREATE FUNCTION f() RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 0; END'",
    ]);
    let output: string[] = [];
    const counted = await at.counted(at.others[0], async () => {
      output = await at.all(one, ['BEGIN', add(1, 5), ...texts]);
    });
    expect(counted).toMatchObject({ changesDeferred: 1 });
    expect(output.at(-1)).toMatch(/ 1 5$/);
  });

  it('returns the same result or error as an immediate update', async () => {
    const { at, clients } = await start(3);
    for (const client of clients) {
      const texts = [add(9, 1), add(1, 100), 'UPDATE t SET v = v / 0 WHERE k = 1'];
      for (const [i, expected] of ['UPDATE 0', '23514', '22012'].entries()) {
        const output = await at.all(client, ['BEGIN', add(2, 1), texts[i] ?? '', 'ROLLBACK']);
        expect(output).toEqual(['BEGIN', 'UPDATE 1', expected, 'ROLLBACK']);
      }
    }
  });

  it('satisfies a foreign key check that references its row', async () => {
    const { at, clients } = await start(6);
    const [here, one, two] = clients;
    await at.all(here, ['CREATE TABLE c (id int PRIMARY KEY, k int REFERENCES t)']);
    for (const client of [here, one]) await at.all(client, [add(3, 1), add(3, 1)]);
    const counted = await at.counted(at.others[0], () =>
      at.all(one, ['BEGIN', add(1, 1), 'INSERT INTO c VALUES (1, 1)', 'COMMIT']),
    );
    expect(counted).toMatchObject({ changesDeferred: 1, deferralsUndone: 0, txnsOnePhase: 1 });
    await at.all(one, ['BEGIN', add(2, 1), 'INSERT INTO c VALUES (2, 2)']);
    const deleting = two.run('DELETE FROM t WHERE k = 2');
    await at.world.run(100);
    expect(await at.all(one, ['COMMIT'])).toEqual(['COMMIT']);
    expect(await at.world.settle(deleting)).toBe('23503');
  });

  it('fails the transaction if its outcome differs from the prediction', async () => {
    const { at, clients } = await start(4);
    const [here, one, two] = clients;
    expect(await at.all(one, ['BEGIN', add(1, 60)])).toEqual(['BEGIN', 'UPDATE 1']);
    await at.all(here, [add(1, 60)]);
    expect(await at.all(one, ['COMMIT'])).toEqual(['40001']);
    // The retry reports the real cause, which is the check violation.
    expect(await at.all(one, ['BEGIN', add(1, 60), 'ROLLBACK'])).toEqual([
      'BEGIN',
      '23514',
      'ROLLBACK',
    ]);
    await at.all(two, ['BEGIN', add(2, 1)]);
    await at.all(here, ['DELETE FROM t WHERE k = 2']);
    expect(await at.all(two, ['COMMIT'])).toEqual(['40001']);
    expect(await at.all(here, ['SELECT * FROM t ORDER BY k'])).toEqual(['SELECT 2 1 60 3 6']);
  });

  it('is not deferred after a savepoint, because a rollback would leave its row count unchecked', async () => {
    const { at, clients } = await start(5);
    const [here, other] = clients;
    await at.all(here, ['BEGIN', read(1)]);
    await at.all(other, [`${add(1, 1)}; INSERT INTO t VALUES (4, 0)`]);
    // The client has seen the state before the other transaction, so it must not also find row 4 and commit.
    const answers = await at.all(here, ['SAVEPOINT s', add(4, 1), 'ROLLBACK TO s', 'COMMIT']);
    expect(answers).toEqual(['SAVEPOINT', '40001', 'ROLLBACK', 'COMMIT']);
  });

  it('survives a rollback to a later savepoint, even if it has been executed by then', async () => {
    const { at, clients } = await start(5);
    for (const client of clients) {
      const texts = ['BEGIN', add(1, 1), 'SAVEPOINT s', read(1), add(1, 1), 'ROLLBACK TO s'];
      await at.all(client, texts);
      const n = clients.indexOf(client) + 1;
      expect(await at.all(client, [read(1), 'COMMIT'])).toEqual([`SELECT 1 ${n}`, 'COMMIT']);
      expect(await at.all(client, [read(1)])).toEqual([`SELECT 1 ${n}`]);
      const behind = ['BEGIN', add(3, 1), 'SAVEPOINT s', read(3), 'ROLLBACK TO s', 'COMMIT'];
      const node = [at.leader, ...at.others][n - 1] ?? 0;
      const counted = await at.counted(node, () => at.all(client, behind));
      expect(counted).toMatchObject({ changesDeferred: 1, txnsOnePhase: 1, deferralsUndone: 0 });
      expect(await at.all(client, [read(3)])).toEqual([`SELECT 1 ${6 + n}`]);
      const dropped = ['BEGIN', 'SAVEPOINT s', add(2, 1), 'ROLLBACK TO s', 'COMMIT', read(2)];
      expect((await at.all(client, dropped)).at(-1)).toBe('SELECT 1 0');
    }
  });

  it('takes its lock before the locks of later statements', async () => {
    const { at, clients } = await start(6);
    const [, one, two] = clients;
    await at.all(one, ['BEGIN', add(1, 1), `${read(2)} FOR UPDATE`]);
    expect(await at.all(two, [`${read(1)} FOR UPDATE NOWAIT`])).toEqual(['55P03']);
    await at.all(one, ['COMMIT']);
    expect(await at.all(two, [read(1)])).toEqual(['SELECT 1 1']);
  });

  it('stays deferred when the transaction inserts a row', async () => {
    const { at, clients } = await start(12);
    const [here, one] = clients;
    await at.all(here, ['CREATE TABLE log (id int PRIMARY KEY)']);
    await at.all(one, ['INSERT INTO log VALUES (1)', 'INSERT INTO log VALUES (2)']);
    await at.all(one, [add(3, 0), add(3, 0)]);
    const texts = ['BEGIN', add(1, 1), 'INSERT INTO log VALUES (3)', 'COMMIT'];
    const counted = await at.counted(at.others[0], () => at.all(one, texts));
    // The only lock request is for the inserted row.
    expect(counted).toMatchObject({ changesDeferred: 1, rangeLocksRemote: 1, deferralsUndone: 0 });
    expect(await at.all(one, [read(1)])).toEqual(['SELECT 1 1']);
    const same = ['BEGIN', add(1, 1), 'INSERT INTO t VALUES (7, 7)', 'COMMIT'];
    expect(await at.all(one, same)).toEqual(['BEGIN', 'UPDATE 1', 'INSERT 0 1', 'COMMIT']);
    expect(await at.all(one, ['SELECT k, v FROM t WHERE k IN (1, 7)'])).toEqual([
      'SELECT 2 1 2 7 7',
    ]);
  });

  it.each([100, 3000])(
    'waits at commit for a transaction that locks its row for %i ms',
    async (ms) => {
      const { at, clients } = await start(7);
      const [, one, two] = clients;
      await at.all(two, ['BEGIN', `${read(1)} FOR UPDATE`, add(1, 10)]);
      expect(await at.all(one, ['BEGIN', add(1, 1)])).toEqual(['BEGIN', 'UPDATE 1']);
      const committing = one.run('COMMIT');
      await at.world.run(ms);
      expect(await at.all(two, ['COMMIT'])).toEqual(['COMMIT']);
      expect(await at.world.settle(committing)).toBe('COMMIT');
      expect(await at.all(two, [read(1), `${read(1)} FOR UPDATE NOWAIT`])).toEqual(
        Array(2).fill('SELECT 1 11'),
      );
    },
  );

  it('counts its rows after an earlier update of the same row', async () => {
    const { at, clients } = await start(11);
    const take = `${add(1, 1)} AND v = 0`;
    expect(await at.all(clients[1], ['BEGIN', take, take, 'COMMIT'])).toEqual([
      'BEGIN',
      'UPDATE 1',
      'UPDATE 0',
      'COMMIT',
    ]);
  });

  it('must commute with other updates', async () => {
    const { at, clients } = await start(11);
    const deferred = [];
    for (const value of ['1 + v', 'coalesce(v, 0) - 1', '5', '9 - v', 'v * 2', 'v + v', 'k + 1']) {
      const texts = ['BEGIN', `UPDATE t SET v = ${value} WHERE k = 1`, 'COMMIT'];
      const { changesDeferred } = await at.counted(at.leader, () => at.all(clients[0], texts));
      if (changesDeferred === 1) deferred.push(value);
    }
    expect(deferred).toEqual(['1 + v', 'coalesce(v, 0) - 1']);
  });

  it('takes its lock before a value is drawn, except for now()', async () => {
    const { at, clients } = await start(11);
    const [here, one] = clients;
    await at.all(one, [
      'CREATE DOMAIN moment timestamptz DEFAULT clock_timestamp()',
      'CREATE TABLE a (id int GENERATED ALWAYS AS IDENTITY); CREATE TABLE b (at moment)',
      'CREATE TABLE c (at timestamptz DEFAULT now())',
      'PREPARE stamp (timestamptz) AS INSERT INTO c VALUES ($1)',
    ]);
    const unlocked = [];
    const inserts = ['a', 'b', 'c'].map((table) => `INSERT INTO ${table} DEFAULT VALUES`);
    for (const draw of [
      ...inserts,
      'SELECT uuidv7()',
      'SELECT txid_current()',
      'FETCH times',
      'EXECUTE stamp (clock_timestamp())',
    ]) {
      await at.all(one, [
        'BEGIN',
        'DECLARE times CURSOR FOR SELECT clock_timestamp()',
        add(1, 1),
        draw,
      ]);
      const [locking] = await at.all(here, [`${read(1)} FOR UPDATE NOWAIT`]);
      if (locking !== '55P03') unlocked.push(draw);
      expect(await at.all(one, ['COMMIT'])).toEqual(['COMMIT']);
    }
    expect(unlocked).toEqual(['INSERT INTO c DEFAULT VALUES']);
  });

  it('takes its lock before the arguments of CALL are drawn', async () => {
    const { at, clients } = await start(11);
    const [here, one] = clients;
    await at.all(here, [
      `CREATE SEQUENCE s; CREATE PROCEDURE p(bigint) LANGUAGE sql AS 'SELECT'`,
      'BEGIN',
      `${read(1)} FOR UPDATE`,
    ]);
    await at.all(one, ['BEGIN', add(1, 1)]);
    const calling = one.run(`CALL p(nextval('s'))`);
    await at.world.run(100);
    expect(await at.all(here, [`SELECT nextval('s')`, 'COMMIT'])).toEqual(['SELECT 1 1', 'COMMIT']);
    expect(await at.world.settle(calling)).toBe('CALL');
  });

  it('is limited in number and size per transaction', async () => {
    const { at, clients } = await start(11);
    const [, one] = clients;
    await at.all(one, ['INSERT INTO t SELECT generate_series(10, 49), 0']);
    await at.world.run(100);
    const texts = ['BEGIN', ...Array.from({ length: 40 }, (_, i) => add(10 + i, 1)), 'COMMIT'];
    const counted = await at.counted(at.others[0], () => at.all(one, texts));
    // The 33rd statement runs the first 32, and is not deferred itself.
    expect(counted).toMatchObject({ changesDeferred: 39 });
    expect(await at.all(one, ['SELECT sum(v) FROM t WHERE k >= 10'])).toEqual(['SELECT 1 40']);
    await at.all(one, ['CREATE TABLE u (k int PRIMARY KEY, v int)', 'INSERT INTO u VALUES (1, 0)']);
    const write = (length: number): string =>
      `UPDATE u SET v = v + 1 WHERE k = 1 AND v::text <> '${'x'.repeat(length)}'`;
    await at.all(one, [write(1), write(1)]);
    // Wait until the gateway's replica has applied the row.
    await at.world.run(100);
    for (const [length, changesDeferred] of [
      [3000, 1],
      [5000, 0],
    ] as const) {
      const large = await at.counted(at.others[0], () =>
        at.all(one, ['BEGIN', write(length), 'COMMIT']),
      );
      expect(large).toMatchObject({ changesDeferred });
    }
  });

  it('causes no undetected deadlock', async () => {
    const { at, clients } = await start(10);
    const [, one, two] = clients;
    await at.all(one, ['BEGIN', `${read(2)} FOR UPDATE`, add(1, 1)]);
    await at.all(two, ['BEGIN', `${read(1)} FOR UPDATE`]);
    const waiting = two.run(`${read(2)} FOR UPDATE`);
    const output = [await at.world.settle(one.run('COMMIT')), await at.world.settle(waiting)];
    // The youngest transaction in the cycle is aborted.
    expect(output).toEqual(['COMMIT', '40P01']);
  });

  it('stays deferred only in the last of two ranges with such updates', async () => {
    const { at, clients } = await start(8);
    const [here, one] = clients;
    await at.all(here, ['ALTER TABLE t SPLIT AT VALUES (2)']);
    await at.world.run(1000);
    await at.all(one, [add(3, 0), add(3, 0)]);
    const texts = ['BEGIN', add(1, 1), add(2, 2), 'COMMIT'];
    const counted = await at.counted(at.others[0], () => at.all(one, texts));
    expect(counted).toMatchObject({
      changesDeferred: 2,
      rangeLocksRemote: 1,
      deferralsUndone: 0,
      txnsTwoPhase: 1,
    });
    expect(await at.all(here, [read(1), read(2)])).toEqual(['SELECT 1 1', 'SELECT 1 2']);
  });

  it('is rare at first, and common once sessions queue for locks', async () => {
    const at = await Setting.startUnsealed(9);
    const clients: Client[] = [];
    for (let i = 0; i < 12; i++) clients.push(await at.world.settle(at.connect(at.others[0])));
    const [first] = clients;
    if (first === undefined) return;
    await at.all(first, [...CREATE, add(3, 1), add(3, 1)]);
    const transfer = async (client: Client): Promise<void> => {
      for (const text of ['BEGIN', add(1, 1), 'COMMIT']) await client.run(text);
    };
    const round = (): Promise<Readonly<Record<string, number>>> =>
      at.counted(at.others[0], () => Promise.all(clients.map(transfer)));
    expect(await round()).toMatchObject({ changesDeferred: 0 });
    await round();
    expect(await round()).toMatchObject({ changesDeferred: 12, rangeLocksRemote: 0 });
    await at.world.run(121_000);
    expect(await round()).toMatchObject({ changesDeferred: 0 });
    expect(await at.all(first, [read(1)])).toEqual(['SELECT 1 48']);
  });
});
