/** Application patterns that rely on the order of drawn values, or on a stable catalog (schedule.ts). */
import type { Dice } from '../themes/theme.ts';
import type { Application, Step, Transaction } from './schedule.ts';

function* steps(...all: readonly Step[]): Transaction {
  for (const step of all) yield step;
  return undefined;
}

/** PostgreSQL fixes `now()` at BEGIN, so no other session runs between that and the first step. */
function block(first: Step, ...rest: readonly Step[]): Transaction {
  return steps(['BEGIN', first].flat(), ...rest, 'COMMIT');
}

function times<T>(count: number, make: () => T): T[] {
  return Array.from({ length: count }, make);
}

const AUDIT = 'CREATE TABLE audit (id serial PRIMARY KEY, at timestamptz DEFAULT now())';

/** Runs a statement alone, or in a block that may have drawn values before it, and may have shown them. */
function inAnyForm(d: Dice, sql: string): Transaction {
  const audit = 'INSERT INTO audit DEFAULT VALUES';
  const before = d.pick([], [], [audit], [`${audit} RETURNING id`], ['SELECT now()']);
  return d.chance(0.3) ? steps(sql) : block([...before, sql]);
}

/** An invoice covers the usage since the previous one. Usage that is newer than its invoice would be billed twice. */
function billing(d: Dice): Application {
  const newest = 'SELECT max(at) FROM usage';
  const target = d.pick('id = 1', `name = 'a'`);
  const viaAccount = (rest: string): string =>
    `WITH billed AS (UPDATE account SET until = now(), ${rest} RETURNING until, newest)
     INSERT INTO invoice (at, newest) TABLE billed`;
  const bill = d.pick(
    `INSERT INTO invoice (newest) ${newest} WHERE at > (SELECT max(at) FROM invoice)`,
    viaAccount(`newest = (${newest} WHERE at > until) WHERE ${target}`),
    viaAccount(`newest = u.max FROM (${newest}) u WHERE ${target}`),
  );
  const sql = d.pick(
    bill,
    `${bill} RETURNING id`,
    `${bill} RETURNING at`,
    'SELECT bill()',
    'CALL run()',
  );
  return {
    create: `${AUDIT};
      CREATE TABLE account (id int PRIMARY KEY, name text, visits int, until timestamptz, newest timestamptz);
      CREATE TABLE usage (id serial PRIMARY KEY, at timestamptz DEFAULT now());
      CREATE TABLE invoice (id serial PRIMARY KEY, at timestamptz DEFAULT now(), newest timestamptz);
      CREATE FUNCTION bill() RETURNS void LANGUAGE plpgsql AS $$ BEGIN ${bill}; END $$;
      CREATE PROCEDURE run() LANGUAGE plpgsql AS $$ BEGIN ${bill}; END $$;
      INSERT INTO account VALUES (1, 'a', 0, '2000-01-01'); INSERT INTO invoice (at) VALUES ('2000-01-01')`,
    contended: 'account',
    // A statement that waits for the first election of a range takes its snapshot late, and may then see newer usage.
    warmUp: ['UPDATE account SET visits = 0', 'BEGIN; LOCK TABLE account; COMMIT'],
    sessions: [
      times(4, () => inAnyForm(d, sql)),
      times(8, () => steps('INSERT INTO usage DEFAULT VALUES')),
      times(3, () =>
        block('UPDATE account SET visits = visits + 1 WHERE id = 1 RETURNING id', 'SELECT'),
      ),
    ],
    violations: `SELECT 'an invoice has newer usage:', * FROM invoice WHERE newest > at`,
  };
}

/** A table `event` whose column `position` is drawn, and a statement that appends to it. */
function eventLog(d: Dice): { readonly create: string; readonly append: (n: number) => string } {
  const [type, drawn] = d.pick(
    ['bigint', `nextval('positions')`],
    ['bigint', `nextval('positions')`],
    ['timestamptz', 'clock_timestamp()'],
    ['timestamptz', 'statement_timestamp()'],
  );
  const table = d.chance(0.7)
    ? `CREATE TABLE event (n int PRIMARY KEY, position ${type} DEFAULT ${drawn})`
    : `CREATE TABLE event (n int PRIMARY KEY, position ${type});
       CREATE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.position := ${drawn}; RETURN NEW; END $$;
       CREATE TRIGGER stamp BEFORE INSERT ON event FOR EACH ROW EXECUTE FUNCTION stamp()`;
  const insert = 'INSERT INTO event VALUES (?)';
  const returning = `${insert} RETURNING position`;
  const form = d.pick(
    insert,
    returning,
    returning,
    'SELECT append(?)',
    `DO $$ BEGIN ${insert}; END $$`,
  );
  return {
    create: `CREATE SEQUENCE positions; ${table};
      CREATE FUNCTION append(int) RETURNS void LANGUAGE sql AS 'INSERT INTO event VALUES ($1)'`,
    append: (n) => form.replace('?', String(n)),
  };
}

