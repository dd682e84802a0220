/**
 * Tests how `quorate migrate` handles failures and races. The command runs in the test's process, so that a test can
 * act just before one of its queries. replication.test.ts runs these tests in order, on one migration.
 */
import { beforeAll, expect, it, vi } from 'vitest';
import { must } from '../../../base/assert.ts';
import { WireClient } from '../../../src/app/client/wire-client.ts';
import { Queries, Session } from '../../../src/app/migrate/server.ts';
import { quorate, runCommandLine } from '../../support/command-line.ts';
import type { Database, Servers } from './servers.ts';
import { HOST } from './servers.ts';

const NAME = 'failing';
const APP = 'failing_app';
const LIMIT = `SELECT datconnlimit FROM pg_database WHERE datname = '${NAME}'`;
const CREATE_NOTES = 'CREATE TABLE notes (id int PRIMARY KEY)';
const INSERT = 'INSERT INTO orders DEFAULT VALUES RETURNING id';
const BYPASS = 'BEGIN READ WRITE; SET LOCAL session_replication_role = replica';
const TRIGGERS = "SELECT tgrelid::regclass FROM pg_trigger WHERE tgname = 'quorate_fence'";
const FENCE = /^ALTER DATABASE .* SET /;
/** No other timer has this length. */
const TIMEOUT_S = 77;
const CUT_OVER = ['cutover', `--timeout=${TIMEOUT_S}`, '--checksums=never'] as const;
const UNDONE = 'The cut-over was undone. The application belongs on PostgreSQL';

const ROWS = Reflect.get(Queries.prototype, 'rows');
const COPY_OUT = Reflect.get(Session.prototype, 'copyOut');

/** Runs each action once, before the command's first query that matches its pattern. */
function beforeQueries(...steps: [pattern: RegExp, action: () => Promise<unknown>][]): void {
  const spy = vi.spyOn(Queries.prototype, 'rows');
  spy.mockImplementation(async function (this: Queries, sql) {
    if (steps[0]?.[0].test(sql) === true) await steps.shift()?.[1]();
    return ROWS.call(this, sql);
  });
}

/** Writes as an ordinary role, and begins the transaction as Go's lib/pq does. Returns the SQLSTATE, or `ok`. */
async function overrideReadOnly({ ports, name }: Database): Promise<string> {
  let client: WireClient | undefined;
  try {
    client = await WireClient.connect({
      host: HOST,
      port: must(ports[0]),
      user: APP,
      database: name,
    });
    await client.query(`BEGIN READ WRITE; ${INSERT}; ROLLBACK`);
    return 'ok';
  } catch (error) {
    return (error as { code: string }).code;
  } finally {
    client?.close();
  }
}

