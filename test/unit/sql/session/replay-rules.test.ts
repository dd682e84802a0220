/** Tests that snapshots, transaction ids and drawn values agree with what a transaction reads (TXN-27, TXN-13, XID-4). */
import { describe, expect, it } from 'vitest';
import type { SqlError } from '../../../../sql/errors/sql-error.ts';
import { nativeFunctions } from '../../../../sql/extensions/native-functions.ts';
import {
  SAFE_CHOICE,
  checkReplayRules,
  replayRuleOf,
} from '../../../../sql/functions/replay-rules.ts';
import { CALLS, FUNCTIONS, resultOf } from '../../../sql-checker/themes/functions.ts';
import { linesOf, makeHarness } from '../../../support/sql-harness.ts';

/** Each session returns the rows of its last statement, or the SQLSTATE of its first error. */
async function start(schema: string) {
  const harness = makeHarness();
  const open = async () => {
    const session = await harness.open();
    return async (...texts: string[]): Promise<string> => {
      let lines: string[] = [];
      try {
        for (const text of texts) {
          harness.time.advance(10);
          lines = await linesOf(session, text);
        }
      } catch (error) {
        await linesOf(session, 'ROLLBACK');
        return (error as SqlError).sqlState;
      }
      return lines.join();
    };
  };
  const [a, b] = [await open(), await open()];
  expect(await a(schema)).toBe('');
  return { a, b };
}

it('a function without a rule fails the check, and would get the safe choice', () => {
  const added = { name: 'added', volatility: 'stable' } as const;
  checkReplayRules(nativeFunctions());
  expect(() => checkReplayRules([...nativeFunctions(), added])).toThrow('add a rule for added()');
  expect(replayRuleOf(added)).toBe(SAFE_CHOICE);
});

it('no stable function changes its result when its block tries to advance the snapshot', async () => {
  const { a, b } = await start(`${FUNCTIONS.create}; ${FUNCTIONS.reset}`);
  const calls = CALLS.filter(
    ({ isConstant, sql }) => isConstant && sql.endsWith('()') && !sql.includes('pg_timezone'),
  );
  for (const call of calls) {
    const first = await a('BEGIN', `SELECT 'result', ${resultOf(call)}`);
    await b('UPDATE counter SET n = n + 1');
    const second = await a('SELECT pg_advisory_xact_lock(1)', `SELECT ${resultOf(call)}`);
    expect(`result|${second}`, call.sql).toBe(first);
    await a('ROLLBACK');
  }
});

describe('a snapshot that a function has returned', () => {
  const SCHEMA = `CREATE TABLE items (n int, tx xid8 DEFAULT pg_current_xact_id());
    CREATE TABLE totals (id int PRIMARY KEY, n int, seen pg_snapshot);
    INSERT INTO totals VALUES (1, 0, '1:1:')`;
  const ADD = 'INSERT INTO items VALUES (1)';
  const SUM = `UPDATE totals SET seen = pg_current_snapshot(),
    n = n + (SELECT count(*) FROM items WHERE NOT pg_visible_in_snapshot(tx, seen))`;

  it.each([
    ['', ''],
    [' RETURNING seen', '40001'],
  ])('is discarded by a replay:%s', async (returning, outcome) => {
    const { a, b } = await start(SCHEMA);
    await a('BEGIN', SUM + returning);
    await b(ADD);
    expect([await a('COMMIT'), await a(`${SUM} RETURNING n`)]).toEqual([outcome, '1']);
  });

  it('is discarded by a restart', async () => {
    const { a, b } = await start(SCHEMA);
    await a('BEGIN ISOLATION LEVEL SERIALIZABLE', 'SELECT FROM totals WHERE id = 2');
    await b(ADD, 'UPDATE totals SET n = 10');
    await a(`${SUM} WHERE pg_current_snapshot() IS NOT NULL`, 'COMMIT');
    expect(await a(`${SUM} RETURNING n`)).toBe('11');
  });

  it.each(['txid_current_snapshot()', 'coord.revision()'])('does not move: %s', async (call) => {
    const { a, b } = await start(`${SCHEMA}; CREATE EXTENSION coord`);
    const first = await a('BEGIN', `SELECT ${call}`);
    await b(ADD, 'UPDATE totals SET n = 10');
    expect(await a('SELECT pg_advisory_xact_lock(1)', `SELECT ${call}`)).toBe(first);
    expect(await a('UPDATE totals SET n = n + 1 WHERE id = 1')).toBe('40001');
  });
});

