/**
 * Runs one repetition of `quorate bench embedded` or `quorate bench inserts` for one side. The process must not have
 * loaded anything else, so this file imports only types.
 */
import type pg from 'pg';
import type * as Testing from '../../src/testing/index.ts';

export interface Side {
  readonly name: 'Quorate' | 'PGlite';
  readonly url: string;
}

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

interface Client {
  query(text: string, values?: unknown[]): Promise<{ readonly rows: readonly unknown[] }>;
}

interface Database extends Client {
  readonly url?: string;
  /** Does the unmeasured preparation that the reset of a later fork needs. */
  prepare?(): Promise<unknown>;
  fork(): Promise<Database>;
  reset(): Promise<void>;
  close(): Promise<void>;
}

/** The part of the `@electric-sql/pglite` API that these benchmarks use. */
interface PGlite extends Client {
  clone(): Promise<PGlite>;
  dumpDataDir(compression: 'none'): Promise<unknown>;
  close(): Promise<void>;
}

type Library = typeof Testing & {
  readonly PGlite: { create(options?: { loadDataDir: unknown }): Promise<PGlite> };
};

/** Number of forks and resets per process. The median is reported. */
const ROUNDS = 3;

/** Returns the milliseconds of each step. It checks the rows after each fork and reset. `rows` counts all tables. */
export async function probeStart(
  side: Side,
  tables: number,
  rows: number,
): Promise<Record<string, number>> {
  const times: Record<string, number[]> = {};
  let began = performance.now();
  const note = (step: string) => (times[step] ??= []).push(performance.now() - began);
  const library = (await import(side.url)) as Library;
  note('import');
  const original = await start(side, library);
  await original.query('SELECT 1');
  note('import, start, first query');

  const each = Math.ceil(rows / tables);
  const values = `SELECT i, 'row ' || i, i % 7 FROM generate_series(1, ${each}) i`;
  for (let i = 0; i < tables; i++) {
    await original.query(`CREATE TABLE t${i} (id int PRIMARY KEY, name text, n int)`);
    await original.query(`INSERT INTO t${i} ${values}`);
  }
  await original.prepare?.();
  for (let i = 0; i < ROUNDS; i++) {
    began = performance.now();
    const fork = await original.fork();
    note('fork');
    await checkCount(fork, '*', 't0', each);
    note('fork, first query');
    await fork.query('DELETE FROM t0');
    await checkCount(fork, '*', 't0', 0);
    began = performance.now();
    await fork.reset();
    note('reset');
    await checkCount(fork, '*', 't0', each);
    note('reset, first query');
    await fork.close();
  }
  await original.close();
  const medianOf = (all: number[]): number => all.sort((a, b) => a - b)[all.length >> 1] ?? NaN;
  return Object.fromEntries(Object.entries(times).map(([step, all]) => [step, medianOf(all)]));
}

/** Returns the milliseconds of CPU time of a new database's first inserts, in all threads including V8's compiler. */
export async function probeInserts(
  side: Side,
  { name, schema, insert, hasLiterals, isOnFork, usesDriver, nodes }: InsertCase,
  count: number,
  driverUrl: string,
): Promise<Record<string, number>> {
  const original = await start(side, (await import(side.url)) as Library, nodes);
  await original.query('CREATE TABLE parent (id int PRIMARY KEY)');
  await original.query('INSERT INTO parent SELECT generate_series(0, 9)');
  for (const statement of schema) await original.query(statement);
  const database = isOnFork === true ? await original.fork() : original;
  let client: Client = database;
  if (usesDriver === true && database.url !== undefined) {
    const { Pool } = ((await import(driverUrl)) as { default: typeof pg }).default;
    client = new Pool({ connectionString: database.url });
  }
  await client.query('SELECT 1');
  const began = process.cpuUsage();
  for (let i = 0; i < count; i++) {
    const [text, parent] = [`row ${i}`, i % 10];
    await (hasLiterals === true
      ? client.query(insert.replace('$1', `'${text}'`).replace('$2', String(parent)))
      : client.query(insert, [text, parent]));
  }
  const { user, system } = process.cpuUsage(began);
  await checkCount(client, 'DISTINCT name', 't', count);
  return { [name]: (user + system) / 1000 };
}

async function checkCount(client: Client, what: string, table: string, expected: number) {
  const { rows } = await client.query(`SELECT count(${what})::int AS n FROM ${table}`);
  const [{ n }] = rows as [{ n: number }];
  if (n !== expected) throw new Error(`the table ${table} has ${n} rows instead of ${expected}`);
}

async function start({ name }: Side, library: Library, nodes = 3): Promise<Database> {
  if (name === 'Quorate') return library.createCluster({ nodes });
  let dump: unknown;
  const wrap = (pglite: PGlite): Database => ({
    query: (text, values) => pglite.query(text, values),
    prepare: async () => (dump = await pglite.dumpDataDir('none')),
    fork: () => pglite.clone().then(wrap),
    // PGlite has no reset. The closest equivalent closes the database, and starts another from a saved dump.
    reset: async () => {
      await pglite.close();
      pglite = await library.PGlite.create({ loadDataDir: dump });
    },
    close: () => pglite.close(),
  });
  return wrap(await library.PGlite.create());
}
