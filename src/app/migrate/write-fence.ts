/**
 * Keeps a database from being written by accident. New sessions become read-only by default, and older ones are
 * terminated. The connection limit becomes 0, so that only superusers, such as the command's own role, can connect.
 *
 * Some drivers override the default in every transaction, so each migrated table also gets a statement trigger. It
 * refuses writes only while the database is read-only by default. The triggers can therefore be created before the
 * write pause, and dropped after the database has been reopened. Replication does not fire them.
 */
import { quoteAlways, quoteIdentifier } from '../../../sql/parser/print/print.ts';
import type { Finding } from './check/findings.ts';
import { problem } from './check/findings.ts';
import type { Migration } from './migration.ts';
import { waitUntil } from './migration.ts';
import type { Relation } from './relations.ts';
import { FENCE_NAME, listRelations } from './relations.ts';
import type { Server } from './server.ts';
import { APPLICATION_NAME, MigrationError } from './server.ts';

export const READ_ONLY_SETTING = 'default_transaction_read_only';
/**
 * A setting of the locked database that has its former connection limit. It is not in the migration's record, because
 * an undo must work while Quorate is down.
 */
export const FORMER_LIMIT_SETTING = 'quorate_migration.connection_limit';

/** How long a transaction may continue before its session is terminated. */
const GRACE_MS = 1000;
/** The application's statements queue behind a statement that waits for a table's lock. */
const LOCK_WAIT_MS = 100;

const THIS_DATABASE = '(SELECT oid FROM pg_database WHERE datname = current_database())';
const OTHER_SESSIONS = `FROM pg_stat_activity WHERE datid = ${THIS_DATABASE} AND backend_type = 'client backend'
  AND application_name <> '${APPLICATION_NAME}'`;

const IS_READ_ONLY = `EXISTS (SELECT FROM pg_db_role_setting WHERE setrole = 0 AND setdatabase = ${THIS_DATABASE}
  AND '${READ_ONLY_SETTING}=on' = ANY (setconfig))`;

const TRIGGER_FUNCTION = `${FENCE_NAME}.refuse_write()`;
const HAS_TRIGGER = `c.oid IN (SELECT tgrelid FROM pg_trigger WHERE tgname = '${FENCE_NAME}')`;
const DROP_TRIGGERS = `DROP SCHEMA ${FENCE_NAME} CASCADE`;
/**
 * The function reads the catalog, because a session can change its own settings. It runs as its owner, because the
 * writer may lack that privilege. The command's own DDL can fire an event trigger that writes to a table.
 */
const CREATE_FUNCTION = `CREATE SCHEMA IF NOT EXISTS ${FENCE_NAME};
  CREATE OR REPLACE FUNCTION ${TRIGGER_FUNCTION} RETURNS trigger
  LANGUAGE plpgsql SECURITY DEFINER SET search_path = pg_catalog, pg_temp AS $$
  BEGIN
    IF ${IS_READ_ONLY} AND current_setting('application_name') <> '${APPLICATION_NAME}' THEN
      RAISE read_only_sql_transaction USING
        MESSAGE = format('cannot write to table "%s", because "quorate migrate" has made the database read-only', TG_TABLE_NAME),
        HINT = 'Connect to the database that "quorate migrate status" names.';
    END IF;
    RETURN NULL;
  END $$;
  ALTER FUNCTION ${TRIGGER_FUNCTION} OWNER TO CURRENT_USER`;

/** Finds what would prevent the fence, or write in spite of it. */
export async function checkWriteFence(server: Server): Promise<Finding[]> {
  const findings: Finding[] = [];
  const mayFence = await server.value(
    `SELECT pg_has_role(datdba, 'USAGE') AND pg_has_role('pg_signal_backend', 'USAGE')
       AND pg_has_role('pg_read_all_stats', 'USAGE') FROM pg_database WHERE datname = current_database()`,
  );
  if (mayFence !== 't') {
    findings.push(
      problem(
        `the role in ${server.name}`,
        'It cannot make the database read-only and terminate its sessions, as the cut-over must.',
        "Use a superuser, or a member of the database's owner, pg_signal_backend and pg_read_all_stats.",
      ),
    );
  }
  const subscriptions = await server.values(
    `SELECT subname FROM pg_subscription WHERE subdbid = ${THIS_DATABASE} AND subenabled`,
  );
  for (const name of subscriptions) {
    const text = `It would still write to ${server.name} after the cut-over.`;
    const advice = 'Disable it before the cut-over.';
    findings.push(problem(`subscription ${quoteIdentifier(name)}`, text, advice));
  }
  return findings;
}

/** Finds what would prevent a connection limit of 0. */
export async function checkLockOut(server: Server): Promise<Finding[]> {
  if (await isExemptFromLimit(server)) return [];
  return [
    problem(
      `the role in ${server.name}`,
      'It is not a superuser, so the cut-over cannot lock the clients out without locking itself out.',
      'Use a superuser, or cut over with --allow-reads.',
    ),
  ];
}

