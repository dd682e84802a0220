/**
 * An issue tracker, which differs from the shop on purpose. It has text, uuid, composite and serial keys, and several
 * unique indexes on one table. Its statements contain literals and use the simple protocol.
 */
import type { Schema, Transaction } from './schema.ts';
import { block, found, scattered } from './schema.ts';

const UUID_END = '-0000-4000-8000-000000000000';
const NEW_EVENTS = 'INSERT INTO events (project, number, note)';

/** The keys of the n-th project and member. Both sort by `n`. */
const project = (n: number): string => `'p${String(n).padStart(6, '0')}'`;
const member = (n: number): string => `'${n.toString(16).padStart(8, '0')}${UUID_END}'`;
const projectIn = (n: string): string => `'p' || lpad(${n}::text, 6, '0')`;
const memberIn = (n: string): string => `(lpad(to_hex(${n}), 8, '0') || '${UUID_END}')::uuid`;

const TRANSACTIONS: readonly Transaction[] = [
  {
    name: 'composite',
    title: 'read by a composite key',
    run: (sql, draw) =>
      found(sql(`SELECT * FROM tickets WHERE project = ${project(draw.row())} AND number = 2`)),
  },
  {
    name: 'list',
    title: 'sorted list with a join and a count',
    run: (sql, draw) =>
      found(
        sql(`SELECT t.title, m.login,
               (SELECT count(*) FROM events e WHERE e.project = t.project AND e.number = t.number)
             FROM tickets t JOIN members m ON m.id = t.author
             WHERE t.project = ${project(draw.row())} ORDER BY t.title LIMIT 10`),
      ),
  },
  {
    name: 'touch',
    title: 'update by a unique index',
    run: (sql, draw) =>
      sql(`UPDATE members SET visits = visits + 1 WHERE login = 'member${draw.row()}'`),
  },
  {
    name: 'rename',
    title: 'update of a unique column',
    run: (sql, draw) =>
      sql(
        `UPDATE members SET email = '${draw.unique()}@example.org' WHERE id = ${member(draw.row())}`,
      ),
  },
  {
    name: 'sign-up',
    title: 'insert with three unique keys',
    run: (sql, draw) => {
      const n = draw.unique();
      const id = member(draw.row()).replace('-0000-', `-${n.toString(16).padStart(4, '0')}-`);
      return sql(`INSERT INTO members VALUES (${id}, 'member${n}', '${n}@example.com')`);
    },
  },
  {
    name: 'upsert',
    title: 'upsert with a foreign key',
    run: (sql, draw) =>
      sql(`INSERT INTO tickets VALUES (${project(draw.row())}, 2, ${member(draw.row())}, 'Imported')
           ON CONFLICT (project, number) DO UPDATE SET title = excluded.title, author = excluded.author`),
  },
  {
    name: 'rows',
    title: 'insert of three rows',
    run: (sql, draw) => {
      const rows = [1, 2, 3].map(() => `(${project(draw.row())}, 2, 'mentioned')`);
      return sql(`${NEW_EVENTS} VALUES ${rows.join(', ')}`);
    },
  },
  {
    name: 'locked',
    title: 'block with SELECT FOR UPDATE',
    run: block(async (sql, draw) => {
      const key = project(draw.row());
      const [last] = await found(sql(`SELECT last FROM projects WHERE key = ${key} FOR UPDATE`));
      const next = Number(last) + 1;
      await sql(`UPDATE projects SET last = ${next} WHERE key = ${key}`);
      await sql(`INSERT INTO tickets VALUES (${key}, ${next}, ${member(draw.row())}, 'New')`);
    }),
  },
  {
    name: 'long',
    title: 'block of twelve statements',
    run: block(async (sql, draw) => {
      for (let i = 0; i < 3; i++) {
        const key = project(draw.row());
        const ticket = `project = ${key} AND number = 2`;
        const [author] = await found(sql(`SELECT author FROM tickets WHERE ${ticket}`));
        await found(sql(`SELECT login FROM members WHERE id = '${author}'`));
        await sql(`UPDATE tickets SET is_open = false WHERE ${ticket}`);
        await sql(`${NEW_EVENTS} VALUES (${key}, 2, 'closed')`);
      }
    }),
  },
  {
    name: 'create',
    title: 'block that begins with an insert',
    run: block(async (sql, draw) => {
      const key = project(draw.row());
      await sql(`${NEW_EVENTS} VALUES (${key}, 2, 'seen') RETURNING id`);
      await sql(`UPDATE members SET visits = visits + 1 WHERE id = ${member(draw.row())}`);
    }),
  },
  {
    name: 'copy',
    title: 'insert from a query',
    run: (sql, draw) =>
      sql(`${NEW_EVENTS}
           SELECT project, number, title FROM tickets WHERE project = ${project(draw.row())}`),
  },
  {
    name: 'delete',
    title: 'delete with a cascade',
    run: (sql, draw) =>
      found(
        sql(
          `DELETE FROM tickets WHERE project = ${project(draw.row())} AND number = 1 RETURNING title`,
        ),
      ),
  },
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
