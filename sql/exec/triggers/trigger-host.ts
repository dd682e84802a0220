/** The interface through which data-modifying statements have the session run triggers. */
import type { Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { TriggerDescriptor } from '../../catalog/routines/routines.ts';
import { isTableOfView } from '../../catalog/tables/triggered-views.ts';
import { checksOf } from '../../compile/table-checks.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { TriggerEvent } from '../../parser/ast/ast-routine.ts';
import type { Row } from '../../types/datum.ts';
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import type { TransitionTable } from './transition-table.ts';

export type RowEvent = Exclude<TriggerEvent, 'truncate'>;

/** The transition tables for one kind of event. Their rows are composite values of the table's row type. */
export interface Transition {
  readonly old: TransitionTable;
  readonly new: TransitionTable;
}

/** A running statement that buffers its new rows. */
export interface InsertBuffer {
  /** The table of the rows. Undefined if writing them may involve anything else, such as a user's function. */
  readonly table: TableDescriptor | undefined;
  flush(): Steps<void>;
}

/** The event and rows for which a trigger is fired. */
export interface Firing {
  readonly table: TableDescriptor;
  readonly event: TriggerEvent;
  readonly old?: Row | undefined;
  readonly new?: Row | undefined;
  readonly transition?: Transition | undefined;
  /** True if the trigger's inserts may stay buffered, because its statement calls `settle` before they are needed. */
  readonly settlesLater?: boolean;
  /** Set for a deferred event that was queued on behalf of this table's owner. The trigger fires as that owner. */
  readonly runsAs?: TableDescriptor | undefined;
}

export interface TriggerHost {
  /** Whether `session_replication_role` is `replica`. */
  readonly isReplica: boolean;
  /** Whether the running statement fires each trigger as the owner of its table. It then defers none of a user's. */
  readonly firesAsOwner: boolean;
  /** The table whose owner's restricted operation is running, within `asTableOwners`. */
  readonly actingFor: TableDescriptor | undefined;
  /**
   * Runs a statement on behalf of no user. Each of its triggers and referential actions is a security-restricted
   * operation of its table's owner. Statements within those triggers behave as usual.
   */
  asTableOwners<T>(statement: Steps<T>): Steps<T>;
  /** The nesting depth of triggers. A referential action counts as one level. */
  depth: number;
  /** The running statements that buffer new rows. They are flushed before a routine can see their tables. */
  readonly unwritten: InsertBuffer[];
  /**
   * Switches to the role that owns the table, as referential actions require. Returns a function that switches back.
   */
  asOwnerOf(table: TableDescriptor): Steps<() => void>;
  /**
   * Throws 42501 inside a security-restricted operation, because a deferred trigger would later run as a different
   * user. That does not apply while `actingFor` is set, because the event then records its user.
   */
  requireDeferralAllowed(): void;
  /** Evaluates the trigger's WHEN condition. */
  evaluateWhen(trigger: TriggerDescriptor, firing: Firing): Steps<boolean>;
  /**
   * Runs the trigger function. Unless it is an AFTER trigger, returns its row, or undefined for NULL. A function that
   * is not volatile reads through `reads`.
   */
  fire(trigger: TriggerDescriptor, firing: Firing, reads?: KvReads): Steps<Row | undefined>;
  /** Whether a row trigger only computes or rejects its row (pure-triggers.ts). */
  isPure(table: TableDescriptor, trigger: TriggerDescriptor): Steps<boolean>;
  /** Flushes the buffered inserts of triggers that were fired with `settlesLater`. */
  settle(): Steps<void>;
  /** Incremented by each statement in a routine that may have changed the schema. */
  readonly schemaEpoch: number;
  /** Incremented by each statement in a routine that writes rows. */
  readonly writeCount: number;
  hasWritten(tableId: number, sinceCount: number): boolean;
}

export type RowTriggerHost = Pick<TriggerHost, 'evaluateWhen' | 'fire'>;

/** Returns the value of `InsertBuffer.table` for a statement that evaluates nothing else when it writes its rows. */
export function unlessCallingOut(table: TableDescriptor): TableDescriptor | undefined {
  const hasConditions = table.triggers?.some(
    ({ timing, when }) => timing === 'after' && when !== undefined,
  );
  const callsOut =
    hasConditions === true || checksOf(table).some(({ needsSession }) => needsSession === true);
  return callsOut || isTableOfView(table) ? undefined : table;
}

/**
 * Runs a statement that buffers new rows. If it fails, the buffer is flushed first, so that a constraint violation in
 * an earlier row takes precedence.
 */
export function* withBufferedInserts<T>(
  { unwritten }: Pick<TriggerHost, 'unwritten'>,
  buffer: InsertBuffer,
  steps: Steps<T>,
): Steps<T> {
  unwritten.push(buffer);
  try {
    return yield* steps;
  } catch (error) {
    if (isStatementError(error)) yield* buffer.flush();
    throw error;
  } finally {
    // The data-modifying parts of a WITH are interleaved, so this is not always the last entry.
    unwritten.splice(unwritten.lastIndexOf(buffer), 1);
  }
}

/**
 * Whether an error was caused by the statement's own data or code, and not by a cancellation, a conflict or a resource
 * limit.
 */
export function isStatementError(error: unknown): boolean {
  return error instanceof SqlError && !/^(40|5[3478])/.test(error.sqlState);
}