/** Each change of a ticket is appended to its history, which the row lock keeps in order. */
function history(d: Dice): Application {
  const { create, append } = eventLog(d);
  const change = (n: number): Transaction =>
    block(
      [...d.pick([], ['TABLE other']), `UPDATE ticket SET states = states || ${n} WHERE id = 1`],
      append(n),
    );
  return {
    create: `${create}; CREATE TABLE other (); CREATE TABLE ticket (id int PRIMARY KEY, states int[]);
      INSERT INTO ticket VALUES (1, '{}')`,
    contended: 'ticket',
    sessions: times(3, () => times(2, () => change(d.fresh()))),
    violations: `SELECT 'the history is out of order:', states, events
      FROM ticket, (SELECT array_agg(n ORDER BY position) AS events FROM event) e WHERE states <> events`,
  };
}

/** Writers lock a stream by counting its events. A reader that polls for later positions therefore misses none. */
function outbox(d: Dice): Application {
  const { create, append } = eventLog(d);
  const count = d.pick(
    'UPDATE stream SET events = events + 1 WHERE id = 1',
    'INSERT INTO stream VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET events = stream.events + 1',
  );
  const publish = (): Transaction =>
    block([...d.pick([], ['TABLE other']), count], append(d.fresh()));
  const poll =
    'INSERT INTO delivered SELECT * FROM event WHERE position > ALL (SELECT position FROM delivered)';
  return {
    create: `${create}; CREATE TABLE other (); CREATE TABLE delivered (LIKE event);
      CREATE TABLE stream (id int PRIMARY KEY, events int); INSERT INTO stream VALUES (1, 0)`,
    contended: 'stream',
    sessions: [
      ...times(3, () => times(2, publish)),
      ...times(2, () => times(8, () => steps(poll))),
    ],
    violations: `${poll}; SELECT 'an event was missed:', * FROM (TABLE event EXCEPT TABLE delivered) missed`,
  };
}

/** A new price ends the period of the previous one. A sale looks up the present price. */
function validity(d: Dice): Application {
  const shown = d.pick('', 'RETURNING id');
  const reprice = `WITH ended AS (UPDATE price SET until = now() WHERE until IS NULL RETURNING id)
    INSERT INTO price (id) SELECT id + 1 FROM ended ${shown}`;
  const sell = `INSERT INTO sale (price) VALUES ((SELECT id FROM price WHERE since <= now() AND until IS NULL)) ${shown}`;
  return {
    create: `${AUDIT}; CREATE TABLE sale (id serial PRIMARY KEY, price int);
      CREATE TABLE price (id int PRIMARY KEY, since timestamptz DEFAULT now(), until timestamptz);
      INSERT INTO price VALUES (1, '2000-01-01'); ${d.pick('', 'CREATE INDEX ON price (until)')}`,
    contended: 'price',
    sessions: [reprice, reprice, sell].map((sql) => times(3, () => inAnyForm(d, sql))),
    violations: `SELECT 'a sale has no price:', id FROM sale WHERE price IS NULL
      UNION ALL SELECT 'a period ends before it begins:', id FROM price WHERE until < since`,
  };
}

const DUMPED_ROWS = 4;

/** Lists the tables, locks them and reads them, as pg_dump does. */
function* dumpTables(modes: string, alsoWaits: readonly Step[]): Transaction {
  const tables = yield [
    `BEGIN ISOLATION LEVEL ${modes}`,
    `SELECT relname FROM pg_class WHERE relkind = 'r' AND relnamespace = current_schema::regnamespace ORDER BY 1`,
  ];
  for (const step of alsoWaits) yield step;
  yield `LOCK TABLE ${tables.join()} IN ACCESS SHARE MODE`;
  let count = 0;
  for (const [table] of tables) count += (yield `SELECT id FROM ONLY ${table}`).length;
  yield 'COMMIT';
  return count === DUMPED_ROWS ? undefined : `a dump has ${count} of ${DUMPED_ROWS} rows`;
}

/** Each migration moves a row to a new table. A dump has every row once. */
function dumps(d: Dice): Application {
  const migrate = (id: number): Transaction =>
    block(
      [
        `CREATE TABLE item_${id} (LIKE item)`,
        `WITH moved AS (DELETE FROM rest WHERE id = ${id} RETURNING *) INSERT INTO item_${id} TABLE moved`,
      ],
      d.pick(
        `ALTER TABLE item ATTACH PARTITION item_${id} FOR VALUES IN (${id})`,
        `ALTER TABLE item ADD COLUMN note_${id} text`,
        `CREATE INDEX ON rest (id)`,
      ),
    );
  const dump = (): Transaction =>
    dumpTables(
      d.pick('REPEATABLE READ, READ ONLY', 'REPEATABLE READ', 'SERIALIZABLE, READ ONLY'),
      d.pick([], [], ['SELECT pg_advisory_xact_lock_shared(1)']),
    );
  return {
    create: `CREATE TABLE item (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE TABLE rest PARTITION OF item DEFAULT;
      INSERT INTO item SELECT generate_series(1, ${DUMPED_ROWS})`,
    contended: 'rest',
    sessions: [[1, 2].map(migrate), times(2, dump)],
    violations: `SELECT 'a row that no migration moves is lost' WHERE ${DUMPED_ROWS} NOT IN (SELECT id FROM item)`,
  };
}

export const PATTERNS = [billing, history, outbox, validity, dumps];
