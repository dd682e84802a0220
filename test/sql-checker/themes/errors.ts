/** Transactions that learn about rows only through errors and notices, recover, and then write other rows. */
import type { Statement } from '../script.ts';
import { control } from '../script.ts';
import type { Dice, Theme } from './theme.ts';
import { NAP, read, tune, write } from './theme.ts';

const worker = (d: Dice): string => d.value(1, 2);
const toggle = (d: Dice): Statement =>
  write(`UPDATE worker SET load = ${d.pick('{0}', '{0}', '{1}')} WHERE id = ${worker(d)}`);

const thenToggle = (d: Dice, ...statements: Statement[]): Statement[] => [
  control('SAVEPOINT probe'),
  ...statements,
  control('ROLLBACK TO probe'),
  toggle(d),
];

function announce(d: Dice, napMs: number): Statement {
  return { ...read(`SELECT announce(${worker(d)}, {${napMs}})`), raisesNotice: true };
}

export const ERRORS: Theme = {
  name: 'errors',
  create: `${NAP};
    CREATE TABLE worker (id int PRIMARY KEY, load int NOT NULL CHECK (load >= 0));
    CREATE TABLE badge (id int PRIMARY KEY);
    CREATE FUNCTION require_idle(who int, state text) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
      IF (SELECT load FROM worker WHERE id = who) > 0 THEN RAISE 'raised: % is busy', who USING ERRCODE = state; END IF;
      RETURN who;
    END $$;
    CREATE FUNCTION is_idle(who int, state text) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
      PERFORM require_idle(who, state); RETURN true;
    EXCEPTION WHEN raise_exception OR lock_not_available OR query_canceled THEN RETURN false;
    END $$;
    CREATE FUNCTION announce(who int, ms int) RETURNS int LANGUAGE plpgsql AS $$ BEGIN
      RAISE NOTICE 'load %', (SELECT load FROM worker WHERE id = who); PERFORM nap(ms); RETURN who;
    END $$;
    CREATE FUNCTION take_badge(n int) RETURNS boolean LANGUAGE plpgsql AS $$ BEGIN
      INSERT INTO badge VALUES (n); RETURN true;
    EXCEPTION WHEN unique_violation THEN DELETE FROM badge WHERE id = n; RETURN false;
    END $$`,
  reset: 'DELETE FROM worker; DELETE FROM badge; INSERT INTO worker VALUES (1, 1), (2, 1)',
  dump: ['SELECT * FROM worker', 'SELECT * FROM badge'],
  splits: ['worker SPLIT AT VALUES (2)'],
  moves: {
    'change the load': toggle,
    'raise an error': (d) =>
      thenToggle(
        d,
        read(`SELECT require_idle(${worker(d)}, ${d.pick("{'55P03'}", "{'57014'}", "{'P0001'}")})`),
      ),
    'catch an error': (d) => [
      read(`SELECT is_idle(${worker(d)}, ${d.pick("{'55P03'}", "{'57014'}", "{'P0001'}")})`),
      toggle(d),
    ],
    'catch a duplicate key': (d) => write(`SELECT take_badge(${worker(d)})`),
    'send a notice': (d) => [announce(d, 0), toggle(d)],
    'time out after a notice': (d) =>
      thenToggle(d, tune('statement_timeout = 15'), announce(d, 40)),
    'divide by zero': (d) =>
      thenToggle(d, read(`SELECT 1 / load FROM worker WHERE id = ${worker(d)}`)),
    'violate a check': (d) =>
      thenToggle(d, write(`UPDATE worker SET load = load - 1 WHERE id = ${worker(d)}`)),
    'meet a lock': (d) =>
      thenToggle(
        d,
        read(`SELECT id FROM worker WHERE load > 0 AND id + 0 = ${worker(d)} FOR UPDATE NOWAIT`, {
          locksFoundRows: true,
        }),
      ),
    'give up on a lock': (d) => thenToggle(d, tune('lock_timeout = 5'), toggle(d)),
  },
  // A lock on the table would be another reason for `55P03`.
  changingShare: 0,
  changes: {},
};
