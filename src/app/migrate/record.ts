/**
 * The record of a migration, in a table of the Quorate database. It is created in the transaction that copies the
 * schema. One update of it decides a cut-over, so that a later run knows which database the application may write.
 *
 * A run loses its advisory lock without notice if its node fails. Every update therefore compares the stored record.
 */
import { quoteLiteral } from '../../../sql/parser/print/print.ts';
import type { Migration } from './migration.ts';
import type { Queries, ServerName } from './server.ts';
import { MigrationError } from './server.ts';

export const RECORD_SCHEMA = 'quorate_migration';
const TABLE = `${RECORD_SCHEMA}.state`;

/**
 * - `copying`: the schema is in Quorate, and the first copy of the rows may be incomplete.
 * - `replicating`: the changes of the primary are sent to the other database.
 * - `switching`: a cut-over has begun and may have made the primary read-only. It can still be undone.
 * - `switched`: a cut-over is decided, and `primary` has changed. Its last steps may be missing.
 * - `detached`: a cut-over is complete, and nothing is replicated.
 */
export type Phase = 'copying' | 'replicating' | 'switching' | 'switched' | 'detached';

export interface MigrationRecord {
  /** Part of the names of the publications, slots and subscriptions. */
  readonly id: string;
  /** Identifies the PostgreSQL database, whatever its address. */
  readonly source: string;
  /** The database that the application writes. */
  readonly primary: ServerName;
  readonly phase: Phase;
  /** The tables whose rows are neither replicated nor compared. */
  readonly excluded: readonly string[];
  /** Whether the latest comparison found equal checksums. */
  readonly isVerified: boolean;
  /** Whether the latest cut-over has set up replication to the former primary. */
  readonly replicatesBack: boolean;
  /** While `switching`: identifies the run that may decide the cut-over. */
  readonly attempt?: string | undefined;
  /** While `switched`: the position of the former primary after its last write. */
  readonly stoppedAt?: string | undefined;
}

export async function identifySource(postgres: Queries): Promise<string> {
  const identity = await postgres.value(
    `SELECT system_identifier || '/' || d.oid FROM pg_control_system(), pg_database d
     WHERE datname = current_database()`,
  );
  return identity ?? '';
}

export async function createRecord(quorate: Queries, record: MigrationRecord): Promise<void> {
  await quorate.run(
    `CREATE SCHEMA ${RECORD_SCHEMA}; CREATE TABLE ${TABLE} (name text PRIMARY KEY, value text NOT NULL)`,
  );
  await saveValue(quorate, 'migration', record);
}

/** Returns the changed record. Throws if the stored one is no longer `expected`. */
export async function updateRecord(
  quorate: Queries,
  expected: MigrationRecord,
  changes: Partial<MigrationRecord>,
): Promise<MigrationRecord> {
  const record = { ...expected, ...changes };
  if (await replaceRecord(quorate, expected, record)) return record;
  throw overtaken();
}

export function overtaken(): MigrationError {
  return new MigrationError(
    'another "quorate migrate" has changed the migration meanwhile. See "quorate migrate status".',
  );
}

/** Saves a record only if the stored one is still `expected`, and returns whether it has done so. */
export async function replaceRecord(
  quorate: Queries,
  expected: MigrationRecord,
  record: MigrationRecord,
): Promise<boolean> {
  const [before, after] = [expected, record].map((each) => quoteLiteral(JSON.stringify(each)));
  const sql = `UPDATE ${TABLE} SET value = ${after} WHERE name = 'migration' AND value = ${before} RETURNING 1`;
  return (await quorate.value(sql)) !== undefined;
}

export async function loadRecord(quorate: Queries): Promise<MigrationRecord> {
  return (await loadValue(quorate, 'migration')) as MigrationRecord;
}

export async function findRecord({
  postgres,
  quorate,
}: Migration): Promise<MigrationRecord | undefined> {
  if ((await quorate.value(`SELECT to_regclass('${TABLE}')`)) === '') return undefined;
  const record = await loadRecord(quorate);
  if (record.source === (await identifySource(postgres))) return record;
  throw new MigrationError(
    'this Quorate database belongs to a migration from another PostgreSQL database. Check the URL, and the database in Quorate.',
  );
}

export async function requireRecord(migration: Migration): Promise<MigrationRecord> {
  const record = await findRecord(migration);
  if (record !== undefined) return record;
  throw new MigrationError(
    `there is no migration in the Quorate database "${await migration.quorate.databaseName()}". ` +
      'Name another database with -d, or start one with "quorate migrate URL".',
  );
}

export async function dropRecord(quorate: Queries): Promise<void> {
  await quorate.run(`DROP TABLE ${TABLE}; DROP SCHEMA ${RECORD_SCHEMA}`);
}

export async function saveValue(quorate: Queries, name: string, value: unknown): Promise<void> {
  await quorate.run(
    `INSERT INTO ${TABLE} VALUES (${quoteLiteral(name)}, ${quoteLiteral(JSON.stringify(value))})
     ON CONFLICT (name) DO UPDATE SET value = excluded.value`,
  );
}

/** Throws if the value is missing, unless `otherwise` is given. */
export async function loadValue(
  quorate: Queries,
  name: string,
  otherwise?: unknown,
): Promise<unknown> {
  const text = await quorate.value(`SELECT value FROM ${TABLE} WHERE name = ${quoteLiteral(name)}`);
  if (text !== undefined) return JSON.parse(text);
  if (otherwise !== undefined) return otherwise;
  throw new MigrationError(`the table ${TABLE} in Quorate has lost its row "${name}"`);
}
