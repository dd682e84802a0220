/**
 * A workload of inserts with sequence numbers, into a table whose unique keys and foreign key lie in several ranges.
 *
 * - A sequence number is higher than every number that any client had received when it asked (READ-3).
 * - Clients compete for the same ids and emails. No acknowledged row is overwritten, no email is stored twice, and no
 *   row references a missing team (TXN-34).
 */
import type { SimClient } from '../client.ts';
import type { Workload, WorkloadContext } from '../workload.ts';

type Rows = readonly (readonly (string | null)[])[];

const TEAMS = 4;
const VIOLATIONS = ['23505', '23503'];

export function inserts(): Workload {
  let highest = 0;
  let lastId = 0;
  /** The ticket of each acknowledged row, by id. */
  const tickets = new Map<string, string>();

  /** The first column of `rows` has sequence numbers that were requested when `floor` was the highest. */
  const noteDrawn = (rows: Rows, floor: number, { fail }: WorkloadContext): Rows => {
    for (const [ticket] of rows) {
      if (Number(ticket) <= floor) fail(`inserts: the sequence returned ${ticket} after ${floor}`);
      highest = Math.max(highest, Number(ticket));
    }
    return rows;
  };

  const draw = async (client: SimClient, context: WorkloadContext, text: string): Promise<Rows> => {
    const floor = highest;
    return noteDrawn(await client.query(text), floor, context);
  };

  const insertOf = ({ random }: WorkloadContext, count: number): string => {
    const rows = Array.from({ length: count }, () => {
      const near = (): number => lastId - (random.next() < 0.15 ? random.int(1, 3) : 0);
      lastId++;
      return `(${near()}, ${near()}, ${random.next() < 0.1 ? TEAMS : random.int(0, TEAMS - 1)})`;
    });
    return `INSERT INTO crew_members (id, email, team) VALUES ${rows.join(', ')} RETURNING ticket, id`;
  };

  const noteCommitted = (rows: Rows, { fail }: WorkloadContext): void => {
    for (const [ticket, id] of rows) {
      if (tickets.has(String(id))) fail(`inserts: id ${id} was inserted twice`);
      tickets.set(String(id), String(ticket));
    }
  };

  return {
    name: 'inserts',
    clients: 3,

    async setUp(client) {
      await client.query(`CREATE SEQUENCE crew_tickets; CREATE TABLE crews (id int PRIMARY KEY);
        INSERT INTO crews SELECT generate_series(0, ${TEAMS - 1});
        CREATE TABLE crew_members (id int PRIMARY KEY, email int UNIQUE, team int REFERENCES crews,
          ticket bigint DEFAULT nextval('crew_tickets'))`);
      await client.query(`ALTER TABLE crews SPLIT AT VALUES (${TEAMS / 2})`);
      await client.query('ALTER TABLE crew_members SPLIT AT VALUES (0), (1000000)');
    },

    splits: (random) => [`ALTER TABLE crew_members SPLIT AT VALUES (${random.int(1, 500)})`],

    async step(client, context) {
      const { random, pause } = context;
      const kind = random.next();
      if (kind < 0.5) {
        const outcome = await client.transaction(async () => {
          await client.query('SELECT id FROM crews WHERE id = 0');
          await pause(random.next() < 0.2 ? random.int(0, 1200) : 0);
          await draw(client, context, "SELECT nextval('crew_tickets')");
          return draw(client, context, insertOf(context, random.int(1, 2)));
        }, VIOLATIONS);
        if (outcome.kind === 'ok') noteCommitted(outcome.value, context);
      } else if (kind < 0.97) {
        const floor = highest;
        const outcome = await client.single(insertOf(context, random.int(1, 3)), VIOLATIONS);
        if (outcome.kind === 'ok')
          noteCommitted(noteDrawn(outcome.value.rows, floor, context), context);
      } else await client.single(`ALTER SEQUENCE crew_tickets CACHE ${random.int(1, 9)}`);
      await pause(random.int(0, 600));
    },

    async check(client, { fail }) {
      const rows = await client.query('SELECT id, ticket, email, team FROM crew_members');
      const stored = new Map(rows.map(([id, ticket]) => [id, ticket]));
      for (const [id, ticket] of tickets)
        if (stored.get(id) !== ticket) fail(`inserts: the row with id ${id} was overwritten`);
      if (new Set(rows.map((row) => row[1])).size < rows.length)
        fail('inserts: a ticket is stored twice');
      if (new Set(rows.map((row) => row[2])).size < rows.length)
        fail('inserts: an email is stored twice');
      if (rows.some((row) => Number(row[3]) >= TEAMS))
        fail('inserts: a row references a missing team');
    },
  };
}
