/**
 * Looks for clients that still use the former primary after a cut-over. The slot would show their writes exactly, but
 * it is dropped, because it would keep the WAL of the whole server.
 */
import { fullName } from '../../../sql/parser/names/relation-names.ts';
import { Link } from './link.ts';
import type { Migration } from './migration.ts';
import { listed } from './migration.ts';
import type { MigrationRecord } from './record.ts';
import { loadValue, saveValue } from './record.ts';
import { FENCE_NAME } from './relations.ts';
import type { Server, ServerName } from './server.ts';
import { MigrationError } from './server.ts';
import { isReadOnly, listClients } from './write-fence.ts';

const WRITE_COUNTS = 'write counts';
/** In older versions, the statistics can still lack the writes of a session that has ended. */
const EXACT_COUNTS_VERSION = 15;

/** The number of rows that each table has had inserted, updated or deleted. */
type WriteCounts = Readonly<Record<string, number>>;

/** Replication back would raise the counts too. */
function usesWriteCounts({ primary, replicatesBack }: MigrationRecord): boolean {
  return primary === 'Quorate' && !replicatesBack;
}

/** Call this before the slot is last read, so that no write falls between the two checks. */
export async function saveWriteCounts(
  { postgres, quorate }: Migration,
  record: MigrationRecord,
): Promise<void> {
  if (!usesWriteCounts(record)) return;
  const areExact = (await postgres.majorVersion()) >= EXACT_COUNTS_VERSION;
  await saveValue(quorate, WRITE_COUNTS, areExact ? await countWrites(postgres) : {});
}

/** Prints the former primary's clients. Returns an error if its tables have been written since the cut-over. */
export async function findLateWrites(
  migration: Migration,
  record: MigrationRecord,
): Promise<MigrationError | undefined> {
  const { subscriber: former } = new Link(migration, record);
  const clients = (await isReadOnly(former)) ? await listClients(former) : [];
  if (clients.length > 0) {
    migration.print(
      `These clients are still connected to ${former.name}: ${listed(clients)}. ` +
        `Point them at ${record.primary}.`,
    );
  }
  if (!usesWriteCounts(record)) return undefined;
  const before = (await loadValue(migration.quorate, WRITE_COUNTS)) as WriteCounts;
  const written = Object.entries(await countWrites(former))
    .filter(
      ([name, count]) => count > (before[name] ?? Infinity) && !record.excluded.includes(name),
    )
    .map(([name]) => name);
  if (written.length === 0) return undefined;
  return lateWriteError(`${listed(written)} in ${former.name} after the cut-over`, record.primary);
}

export function lateWriteError(where: string, primary: ServerName): MigrationError {
  return new MigrationError(
    `a client has bypassed the trigger ${FENCE_NAME} and written to ${where}. ` +
      `Those changes may be missing in ${primary}. Point that client at ${primary}, and repeat them there.`,
  );
}

async function countWrites(postgres: Server): Promise<WriteCounts> {
  const rows = await postgres.rows<'schema' | 'name' | 'count'>(
    `SELECT schemaname AS schema, relname AS name, n_tup_ins + n_tup_upd + n_tup_del AS count
     FROM pg_stat_user_tables ORDER BY 1, 2`,
  );
  return Object.fromEntries(rows.map((row) => [fullName(row), Number(row.count)]));
}
