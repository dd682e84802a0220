/**
 * Runs one case of `quorate bench inserts` for one side, directly after the start of the database. The process must not
 * have loaded anything else, so this file imports only types.
 */
import type pg from 'pg';
import type * as Testing from '../../src/testing/index.ts';

export interface InsertCase {
  readonly name: string;
  /** The statements that create table `t`. Table `parent` exists, with the keys 0 to 9. */
  readonly schema: readonly string[];
  /** `$1` is a distinct text, and `$2` a key of `parent`. */
  readonly insert: string;
  /** Whether the values are written into the statement instead of being passed as parameters. */
  readonly hasLiterals?: boolean;
  readonly isOnFork?: boolean;
  /** Whether Quorate is reached through pg and a TCP connection. PGlite has no port, and is always called directly. */
  readonly usesDriver?: boolean;
  readonly nodes?: number;
}

export interface InsertTask {
  readonly side: 'quorate' | 'pglite';
  readonly url: string;
  readonly driverUrl: string | undefined;
  readonly insertCase: InsertCase;
  readonly count: number;
}

interface Database {
  query(text: string, values?: unknown[]): Promise<{ readonly rows: readonly unknown[] }>;
}

interface PGlite extends Database {
  clone(): Promise<PGlite>;
}

/** Returns the CPU time of the inserts in milliseconds. It includes all threads, such as V8's compiler. */
export async function probeInserts(task: InsertTask): Promise<number> {
  const { insertCase, count } = task;
  const { insert, hasLiterals = false } = insertCase;
  const database = await (task.side === 'quorate' ? startQuorate(task) : startPGlite(task));
  await database.query('SELECT 1');
  const began = process.cpuUsage();
  for (let i = 0; i < count; i++) {
    const [name, parent] = [`row ${i}`, i % 10];
    await (hasLiterals
      ? database.query(insert.replace('$1', `'${name}'`).replace('$2', String(parent)))
      : database.query(insert, [name, parent]));
  }
  const { user, system } = process.cpuUsage(began);
  const { rows } = await database.query('SELECT count(DISTINCT name)::int AS n FROM t');
  const [{ n }] = rows as [{ n: number }];
  if (n !== count) throw new Error(`the table has ${n} rows instead of ${count}`);
  return (user + system) / 1000;
}

async function createTables(database: Database, { schema }: InsertCase): Promise<void> {
  await database.query('CREATE TABLE parent (id int PRIMARY KEY)');
  await database.query('INSERT INTO parent SELECT generate_series(0, 9)');
  for (const statement of schema) await database.query(statement);
}

async function startQuorate({ url, driverUrl, insertCase }: InsertTask): Promise<Database> {
  const { createCluster } = (await import(url)) as typeof Testing;
  const original = await createCluster({ nodes: insertCase.nodes ?? 3 });
  await createTables(original, insertCase);
  const cluster = insertCase.isOnFork === true ? await original.fork() : original;
  if (insertCase.usesDriver !== true || driverUrl === undefined) return cluster;
  const { Pool } = ((await import(driverUrl)) as { default: typeof pg }).default;
  return new Pool({ connectionString: cluster.url });
}

async function startPGlite({ url, insertCase }: InsertTask): Promise<Database> {
  const module = (await import(url)) as { PGlite: { create(): Promise<PGlite> } };
  const original = await module.PGlite.create();
  await createTables(original, insertCase);
  return insertCase.isOnFork === true ? original.clone() : original;
}
