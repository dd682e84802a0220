/** Statements whose parameters, results and sequences change while they are prepared, waiting or uncommitted. */
import type { Dice, Theme } from './theme.ts';
import { read, write } from './theme.ts';

const id = (d: Dice): string => d.value(1, 2);
const date = (d: Dice): string => `{'2020-03-0${d.int(1, 3)}'}`;
const UNPREPARED = { isUnprepared: true };

export const TYPES: Theme = {
  name: 'types',
  create: `CREATE TYPE state AS ENUM ('new', 'done');
    CREATE TABLE task (id int PRIMARY KEY, owner int, due date, state state DEFAULT 'new', visits int DEFAULT 0);
    CREATE FUNCTION edition() RETURNS int LANGUAGE sql AS 'SELECT 0'`,
  reset: "DELETE FROM task; INSERT INTO task VALUES (1, 7, '2020-03-01'), (2, 8, '2020-03-02')",
  dump: ['SELECT * FROM task'],
  splits: ['task SPLIT AT VALUES (2)'],
  // A replaced function and an added column are outside the guarantee for a block that spans the change.
  inspection: (d) =>
    read(d.pick('SELECT edition()', `SELECT ${d.pick('task', '*')} FROM task WHERE id = ${id(d)}`)),
  moves: {
    'compare a number': (d) => read(`SELECT count(*) FROM task WHERE owner = ${d.value(7, 8)}`),
    'compare a date': (d) => read(`SELECT id FROM task WHERE due <= ${date(d)}`),
    'delete by a number': (d) =>
      write(`DELETE FROM task WHERE owner <> ${d.value(7, 8)} AND id > 1`),
    'insert a date': (d) =>
      write(
        `INSERT INTO task (id, owner, due) VALUES ({${d.fresh()}}, ${d.value(7, 8)}, ${date(d)})`,
      ),
    'update a date': (d) => write(`UPDATE task SET due = ${date(d)} WHERE id = ${id(d)}`),
    'return an enum': (d) =>
      write(`UPDATE task SET visits = visits + 1 WHERE id = ${id(d)} RETURNING state`),
    'store the last label': (d) =>
      write(`UPDATE task SET state = enum_last(state) WHERE id = ${id(d)}`),
    'use a new column': (d) =>
      write(`UPDATE task SET extra = extra + 1 WHERE id = ${id(d)}`, UNPREPARED),
    'emit a message': (d) =>
      write(`UPDATE task SET visits = visits + 1 WHERE id = ${id(d)}
        RETURNING pg_logical_emit_message(true, 'task', visits::text) IS NOT NULL`),
  },
  changingShare: 1,
  changes: {
    'change a number type': (d) =>
      `ALTER TABLE task ALTER owner TYPE ${d.pick('bigint', 'numeric')}`,
    'change a date type': (d) =>
      `ALTER TABLE task ALTER due TYPE ${d.pick('timestamp', 'timestamptz')}`,
    'change the key type': () => 'ALTER TABLE task ALTER id TYPE bigint',
    'add a label': () => "ALTER TYPE state ADD VALUE 'paused'",
    'rename a label': () => "ALTER TYPE state RENAME VALUE 'new' TO 'fresh'",
    'add a counter': () => 'ALTER TABLE task ADD COLUMN extra int DEFAULT 0',
    'replace a function': (d) =>
      `CREATE OR REPLACE FUNCTION edition() RETURNS int LANGUAGE sql AS 'SELECT ${d.fresh()}'`,
    'require a date': () => "ALTER TABLE task ADD CHECK (due < '2020-03-03')",
    'change a default': (d) => `ALTER TABLE task ALTER visits SET DEFAULT ${d.int(1, 9)}`,
  },
};

export const EVENTS: Theme = {
  name: 'events',
  create: 'CREATE TABLE event (id serial, tag int)',
  reset:
    "DELETE FROM event; SELECT setval('event_id_seq', 1000); INSERT INTO event (tag) VALUES (1)",
  // A restarted sequence must not issue the number of a row that survived.
  dump: [
    'SELECT tag FROM event',
    'SELECT count(*) FROM event WHERE id > (SELECT last_value FROM event_id_seq)',
    'SELECT count(id) - count(DISTINCT id) FROM event',
  ],
  appendOnly: [0],
  splits: [],
  moves: {
    'log an event': (d) => write(`INSERT INTO event (tag) VALUES ({${d.fresh()}})`),
    'count events': () => read('SELECT count(*) FROM event'),
  },
  changingShare: 1,
  changes: { 'restart a sequence': () => 'TRUNCATE event RESTART IDENTITY' },
};
