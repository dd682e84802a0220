/**
 * The ORMs Sequelize and Drizzle. A unit of work is one request of a web application: it adds a note to a random author
 * in a transaction, and then loads that author with the newest notes.
 */
import { randomInt } from 'node:crypto';
import { assert } from '../../base/assert.ts';
import { loadPackage } from '../packages.ts';
import type { Library, Pg } from './library.ts';

const AUTHORS = 10_000;
const NOTES_SHOWN = 5;

async function createTables(url: string, prefix: string): Promise<void> {
  const client = new (loadPackage('pg') as Pg).Client(url);
  await client.connect();
  const [authors, notes] = [`${prefix}_authors`, `${prefix}_notes`];
  await client
    .query(
      `CREATE TABLE ${authors} (id serial PRIMARY KEY, name text NOT NULL, count int NOT NULL DEFAULT 3);
       CREATE TABLE ${notes} (id serial PRIMARY KEY, author int NOT NULL REFERENCES ${authors}, body text NOT NULL);
       CREATE INDEX ON ${notes} (author, id);
       INSERT INTO ${authors} (name) SELECT 'author ' || n FROM generate_series(1, ${AUTHORS}) n;
       INSERT INTO ${notes} (author, body) SELECT n % ${AUTHORS} + 1, md5(n::text) FROM generate_series(1, 3 * ${AUTHORS}) n;
       ANALYZE ${authors}, ${notes}`,
    )
    .finally(() => client.end());
}

function checkPage(page: { readonly notes: readonly unknown[] } | undefined): void {
  assert(page !== undefined && page.notes.length > 3, 'an ORM has not found its new note');
}

interface SequelizeRow {
  readonly notes: readonly unknown[];
  increment(column: string, options: object): Promise<unknown>;
}

interface SequelizeModel {
  hasMany(other: SequelizeModel, options: object): void;
  findByPk(id: number, options: object): Promise<SequelizeRow>;
  create(values: object, options: object): Promise<unknown>;
}

interface Sequelize {
  readonly DataTypes: Readonly<Record<'INTEGER' | 'TEXT', unknown>>;
  readonly Sequelize: new (
    url: string,
    options: object,
  ) => {
    define(table: string, columns: object, options: object): SequelizeModel;
    transaction(work: (transaction: unknown) => Promise<void>): Promise<void>;
    close(): Promise<void>;
  };
}

export const SEQUELIZE: Library = {
  name: 'sequelize',
  title: 'Sequelize: a transaction and a page',
  packages: ['sequelize', 'pg'],
  setUp: (url) => createTables(url, 'sequelize'),
  open(url) {
    const { Sequelize, DataTypes } = loadPackage('sequelize') as Sequelize;
    const { INTEGER, TEXT } = DataTypes;
    const db = new Sequelize(url, { logging: false });
    const plain = { timestamps: false };
    const authors = db.define('sequelize_authors', { name: TEXT, count: INTEGER }, plain);
    const notes = db.define('sequelize_notes', { author: INTEGER, body: TEXT }, plain);
    authors.hasMany(notes, { foreignKey: 'author', as: 'notes' });
    const include = [{ model: notes, as: 'notes', limit: NOTES_SHOWN, order: [['id', 'DESC']] }];
    const step = async (): Promise<void> => {
      const author = randomInt(1, AUTHORS + 1);
      await db.transaction(async (transaction) => {
        const row = await authors.findByPk(author, { transaction });
        await notes.create({ author, body: 'new' }, { transaction });
        await row.increment('count', { transaction });
      });
      checkPage(await authors.findByPk(author, { include }));
    };
    return Promise.resolve({ step, close: () => db.close() });
  },
};

type Table = Readonly<Record<string, unknown>>;
type Relate = (table: Table, options?: object) => unknown;

interface Drizzle {
  readonly eq: (column: unknown, value: number) => unknown;
  readonly desc: (column: unknown) => unknown;
  readonly sql: (texts: TemplateStringsArray, ...values: unknown[]) => unknown;
  readonly relations: (
    table: Table,
    of: (kinds: Record<'one' | 'many', Relate>) => object,
  ) => object;
}

interface DrizzleColumns {
  readonly pgTable: (name: string, columns: object) => Table;
  readonly serial: () => { primaryKey(): unknown };
  readonly integer: () => unknown;
  readonly text: () => unknown;
}

interface DrizzleDatabase {
  readonly $client: { end(): Promise<void> };
  readonly query: {
    readonly authors: {
      findFirst(options: object): Promise<{ readonly notes: readonly unknown[] } | undefined>;
    };
  };
  transaction(work: (tx: DrizzleDatabase) => Promise<void>): Promise<void>;
  insert(table: Table): { values(row: object): { returning(): Promise<unknown> } };
  update(table: Table): { set(row: object): { where(condition: unknown): Promise<unknown> } };
}

export const DRIZZLE: Library = {
  name: 'drizzle',
  title: 'Drizzle: a transaction and a page',
  packages: ['drizzle-orm', 'pg'],
  setUp: (url) => createTables(url, 'drizzle'),
  open(url) {
    const { eq, desc, sql, relations } = loadPackage('drizzle-orm') as Drizzle;
    const { pgTable, serial, integer, text } = loadPackage('drizzle-orm/pg-core') as DrizzleColumns;
    const { drizzle } = loadPackage('drizzle-orm/node-postgres') as {
      drizzle: (url: string, options: object) => DrizzleDatabase;
    };
    const id = (): unknown => serial().primaryKey();
    const authors = pgTable('drizzle_authors', { id: id(), name: text(), count: integer() });
    const notes = pgTable('drizzle_notes', { id: id(), author: integer(), body: text() });
    const schema = {
      authors,
      notes,
      ofAuthors: relations(authors, ({ many }) => ({ notes: many(notes) })),
      ofNotes: relations(notes, ({ one }) => ({
        owner: one(authors, { fields: [notes.author], references: [authors.id] }),
      })),
    };
    const db = drizzle(url, { schema });
    const newest = { notes: { limit: NOTES_SHOWN, orderBy: desc(notes.id) } };
    const step = async (): Promise<void> => {
      const author = randomInt(1, AUTHORS + 1);
      const where = eq(authors.id, author);
      await db.transaction(async (tx) => {
        await tx.query.authors.findFirst({ where });
        await tx.insert(notes).values({ author, body: 'new' }).returning();
        await tx
          .update(authors)
          .set({ count: sql`${authors.count} + 1` })
          .where(where);
      });
      checkPage(await db.query.authors.findFirst({ where, with: newest }));
    };
    return Promise.resolve({ step, close: () => db.$client.end() });
  },
};