export function testMigrationFailures(shared: () => Servers): void {
  let old: Database;
  let target: Database;

  const argumentsOf = (step: string, flags: readonly string[]): string[] => [
    'migrate',
    step,
    old.url(),
    `--url=${target.url()}`,
    ...flags,
  ];
  const migrate = async (code: number, step: string, ...flags: string[]): Promise<string> => {
    const printed = await quorate(...argumentsOf(step, flags));
    const output = printed.stdout + printed.stderr;
    expect(printed.code, output).toBe(code);
    // The command may have terminated the sessions of the pools.
    for (const database of [old, target]) database.disconnect();
    return output;
  };
  /** Takes the lock from the running command, as the failure of its node would, and runs a second one. */
  const overtake = async (step: string, ...flags: string[]): Promise<void> => {
    await target.query(
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
       WHERE starts_with(query, 'SELECT pg_try_advisory_lock')`,
    );
    expect(await runCommandLine(...argumentsOf(step, flags))).toBe(0);
  };
  const expectReplication = async (): Promise<void> => {
    const id = await old.value(INSERT);
    await target.until(`SELECT EXISTS (SELECT FROM orders WHERE id = ${id})`);
  };

  beforeAll(async () => {
    old = await shared().createDatabase('15', NAME);
    target = await shared().createDatabase('quorate', NAME);
    await old.query(`CREATE TABLE orders (id serial PRIMARY KEY); ${CREATE_NOTES}`);
    await old.query(`CREATE ROLE ${APP} LOGIN; GRANT ALL ON orders, orders_id_seq TO ${APP};
      ALTER DATABASE ${NAME} CONNECTION LIMIT 50`);
    await migrate(0, 'start', `--pg-dump=${shared().postgres('15').program('pg_dump')}`);
  });

  it('verify fails if a table could not be compared', async () => {
    const fill = 'TRUNCATE notes; INSERT INTO notes VALUES (1)';
    await old.query(fill);
    const spy = vi.spyOn(Session.prototype, 'copyOut');
    spy.mockImplementation(async function (this: Session, sql, onData) {
      if (this.name === 'PostgreSQL' && sql.includes('notes')) await old.query(fill);
      return COPY_OUT.call(this, sql, onData);
    });
    expect(await migrate(1, 'verify')).toContain('during each of 3 comparisons');
  });

  it('a table that has left the subscription prevents the cut-over', async () => {
    await target.query(`DROP TABLE notes; ${CREATE_NOTES}`);
    expect(await migrate(1, ...CUT_OVER)).toContain('not replicated to Quorate: public.notes.');
    await migrate(0, 'refresh');
    expect(await target.query('TABLE notes')).toEqual([['1']]);
  });

  it('large objects in either database prevent the cut-over, unless they are skipped', async () => {
    const unlink = 'SELECT lo_unlink(oid) FROM pg_largeobject_metadata';
    await target.query('SELECT lo_create(0)');
    expect(await migrate(1, ...CUT_OVER)).toContain('Quorate has large objects');
    await target.query(unlink);
    beforeQueries([FENCE, () => old.query('SELECT lo_create(0)')]);
    const output = await migrate(1, ...CUT_OVER);
    expect(output).toContain('PostgreSQL has large objects');
    expect(output).toContain(UNDONE);
    beforeQueries([/pg_prepared_xacts/, () => Promise.reject(new Error('reached the pause'))]);
    expect(await migrate(1, ...CUT_OVER, '--skip-large-objects')).toContain('reached the pause');
    await old.query(unlink);
  });

  it('--timeout ends a statement that hangs in the old primary', async ({ onTestFinished }) => {
    const admin = shared().database('15', 'postgres');
    const blocker = await admin.connect();
    onTestFinished(() => blocker.close());
    await blocker.query('BEGIN; LOCK pg_db_role_setting IN SHARE MODE');
    const waiting = `SELECT FROM pg_stat_activity WHERE datname = '${NAME}' AND wait_event_type = 'Lock'`;
    const timers = vi.spyOn(globalThis, 'setTimeout');
    const running = migrate(1, ...CUT_OVER, '--on-abort=exit 7');
    await admin.until(`SELECT EXISTS (${waiting})`);
    const [expire] = must(timers.mock.calls.find(([, ms]) => ms === TIMEOUT_S * 1000));
    expire();
    const output = await running;
    expect(output).toContain('reached --timeout while making PostgreSQL read-only');
    expect(output).toContain('--on-abort failed (exit code 7)');
    expect(output).toContain(UNDONE);
    expect(await admin.query(waiting), 'the fence could still be set').toEqual([]);
  });

  it('a write to the old primary during the pause undoes the cut-over', async () => {
    let commit: () => Promise<unknown>;
    // The row is written before the pause takes its position, and is committed afterwards.
    const write = async (): Promise<void> => {
      const client = await old.connect();
      await client.query(`${BYPASS}; INSERT INTO notes VALUES (2)`);
      commit = () => client.query('COMMIT').finally(() => client.close());
    };
    beforeQueries([/pg_prepared_xacts/, write], [/peek_binary_changes/, () => commit()]);
    const output = await migrate(1, ...CUT_OVER);
    expect(output).toContain('a client has written to PostgreSQL');
    expect(output).toContain(UNDONE);
    await expectReplication();
    expect(await target.value('SELECT max(id) FROM notes')).toBe('2');
  });

  it('the pause locks clients out unless --allow-reads is given, and an undo restores the limit', async () => {
    const outcomes: string[] = [];
    const tryAndFail = async (): Promise<void> => {
      outcomes.push(await overrideReadOnly(old));
      throw new Error('a failure in the pause');
    };
    for (const flags of [[], ['--allow-reads']]) {
      beforeQueries([/pg_prepared_xacts/, tryAndFail]);
      expect(await migrate(1, ...CUT_OVER, ...flags)).toContain(UNDONE);
      expect(await old.value(LIMIT)).toBe('50');
    }
    expect(outcomes).toEqual(['53300', '25006']);
    expect(await overrideReadOnly(old)).toBe('ok');
  });

  it('a busy table gets its trigger in the pause, and keeps it without effect after an undo', async ({
    onTestFinished,
  }) => {
    const writer = await old.connect();
    onTestFinished(() => writer.close());
    const outcomes: unknown[] = [];
    const tryAndFail = async (): Promise<void> => {
      outcomes.push(await overrideReadOnly(old));
      throw new Error('a failure in the pause');
    };
    const read = async (): Promise<void> => {
      const reader = await old.connect();
      onTestFinished(() => reader.close());
      await reader.query('BEGIN; TABLE orders');
    };
    beforeQueries(
      [/CREATE TRIGGER/, () => writer.query('BEGIN; LOCK orders IN ROW EXCLUSIVE MODE')],
      [FENCE, async () => outcomes.push(await old.query(TRIGGERS))],
      [/ DISABLE$/, tryAndFail],
      [/DROP TRIGGER/, read],
    );
    const output = await migrate(1, ...CUT_OVER, '--allow-reads');
    expect(output).toContain('Run this there later: DROP SCHEMA quorate_fence CASCADE;');
    expect(outcomes).toEqual([[['notes']], '25006']);
    expect(await old.query(TRIGGERS)).toEqual([['orders']]);
    await expectReplication();
    await migrate(0, 'status');
  });

  it('a role that would lock itself out needs --allow-reads', async () => {
    await old.query(`CREATE ROLE failing_admin LOGIN REPLICATION
      IN ROLE postgres, pg_signal_backend, pg_read_all_stats`);
    const url = old.url({ user: 'failing_admin' });
    const { code, stderr } = await quorate('migrate', 'cutover', url, `--url=${target.url()}`);
    expect([code, stderr]).toEqual([1, expect.stringMatching(/has not begun[^]*--allow-reads/)]);
    expect(await old.value(LIMIT)).toBe('50');
  });

  it('a run cannot decide a cut-over that another one has undone', async () => {
    beforeQueries([FENCE, () => overtake('cutover', '--undo')]);
    const output = await migrate(1, ...CUT_OVER);
    expect(output).toContain('has changed the migration meanwhile');
    expect(output).toContain(UNDONE);
    await expectReplication();
  });

  it('a run cannot undo a cut-over that another one has decided', async () => {
    beforeQueries([FENCE, () => overtake(...CUT_OVER)]);
    expect(await migrate(1, ...CUT_OVER)).toContain('Another run has taken over the cut-over.');
    expect(await migrate(0, 'status')).toContain('The application belongs on Quorate');
    await expect(old.query(INSERT)).rejects.toMatchObject({ code: '25006' });
    expect([await overrideReadOnly(old), await overrideReadOnly(target)]).toEqual(['53300', 'ok']);
  });

  it('status reports the clients and the writes of the former primary', async () => {
    await old.query(`${BYPASS}; DELETE FROM notes; COMMIT`);
    // A session reports its statistics when it ends.
    old.disconnect();
    await old.until("SELECT n_tup_del > 0 FROM pg_stat_user_tables WHERE relname = 'notes'");
    const output = await migrate(1, 'status');
    expect(output).toContain('still connected to PostgreSQL: postgres at 127.0.0.1.');
    expect(output).toContain('written to public.notes in PostgreSQL after the cut-over');
  });

  it('another migration from the former primary leaves the fence behind', async () => {
    const other = await shared().createDatabase('quorate', `${NAME}_again`);
    const run = async (step: string, ...flags: string[]): Promise<void> => {
      const printed = await quorate('migrate', step, old.url(), `--url=${other.url()}`, ...flags);
      expect(printed.code, printed.stdout + printed.stderr).toBe(0);
    };
    await run('start', `--pg-dump=${shared().postgres('15').program('pg_dump')}`);
    expect(await other.query(TRIGGERS)).toEqual([]);
    expect(await other.value("SELECT to_regnamespace('quorate_fence')")).toBeNull();
    await run('abandon');
    expect(await old.query(TRIGGERS)).toHaveLength(2);
  });

  it('abandon --force fences Quorate, and reopens PostgreSQL with its sequences set', async () => {
    const session = await target.connect();
    const id = Number((await session.query(INSERT))[0]?.rows[0]?.[0]);
    expect(await migrate(1, 'abandon')).toContain('With --force');
    expect(await migrate(0, 'abandon', '--force')).toContain('in Quorate stays read-only');
    await expect(session.query(INSERT)).rejects.toThrow();
    await expect(target.query(INSERT)).rejects.toMatchObject({ code: '25006' });
    expect(Number(await old.value(INSERT))).toBeGreaterThan(id);
    expect([await overrideReadOnly(old), await overrideReadOnly(target)]).toEqual(['ok', '53300']);
    expect([await old.query(TRIGGERS), await target.query(TRIGGERS)]).toMatchObject([
      [],
      { length: 2 },
    ]);
    expect(await old.value(LIMIT)).toBe('50');
  });
}
