/** Moves a database to Quorate and back with `quorate migrate`, under load. replication.test.ts runs this test. */
import { setTimeout as pause } from 'node:timers/promises';
import { expect, it, vi } from 'vitest';
import { quorate } from '../../support/command-line.ts';
import { Command } from '../../support/command.ts';
import type { PostgresVersion } from '../../support/real-postgres.ts';
import type { Database, Servers } from './servers.ts';
import { SECURED } from './servers.ts';
import { CREATE_SAMPLES, insertSamples } from './type-samples.ts';

const NAME = 'moving';
/** The pause between writes. It is short from the first cut-over on, so that writes race with the fence. */
const WRITE_INTERVAL_MS = { copying: 200, moving: 20 };

const SCHEMA = `
  CREATE ROLE moving_app LOGIN PASSWORD 'apple-pie-3';
  ALTER DATABASE ${NAME} SET datestyle = 'SQL, DMY';
  ALTER DATABASE ${NAME} SET timezone = 'Asia/Tokyo';
  ALTER DATABASE ${NAME} SET extra_float_digits = -3;
  CREATE TABLE orders (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, at timestamptz DEFAULT now());
  ALTER TABLE orders OWNER TO moving_app;
  CREATE TABLE "Tags" (tag text) PARTITION BY LIST (tag);
  CREATE TABLE other_tags PARTITION OF "Tags" DEFAULT;
  INSERT INTO "Tags" VALUES ('a'), ('a'), ('b');
  CREATE MATERIALIZED VIEW tag_count AS SELECT count(*) FROM "Tags";
  CREATE DOMAIN amount AS int;
  CREATE TABLE legacy (id int PRIMARY KEY, n int, p amount, note text);
  CREATE TABLE noted (note text);
  ALTER TABLE legacy INHERIT noted;
  INSERT INTO legacy VALUES (1, -1, 1), (2, 1, -1);
  ALTER TABLE legacy ADD CONSTRAINT above$0 CHECK (n > 0) NOT VALID;
  COMMENT ON CONSTRAINT above$0 ON legacy IS 'since May';
  ALTER DOMAIN amount ADD CHECK (VALUE > 0) NOT VALID;
  CREATE FUNCTION twice(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN 2 * n; END';
  CREATE UNIQUE INDEX ON legacy (twice(id));
  CREATE FUNCTION scratch() RETURNS void LANGUAGE plpgsql AS 'BEGIN CREATE TEMP TABLE work (n int); END';
  CREATE FUNCTION refuse() RETURNS event_trigger LANGUAGE plpgsql AS $$ BEGIN RAISE 'no %', tg_tag; END $$;
  CREATE EVENT TRIGGER no_schemas ON ddl_command_start WHEN TAG IN ('CREATE SCHEMA') EXECUTE FUNCTION refuse();
  CREATE RULE keep AS ON DELETE TO orders DO INSTEAD NOTHING`;

const BYPASS = 'BEGIN READ WRITE; SET LOCAL session_replication_role = replica';

/** Writes as a superuser who overrides the read-only default. */
async function expectFenced(database: Database): Promise<void> {
  for (const write of [
    'INSERT INTO orders DEFAULT VALUES',
    `INSERT INTO "Tags" VALUES ('late')`,
    'DELETE FROM other_tags',
    "UPDATE legacy SET note = 'late' WHERE id = 2",
    "UPDATE noted SET note = 'late'",
    'TRUNCATE legacy',
  ]) {
    const client = await database.connect();
    await client.query('SET default_transaction_read_only = off');
    const writing = client.query(write).finally(() => client.close());
    await expect(writing, write).rejects.toMatchObject({ code: '25006' });
  }
}

/** Inserts into whichever database accepts writes, as an application behind a failover proxy would. */
class Writer {
  readonly acknowledged: string[] = [];
  /** The SQLSTATEs of the inserts that have failed. */
  readonly errors = new Set<unknown>();
  #isStopped = false;
  readonly #running: Promise<void>;
  /** Stands for the application's configuration. */
  database: Database;
  intervalMs: number = WRITE_INTERVAL_MS.copying;

  constructor(database: Database) {
    this.database = database;
    this.#running = this.#run();
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const id = await this.database
        .value('INSERT INTO orders DEFAULT VALUES RETURNING id')
        .catch((error: unknown) => void this.errors.add((error as { code?: string }).code));
      if (typeof id === 'string') this.acknowledged.push(id);
      await pause(this.intervalMs);
    }
  }

  async moveTo(database: Database): Promise<void> {
    this.database = database;
    const goal = this.acknowledged.length + 3;
    await database.servers.until('writes', () => this.acknowledged.length >= goal);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#running;
  }
}

