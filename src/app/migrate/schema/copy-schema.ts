/**
 * The check and the copy of the schema. Both create the roles and objects in one Quorate transaction. It commits, with
 * the migration's record, only if the user has asked for more than the check and there is no problem.
 */
import { randomBytes } from 'node:crypto';
import { quoteLiteral } from '../../../../sql/parser/print/print.ts';
import type { Finding } from '../check/findings.ts';
import { formatFindings, hasProblem, problem } from '../check/findings.ts';
import { checkFunctions } from '../check/functions/function-checks.ts';
import { checkLocale } from '../check/locale-checks.ts';
import {
  LARGE_OBJECTS,
  checkDatabase,
  checkReplication,
  checkVersion,
  currentRole,
  isSuperuser,
} from '../check/server-checks.ts';
import { checkStoredExpressions } from '../check/stored-expressions.ts';
import {
  checkPublishing,
  checkReferences,
  checkSubscribing,
  checkTableContents,
  checkTablePrivileges,
} from '../check/table-checks.ts';
import { LINK_PREFIX } from '../link.ts';
import type { Migration } from '../migration.ts';
import type { MigrationRecord } from '../record.ts';
import { createRecord, identifySource } from '../record.ts';
import { listRelations, namesOf, resolveTables } from '../relations.ts';
import type { Queries } from '../server.ts';
import { MigrationError, StatementError } from '../server.ts';
import { checkLockOut, checkWriteFence } from '../write-fence.ts';
import { checkServerDefaults, copyDatabaseSettings } from './database-settings.ts';
import type { Dump } from './dump-entries.ts';
import { parseDump } from './dump-entries.ts';
import { loadSchema } from './load-schema.ts';
import { dumpSchema, findPgDump } from './pg-dump.ts';
import { copyRoles } from './roles.ts';
import { saveFingerprint, takeFingerprint } from './fingerprint.ts';
import { saveWithheldChecks, withholdChecks } from './unvalidated-checks.ts';
import { copyLocale } from '../check/text-order.ts';

export interface SchemaOptions {
  readonly isCheckOnly: boolean;
  readonly pgDump: string | undefined;
  /** Objects to leave out, by their names in the report. */
  readonly skip: readonly string[];
  /** Objects to copy although some of their statements or expressions would fail. */
  readonly accept: readonly string[];
  /** Tables to leave empty. */
  readonly skipRows: readonly string[];
}

const ID_BYTES = 4;
/** A change to any role, database or subscription in the cluster can abort the schema's transaction. */
const ATTEMPTS_MAX = 3;

/** Prints the findings, and throws if there is a problem. Returns the new record, unless it has only checked. */
export async function checkAndCopySchema(
  migration: Migration,
  options: SchemaOptions,
): Promise<MigrationRecord | undefined> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await tryOnce(migration, options);
    } catch (error) {
      if (!isConflict(error) || attempt === ATTEMPTS_MAX) throw error;
      migration.print('Another schema change got in the way. Trying the schema again.');
    }
  }
}

function isConflict(error: unknown): boolean {
  return error instanceof StatementError && ['40001', '40P01'].includes(error.code);
}

