/** What the three forms of RESTORE have in common. */
import type { Steps } from '../../base/steps.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import type { BackupCluster, BackupDatabase } from './backup-catalog.ts';
import type { NewIds } from './new-ids.ts';
import type { Row } from '../types/datum.ts';

/** The state of one RESTORE statement. */
export interface Restore {
  readonly cluster: BackupCluster;
  readonly ids: NewIds;
  /** The restored time, for messages. */
  readonly time: string;
  /** The notices of the current plan. They are sent after the commit. */
  readonly notices: Set<string>;
  /** The warnings of the current plan, each with its hint. */
  readonly warnings: Map<string, string>;
}

/** A table as it is in the backup, and as it will be published. */
export interface TableLoad {
  readonly before: TableDescriptor;
  readonly after: TableDescriptor;
  /** The OID of the database that gets the table. */
  readonly database: number;
  /** Replaces each row of the backup by any number of rows, each with its new table. */
  readonly rewrite?: ((row: Row) => readonly (readonly [TableDescriptor, Row])[]) | undefined;
}

export interface RestorePlan {
  readonly tables: readonly TableLoad[];
  /** Writes the catalog, in the transaction that made the plan. */
  publish(): Steps<void>;
}

/**
 * Checks a restore against the live catalog, and changes nothing but what coord-objects.ts describes. It runs before
 * any row is loaded, and again in the transaction that publishes. The tables and their new ids depend only on the
 * backup, so they are the same each time.
 */
export type RestorePlanner = (editor: SchemaEditor) => Steps<RestorePlan>;

export const EARLIER_TIME_HINT =
  'If it was dropped, add AS OF SYSTEM TIME with an earlier time. SHOW BACKUPS lists the times that can be restored.';

export function noteUnfinishedIndexes(
  { notices }: Restore,
  source: BackupDatabase,
  tableId: number,
): void {
  for (const name of source.unfinishedIndexes.get(tableId) ?? [])
    notices.add(`index "${name}" is not restored, because it was still being built`);
}
