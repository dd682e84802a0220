/** Undoes a cut-over that is not decided, so that the application continues on its old primary. */
import { runHook } from './hooks.ts';
import { Link } from './link.ts';
import type { Migration } from './migration.ts';
import { answerFrom, withTimeLimit } from './migration.ts';
import type { MigrationRecord } from './record.ts';
import { loadRecord, updateRecord } from './record.ts';
import { StatementError, explained } from './server.ts';
import { describePhase } from './status.ts';
import { allowWrites, dropTriggers, terminateAbandonedSessions } from './write-fence.ts';

export interface UndoOptions {
  readonly timeoutMs: number;
  /** A shell command of the user. */
  readonly onAbort: string | undefined;
}

/** An undo waits for the record for this share of `--timeout`. The application is still paused meanwhile. */
const RECORD_WAIT_SHARE = 1 / 4;

/** Keeps every other run from deciding its cut-over. Such a run may only have lost its lock. */
export function revoke({ quorate }: Migration, record: MigrationRecord): Promise<MigrationRecord> {
  return updateRecord(quorate, record, { phase: 'switching', attempt: undefined });
}

/** The application continues first. No other run may be able to decide `record`. */
export async function undo(
  migration: Migration,
  record: MigrationRecord,
  { onAbort }: UndoOptions,
): Promise<MigrationRecord> {
  const link = new Link(migration, record);
  try {
    await withTimeLimit(migration, answerFrom(record.primary), async (signal) => {
      await terminateAbandonedSessions(link.publisher, signal);
      await allowWrites(link.publisher);
    });
    migration.print(`${record.primary} is writable.`);
  } finally {
    // The application belongs on the old primary even if that is still read-only.
    await runHook('--on-abort', onAbort).catch((error: unknown) => {
      migration.print(`${(error as Error).message} Check that the application is not paused.`);
    });
  }
  const undone = await withTimeLimit(migration, answerFrom('A server'), async () => {
    await link.reverse.remove();
    await link.resume();
    return updateRecord(migration.quorate, record, { phase: 'replicating', attempt: undefined });
  });
  await dropTriggers(link.publisher, migration);
  return undone;
}

/** Undoes this run's own cut-over, unless another run has taken it over. Returns the error to report. */
export async function undoAfter(
  error: unknown,
  migration: Migration,
  switching: MigrationRecord,
  options: UndoOptions,
): Promise<Error> {
  try {
    let record = (await tryLoadRecord(migration, options)) ?? switching;
    if (record.attempt !== switching.attempt) {
      if (record.primary !== switching.primary || record.phase !== 'replicating') {
        return explained(
          error,
          `Another run has taken over the cut-over. Check that the application is not paused. ${describePhase(record)}`,
        );
      }
      // The other run has only undone the cut-over. This run may have set the fence since then.
      record = await revoke(migration, record);
    }
    const undone = await undo(migration, record, options);
    return explained(error, `The cut-over was undone. ${describePhase(undone)}`);
  } catch (second) {
    return explained(
      error,
      `Undoing the cut-over failed too: ${(second as Error).message}\n${describePhase(switching)}`,
    );
  }
}

/** Returns undefined if Quorate does not answer. The old primary must become writable again in that case too. */
function tryLoadRecord(
  migration: Migration,
  { timeoutMs }: UndoOptions,
): Promise<MigrationRecord | undefined> {
  const limit = answerFrom('Quorate', timeoutMs * RECORD_WAIT_SHARE);
  return withTimeLimit(migration, limit, () => loadRecord(migration.quorate)).catch(
    (error: unknown) => {
      if (error instanceof StatementError && !error.isTransient) throw error;
      return undefined;
    },
  );
}
