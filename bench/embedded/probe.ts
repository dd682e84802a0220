/**
 * Runs one repetition of `npm run bench -- embedded` or `npm run bench -- inserts` for one side. The process must not
 * have loaded anything else, so this file imports only types and the texts of the migrations.
 */
import type pg from 'pg';
import type * as Testing from '../../src/testing/index.ts';
import { MIGRATIONS, type MigrationStyle } from './migrations.ts';

export interface Side {
  /** The heading of the side's column. */
  readonly name: string;
  readonly url: string;
  /** The size of Quorate's cluster. Undefined for PGlite. */
  readonly nodes: number | undefined;
}

export interface Suite {
  readonly migration: MigrationStyle;
  readonly tables: number;
  /** The rows of all migrated tables together. */
  readonly rows: number;
}

/** Elapsed time, and the CPU time of all threads including V8's compiler. */
export interface Times {
  readonly wallMs: number;
  readonly cpuMs: number;
}

export interface SuiteResult {
  readonly steps: Readonly<Record<string, Times>>;
  /** The peak resident memory of the process, after the migration and one fork. */
  readonly peakBytes: number;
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
  /** Runs a text of several statements. Absent if `query` accepts one. */
  exec?(text: string): Promise<unknown>;
  /** Does the unmeasured preparation that the reset of a fork needs. */
  prepare?(): Promise<unknown>;
  fork(): Promise<Database>;
  reset(): Promise<void>;
  close(): Promise<void>;
}

/** The part of the `@electric-sql/pglite` API that these benchmarks use. */
interface PGlite extends Client {
  exec(text: string): Promise<unknown>;
  clone(): Promise<PGlite>;
  dumpDataDir(compression: 'none'): Promise<unknown>;
  close(): Promise<void>;
}

type Library = typeof Testing & {
  readonly PGlite: { create(options?: { loadDataDir: unknown }): Promise<PGlite> };
};

/** Number of times that one process repeats a fork, a reset, a TRUNCATE and a scan. */
const ROUNDS = 3;
const SINGLE_STATEMENTS = 500;
/** The bulk steps use a table with this many times the rows of the migrated tables. */
const BULK_FACTOR = 10;

class Stopwatch {
  readonly #samples = new Map<string, Times[]>();

  /** Measures `work`, which consists of `count` operations. */
  async time<T>(step: string, work: () => Promise<T>, count = 1): Promise<T> {
    const [cpu, beganMs] = [process.cpuUsage(), performance.now()];
    const result = await work();
    const { user, system } = process.cpuUsage(cpu);
    const wallMs = (performance.now() - beganMs) / count;
    const times = { wallMs, cpuMs: (user + system) / 1000 / count };
    this.#samples.getOrInsert(step, []).push(times);
    return result;
  }

  /** Returns each step's sample with the median elapsed time. */
  medians(): Record<string, Times> {
    const medians: Record<string, Times> = {};
    for (const [step, all] of this.#samples) {
      const median = all.toSorted((a, b) => a.wallMs - b.wallMs)[all.length >> 1];
      if (median !== undefined) medians[step] = median;
    }
    return medians;
  }
}

/** Does what a test suite does, in that order, and checks the rows after each step. */
export async function probeSuite(
  side: Side,
  { migration, tables, rows }: Suite,
): Promise<SuiteResult> {
  const watch = new Stopwatch();
  const texts = MIGRATIONS[migration](tables);
  const database = await watch.time('import, start and first query', async () => {
    const started = await start(side);
    await started.query('SELECT 1');
    return started;
  });
  await watch.time(`migration of ${tables} tables`, async () => {
    for (const text of texts)
      await ((migration === 'prisma' ? database.exec?.(text) : undefined) ?? database.query(text));
  });

  const names = Array.from({ length: tables }, (_, i) => `t${i}`);
  const each = Math.ceil(rows / tables);
  for (const name of names) await fill(database, name, each);
  const peakBytes = await timeForks(watch, database, each);
  await timeSingleStatements(watch, database);
  for (let i = 0; i < ROUNDS; i++) {
    await watch.time('TRUNCATE of all tables', () => database.query(`TRUNCATE ${names.join()}`));
    await checkCount(database, '*', 't0', 0);
    await fill(database, 't0', 1);
  }
  await timeBulkStatements(watch, database, rows * BULK_FACTOR);
  await database.close();
  return { steps: watch.medians(), peakBytes };
}

