/**
 * Ledgers whose entries are ordered by a sequence or by the clock. Every deposit reads the newest entry, so the drawn
 * values must increase in the serial order.
 */
import { EXCEPTION } from '../exceptions.ts';
import type { Statement } from '../script.ts';
import { CALLS } from './functions.ts';
import type { Dice, Theme } from './theme.ts';
import { ESSENTIAL, NAP, read, write } from './theme.ts';

function ledger(
  name: string,
  position: string,
  draw: string,
  drawn: string,
  order = 'position',
): Theme {
  const storesDraw = draw.includes('nextval') ? EXCEPTION.sequenceOrder : EXCEPTION.clockOrder;
  const store = (sql: string): Statement => write(sql, { storesDraw });
  // Two readings of a clock may be equal. The balance only grows, so it breaks the tie.
  const tie = drawn === 'int' ? '' : ', balance DESC';
  const newest = `(SELECT balance FROM ledger ORDER BY ${order} DESC${tie} LIMIT 1)`;
  const deposit = (amount: number): string =>
    `INSERT INTO ledger (amount, balance) SELECT {${amount}}, {${amount}} + ${newest}`;
  return {
    name,
    create: `${NAP};
      CREATE TABLE ledger (position ${position}, amount int, balance int, delay int);
      CREATE FUNCTION carry() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
        PERFORM nap(NEW.delay); NEW.balance := NEW.amount + ${newest}; RETURN NEW;
      END $$;
      CREATE TRIGGER carry BEFORE INSERT ON ledger FOR EACH ROW WHEN (NEW.delay IS NOT NULL) EXECUTE FUNCTION carry();
      CREATE FUNCTION deposit(n int, ms int) RETURNS int LANGUAGE plpgsql AS $$
      DECLARE p ledger.position%TYPE := ${draw}; BEGIN
        PERFORM nap(ms); INSERT INTO ledger VALUES (p, n, n + ${newest}); RETURN n;
      END $$`,
    reset: 'DELETE FROM ledger; INSERT INTO ledger (amount, balance) VALUES (1, 1)',
    dump: [`SELECT amount, balance FROM ledger ORDER BY ${order}, balance`],
    appendOnly: [0],
    splits: [],
    moves: {
      deposit: (d) => store(deposit(d.fresh()) + d.pick('', '', ' RETURNING balance')),
      'deposit in a trigger': (d) =>
        store(`INSERT INTO ledger (amount, delay) VALUES ({${d.fresh()}}, ${d.value(0, 20)})`),
      'deposit in a function': (d) => store(`SELECT deposit({${d.fresh()}}, ${d.value(0, 20)})`),
      'read, then deposit': (d) => [
        read(`SELECT set_config('app.balance', ${newest}::text, true)`, ESSENTIAL),
        store(
          `INSERT INTO ledger (amount, balance) VALUES ({${d.fresh()}}, current_setting('app.balance')::int + 1)`,
        ),
      ],
      'draw, then deposit': (d) => [
        read(`SELECT set_config('app.drawn', ${draw}::text, true) IS NULL`, ESSENTIAL),
        store(
          `INSERT INTO ledger SELECT current_setting('app.drawn')::${drawn}, {${d.fresh()}}, 1 + ${newest}`,
        ),
      ],
      'read the balance': () => read(`SELECT ${newest}`),
    },
    changingShare: 0.05,
    changes: { 'index the ledger': () => 'CREATE INDEX ON ledger (position)' },
  };
}

export const SERIAL_LEDGER: Theme = {
  ...ledger('serial-ledger', 'serial PRIMARY KEY', "nextval('ledger_position_seq')", 'int'),
  splits: ['ledger SPLIT AT VALUES (0)', 'ledger SPLIT AT VALUES (20)'],
};

export const CLOCK_LEDGER: Theme = {
  ...ledger(
    'clock-ledger',
    'timestamptz DEFAULT clock_timestamp()',
    'clock_timestamp()',
    'timestamptz',
  ),
  needsExactClocks: true,
};

/** The functions whose results rise. A time of day and the text of a date do not. */
const RISING = CALLS.filter(
  ({ snapshot, type }) =>
    !['independent', 'held'].includes(snapshot) && !['time', 'timetz', 'text'].includes(type),
);

/** Functions such as `currval` return a value only after this condition has drawn one. */
const FIRST_DRAWS: Readonly<Record<string, string>> = {
  sequence: "nextval('numbers') > 0",
  id: 'txid_current() > 0',
};

/** Orders the ledger by one of those functions, whose result is stored in one of several types. */
function functionLedger(d: Dice): Theme {
  const source = d.pick(...new Set(RISING.map(({ snapshot }) => snapshot)));
  const { sql, type } = d.pick(...RISING.filter(({ snapshot }) => snapshot === source));
  const value = `(CASE WHEN ${FIRST_DRAWS[source] ?? 'true'} THEN ${sql} END)`;
  const [column, stored, loaded] = d.pick<readonly [string, string, string]>(
    [type, value, 'position'],
    ['text', `${value}::text`, 'position'],
    ['text[]', `ARRAY[${value}::text]`, 'position[1]'],
    ['jsonb', `jsonb_build_object('at', ${value}::text)`, "position->>'at'"],
    ['bytea', `convert_to(${value}::text, 'UTF8')`, "convert_from(position, 'UTF8')"],
  );
  const key = `(${loaded})::${type}`;
  // The UUIDs of different sessions have no order within a millisecond.
  const order = type === 'uuid' ? `uuid_extract_timestamp(${key})` : key;
  const theme = ledger(FUNCTION_LEDGER.name, `${column} DEFAULT ${stored}`, stored, column, order);
  return { ...theme, create: `CREATE SEQUENCE numbers; ${theme.create}` };
}

export const FUNCTION_LEDGER: Theme = {
  ...CLOCK_LEDGER,
  name: 'function-ledger',
  needsPostgres18: true,
  variant: functionLedger,
};