describe('a transaction id', () => {
  const SCHEMA = `CREATE TABLE events (id serial, version int, tx bigint DEFAULT txid_current());
    CREATE TABLE streams (id int PRIMARY KEY, version int); INSERT INTO streams VALUES (1, 0)`;
  const APPEND = 'INSERT INTO events (version) SELECT count(*) + 1 FROM events';
  const BUMP = 'UPDATE streams SET version = version + 1 WHERE id = 1';
  const READY =
    'SELECT version FROM events WHERE tx < txid_snapshot_xmin(txid_current_snapshot()) ORDER BY tx';

  it.each([
    ['', '', '1,2'],
    [' RETURNING id', '40001', '1'],
    [' RETURNING tx', '40001', '1'],
  ])(
    'is replaced unless the client has seen a drawn value:%s',
    async (returning, outcome, versions) => {
      const { a, b } = await start(SCHEMA);
      await a('BEGIN', APPEND + returning);
      await b(APPEND);
      expect([await a('COMMIT'), await b(READY)]).toEqual([outcome, versions]);
    },
  );

  it.each([
    [`${BUMP}; ${APPEND}`, '40001'],
    [BUMP, ''],
  ])('conflicts with a read by key only if a higher id exists: %s', async (other, outcome) => {
    const { a, b } = await start(SCHEMA);
    await a('BEGIN', 'SELECT txid_current()');
    await b(other);
    expect(await a(BUMP, 'COMMIT')).toBe(outcome);
  });
});

describe('a ledger loses no deposit', () => {
  const POSITIONS = [
    ['uuid', 'uuidv7()'],
    ['text', 'uuidv7()::text'],
    ['bytea', "decode(replace(uuidv7()::text, '-', ''), 'hex')"],
    ['moment', 'now()'],
    ['tstzrange', 'tstzrange(now(), NULL)'],
    ['float8', 'extract(epoch FROM now())'],
    ['jsonb', "jsonb_build_object('at', clock_timestamp())"],
    ['text', "'INV-' || lpad(nextval('s')::text, 5, '0')"],
    ['bigint[]', "ARRAY[nextval('s') * 7]"],
  ];
  const NEWEST = '(SELECT balance FROM ledger ORDER BY position DESC LIMIT 1)';
  const deposit = (position: string): string =>
    `INSERT INTO ledger VALUES (${position}, 1 + coalesce(${NEWEST}, 0)) RETURNING position`;

  it.each(POSITIONS)('with a position of type %s from %s', async (type, draw) => {
    const { a, b } = await start(`CREATE SEQUENCE s; CREATE DOMAIN moment AS timestamptz;
      CREATE TABLE ledger (position ${type} DEFAULT ${draw}, balance int);
      CREATE FUNCTION draw() RETURNS ${type} LANGUAGE plpgsql AS $$ BEGIN RETURN ${draw}; END $$;
      CREATE FUNCTION fill() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.position := ${draw}; RETURN NEW; END $$;
      CREATE TRIGGER fill BEFORE INSERT ON ledger FOR EACH ROW WHEN (NEW.position IS NULL) EXECUTE FUNCTION fill()`);
    for (const position of ['DEFAULT', `(SELECT ${draw})`, 'draw()', 'NULL']) {
      await a('BEGIN', deposit(position));
      await b(deposit(position));
      expect(await a('COMMIT'), position).toBe('40001');
    }
    const seen = await a('BEGIN', `SELECT ${draw}`);
    await b(deposit('DEFAULT'));
    expect(await a(deposit(`'${seen}'`), 'COMMIT')).toBe('40001');
    expect(await a(`SELECT ${NEWEST}`)).toBe('5');
  });

  it.each(['serial', 'uuid DEFAULT uuidv7()'])(
    'if the client copies a key of type %s',
    async (key) => {
      const { a, b } = await start(
        `CREATE TABLE orders (id ${key}); CREATE TABLE ledger (position text, balance int)`,
      );
      const order = 'INSERT INTO orders DEFAULT VALUES RETURNING id';
      const id = await a('BEGIN', order);
      await b(deposit(`'${await b(order)}'`));
      expect(await a(deposit(`'${id}'`), 'COMMIT')).toBe('40001');
    },
  );
});

