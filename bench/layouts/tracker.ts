/**
 * An issue tracker, which differs from the shop on purpose. It has text, uuid, composite and serial keys, and several
 * unique indexes on one table. Its statements contain literals and use the simple protocol.
 */
import type { Schema, Transaction } from './schema.ts';
import { autocommit, block, found, scattered } from './schema.ts';

const UUID_END = '-0000-4000-8000-000000000000';
const NEW_EVENTS = 'INSERT INTO events (project, number, note)';

/** The keys of the n-th project and member. Both sort by `n`. */
const project = (n: number): string => `'p${String(n).padStart(6, '0')}'`;
const member = (n: number): string => `'${n.toString(16).padStart(8, '0')}${UUID_END}'`;
const projectIn = (n: string): string => `'p' || lpad(${n}::text, 6, '0')`;
const memberIn = (n: string): string => `(lpad(to_hex(${n}), 8, '0') || '${UUID_END}')::uuid`;

const TRANSACTIONS: readonly Transaction[] = [
  autocommit('composite', 'read by a composite key', (sql, draw) =>
    found(sql(`SELECT * FROM tickets WHERE project = ${project(draw.row())} AND number = 2`)),
  ),
  autocommit('list', 'sorted list with a join and a count', (sql, draw) =>
    found(
      sql(`SELECT t.title, m.login,
               (SELECT count(*) FROM events e WHERE e.project = t.project AND e.number = t.number)
             FROM tickets t JOIN members m ON m.id = t.author
             WHERE t.project = ${project(draw.row())} ORDER BY t.title LIMIT 10`),
    ),
  ),
  autocommit('touch', 'update by a unique index', (sql, draw) =>
    sql(`UPDATE members SET visits = visits + 1 WHERE login = 'member${draw.row()}'`),
  ),
  autocommit('rename', 'update of a unique column', (sql, draw) =>
    sql(
      `UPDATE members SET email = '${draw.unique()}@example.org' WHERE id = ${member(draw.row())}`,
    ),
  ),
  autocommit('sign-up', 'insert with three unique keys', (sql, draw) => {
    const n = draw.unique();
    const id = member(draw.row()).replace('-0000-', `-${n.toString(16).padStart(4, '0')}-`);
    return sql(`INSERT INTO members VALUES (${id}, 'member${n}', '${n}@example.com')`);
  }),
  autocommit('upsert', 'upsert with a foreign key', (sql, draw) =>
    sql(`INSERT INTO tickets VALUES (${project(draw.row())}, 2, ${member(draw.row())}, 'Imported')
           ON CONFLICT (project, number) DO UPDATE SET title = excluded.title, author = excluded.author`),
  ),
  autocommit('rows', 'insert of three rows', (sql, draw) => {
    const rows = [1, 2, 3].map(() => `(${project(draw.row())}, 2, 'mentioned')`);
    return sql(`${NEW_EVENTS} VALUES ${rows.join(', ')}`);
  }),
  block('locked', 'block with SELECT FOR UPDATE', async (sql, draw) => {
    const key = project(draw.row());
    const [last] = await found(sql(`SELECT last FROM projects WHERE key = ${key} FOR UPDATE`));
    const next = Number(last) + 1;
    await sql(`UPDATE projects SET last = ${next} WHERE key = ${key}`);
    await sql(`INSERT INTO tickets VALUES (${key}, ${next}, ${member(draw.row())}, 'New')`);
  }),
  block('long', 'block of twelve statements', async (sql, draw) => {
    for (let i = 0; i < 3; i++) {
      const key = project(draw.row());
      const ticket = `project = ${key} AND number = 2`;
      const [author] = await found(sql(`SELECT author FROM tickets WHERE ${ticket}`));
      await found(sql(`SELECT login FROM members WHERE id = '${author}'`));
      await sql(`UPDATE tickets SET is_open = false WHERE ${ticket}`);
      await sql(`${NEW_EVENTS} VALUES (${key}, 2, 'closed')`);
    }
  }),
  block('create', 'block that begins with an insert', async (sql, draw) => {
    const key = project(draw.row());
    await sql(`${NEW_EVENTS} VALUES (${key}, 2, 'seen') RETURNING id`);
    await sql(`UPDATE members SET visits = visits + 1 WHERE id = ${member(draw.row())}`);
  }),
  autocommit('copy', 'insert from a query', (sql, draw) =>
    sql(`${NEW_EVENTS}
           SELECT project, number, title FROM tickets WHERE project = ${project(draw.row())}`),
  ),
  autocommit('delete', 'delete with a cascade', (sql, draw) =>
    found(
      sql(
        `DELETE FROM tickets WHERE project = ${project(draw.row())} AND number = 1 RETURNING title`,
      ),
    ),
  ),
];

/** `rows` is the even number of projects and of members. Each project has two tickets, with one event each. */
export function trackerOf(rows: number): Schema {
  const numbers = `FROM generate_series(1, ${rows}) n`;
  const middle = rows / 2 + 1;
  return {
    name: 'tracker',
    rows,
    setUp: [
      'CREATE TABLE projects (key text PRIMARY KEY, last int NOT NULL)',
      `CREATE TABLE members (id uuid PRIMARY KEY, login text NOT NULL UNIQUE, email text NOT NULL UNIQUE,
         visits int NOT NULL DEFAULT 0)`,
      `CREATE TABLE tickets (project text REFERENCES projects, number int, author uuid NOT NULL REFERENCES members,
         title text NOT NULL, is_open boolean NOT NULL DEFAULT true, PRIMARY KEY (project, number))`,
      `CREATE TABLE events (id serial PRIMARY KEY, project text NOT NULL, number int NOT NULL, note text,
         FOREIGN KEY (project, number) REFERENCES tickets ON DELETE CASCADE)`,
      'CREATE INDEX ON tickets (author)',
      'CREATE INDEX ON events (project, number)',
      `INSERT INTO projects SELECT ${projectIn('n')}, 2 ${numbers}`,
      `INSERT INTO members SELECT ${memberIn('n')}, 'member' || n, n || '@example.com' ${numbers}`,
      `INSERT INTO tickets SELECT ${projectIn('n')}, k, ${memberIn(scattered('2 * n + k', rows))}, 'Ticket ' || k
         ${numbers}, generate_series(1, 2) k`,
      `${NEW_EVENTS} SELECT project, number, 'opened' FROM tickets`,
      'ANALYZE',
    ],
    splits: {
      projects: `(''), (${project(middle)})`,
      members: `(${member(0)}), (${member(middle)})`,
      tickets: `(''), (${project(middle)})`,
      events: `(0), (${rows + 1})`,
    },
    transactions: TRANSACTIONS,
  };
}