async function tryOnce(
  migration: Migration,
  options: SchemaOptions,
): Promise<MigrationRecord | undefined> {
  const { postgres, quorate, signal } = migration;
  const findings = [
    ...(await checkVersion(postgres)),
    ...(await checkReplication(migration)),
    ...(await checkDatabase(postgres, options.skip)),
    ...(await checkServerDefaults(migration)),
    // These prevent only the cut-over, which checks them again.
    ...[...(await checkWriteFence(postgres)), ...(await checkLockOut(postgres))].map(
      (each): Finding => ({ ...each, severity: 'warning' }),
    ),
  ];
  // Taken before the dump, so that a change in between is noticed later.
  const fingerprint = await takeFingerprint(postgres);
  const dump = await readSchema(migration, options, findings);
  const mayWrite = await isSuperuser(quorate);
  if (mayWrite) findings.push(...(await checkSubscription(migration)));
  else {
    const text =
      'Only a superuser can create a subscription in Quorate, so the schema was not tried.';
    findings.push(problem(`role ${await currentRole(quorate)}`, text, 'Name a superuser with -U.'));
  }
  const tables = await listRelations(postgres, "relkind IN ('r', 'p', 'S')");
  const empty = await resolveTables(postgres, options.skipRows);
  const unrelated = namesOf(await listRelations(quorate, "relkind = 'r'"));

  return quorate.withSession(signal, async (transaction) => {
    await transaction.run('BEGIN');
    const order = await copyLocale(migration, transaction);
    const skipped = mayWrite ? await create(migration, transaction, dump, options, findings) : [];
    const excluded = [...empty, ...namesOf(tables.filter(({ oid }) => skipped.includes(oid)))];
    for (const check of [
      checkTablePrivileges,
      checkPublishing,
      checkTableContents,
      checkSubscribing,
    ]) {
      findings.push(...(await check(postgres, excluded)));
    }
    findings.push(
      ...(await checkLocale(migration, transaction, order, excluded)),
      ...(await checkReferences(transaction, empty)),
    );
    await transaction.run('SET standard_conforming_strings = on');
    const withheld = mayWrite ? await withholdChecks(postgres, transaction) : [];
    if (mayWrite)
      findings.push(...(await checkStoredExpressions(migration, transaction, excluded)));
    migration.print(formatFindings(findings));
    if (hasProblem(findings) || options.isCheckOnly) {
      await transaction.run('ROLLBACK');
      if (!hasProblem(findings)) return undefined;
      throw new MigrationError('nothing was changed. Fix the problems, and run the command again.');
    }
    const record: MigrationRecord = {
      id: randomBytes(ID_BYTES).toString('hex'),
      source: await identifySource(postgres),
      primary: 'PostgreSQL',
      phase: 'copying',
      excluded: [...excluded, ...unrelated],
      isVerified: false,
      replicatesBack: false,
    };
    await createRecord(transaction, record);
    await saveWithheldChecks(transaction, withheld);
    await saveFingerprint(transaction, 'PostgreSQL', fingerprint);
    await transaction.run('COMMIT');
    migration.print('Copied the schema.');
    return record;
  });
}

/** Returns undefined, and adds a finding, if pg_dump is missing or fails. */
async function readSchema(
  migration: Migration,
  { pgDump }: SchemaOptions,
  findings: Finding[],
): Promise<Dump | undefined> {
  const version = await migration.postgres.majorVersion();
  let advice = "Install PostgreSQL's client programs, or give the path with --pg-dump.";
  try {
    const program = await findPgDump(version, pgDump);
    advice = 'The schema can be tried only after this is fixed.';
    return parseDump(await dumpSchema(program, migration.postgresEnvironment(), migration.signal));
  } catch (error) {
    if (!(error instanceof MigrationError) || migration.signal.aborted) throw error;
    findings.push(problem('pg_dump', error.message, advice));
    return undefined;
  }
}

/** Adds its findings, and returns the OIDs of the relations that the user has skipped. */
async function create(
  migration: Migration,
  transaction: Queries,
  dump: Dump | undefined,
  { skip, accept }: SchemaOptions,
  findings: Finding[],
): Promise<string[]> {
  const roles = await copyRoles(migration.postgres, transaction);
  findings.push(...roles.findings);
  findings.push(...(await copyDatabaseSettings(migration, transaction, roles.created)));
  if (dump === undefined) return [];
  const known = new Set([LARGE_OBJECTS, ...dump.entries.map(({ object }) => object)]);
  for (const [flag, objects] of Object.entries({ skip, accept })) {
    const text = `--${flag} names an object that the schema does not have.`;
    for (const object of objects.filter((each) => !known.has(each)))
      findings.push(
        problem(object, text, "Use a name from the report, such as 'table public.log'."),
      );
  }
  const loaded = await loadSchema(transaction, dump, skip, migration.progress);
  findings.push(
    ...loaded.findings,
    ...(await checkFunctions(migration, transaction, loaded, accept)),
  );
  return loaded.skipped.flatMap(({ relation }) => relation ?? []);
}

/** Lets a node connect to PostgreSQL, by a subscription that has no slot and is rolled back. */
async function checkSubscription(migration: Migration): Promise<Finding[]> {
  const name = `${LINK_PREFIX}check`;
  const connection = quoteLiteral(migration.connectionStringOf('PostgreSQL'));
  const error = await migration.quorate
    .withSession(migration.signal, (session) =>
      session.run(
        `BEGIN; CREATE SUBSCRIPTION ${name} CONNECTION ${connection} PUBLICATION ${name}
         WITH (create_slot = false, enabled = false); ROLLBACK`,
      ),
    )
    .catch((thrown: unknown) => {
      if (thrown instanceof StatementError && !isConflict(thrown)) return thrown;
      throw thrown;
    });
  if (error === undefined) return [];
  return [
    problem(
      'the Quorate cluster',
      `It cannot subscribe to PostgreSQL: ${error.reason} (${error.code})`,
      `${error.hint ?? ''} If the nodes need another address or login, give it with --source-from-nodes.`.trim(),
    ),
  ];
}