/** In Quorate, a session user without a role stands for the bootstrap superuser. */
export async function isExemptFromLimit(server: Server): Promise<boolean> {
  return (await server.value('SELECT rolsuper FROM pg_roles WHERE rolname = session_user')) !== 'f';
}

/** Resolves when no session that was writable is left. Returns the time since which new sessions are read-only. */
export async function forbidWrites(
  server: Server,
  signal: AbortSignal,
  {
    allowsReads,
    excluded,
  }: { readonly allowsReads: boolean; readonly excluded: readonly string[] },
): Promise<string> {
  const changes = [`SET ${READ_ONLY_SETTING} = on`];
  if (!allowsReads) {
    const limit =
      (await formerLimit(server)) ??
      (await server.value(`SELECT datconnlimit FROM pg_database WHERE oid = ${THIS_DATABASE}`));
    changes.push(`SET ${FORMER_LIMIT_SETTING} = '${limit}'`, 'CONNECTION LIMIT 0');
  }
  await alterDatabase(server, changes);
  const since = await now(server);
  await terminateSessionsBefore(server, since, signal);
  const prepared = await server.value(
    'SELECT gid FROM pg_prepared_xacts WHERE database = current_database()',
  );
  if (prepared !== undefined) {
    throw new MigrationError(
      `the prepared transaction "${prepared}" could still commit in ${server.name}. Commit it or roll it back.`,
    );
  }
  await completeTriggers(server, excluded, signal);
  return since;
}

/** Resolves when the sessions are gone, and returns whether there were any. */
export async function terminateSessionsBefore(
  server: Server,
  time: string,
  signal: AbortSignal,
): Promise<boolean> {
  let wereAny = false;
  await waitUntil(signal, async (waitedMs) => {
    const sessions = await server.values(
      `SELECT CASE WHEN state = 'idle' OR ${waitedMs > GRACE_MS} THEN pg_terminate_backend(pid) END
       ${OTHER_SESSIONS} AND backend_start <= '${time}'`,
    );
    wereAny ||= sessions.length > 0;
    return sessions.length === 0;
  });
  return wereAny;
}

/** An interrupted or killed run can leave a session behind that would still set the fence after `allowWrites`. */
export async function terminateAbandonedSessions(
  server: Server,
  signal: AbortSignal,
): Promise<void> {
  await waitUntil(signal, async () => {
    const sessions = await server.values(
      `SELECT pg_terminate_backend(pid) FROM pg_stat_activity
       WHERE datid = ${THIS_DATABASE} AND application_name = '${APPLICATION_NAME}' AND usename = session_user
         AND pid <> pg_backend_pid() AND (pid = ANY ('{${server.abandonedPids.join()}}')
           OR state = 'active' AND starts_with(query, 'ALTER DATABASE '))`,
    );
    return sessions.length === 0;
  });
}

/**
 * Removes the fence, if there is one, except for its triggers. The read-only sessions are terminated, so that their
 * clients reconnect.
 */
export async function allowWrites(server: Server): Promise<void> {
  const limit = await formerLimit(server);
  if (limit === undefined && !(await isReadOnly(server))) return;
  await alterDatabase(server, reopening(limit));
  const since = await now(server);
  // A role that may not terminate a session must not keep the database from being used.
  await server
    .run(`SELECT pg_terminate_backend(pid) ${OTHER_SESSIONS} AND backend_start <= '${since}'`)
    .catch((error: unknown) => {
      if ((error as MigrationError).code !== '42501') throw error;
    });
}

export async function isReadOnly(server: Server): Promise<boolean> {
  return (await server.value(`SELECT ${IS_READ_ONLY}`)) === 't';
}

/** Creates the triggers ahead of the write pause. `forbidWrites` creates those of the tables that are busy now. */
export async function prepareTriggers(
  server: Server,
  excluded: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  // The triggers would take effect at once.
  if (await isReadOnly(server)) return;
  const asCommand = await withoutEventTriggers(server);
  await server.run(asCommand + CREATE_FUNCTION);
  for (const table of await tablesWithoutTrigger(server, excluded)) {
    signal.throwIfAborted();
    await runUnlessBusy(server, asCommand + createTrigger(table));
  }
}

/** Creates the missing triggers. Each waits for the transactions that have written to its table. */
export async function completeTriggers(
  server: Server,
  excluded: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const tables = await tablesWithoutTrigger(server, excluded);
  if (tables.length === 0) return;
  const asCommand = await withoutEventTriggers(server);
  await server.withSession(signal, async (session) => {
    await session.run(asCommand + CREATE_FUNCTION);
    for (const table of tables) await session.run(asCommand + createTrigger(table));
  });
}

