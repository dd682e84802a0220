/** Tests single-row inserts with sequences and foreign keys, which the leader commits as checked writes. */
import { describe, expect, it } from 'vitest';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

const insert = (parent: number, name: string): string =>
  `INSERT INTO child (parent, name) VALUES (${parent}, '${name}') RETURNING id`;

/** Returns two clients of a node that does not lead. The first child has been inserted, so its plan is cached. */
async function open(deferral = '') {
  const setting = await Setting.start(4);
  const [gateway] = setting.others;
  const connect = (i: number): Promise<Client> =>
    setting.world.settle(setting.connect(gateway, 'quorate', 'u', i));
  const [client, other] = [await connect(1), await connect(2)];
  await setting.all(client, [
    'CREATE TABLE parent (id int PRIMARY KEY, n int)',
    `CREATE TABLE child (id serial PRIMARY KEY, parent int REFERENCES parent ${deferral},
       name text UNIQUE, token uuid DEFAULT gen_random_uuid())`,
    'INSERT INTO parent SELECT generate_series(1, 9)',
    insert(1, 'first'),
  ]);
  /** Returns the statement's result, and the gateway's requests for reads, locks and commits. */
  const counted = async (text: string): Promise<unknown[]> => {
    let output = '';
    const counts = await setting.counted(gateway, async () => (output = await client.run(text)));
    const reads = counts['rangeReadsRemote']! + counts['rangeReadsSettled']!;
    return [output, reads, counts['rangeLocksRemote'], counts['rangePreparesRemote']];
  };
  return { setting, client, other, counted };
}

describe('an INSERT of one row with a serial key and a foreign key', () => {
  it('needs only the request that commits it', async () => {
    const { setting, client, counted } = await open();
    expect(await counted(insert(2, 'a'))).toEqual(['INSERT 0 1 2', 0, 0, 1]);
    const withDefault = (name: string) => `INSERT INTO child VALUES (DEFAULT, 3, '${name}')`;
    await counted(withDefault('b'));
    expect(await counted(withDefault('c'))).toEqual(['INSERT 0 1', 0, 0, 1]);
    expect(await setting.all(client, ['SELECT lastval()'])).toEqual(['SELECT 1 4']);
  });

  it('needs one request as the first statement of a block, whose COMMIT validates a deferred reference', async () => {
    const { setting, client, other, counted } = await open('INITIALLY DEFERRED');
    await setting.all(client, ['BEGIN ISOLATION LEVEL SERIALIZABLE']);
    expect(await counted(insert(2, 'a'))).toEqual(['INSERT 0 1 2', 0, 1, 0]);
    await setting.all(other, ['DELETE FROM parent WHERE id = 2']);
    expect(await setting.all(client, ['COMMIT'])).toEqual(['23503']);
  });

  it.each(['', 'DEFERRABLE INITIALLY DEFERRED'])(
    'reports a violation, and takes only one number for it %s',
    async (deferral) => {
      const { setting, client } = await open(deferral);
      const texts = [
        insert(99, 'a'),
        insert(1, 'b'),
        insert(1, 'c'),
        insert(1, 'b'),
        insert(1, 'd'),
      ];
      const results = ['23503', 'INSERT 0 1 3', 'INSERT 0 1 4', '23505', 'INSERT 0 1 6'];
      expect(await setting.all(client, texts)).toEqual(results);
    },
  );

  it('waits for a competing insert, but not for an update of the referenced row', async () => {
    const { setting, client, other } = await open();
    await setting.all(other, ['BEGIN', 'UPDATE parent SET n = 1 WHERE id = 2', insert(1, 'a')]);
    expect(await setting.all(client, [insert(2, 'b')])).toEqual(['INSERT 0 1 3']);
    const waiting = client.run(insert(2, 'a'));
    await setting.world.run(200);
    await setting.all(other, ['COMMIT']);
    expect(await setting.world.settle(waiting)).toBe('23505');
  });

  it.each([false, true])(
    'never commits together with a deletion of its parent (two-phase deletion: %s)',
    async (isTwoPhase) => {
      // With an immediate constraint, the INSERT would always wait for the deletion.
      const { setting, client, other } = await open('INITIALLY DEFERRED');
      await setting.all(other, [
        'CREATE TABLE far (id int PRIMARY KEY)',
        'ALTER TABLE far SPLIT AT VALUES (0)',
      ]);
      const outcomes = new Set<string>();
      for (let id = 10; id < 60; id++) {
        const also = isTwoPhase ? `INSERT INTO far VALUES (${id})` : 'SELECT 1';
        // A successful insert ends the backoff after the previous round's refusal.
        await setting.all(client, [
          `INSERT INTO parent VALUES (${id})`,
          insert(1, `x${id}`),
          insert(1, `y${id}`),
        ]);
        await setting.all(other, ['BEGIN', also, `DELETE FROM parent WHERE id = ${id}`]);
        const after = (ms: number, run: () => Promise<string>): Promise<string> =>
          new Promise((resolve) => setting.world.after(ms, () => resolve(run())));
        const both = Promise.all([
          after((id - 10) / 5, () => client.run(insert(id, `n${id}`))),
          after(5, () => other.run('COMMIT')),
        ]);
        outcomes.add((await setting.world.settle(both)).join(', ').replace(/ 0 1 \d+/, ''));
      }
      expect([...outcomes].sort()).toEqual(['23503, COMMIT', 'INSERT, 23503']);
    },
  );

  it.each([
    'current_schema() IS NOT NULL',
    "nextval('child_id_seq') > 0",
    "set_config('app.checked', 'yes', false) = 'yes'",
    "'parent'::regclass::text = 'parent'",
    'txid_current() > 0',
    "set_config('app.seen', 'yes', false) = 'yes'",
  ])('runs a check constraint that needs the session: %s', async (condition) => {
    const { setting, client } = await open();
    await setting.all(client, [
      `CREATE TABLE checked (id serial PRIMARY KEY, n int CHECK (n > 0 AND ${condition}))`,
      `CREATE DOMAIN positive AS int CHECK (VALUE > 0 AND ${condition})`,
      'CREATE TABLE typed (id serial PRIMARY KEY, n positive)',
    ]);
    const textsFor = (table: string): string[] =>
      [1, 2, 0].flatMap((n) => [
        `INSERT INTO ${table} (n) VALUES (${n})`,
        `INSERT INTO ${table} VALUES (${10 + n}, ${n})`,
        `UPDATE ${table} SET n = ${n} WHERE id = 1`,
      ]);
    const accepted = ['INSERT 0 1', 'INSERT 0 1', 'UPDATE 1'];
    const results = [...accepted, ...accepted, '23514', '23514', '23514'];
    expect(await setting.all(client, textsFor('checked'))).toEqual(results);
    expect(await setting.all(client, textsFor('typed'))).toEqual(results);
  });

  it('follows a change of the referenced table', async () => {
    const { setting, client, other } = await open();
    await setting.all(client, [insert(1, 'a')]);
    await setting.all(other, ['TRUNCATE parent CASCADE']);
    expect(await setting.all(client, [insert(1, 'b')])).toEqual(['23503']);
  });
});
