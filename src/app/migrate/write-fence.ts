/**
 * Keeps a database from being written by accident. New sessions become read-only by default, and older ones are
 * terminated. Some drivers override that default in every transaction, so the connection limit also becomes 0. Only
 * superusers, such as the command's own role, can still connect. Replication is not affected.
 */
import { quoteAlways, quoteIdentifier } from '../../../sql/parser/print/print.ts';
import type { Finding } from './check/findings.ts';
import { problem, warning } from './check/findings.ts';
import { waitUntil } from './migration.ts';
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

const THIS_DATABASE = '(SELECT oid FROM pg_database WHERE datname = current_database())';
const OTHER_SESSIONS = `FROM pg_stat_activity WHERE datid = ${THIS_DATABASE} AND backend_type = 'client backend'
  AND application_name <> '${APPLICATION_NAME}'`;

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
  const roles = await server.values(
    `SELECT pg_get_userbyid(setrole) FROM pg_db_role_setting, unnest(setconfig) setting
     WHERE setrole <> 0 AND setdatabase IN (0, ${THIS_DATABASE})
       AND setting ~* '^${READ_ONLY_SETTING}=(of|f|n|0)'`,
  );
  for (const role of roles) {
    const text = `It turns ${READ_ONLY_SETTING} off, so it could still write to ${server.name} after the cut-over.`;
    findings.push(
      problem(`role ${quoteIdentifier(role)}`, text, 'Reset that setting of the role.'),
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

/** Finds what would prevent a connection limit of 0, or is exempt from it. */
export async function checkLockOut(server: Server): Promise<Finding[]> {
  if (!(await isExemptFromLimit(server))) {
    return [
      problem(
        `the role in ${server.name}`,
        'It is not a superuser, so the cut-over cannot lock the clients out without locking itself out.',
        'Use a superuser. Or stop every client that writes, and cut over with --allow-reads.',
      ),
    ];
  }
  const roles = await server.values(
    `SELECT DISTINCT usename ${OTHER_SESSIONS}
       AND usesysid IN (SELECT oid FROM pg_roles WHERE rolsuper) ORDER BY 1`,
  );
  return roles.map((role) =>
    warning(
      `role ${quoteIdentifier(role)}`,
      `It is connected as a superuser, so the cut-over cannot lock it out of ${server.name}. ` +
        'If it overrides the read-only default, its later writes are lost.',
      'Stop its clients, or point them at the other database in --on-switch.',
    ),
  );
}

/** In Quorate, a session user without a role stands for the bootstrap superuser. */
export async function isExemptFromLimit(server: Server): Promise<boolean> {
  return (await server.value('SELECT rolsuper FROM pg_roles WHERE rolname = session_user')) !== 'f';
}

/** Resolves when no session that was writable is left. Returns the time since which new sessions are read-only. */
export async function forbidWrites(
  server: Server,
  signal: AbortSignal,
  { allowsReads }: { readonly allowsReads: boolean },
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
  if (prepared === undefined) return since;
  throw new MigrationError(
    `the prepared transaction "${prepared}" could still commit in ${server.name}. Commit it or roll it back.`,
  );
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

/** Removes the fence, if there is one. The read-only sessions are terminated, so that their clients reconnect. */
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
  const found = await server.value(
    `SELECT 1 FROM pg_db_role_setting WHERE setrole = 0 AND setdatabase = ${THIS_DATABASE}
       AND '${READ_ONLY_SETTING}=on' = ANY (setconfig)`,
  );
  return found !== undefined;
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
