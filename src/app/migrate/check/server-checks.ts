/** Checks the configuration of the PostgreSQL server and database, and the privileges of the command's role. */
import { quoteIdentifier } from '../../../../sql/parser/print/print.ts';
import { LINK_PREFIX } from '../link.ts';
import type { Migration } from '../migration.ts';
import type { Server } from '../server.ts';
import { MigrationError } from '../server.ts';
import type { Finding } from './findings.ts';
import { problem, warning } from './findings.ts';

const VERSION_MIN = 13;
const VERSION_MAX = 18;
/** One slot and sender for the subscription, and one for the snapshot of a comparison. */
const SLOTS_NEEDED = 2;
const SERVER = 'the PostgreSQL server';

/** The name under which `--skip` leaves the large objects behind. */
export const LARGE_OBJECTS = 'large objects';

/** Throws for an older version, because the other checks cannot read its catalog. */
export async function checkVersion(postgres: Server): Promise<Finding[]> {
  const version = await postgres.majorVersion();
  const supported = `The command supports PostgreSQL ${VERSION_MIN} to ${VERSION_MAX}.`;
  if (version < VERSION_MIN) {
    throw new MigrationError(`the source is PostgreSQL ${version}. ${supported} Upgrade it first.`);
  }
  return version > VERSION_MAX ? [warning(SERVER, supported, 'Rehearse with a copy first.')] : [];
}

export async function checkReplication({ postgres, signal }: Migration): Promise<Finding[]> {
  const findings: Finding[] = [];
  const setAndRestart = (text: string, assignment: string): void => {
    const advice = 'Run this in PostgreSQL, and restart it:';
    findings.push(problem(SERVER, text, advice, `ALTER SYSTEM SET ${assignment}`));
  };
  const level = await postgres.value('SHOW wal_level');
  if (level !== 'logical') {
    setAndRestart(`wal_level is ${level}, and must be logical.`, 'wal_level = logical');
  }
  let hasSenders = true;
  for (const [setting, view] of [
    ['max_replication_slots', 'pg_replication_slots'],
    ['max_wal_senders', 'pg_stat_replication'],
  ]) {
    const used = Number(await postgres.value(`SELECT count(*) FROM ${view}`));
    const max = Number(await postgres.value(`SHOW ${setting}`));
    if (max - used >= SLOTS_NEEDED) continue;
    hasSenders &&= setting !== 'max_wal_senders';
    setAndRestart(
      `${setting} is ${max} with ${used} in use, and the migration needs ${SLOTS_NEEDED} more.`,
      `${setting} = ${used + SLOTS_NEEDED}`,
    );
  }
  if ((await postgres.value('SELECT pg_is_in_recovery()')) === 't') {
    findings.push(problem(SERVER, 'It is a standby.', 'Give the URL of the primary.'));
  }
  try {
    const options = { kind: 'replication' } as const;
    if (hasSenders) await postgres.withSession(signal, () => Promise.resolve(), options);
  } catch (error) {
    if (!(error instanceof MigrationError) || signal.aborted) throw error;
    const role = await currentRole(postgres);
    findings.push(
      problem(
        `role ${role}`,
        `It cannot open a replication connection: ${error.message.split('\n')[0]}`,
        'Connect to PostgreSQL directly and not through a pooler, as a superuser or after:',
        `ALTER ROLE ${role} REPLICATION`,
      ),
    );
  }
  return [...findings, ...(await checkOtherMigrations(postgres))];
}

export async function checkOtherMigrations(postgres: Server): Promise<Finding[]> {
  const slots = await postgres.values(
    `SELECT slot_name FROM pg_replication_slots
     WHERE database = current_database() AND starts_with(slot_name, '${LINK_PREFIX}') AND NOT temporary`,
  );
  return slots.map((slot) =>
    warning(
      `replication slot ${slot}`,
      'It belongs to a migration into another Quorate database, and makes PostgreSQL keep WAL.',
      'If that database no longer exists, run in PostgreSQL:',
      `SELECT pg_drop_replication_slot('${slot}'); DROP PUBLICATION IF EXISTS ${slot}`,
    ),
  );
}

export async function checkDatabase(
  postgres: Server,
  skipped: readonly string[],
): Promise<Finding[]> {
  const findings: Finding[] = [];
  const name = quoteIdentifier(await postgres.databaseName());
  const object = `database ${name}`;
  const has = async (condition: string): Promise<boolean> =>
    (await postgres.value(`SELECT ${condition}`)) === 't';

  if (!(await has("has_database_privilege(current_database(), 'CREATE')"))) {
    const grant = `GRANT CREATE ON DATABASE ${name} TO ${await currentRole(postgres)}`;
    const text = 'The role cannot create a publication in it.';
    findings.push(problem(object, text, 'Run in PostgreSQL:', grant));
  }
  const maySubscribe = `current_setting('is_superuser') = 'on'
    OR EXISTS (SELECT FROM pg_roles WHERE rolname = 'pg_create_subscription' AND pg_has_role(oid, 'USAGE'))`;
  if (!(await has(maySubscribe))) {
    const text = 'It cannot create a subscription in PostgreSQL, which the way back needs.';
    findings.push(
      warning(
        `role ${await currentRole(postgres)}`,
        text,
        'For --replicate-back, use a superuser.',
      ),
    );
  }
  const encoding = await postgres.value('SHOW server_encoding');
  if (encoding === 'SQL_ASCII') {
    const text = 'Its encoding is SQL_ASCII, and Quorate accepts only valid UTF-8.';
    findings.push(warning(object, text, 'Correct any other text, or it will stop the copy.'));
  } else if (encoding !== 'UTF8') {
    const text = `Its text is converted from ${encoding} to UTF-8.`;
    findings.push(warning(object, text, 'Set client_encoding in clients that do not use UTF-8.'));
  }
  if (
    !skipped.includes(LARGE_OBJECTS) &&
    (await has('EXISTS (SELECT FROM pg_largeobject_metadata)'))
  ) {
    findings.push(
      problem(
        LARGE_OBJECTS,
        'Logical replication does not carry them.',
        `Add --skip '${LARGE_OBJECTS}'. Cut over with --skip-large-objects, and with this command at the start of --on-switch:`,
        'pg_dump -Fc --data-only --blobs -N "*" POSTGRES_URL | pg_restore --single-transaction -d QUORATE_URL',
      ),
    );
  }
  return findings;
}

export async function currentRole(server: Server): Promise<string> {
  return quoteIdentifier((await server.value('SELECT current_user')) ?? '');
}

export async function isSuperuser(server: Server): Promise<boolean> {
  return (await server.value('SHOW is_superuser')) === 'on';
}
