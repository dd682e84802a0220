/**
 * Tests the parts of replay (TXN-21) that a golden script cannot show: volatile values, limits, cancellation and
 * implicit blocks of the extended protocol.
 */
import { describe, expect, it } from 'vitest';
import { replayFailureOf } from '../../../../sql/session/conflicts/replay-failure.ts';
import type { Session } from '../../../../sql/session/session-api.ts';
import { CollectingSink } from '../../../../src/app/sim/collecting-sink.ts';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

const READ = 'SELECT count(*) >= 0 FROM items';
const WRITE = 'INSERT INTO totals SELECT count(*) FROM items';

async function start() {
  const harness = makeHarness();
  const [one, other] = [await harness.open(), await harness.open()];
  await linesOf(one, 'CREATE TABLE items (n int); CREATE TABLE totals (n bigint)');
  const run = async (...texts: string[]): Promise<string[]> => {
    const lines: string[] = [];
    for (const text of texts) {
      lines.push(...(await linesOf(one, text)));
      harness.time.advance(10);
    }
    return lines;
  };
  const interfere = (): Promise<unknown> => linesOf(other, 'INSERT INTO items VALUES (1)');
  /** Commits after a conflicting write. Returns the reason if the commit fails. */
  const commit = async (): Promise<unknown> => {
    await interfere();
    try {
      await run('COMMIT');
      return 'committed';
    } catch (error) {
      return replayFailureOf((error as Error).cause) ?? error;
    }
  };
  return { harness, one, other, run, interfere, commit };
}

async function execute(session: Session, text: string, isLast: boolean): Promise<CollectingSink> {
  const sink = new CollectingSink(() => session.format());
  await session.parse('', text, []);
  session.bind('', '', []);
  await session.describePortal('');
  await session.execute('', 0, isLast, sink);
  return sink;
}

