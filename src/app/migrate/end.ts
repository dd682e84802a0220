/** Ends a migration: removes its publications, slots, subscriptions and record. No table or role is dropped. */
import { findLateWrites } from './late-writes.ts';
import { Link } from './link.ts';
import type { Migration } from './migration.ts';
import type { MigrationRecord } from './record.ts';
import { dropRecord } from './record.ts';
import { SequenceCopier } from './sequences.ts';
import { MigrationError } from './server.ts';
import { describePhase } from './status.ts';
import { revoke } from './undo.ts';
import {
  allowWrites,
  describeFence,
  dropTriggers,
  forbidWrites,
  isExemptFromLimit,
  isReadOnly,
  terminateAbandonedSessions,
} from './write-fence.ts';

/** The application stays where the latest cut-over has put it. */
export async function finish(migration: Migration, record: MigrationRecord): Promise<void> {
  const hasMoved =
    record.phase === 'detached' || (record.phase === 'replicating' && record.primary === 'Quorate');
  if (!hasMoved) {
    throw new MigrationError(
      `the application has not moved to Quorate. ${describePhase(record)} To give up, run "quorate migrate abandon".`,
    );
  }
  const lateWrites = await findLateWrites(migration, record);
  await removeAll(migration, record);
  migration.print(`The migration is finished, and the application stays on ${record.primary}.`);
  const { subscriber } = new Link(migration, record);
  if (await isReadOnly(subscriber)) migration.print(await describeFence(subscriber));
  if (lateWrites !== undefined) throw lateWrites;
}

/** The application stays on PostgreSQL, or returns there without its latest writes if `isForced`. */
export async function abandon(
  migration: Migration,
  record: MigrationRecord,
  isForced: boolean,
): Promise<void> {
  const { postgres, quorate, signal } = migration;
  if (record.primary === 'Quorate' && !isForced) {
    throw new MigrationError(
      'the application has moved to Quorate, and PostgreSQL may lack its writes. Run "quorate migrate back" to move ' +
        'back, or "quorate migrate finish" to stay. With --force, PostgreSQL becomes writable as it is.',
    );
  }
  const mayBeFenced = record.primary === 'Quorate' || record.phase.startsWith('switch');
  if (record.phase === 'switching') await revoke(migration, record);
  if (record.primary === 'Quorate') {
    const allowsReads = !(await isExemptFromLimit(quorate));
    await forbidWrites(quorate, signal, { allowsReads, excluded: record.excluded });
    // Replicated rows have not advanced the sequences. A database that was reopened may already be ahead.
    if (await isReadOnly(postgres))
      await (await SequenceCopier.between(quorate, postgres)).copy(signal);
  }
  if (mayBeFenced) {
    await terminateAbandonedSessions(postgres, signal);
    await allowWrites(postgres);
  }
  await removeAll(migration, record);
  migration.print(
    'Removed the subscription, the slot and the publication. The application belongs on PostgreSQL.\n' +
      'The copied tables and roles stay in Quorate. Drop the database there before you start again.',
  );
  if (await isReadOnly(quorate)) migration.print(await describeFence(quorate));
}

async function removeAll(migration: Migration, record: MigrationRecord): Promise<void> {
  const link = new Link(migration, record);
  await link.remove();
  await link.reverse.remove();
  for (const server of [migration.postgres, migration.quorate])
    await dropTriggers(server, migration);
  await dropRecord(migration.quorate);
}