function fill(client: Client, table: string, count: number): Promise<unknown> {
  return client.query(
    `INSERT INTO ${table} (name) SELECT 'row ' || i FROM generate_series(1, ${count}) i`,
  );
}

/** Returns the peak memory with the first fork. Later forks would add the garbage of earlier ones. */
async function timeForks(watch: Stopwatch, original: Database, count: number): Promise<number> {
  let peakBytes = 0;
  for (let i = 0; i < ROUNDS; i++) {
    const fork = await watch.time('fork and one query', async () => {
      const made = await original.fork();
      await checkCount(made, '*', 't0', count);
      return made;
    });
    if (i === 0) {
      peakBytes = process.resourceUsage().maxRSS * 1024;
      await original.prepare?.();
    }
    await fork.query(`INSERT INTO t0 (name) VALUES ('extra')`);
    await watch.time('reset and one query', async () => {
      await fork.reset();
      await checkCount(fork, '*', 't0', count);
    });
    await fork.close();
  }
  return peakBytes;
}

async function timeSingleStatements(watch: Stopwatch, client: Client): Promise<void> {
  const names = Array.from({ length: SINGLE_STATEMENTS }, (_, i) => `single ${i}`);
  const ids: unknown[] = [];
  const oneRow = async (text: string, value: unknown): Promise<{ id: unknown }> => {
    const { rows } = await client.query(text, [value]);
    if (rows.length !== 1) throw new Error(`${text} returned ${rows.length} rows instead of 1`);
    return rows[0] as { id: unknown };
  };
  const insertAll = async (): Promise<void> => {
    for (const name of names)
      ids.push((await oneRow('INSERT INTO t0 (name) VALUES ($1) RETURNING *', name)).id);
  };
  const selectAll = async (): Promise<void> => {
    for (const id of ids) await oneRow('SELECT * FROM t0 WHERE id = $1', id);
  };
  await watch.time('one insert', insertAll, SINGLE_STATEMENTS);
  await watch.time('one select by key', selectAll, SINGLE_STATEMENTS);
}

async function timeBulkStatements(watch: Stopwatch, client: Client, count: number): Promise<void> {
  const rows = `${count.toLocaleString('en-US')} rows`;
  await client.query('CREATE TABLE events (id int PRIMARY KEY, kind int, note text)');
  await watch.time(`insert of ${rows}`, () =>
    client.query(
      `INSERT INTO events SELECT i, i % 10, 'event ' || i FROM generate_series(1, ${count}) i`,
    ),
  );
  const groups = '(SELECT kind, count(*), max(note) FROM events GROUP BY kind) AS groups';
  for (let i = 0; i < ROUNDS; i++)
    await watch.time(`GROUP BY over ${rows}`, () => checkCount(client, 'max', groups, 10));
  await watch.time(`update of ${rows}`, () => client.query('UPDATE events SET kind = kind + 10'));
  await checkCount(client, '*', 'events WHERE kind >= 10', count);
}

/** Returns the milliseconds of CPU time of a new database's first inserts, in all threads including V8's compiler. */
export async function probeInserts(
  side: Side,
  { schema, insert, hasLiterals, isOnFork, usesDriver, nodes }: InsertCase,
  count: number,
  driverUrl: string,
): Promise<number> {
  const original = await start(side, nodes);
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
  return (user + system) / 1000;
}

async function checkCount(client: Client, what: string, table: string, expected: number) {
  const { rows } = await client.query(`SELECT count(${what})::int AS n FROM ${table}`);
  const [{ n }] = rows as [{ n: number }];
  if (n !== expected) throw new Error(`the table ${table} has ${n} rows instead of ${expected}`);
}

async function start(side: Side, nodes?: number): Promise<Database> {
  const library = (await import(side.url)) as Library;
  if (side.nodes !== undefined) return library.createCluster({ nodes: nodes ?? side.nodes });
  let dump: unknown;
  const wrap = (pglite: PGlite): Database => ({
    query: (text, values) => pglite.query(text, values),
    exec: (text) => pglite.exec(text),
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
