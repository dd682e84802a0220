/** The session's part of RESTORE: the checks of where and by whom it may run, its transactions and its result. */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { databaseWithOid } from '../catalog/roles/databases.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { Yielder } from '../exec/operator.ts';
import type { RestoreStatement } from '../parser/ast/ast-restore.ts';
import type { RestorePorts } from '../restore/restore.ts';
import { restoreFrom } from '../restore/restore.ts';
import type { ResultColumn } from '../types/result-column.ts';
import { INT8, TEXT, TIMESTAMPTZ } from '../types/sql-type.ts';
import { encodeText } from '../types/text-format.ts';
import { execPorts } from '../session/run/execution.ts';
import type { Job, RunMode } from '../session/run/job.ts';
import type { PreparedStatement } from '../session/run/prepared-statement.ts';
import { decodeState, encodeState } from '../sequences/sequence-numbers.ts';
import type { PreparedDescription } from '../session/session-api.ts';
import { microsOfTimestamp } from '../exec/session-env.ts';
import type { SessionContext } from '../session/state/session-context.ts';
import { BackupOptions, requireBackups } from './backup-access.ts';
import { BUFFER_BYTES, withBackupMemory } from './backup-memory.ts';
import { encryptionOf, warn } from './backup-statements.ts';
import { insideTransactionBlock } from '../session/statements/block-checks.ts';
import { runInOwnTransaction } from '../session/statements/schema-changes.ts';
import { ROWS_PER_OBJECT } from '../session/statements/session-editor.ts';
import { backupTimestamp } from './backup-time.ts';

const TAG = 'RESTORE';

const COLUMNS: readonly ResultColumn[] = [
  { name: 'restored_to', type: TIMESTAMPTZ, tableId: 0, columnNumber: 0 },
  { name: 'tables', type: INT8, tableId: 0, columnNumber: 0 },
  { name: 'rows', type: INT8, tableId: 0, columnNumber: 0 },
  { name: 'bytes', type: INT8, tableId: 0, columnNumber: 0 },
];

/** Only AS OF SYSTEM TIME can have parameters, and it reads text as a time or an interval. */
export function describeRestore({ parsed, declaredTypes }: PreparedStatement): PreparedDescription {
  const length = Math.max(parsed?.parameterCount ?? 0, declaredTypes.length);
  return {
    columns: COLUMNS,
    parameterTypes: Array.from({ length }, (_, i) => declaredTypes[i] ?? TEXT),
  };
}

export function runRestore(
  ctx: SessionContext,
  job: Job,
  statement: RestoreStatement,
  mode: RunMode,
): Steps<string> {
  return withBackupMemory(ctx, (reserve) => restore(ctx, job, statement, mode, reserve));
}

function* restore(
  ctx: SessionContext,
  job: Job,
  statement: RestoreStatement,
  mode: RunMode,
  reserve: RestorePorts['reserve'],
): Steps<string> {
  const { target, location, options: given } = statement;
  const backups = requireBackups(ctx, TAG);
  // In the extended protocol, the Sync that would show the statement to be alone may not have arrived yet.
  if (ctx.block !== undefined || (!mode.isAlone && job.portal === undefined))
    throw insideTransactionBlock(TAG);
  const names =
    target.kind === 'tables'
      ? (['key', 'unencrypted', 'database', 'drop_foreign_keys', 'advance_clock'] as const)
      : (['key', 'unencrypted', 'advance_clock'] as const);
  const options = new BackupOptions<(typeof names)[number]>(TAG, given, names);
  const { shared, signal } = ctx;
  const database =
    options.text('database') ?? must(databaseWithOid(ctx.roles, shared.catalogCache.database)).name;
  const { key, isUnencrypted } = encryptionOf(options);
  const dropsForeignKeys = options.flag('drop_foreign_keys');
  const advancesClock = options.flag('advance_clock');

  const onWarning = (message: string): void => warn(ctx, mode.sink, message);
  reserve(BUFFER_BYTES);
  const opening = { key, refusesPlaintext: !isUnencrypted, onWarning, signal, reserve };
  const asOf = yield* backupTimestamp(ctx, job, statement, backups, opening);
  const snapshot = yield* wait(backups.open(location, { ...opening, asOf }));
  try {
    ctx.effects.noteLasting('it ran RESTORE');
    const micros = microsOfTimestamp(snapshot.ts);
    const time = encodeText(TIMESTAMPTZ, micros, ctx.settings.config.format);
    const yielder = new Yielder(execPorts(ctx));
    const ports: RestorePorts = {
      kv: shared.kv,
      objectIds: shared.objectIds.forSession(signal),
      scheduler: shared.env.scheduler,
      reserve,
      snapshot,
      signal,
      pause: ctx.pause,
      yieldIfDue: () => yielder.after(ROWS_PER_OBJECT),
      closedSequenceState(row) {
        const { last, isCalled } = decodeState(row);
        return { last, isCalled, row: encodeState({ last, isCalled, takeId: undefined }) };
      },
      inTransaction: (work) => inTransaction(ctx, job, mode, work),
    };
    const request = { target, database, dropsForeignKeys, advancesClock, time };
    const restored = yield* restoreFrom(ports, request);
    for (const message of restored.notices)
      ctx.notice(mode.sink, { severity: 'NOTICE', sqlState: '00000', message });
    for (const [message, hint] of restored.warnings)
      ctx.notice(mode.sink, { severity: 'WARNING', sqlState: SQLSTATE.WARNING, message, hint });
    let rows = 0;
    for (const [tableId, count] of restored.rows) {
      // Automatic ANALYZE learns of the rows in this way.
      shared.changes.add(tableId, count);
      rows += count;
    }
    mode.sink.columns(COLUMNS);
    yield* wait(
      mode.sink.row([micros, ...[restored.tableCount, rows, restored.bytes].map(BigInt)]),
    );
    return TAG;
  } finally {
    snapshot.close();
  }
}

function inTransaction(
  ctx: SessionContext,
  job: Job,
  mode: RunMode,
  work: (editor: SchemaEditor) => Steps<void>,
): Steps<void> {
  const apply = (editor: SchemaEditor): Steps<void> => {
    // The user may have lost the privilege while the rows were being loaded.
    requireBackups(ctx, TAG);
    return work(editor);
  };
  return runInOwnTransaction(ctx, job, mode, { tag: TAG, apply, allowsParameters: true });
}
