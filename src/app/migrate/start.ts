/** Brings Quorate up to date with PostgreSQL. A later run continues where an earlier one has stopped. */
import { formatFindings, hasProblem } from './check/findings.ts';
import { checkPublishing, checkReferences } from './check/table-checks.ts';
import { whileWaitingForTransactions } from './compare/snapshots.ts';
import { verify } from './compare/verify.ts';
import { Link } from './link.ts';
import { refreshMaterializedViews } from './materialized-views.ts';
import type { Migration } from './migration.ts';
import { counted, listed } from './migration.ts';
import type { MigrationRecord } from './record.ts';
import { findRecord, updateRecord } from './record.ts';
import { listRelations, listTables, resolveTables } from './relations.ts';
import type { SchemaOptions } from './schema/copy-schema.ts';
import { checkAndCopySchema } from './schema/copy-schema.ts';
import {
  requireSameTables,
  requireUnchangedSchema,
  saveFingerprint,
  takeFingerprint,
} from './schema/fingerprint.ts';
import { addWithheldChecks } from './schema/unvalidated-checks.ts';
import { MigrationError } from './server.ts';
import { describePhase } from './status.ts';
import { completeTriggers, isReadOnly } from './write-fence.ts';

export async function start(migration: Migration, options: SchemaOptions): Promise<void> {
  const { postgres, quorate } = migration;
  let record = await findRecord(migration);
  if (record === undefined) {
    record = await checkAndCopySchema(migration, options);
    if (record === undefined) return;
  } else if (options.isCheckOnly) {
    throw new MigrationError('the migration has already begun. See "quorate migrate status".');
  } else migration.print('Continuing the migration that has already begun.');

  if (record.phase === 'copying') {
    const link = new Link(migration, record);
    await requireUnchangedSchema(migration, postgres);
    if (await link.isSubscribed()) await link.resume();
    else {
      await link.publish();
      await whileWaitingForTransactions(migration, link.subscribeAndCopy());
      migration.print(`Created the publication, slot and subscription ${link.name}.`);
    }
    await awaitCopy(migration, link);
    await link.catchUp(migration.signal);
    await addWithheldChecks(postgres, quorate, 'TABLE');
    await refreshMaterializedViews(migration, postgres, quorate);
    await analyze(migration);
    record = await updateRecord(quorate, record, { phase: 'replicating' });
  }
  await verifyAgain(migration, record);
  migration.print(
    'Quorate follows PostgreSQL, also after this command has ended. Next, run "quorate migrate cutover".',
  );
}

export async function verifyAgain(migration: Migration, record: MigrationRecord): Promise<void> {
  if (record.phase !== 'replicating' || record.primary !== 'PostgreSQL') {
    throw new MigrationError(
      `this command needs Quorate to follow PostgreSQL. ${describePhase(record)}`,
    );
  }
  const link = new Link(migration, record);
  await link.resume();
  await awaitCopy(migration, link);
  await verify(migration, record);
}

/** Accepts schema changes that the user has made in both databases, and copies the rows of new tables. */
export async function refresh(
  migration: Migration,
  found: MigrationRecord,
  skipRows: readonly string[],
): Promise<void> {
  if (found.phase !== 'copying' && found.phase !== 'replicating') {
    throw new MigrationError(`there is no replication to refresh. ${describePhase(found)}`);
  }
  const { publisher, subscriber } = new Link(migration, found);
  const excluded = [...found.excluded];
  for (const name of skipRows) {
    const tables = resolveTables(publisher, [name]).catch(() => resolveTables(subscriber, [name]));
    excluded.push(...(await tables));
  }
  const fingerprint = await takeFingerprint(publisher);
  await requireSameTables(migration, excluded);
  const findings = await checkPublishing(publisher, excluded);
  const advice = `Name the referring table with --skip-rows too, or drop the foreign key in ${subscriber.name}.`;
  if (skipRows.length > 0)
    findings.push(
      ...(await checkReferences(subscriber, excluded)).map((each) => ({ ...each, advice })),
    );
  if (hasProblem(findings))
    throw new MigrationError(`nothing was changed.\n${formatFindings(findings)}`);

  const record = await updateRecord(migration.quorate, found, { excluded, isVerified: false });
  const link = new Link(migration, record);
  if (await isReadOnly(subscriber)) await completeTriggers(subscriber, excluded, migration.signal);
  if (await link.isSubscribed()) {
    await link.publish();
    await link.resume();
    await link.alter('REFRESH PUBLICATION');
    await awaitCopy(migration, link);
  }
  await saveFingerprint(migration.quorate, publisher.name, fingerprint);
  migration.print(`Accepted the present schema of ${publisher.name}.`);
}

/** Shows the progress of the tables that are being copied, and resolves when there is none. */
export async function awaitCopy(migration: Migration, link: Link): Promise<void> {
  const states = await link.tableStates();
  const pending = new Set([...states].flatMap(([name, state]) => (state === 'r' ? [] : name)));
  if (pending.size === 0) return;
  const total = pending.size;
  const tables = (await listTables(link.publisher, [])).filter(({ name }) => pending.has(name));
  const estimate = tables.reduce((sum, { estimatedRows }) => sum + estimatedRows, 0);
  await link.waitFor(migration.signal, async (status) => {
    const now = await link.tableStates();
    const active = [...pending].filter((name) => now.get(name) === 'd');
    for (const name of [...pending].filter((each) => (now.get(each) ?? 'r') === 'r')) {
      pending.delete(name);
      migration.print(`Copied table ${total - pending.size} of ${total}, ${name}.`);
    }
    const rows = counted(Number(status.rows_copied), 'row');
    const of =
      estimate > Number(status.rows_copied) ? ` of about ${estimate.toLocaleString('en-US')}` : '';
    migration.progress.showText(
      `Copying: ${rows}${of}${active.length > 0 ? `, now ${listed(active)}` : ''}`,
    );
    return pending.size === 0;
  });
}

async function analyze(migration: Migration): Promise<void> {
  const { quorate, signal, progress } = migration;
  const tables = await listRelations(quorate, "relkind IN ('r', 'm')");
  await quorate.withSession(signal, async (session) => {
    for (const { name, sql } of tables) {
      progress.showText(`Analyzing ${name}`);
      await session.run(`ANALYZE ${sql}`);
    }
  });
  migration.print(`Analyzed ${counted(tables.length, 'table')}.`);
}