describe('a replay', () => {
  it('stores the volatile values that the client saw, also from defaults and triggers', async () => {
    const { run, commit, harness } = await start();
    await run(
      `CREATE TABLE t (u uuid DEFAULT gen_random_uuid(), v uuid DEFAULT uuidv7(), d int DEFAULT random(1, 1_000_000),
       r float8 DEFAULT random(), id serial, other bigint,
         a timestamptz DEFAULT now(), b timestamptz DEFAULT statement_timestamp(), c timestamptz)`,
      'CREATE SEQUENCE s',
      `CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
         NEW.c := clock_timestamp(); NEW.other := nextval('s'); RETURN NEW; END $$`,
      'CREATE TRIGGER f BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION f()',
    );
    const insert = 'INSERT INTO t (c) SELECT NULL FROM generate_series(1, 5) RETURNING *';
    const seen = await run('BEGIN', insert, insert);
    await run(READ);
    expect(await commit()).toBe('committed');
    expect(await run('SELECT * FROM t ORDER BY id')).toEqual(seen);
    expect(harness.counters).toMatchObject({ txnReplays: 1, txnsReplayed: 1 });
  });

  it('reuses the values of the attempt that the client saw, if a statement had restarted', async () => {
    const { run, commit, other, one } = await start();
    await run('CREATE TABLE t (id int PRIMARY KEY, v int)', 'INSERT INTO t VALUES (1, 0)');
    await run('CREATE SEQUENCE s', 'BEGIN', READ);
    await linesOf(other, 'UPDATE t SET v = 1');
    const update = `UPDATE t SET v = (SELECT v + 10 * nextval('s') FROM t) WHERE (SELECT nextval('s')) > 0 RETURNING v`;
    const seen = await linesOf(one, update);
    expect(await commit()).toBe('committed');
    expect(await run('SELECT v FROM t')).toEqual(seen);
  });

  it.each([
    ['a subquery', '(SELECT v FROM t WHERE id = 1 FOR UPDATE)'],
    ['a function', 'locked()'],
  ])('returns the same UUID if %s next to it waited only in the first run', async (_, value) => {
    const { run, commit, one, other } = await start();
    await run(
      'CREATE TABLE t (id int PRIMARY KEY, v int); INSERT INTO t VALUES (1, 0)',
      `CREATE FUNCTION locked() RETURNS int LANGUAGE plpgsql AS $$ BEGIN
         RETURN (SELECT v FROM t WHERE id = 1 FOR UPDATE); END $$`,
    );
    await linesOf(other, 'BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE');
    await run('BEGIN', WRITE);
    const waiting = linesOf(one, `SELECT gen_random_uuid(), ${value}`);
    await new Promise(setImmediate);
    await linesOf(other, 'COMMIT');
    await waiting;
    expect(await commit()).toBe('committed');
  });

  it('does not sleep again', async () => {
    const { run, commit, one, harness } = await start();
    await run('BEGIN', WRITE);
    const sleeping = linesOf(one, 'SELECT pg_sleep(1)');
    await new Promise(setImmediate);
    harness.time.advance(1000);
    await sleeping;
    expect(await commit()).toBe('committed');
  });

  it('compares a large result by its digest, and names the statement that differed', async () => {
    const { run, commit } = await start();
    const large = (first: string): string =>
      `SELECT repeat('x', 1000), CASE i WHEN 1 THEN ${first} END FROM generate_series(1, 600) i`;
    await run('BEGIN', large('(SELECT count(*) >= 0 FROM items)'), WRITE);
    expect(await commit()).toBe('committed');
    const text = large('(SELECT count(*) FROM items)');
    await run('BEGIN', text, WRITE);
    expect(await commit()).toMatchObject({ kind: 'differed', statement: { text } });
  });

  it.each([
    ['its statements and results are too large', [`SELECT repeat('x', 5000000)`]],
    [
      'its statements and results are too large',
      ['SELECT max(clock_timestamp()) FROM generate_series(1, 60000)'],
    ],
    ['it has more than 1000 statements', Array<string>(1000).fill('SELECT 1')],
    ['it called pg_advisory_unlock()', ['SELECT pg_advisory_unlock(1)']],
    ['it ran DECLARE CURSOR', ['DECLARE c CURSOR FOR SELECT 1']],
  ])('is refused if %s', async (reason, texts) => {
    const { run, commit } = await start();
    await run('BEGIN', WRITE, ...texts);
    expect(await commit()).toEqual({ kind: 'refused', reason });
  });

  it.each(['cancel', 'statement_timeout'])('ends at a %s, and leaves no lock', async (how) => {
    const { run, interfere, one, other, harness } = await start();
    await run('CREATE TABLE t (id int PRIMARY KEY)', 'INSERT INTO t VALUES (0), (1)');
    const lockCounted = 'PERFORM FROM t WHERE id = (SELECT count(*) FROM items) FOR UPDATE';
    await run('SET statement_timeout = 500', 'BEGIN', `DO $$ BEGIN ${lockCounted}; END $$`, WRITE);
    await interfere();
    await linesOf(other, 'BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE');
    const committing = linesOf(one, 'COMMIT');
    await new Promise(setImmediate);
    if (how === 'cancel') one.cancel();
    else harness.time.advance(500);
    await expect(committing).rejects.toMatchObject({ sqlState: '57014' });
    expect(await linesOf(other, 'SELECT id FROM t FOR UPDATE NOWAIT')).toEqual(['0', '1']);
    expect(await run('SELECT count(*) FROM totals')).toEqual(['0']);
  });

  it.each([true, false])(
    'covers an implicit block of the extended protocol (commit with the last Execute: %s)',
    async (isLast) => {
      const { run, interfere, one } = await start();
      await execute(one, WRITE, false);
      await interfere();
      const { results } = await execute(one, READ, isLast);
      await one.sync();
      expect(results).toMatchObject([{ tag: 'SELECT 1', rows: [['t']] }]);
      expect(await run('SELECT n FROM totals')).toEqual(['1']);
    },
  );

  it('covers a conflict of a single-row statement on its fast path', async () => {
    const { run, interfere, other, harness } = await start();
    const add = 'UPDATE t SET v = v + 1 WHERE id = 1';
    const get = 'SELECT v FROM t WHERE id = 2';
    await run('CREATE TABLE t (id int PRIMARY KEY, v int)', 'INSERT INTO t VALUES (1, 0), (2, 0)');
    await run(add, get, 'BEGIN', get, READ);
    await interfere();
    await linesOf(other, add);
    await run(add, 'COMMIT');
    expect(await run('SELECT v FROM t WHERE id = 1')).toEqual(['3']);
    expect(harness.counters).toMatchObject({ txnReplays: 1, routeRowInBlock: 2 });
  });

  it('is refused while a suspended portal could still be resumed', async () => {
    const { run, interfere, one, other } = await start();
    await run('CREATE TABLE t (id int PRIMARY KEY, v int)', 'INSERT INTO t VALUES (1, 0), (2, 0)');
    await run('BEGIN', READ);
    await one.parse('q', 'SELECT id FROM t', []);
    one.bind('open', 'q', []);
    await one.execute('open', 1, false, new CollectingSink(() => one.format()));
    await interfere();
    await linesOf(other, 'UPDATE t SET v = 1');
    await expect(run('UPDATE t SET v = 2 WHERE id = 2')).rejects.toMatchObject({
      sqlState: '40001',
    });
  });
});