it('a block that uses its serial keys only to identify rows may read rows with later keys', async () => {
  const { a, b } =
    await start(`CREATE TABLE posts (id serial PRIMARY KEY, at timestamptz DEFAULT now());
    CREATE TABLE links (id serial PRIMARY KEY, post int, rank int); CREATE INDEX ON links (post)`);
  const publish = (post: number): string[] => [
    'INSERT INTO posts DEFAULT VALUES RETURNING *',
    `INSERT INTO links (post, rank) SELECT ${post}, coalesce(max(rank), 0) + 1 FROM links RETURNING id`,
    `SELECT id FROM links WHERE post = ${post}`,
    `UPDATE links l SET rank = n FROM (SELECT id, row_number() OVER (ORDER BY rank) n FROM links) r
      WHERE r.id = l.id AND l.post = ${post}`,
  ];
  await a('BEGIN', "SELECT nextval('posts_id_seq')");
  await b(...publish(2));
  expect(await a(...publish(1), 'COMMIT', 'SELECT post FROM links ORDER BY rank')).toBe('2,1');
});

it.each(["nextval('s')", 'extract(epoch FROM clock_timestamp())'])(
  'an update with %s stays in order with the rows that an index scan fetches',
  async (draw) => {
    const { a, b } = await start(`CREATE SEQUENCE s START 10;
      CREATE TABLE slots (id int PRIMARY KEY, account int, position numeric, balance int);
      CREATE INDEX ON slots (account); INSERT INTO slots VALUES (1, 1, 1, 0), (2, 1, 2, 0)`);
    const deposit = (id: number): string => `UPDATE slots SET position = ${draw},
      balance = 1 + (SELECT balance FROM slots WHERE account = 1 ORDER BY position DESC LIMIT 1)
      WHERE id = ${id} RETURNING position`;
    await a('BEGIN', deposit(1));
    await b(deposit(2));
    expect(await a('COMMIT')).toBe('40001');
  },
);

it('an increment stays in order if a trigger replaces it with a sequence number', async () => {
  const { a, b } = await start(`CREATE SEQUENCE s START 10;
    CREATE TABLE slots (id int PRIMARY KEY, version bigint, balance text);
    INSERT INTO slots VALUES (1, 1, ''), (2, 2, '');
    CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.version := nextval('s'); RETURN NEW; END $$;
    CREATE TRIGGER stamp BEFORE UPDATE ON slots FOR EACH ROW EXECUTE FUNCTION stamp()`);
  const deposit = (id: number): string => `UPDATE slots SET version = version + 1,
    balance = (SELECT balance FROM slots ORDER BY version DESC LIMIT 1) || 'x' WHERE id = ${id} RETURNING version`;
  expect([await a('BEGIN', deposit(1)), await b(deposit(2))]).toEqual(['10', '11']);
  expect(await a('COMMIT')).toBe('40001');
});

it.each(['int', 'numeric(8, 0)'])(
  'a counter of type %s is not taken for a copy of a key or of the time in an audit trigger',
  async (type) => {
    const { a, b } =
      await start(`CREATE TABLE orders (id serial); CREATE TABLE audit (tx bigint, at timestamptz);
      CREATE TABLE stock (n ${type}, price int); INSERT INTO stock VALUES (3, 50);
      CREATE FUNCTION audit() RETURNS trigger LANGUAGE plpgsql AS $$ DECLARE t timestamptz := clock_timestamp();
        BEGIN INSERT INTO audit VALUES (txid_current(), t); RETURN NULL; END $$;
      CREATE TRIGGER audit AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION audit();
      CREATE TRIGGER audit AFTER UPDATE ON stock FOR EACH ROW EXECUTE FUNCTION audit()`);
    const take = 'UPDATE stock SET n = n - 1 WHERE n > 0 AND price < 100';
    await a('BEGIN', 'INSERT INTO orders DEFAULT VALUES RETURNING id');
    await b(take);
    expect(await a(take, 'COMMIT', 'SELECT n FROM stock')).toBe('1');
  },
);