export function testMigration(shared: () => Servers, versions: readonly PostgresVersion[]): void {
  it('quorate migrate moves a database there and back', async ({ onTestFinished }) => {
    const version = versions.at(-1) ?? '15';
    const old = await shared().createDatabase(version, NAME);
    const target = await shared().createDatabase('quorate', NAME);
    await old.query(`${CREATE_SAMPLES}; ${insertSamples(0)}; ${SCHEMA}`);
    const writer = new Writer(old);
    onTestFinished(() => writer.stop());

    const login = { user: SECURED.user };
    vi.stubEnv('PGPASSWORD', SECURED.password);
    onTestFinished(() => void vi.unstubAllEnvs());
    const migrate = async (code: number, step: string, ...flags: string[]): Promise<string> => {
      const printed = await quorate(
        'migrate',
        step,
        old.url(login),
        '--url',
        target.url(login),
        ...flags,
      );
      const output = printed.stdout + printed.stderr;
      expect(printed.code, output).toBe(code);
      expect(output).not.toContain(SECURED.password);
      return output;
    };
    const pgDump = ['--pg-dump', shared().postgres(version).program('pg_dump')];
    const patiently = ['--timeout', '60'];
    const count = (database: Database, from: string): Promise<unknown> =>
      database.value(`SELECT count(*) FROM ${from}`);

    const report = await migrate(1, 'start', ...pgDump, '--skip-rows=noted');
    expect(report).toContain('ALTER TABLE public.other_tags REPLICA IDENTITY FULL;');
    expect(report).toContain("--skip 'rule public.orders keep'");
    expect(report).toContain('found 2 problems');
    expect(await count(old, 'pg_publication')).toBe('0');
    expect(await count(target, "pg_roles WHERE rolname = 'moving_app'")).toBe('0');

    await old.query('ALTER TABLE other_tags REPLICA IDENTITY FULL');
    const started = await migrate(
      0,
      'start',
      ...pgDump,
      '--skip-rows=noted',
      '--skip',
      'rule public.orders keep',
    );
    expect(started).toContain('The checksums are equal: 4 tables');
    expect(await target.value('TABLE tag_count')).toBe('3');
    const verifier = "SELECT rolpassword FROM pg_authid WHERE rolname = 'moving_app'";
    expect(await target.value(verifier)).toBe(await old.value(verifier));

    writer.intervalMs = WRITE_INTERVAL_MS.moving;
    // A mismatch in the pause undoes the cut-over.
    await target.query(`INSERT INTO "Tags" VALUES ('b')`);
    const undone = await migrate(
      1,
      'cutover',
      '--replicate-back',
      '--checksums=during',
      ...patiently,
    );
    expect(undone).toContain('the row (tag)=(b) is missing in PostgreSQL');
    expect(undone).toContain('The cut-over was undone.');
    expect(await count(old, "pg_trigger WHERE tgname = 'quorate_fence'")).toBe('0');
    await writer.moveTo(old);
    // This sends the value that violates the domain's constraint once more.
    await old.query("UPDATE legacy SET note = 'old' WHERE id = 2");
    await target.query(`DELETE FROM "Tags" WHERE tag = 'b'; INSERT INTO "Tags" VALUES ('b')`);

    // The hook kills the command as soon as the cut-over is decided. The second run completes it.
    const killed = new Command([
      'migrate',
      'cutover',
      old.url(),
      '--url',
      target.url(),
      '--replicate-back',
      ...patiently,
      '--on-switch=kill -9 $PPID',
    ]);
    expect(await killed.exit, killed.output).toBeNull();
    await writer.moveTo(target);
    const checks = `SELECT conname, convalidated, obj_description(oid, 'pg_constraint') FROM pg_constraint
      WHERE conname IN ('above$0', 'amount_check') ORDER BY 1`;
    expect(await target.query(checks)).toEqual(await old.query(checks));
    await expect(old.query('INSERT INTO orders DEFAULT VALUES')).rejects.toThrow();
    await expectFenced(old);
    await old.query(`${BYPASS}; INSERT INTO "Tags" VALUES ('late'); COMMIT`);
    const completed = await migrate(1, 'cutover');
    expect(completed).toContain('The interrupted cut-over is complete.');
    expect(completed).toContain('written to PostgreSQL after the pause');
    await old.query(`${BYPASS}; DELETE FROM "Tags" WHERE tag = 'late'; COMMIT`);

    expect(await migrate(0, 'back', ...patiently)).toContain('The checksums are equal: 4 tables');
    await writer.moveTo(old);
    await expectFenced(target);
    await writer.stop();
    const stored = (await old.query('SELECT id FROM orders')).flat();
    expect(stored).toEqual(expect.arrayContaining(writer.acknowledged));
    expect(writer.errors, 'a sequence is behind').not.toContain('23505');

    const finished = await migrate(0, 'finish');
    expect(finished).toContain('The database in Quorate stays read-only.');
    await expectFenced(target);
    const operator = await target.connect();
    onTestFinished(() => operator.close());
    for (const [statement] of finished.matchAll(/^ {2}.*;$/gm)) await operator.query(statement);
    await operator.query('DELETE FROM orders');
    for (const database of [old, target]) {
      database.disconnect();
      expect(await count(database, `pg_replication_slots WHERE database = '${NAME}'`)).toBe('0');
      expect(await count(database, "pg_subscription WHERE subname ~ '^quorate_migration'")).toBe(
        '0',
      );
      expect(await count(database, 'pg_publication')).toBe('0');
      expect(await count(database, "pg_namespace WHERE nspname = 'quorate_fence'")).toBe('0');
    }
  });
}
