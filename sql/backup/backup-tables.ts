/** SHOW BACKUP TABLES, which lists what RESTORE TABLE could take from a backup at one time. */
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { isPartition, isPartitioned } from '../catalog/partitions/inheritance-tree.ts';
import { databaseWithOid, databasesOf } from '../catalog/roles/databases.ts';
import { kindOf } from '../catalog/tables/table-kinds.ts';
import { Yielder } from '../exec/operator.ts';
import type { ShowBackupTables } from '../parser/ast/ast-backup.ts';
import type { BackupSource } from '../restore/backup-catalog.ts';
import { readCluster, readDatabases } from '../restore/backup-catalog.ts';
import { TEXT } from '../types/sql-type.ts';
import { execPorts } from '../session/run/execution.ts';
import type { Job } from '../session/run/job.ts';
import type { ResultSink } from '../session/session-api.ts';
import type { SessionContext } from '../session/state/session-context.ts';
import { BackupOptions, requireBackups } from './backup-access.ts';
import { BUFFER_BYTES, withBackupMemory } from './backup-memory.ts';
import { columnsOf, warn } from './backup-statements.ts';
import { requireNoTransactionBlock } from '../session/statements/block-checks.ts';
import { ROWS_PER_OBJECT } from '../session/statements/session-editor.ts';
import { isLargeObjectTable } from '../catalog/tables/large-object-tables.ts';
import { backupTimestamp } from './backup-time.ts';

const NAME = 'SHOW BACKUP TABLES';

export const BACKUP_TABLE_COLUMNS = columnsOf({
  database: TEXT,
  schema: TEXT,
  name: TEXT,
  kind: TEXT,
});

export function* showBackupTables(
  ctx: SessionContext,
  statement: ShowBackupTables,
  job: Job,
  sink: ResultSink,
): Steps<string> {
  const backups = requireBackups(ctx, NAME);
  requireNoTransactionBlock(ctx, NAME);
  const key = new BackupOptions(NAME, statement.options, ['key']).text('key');
  const onWarning = (message: string): void => warn(ctx, sink, message);
  return yield* withBackupMemory(ctx, function* (reserve) {
    reserve(BUFFER_BYTES);
    const opening = { key, onWarning, signal: ctx.signal, reserve };
    const asOf = yield* backupTimestamp(ctx, job, statement, backups, opening);
    const snapshot = yield* wait(backups.open(statement.location, { ...opening, asOf }));
    try {
      const yielder = new Yielder(execPorts(ctx));
      const rows = yield* tableRows({
        snapshot,
        reserve,
        yieldIfDue: () => yielder.after(ROWS_PER_OBJECT),
        closedSequenceState: () => ({ last: 0n, isCalled: false, row: new Uint8Array() }),
      });
      sink.columns(BACKUP_TABLE_COLUMNS);
      for (const row of rows) yield* wait(sink.row(row));
      return 'SHOW';
    } finally {
      snapshot.close();
    }
  });
}

/** Returns the rows in the order of database, schema and name. */
function* tableRows(source: BackupSource): Steps<string[][]> {
  const { roles } = yield* readCluster(source);
  const oids = databasesOf(roles).map(({ oid }) => oid);
  const rows: string[][] = [];
  for (const { oid, descriptors } of yield* readDatabases(source, oids)) {
    const database = databaseWithOid(roles, oid)?.name ?? '';
    for (const each of descriptors.values())
      if (each.kind === 'table' && !isLargeObjectTable(each))
        rows.push([database, each.schema, each.name, kindOfTable(each)]);
  }
  return rows.sort((a, b) => (a.join('\0') < b.join('\0') ? -1 : 1));
}

function kindOfTable(table: TableDescriptor): string {
  if (isPartitioned(table)) return 'partitioned table';
  return isPartition(table) ? 'partition' : kindOf(table);
}