/** Drops the triggers of a writable database. A busy table keeps its trigger, which has no effect. */
export async function dropTriggers(
  server: Server,
  { print }: Pick<Migration, 'print'>,
): Promise<void> {
  const exists = await server.value(`SELECT 1 FROM pg_namespace WHERE nspname = '${FENCE_NAME}'`);
  if (exists === undefined || (await isReadOnly(server))) return;
  const asCommand = await withoutEventTriggers(server);
  let isDone = true;
  for (const { sql } of await listRelations(server, HAS_TRIGGER)) {
    if (!(await runUnlessBusy(server, `${asCommand}DROP TRIGGER ${FENCE_NAME} ON ${sql}`)))
      isDone = false;
  }
  if (isDone && (await runUnlessBusy(server, asCommand + DROP_TRIGGERS))) return;
  print(
    `Some tables in ${server.name} were busy, and keep the trigger ${FENCE_NAME}. It allows all writes, but slows them. ` +
      `Run this there later: ${DROP_TRIGGERS};`,
  );
}

/**
 * A statement on a parent does not fire the statement triggers of its partitions or children, so both need one. That
 * includes an excluded parent, because its children are not excluded with it.
 */
async function tablesWithoutTrigger(
  server: Server,
  excluded: readonly string[],
): Promise<Relation[]> {
  const tables = await listRelations(server, `relkind IN ('r', 'p') AND NOT ${HAS_TRIGGER}`);
  const parents = await server.values(
    "SELECT inhparent FROM pg_inherits JOIN pg_class c ON c.oid = inhparent WHERE relkind = 'r'",
  );
  return tables.filter(({ oid, name }) => !excluded.includes(name) || parents.includes(oid));
}

function createTrigger({ sql }: Relation): string {
  return `CREATE TRIGGER ${FENCE_NAME} BEFORE INSERT OR UPDATE OR DELETE OR TRUNCATE ON ${sql}
    FOR EACH STATEMENT EXECUTE FUNCTION ${TRIGGER_FUNCTION}`;
}

/** Returns a prefix for a query, so that the application's event triggers neither refuse nor log its DDL. */
async function withoutEventTriggers(server: Server): Promise<string> {
  const mayDisable = (await server.value('SHOW is_superuser')) === 'on';
  return mayDisable ? 'SET LOCAL session_replication_role = replica; ' : '';
}

/** Returns false if the statements conflict with another transaction, and then have no effect. */
function runUnlessBusy(server: Server, sql: string): Promise<boolean> {
  return server.run(`SET LOCAL lock_timeout = ${LOCK_WAIT_MS}; ${sql}`).then(
    () => true,
    (error: unknown) => {
      if (!['55P03', '40001', '40P01'].includes((error as MigrationError).code)) throw error;
      return false;
    },
  );
}

/** Returns the role and address of each client that has a session. */
export function listClients(server: Server): Promise<string[]> {
  return server.values(
    `SELECT DISTINCT concat(usename, ' at ' || host(client_addr)) ${OTHER_SESSIONS} ORDER BY 1`,
  );
}

/** Says how the user can remove the fence. */
export async function describeFence(server: Server): Promise<string> {
  const database = quoteIdentifier(await server.databaseName());
  const limit = await formerLimit(server);
  const lockOut = limit === undefined ? '' : ' Only superusers can connect to it.';
  return [
    `The database in ${server.name} stays read-only.${lockOut} To make it writable, run these statements there one by one:`,
    `  SET ${READ_ONLY_SETTING} = off;`,
    ...reopening(limit).map((change) => `  ALTER DATABASE ${database} ${change};`),
    `  DROP SCHEMA IF EXISTS ${FENCE_NAME} CASCADE;`,
  ].join('\n');
}

/** Returns the clauses of ALTER DATABASE that remove the fence. */
function reopening(limit: number | undefined): string[] {
  const unlocking = [`CONNECTION LIMIT ${limit}`, `RESET ${FORMER_LIMIT_SETTING}`];
  return [...(limit === undefined ? [] : unlocking), `RESET ${READ_ONLY_SETTING}`];
}

/** Applies all changes in one transaction. */
async function alterDatabase(server: Server, changes: readonly string[]): Promise<void> {
  const database = quoteAlways(await server.databaseName());
  await server.run(changes.map((change) => `ALTER DATABASE ${database} ${change}`).join('; '));
}

/** Returns undefined unless a cut-over has locked the clients out. */
async function formerLimit(server: Server): Promise<number | undefined> {
  const limit = await server.value(
    `SELECT split_part(setting, '=', 2)::int FROM pg_db_role_setting, unnest(setconfig) setting
     WHERE setrole = 0 AND setdatabase = ${THIS_DATABASE} AND starts_with(setting, '${FORMER_LIMIT_SETTING}=')`,
  );
  return limit === undefined ? undefined : Number(limit);
}

async function now(server: Server): Promise<string> {
  return (await server.value('SELECT clock_timestamp()')) ?? '';
}
