/** Compares the checksums of all tables while the application writes to PostgreSQL. */
import { Link } from '../link.ts';
import type { Migration } from '../migration.ts';
import type { MigrationRecord } from '../record.ts';
import { updateRecord } from '../record.ts';
import { listTables } from '../relations.ts';
import { requireUnchangedSchema } from '../schema/fingerprint.ts';
import { MigrationError } from '../server.ts';
import { compareTables, describeComparison } from './compare-tables.ts';
import { takeSnapshotsUnderLoad, withSessions } from './snapshots.ts';

/** A table that was truncated during a round is compared again in the next. */
const ROUNDS_MAX = 3;

/** Records the result, and throws if a table differs or could not be compared. */
export async function verify(
  migration: Migration,
  record: MigrationRecord,
): Promise<MigrationRecord> {
  const { postgres, quorate, signal } = migration;
  const link = new Link(migration, record);
  await requireUnchangedSchema(migration, postgres);
  let tables = await listTables(postgres, record.excluded);
  for (let round = 1; ; round++) {
    await link.catchUp(signal);
    const comparison = await withSessions(migration, async (sessions) => {
      await takeSnapshotsUnderLoad(migration, link, sessions);
      return compareTables(migration, sessions, tables);
    });
    migration.print(describeComparison(comparison));
    const isEqual = comparison.mismatches.length === 0;
    tables = [...comparison.unreadable];
    if (isEqual && tables.length > 0 && round < ROUNDS_MAX) continue;
    const isVerified = isEqual && tables.length === 0;
    const saved = await updateRecord(quorate, record, { isVerified });
    if (isVerified) return saved;
    if (isEqual) {
      throw new MigrationError(
        `some tables were truncated or rewritten during each of ${ROUNDS_MAX} comparisons. ` +
          'Run "quorate migrate verify" again, or cut over with --checksums during.',
      );
    }
    throw new MigrationError(
      'the checksums differ. Check that only the subscription writes to Quorate. ' +
        'Correct the rows there and run "quorate migrate verify", or abandon the migration and start again.',
    );
  }
}
