/**
 * A workload that tests functions, triggers and sequences. Their effects must be atomic with the calling statement,
 * however often that statement is retried.
 *
 * A function moves stock between shelves in an exception block that can fail halfway. One trigger writes each change to
 * a journal in another range, and a deferred trigger enforces the total. In every snapshot the total must be right and
 * the journal must match the stock.
 *
 * Functions are replaced concurrently, and a call must never run a body older than the last acknowledged one. Sequence
 * values are taken in bursts, and must be unique and increasing.
 */
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

const SHELVES = 6;
const EACH = 10;
/** Number of `nextval` calls in a burst. A few bursts use up a reserve of sequence values. */
const BURST = 30;
/** Uses three values of the eight that it allocates, and gives the others back. */
const SOME_TICKETS =
  "SELECT CASE WHEN g <= 3 THEN nextval('ticket_numbers') END FROM generate_series(1, 8) g";
const RAISED = 'P0001';

const SCHEMA = [
  'CREATE TABLE stock (id integer PRIMARY KEY, n integer CHECK (n >= 0), edition integer)',
  'CREATE TABLE journal (id bigserial PRIMARY KEY, shelf integer, change integer)',
  'CREATE SEQUENCE ticket_numbers',
  `INSERT INTO stock SELECT g, ${EACH}, 0 FROM generate_series(1, ${SHELVES}) g`,
  `CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
   BEGIN INSERT INTO journal (shelf, change) VALUES (NEW.id, NEW.n - OLD.n); RETURN NULL; END $$`,
  `CREATE FUNCTION adds_up() RETURNS trigger LANGUAGE plpgsql AS $$
   BEGIN
     IF (SELECT sum(n) FROM stock) <> ${SHELVES * EACH} THEN RAISE 'stock is lost'; END IF;
     RETURN NULL;
   END $$`,
  `CREATE FUNCTION carry(source integer, target integer, amount integer) RETURNS boolean LANGUAGE plpgsql AS $$
   BEGIN
     UPDATE stock SET n = n + amount WHERE id = target;
     UPDATE stock SET n = n - amount WHERE id = source;
     RETURN true;
   EXCEPTION WHEN check_violation THEN RETURN false;
   END $$`,
  `CREATE PROCEDURE round_trip(source integer, target integer) LANGUAGE plpgsql AS $$
   BEGIN PERFORM carry(source, target, 1); COMMIT; PERFORM carry(target, source, 2); END $$`,
  replaceFunctionsSql(0),
  'CREATE TRIGGER stamp BEFORE UPDATE ON stock FOR EACH ROW EXECUTE FUNCTION stamp()',
  'CREATE TRIGGER note AFTER UPDATE ON stock FOR EACH ROW EXECUTE FUNCTION note()',
  `CREATE CONSTRAINT TRIGGER adds_up AFTER UPDATE ON stock INITIALLY DEFERRED
   FOR EACH ROW WHEN (NEW.n > OLD.n + 4) EXECUTE FUNCTION adds_up()`,
  `ALTER TABLE stock SPLIT AT VALUES (${SHELVES / 2})`,
  'ALTER TABLE journal SPLIT AT VALUES (0)',
];

/**
 * Returns SQL that replaces three functions with the given version: a trigger function, a called function and an
 * inlined function.
 */
function replaceFunctionsSql(edition: number): string {
  return `
    CREATE OR REPLACE FUNCTION stamp() RETURNS trigger LANGUAGE plpgsql AS $$
      BEGIN NEW.edition := ${edition}; RETURN NEW; END $$;
    CREATE OR REPLACE FUNCTION called() RETURNS integer LANGUAGE plpgsql AS $$
      BEGIN RETURN ${edition}; END $$;
    CREATE OR REPLACE FUNCTION inlined() RETURNS integer LANGUAGE sql AS 'SELECT ${edition}'`;
}

