/** `quorate migrate status`: says which database the application may write, and how far the other one has come. */
import { findLateWrites } from './late-writes.ts';
import { Link, describeLag } from './link.ts';
import type { Migration } from './migration.ts';
import { counted, listed } from './migration.ts';
import type { MigrationRecord } from './record.ts';
import { requireUnchangedSchema } from './schema/fingerprint.ts';
import type { ServerName } from './server.ts';
import { MigrationError } from './server.ts';

/** Returns the subcommand that moves the application to `server`. */
export function commandToReach(server: ServerName): string {
  return `"quorate migrate ${server === 'Quorate' ? 'cutover' : 'back'}"`;
}

export function describePhase({ phase, primary }: MigrationRecord): string {
  const other = primary === 'Quorate' ? 'PostgreSQL' : 'Quorate';
  switch (phase) {
    case 'copying':
      return 'The application belongs on PostgreSQL. The first copy is complete when "quorate migrate" has succeeded.';
    case 'replicating':
      return `The application belongs on ${primary}, and ${other} follows it.`;
    case 'switching':
      return (
        `A cut-over to ${other} is running or was interrupted, so ${primary} may be read-only. ` +
        `The application still belongs on ${primary}. Run ${commandToReach(other)} again, or add --undo to it.`
      );
    case 'switched':
      return `The application belongs on ${primary}. Run ${commandToReach(primary)} again to complete the cut-over.`;
    case 'detached':
      return `The application belongs on ${primary}, and nothing is replicated. "quorate migrate finish" ends the migration.`;
  }
}

/** Throws if the migration needs the user's attention. */
export async function showStatus(migration: Migration, record: MigrationRecord): Promise<void> {
  if (record.phase === 'switching' || record.phase === 'switched') {
    throw new MigrationError(`the cut-over is incomplete. ${describePhase(record)}`);
  }
  migration.print(describePhase(record));
  const lateWrites = await findLateWrites(migration, record);
  if (lateWrites !== undefined) throw lateWrites;
  if (record.phase === 'detached') return;
  const link = new Link(migration, record);
  const status = await link.status();
  const states = [...(await link.tableStates())];
  const pending = states.flatMap(([name, state]) => (state === 'r' ? [] : name));
  migration.print(
    `Copied ${states.length - pending.length} of ${counted(states.length, 'table')}.` +
      (pending.length === 0 ? '' : ` Still to come: ${listed(pending)}.`),
  );
  if (link.publisher.name === 'PostgreSQL') {
    const kept = await link.publisher.value(
      `SELECT pg_size_pretty(pg_current_wal_lsn() - restart_lsn) FROM pg_replication_slots
       WHERE slot_name = '${link.name}'`,
    );
    if (kept) migration.print(`The slot keeps ${kept} of WAL in PostgreSQL.`);
  }
  if (status.error !== '' || status.state === 'disabled' || status.state === 'waiting') {
    const again = record.primary === 'PostgreSQL' ? '\n"quorate migrate" lets it continue.' : '';
    throw new MigrationError(link.describe(status) + again);
  }
  migration.print(`The subscription is ${status.state}, and ${describeLag(status)}.`);
  await requireUnchangedSchema(migration, link.publisher);
}