export function routines(): Workload {
  let edition = 0;
  /**
   * Becomes false once a replacement has an unknown outcome, because it could still take effect after a later
   * replacement.
   */
  let mayReplace = true;
  const tickets: Tickets = { given: new Set(), highest: 0 };
  return {
    name: 'routines',
    clients: 5,

    async setUp(client) {
      for (const statement of SCHEMA) await client.query(statement);
    },

    splits: (random) => [`ALTER TABLE stock SPLIT AT VALUES (${random.int(2, SHELVES)})`],

    async step(client, context) {
      const { random } = context;
      const kind = random.next();
      if (kind < 0.05) await takeTickets(client, context, tickets);
      else if (kind < 0.55) await move(client, context);
      else if (kind < 0.7) await audit(client, context);
      else if (kind < 0.95 || !mayReplace) await checkFunctionVersion(client, context, edition);
      else {
        mayReplace = false;
        const outcome = await client.single(replaceFunctionsSql(edition + 1));
        if (outcome.kind === 'ok') edition++;
        mayReplace = outcome.kind !== 'unknown';
      }
    },

    check: (client, context) => audit(client, context),
  };
}

async function move(client: SimClient, { random, fail }: WorkloadContext): Promise<void> {
  const [source, target] = [random.int(1, SHELVES), random.int(1, SHELVES)];
  const carry = `carry(${source}, ${target}, ${random.int(1, EACH)})`;
  const kind = random.next();
  if (kind < 0.5) await client.single(`SELECT ${carry}`);
  else if (kind < 0.7) await client.single(`CALL round_trip(${source}, ${target})`);
  else if (kind < 0.9) {
    await client.transaction(async () => {
      await client.query(`SELECT ${carry} FROM stock WHERE id <= 2`);
    });
  } else {
    const outcome = await client.single(`UPDATE stock SET n = n + 5 WHERE id = ${target}`, [
      RAISED,
    ]);
    if (outcome.kind === 'ok')
      fail(
        'routines: an update that increases the total stock committed, but a deferred trigger must reject it',
      );
  }
}

interface Tickets {
  readonly given: Set<number>;
  highest: number;
}

async function takeTickets(
  client: SimClient,
  { fail }: WorkloadContext,
  tickets: Tickets,
): Promise<void> {
  for (let left = BURST; left > 0 && !client.isLost; left--) {
    const before = tickets.highest;
    const outcome = await client.single(
      left % 5 === 0 ? SOME_TICKETS : "SELECT nextval('ticket_numbers')",
    );
    if (outcome.kind !== 'ok') return;
    for (const [value] of outcome.value.rows) {
      if (value === null) continue;
      const ticket = Number(value);
      if (tickets.given.has(ticket)) fail(`routines: nextval returned ${ticket} twice`);
      if (!(ticket > before))
        fail(`routines: nextval returned ${ticket} after it had returned ${before}`);
      tickets.given.add(ticket);
      tickets.highest = Math.max(tickets.highest, ticket);
    }
  }
}

async function checkFunctionVersion(
  client: SimClient,
  { random, fail }: WorkloadContext,
  edition: number,
): Promise<void> {
  const stamped = `UPDATE stock SET n = n WHERE id = ${random.int(1, SHELVES)} RETURNING edition`;
  const text = ['SELECT called()', 'SELECT inlined()', stamped][random.int(0, 2)] ?? stamped;
  const outcome = await client.single(text);
  const seen = outcome.kind === 'ok' ? Number(outcome.value.rows[0]?.[0]) : edition;
  if (seen < edition)
    fail(
      `routines: ${text} ran version ${seen} of a function after version ${edition} had replaced it`,
    );
}

async function audit(client: SimClient, { fail }: WorkloadContext): Promise<void> {
  const outcome = await client.single(
    `SELECT sum(n), count(*) FILTER (WHERE n <> ${EACH} + coalesce(changes, 0)) FROM stock
     LEFT JOIN (SELECT shelf, sum(change) AS changes FROM journal GROUP BY shelf) j ON shelf = id`,
  );
  if (outcome.kind !== 'ok') return;
  const [total, unexplained] = outcome.value.rows[0] ?? [];
  if (Number(total) !== SHELVES * EACH)
    fail(`routines: the stock adds up to ${total} instead of ${SHELVES * EACH}`);
  if (unexplained !== '0')
    fail(`routines: the stock of ${unexplained} shelves does not match the journal`);
}
