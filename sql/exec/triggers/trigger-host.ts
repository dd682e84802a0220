/** What changes of rows ask of their session, where tables have triggers. */
import type { Steps } from '../../../src/base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { TriggerDescriptor } from '../../catalog/routines.ts';
import { SqlError } from '../../errors/sql-error.ts';
import type { TriggerEvent } from '../../parser/ast-routine.ts';
import type { Row } from '../../types/datum.ts';
import type { KvReads } from '../../../src/kv/kv-client.ts';
import type { TransitionTable } from './transition-table.ts';

export type RowEvent = Exclude<TriggerEvent, 'truncate'>;

/** All rows that a statement has changed in one way, as values of its table's type. */
export interface Transition {
  readonly old: TransitionTable;
  readonly new: TransitionTable;
}

/** Writes the rows that a statement has made and still holds. */
export type Flush = () => Steps<void>;

/** What a trigger is fired for. */
export interface Firing {
  readonly table: TableDescriptor;
  readonly event: TriggerEvent;
  readonly old?: Row | undefined;
  readonly new?: Row | undefined;
  readonly transition?: Transition | undefined;
  /** Nothing but other triggers comes between it and `settle`. */
  readonly isQueued?: boolean;
}

export interface TriggerHost {
  /** By `session_replication_role`. */
  readonly isReplica: boolean;
  /** Of triggers within each other. What a foreign key does counts as one. */
  depth: number;
  /** Of the statements that are at making rows in batches: these are written before a routine looks at any table. */
  readonly unwritten: Flush[];
  /** What a foreign key does to a table is done as its owner. Gives what ends that. */
  asOwnerOf(table: TableDescriptor): Steps<() => void>;
  /** 42501 where nothing may be left to the session, whose user is another one then. */
  mustLetDefer(): void;
  /** Of its WHEN. */
  holds(trigger: TriggerDescriptor, firing: Firing): Steps<boolean>;
  /** What its function gives; undefined: NULL. `reads`: what that sees unless it is volatile. */
  fire(trigger: TriggerDescriptor, firing: Firing, reads?: KvReads): Steps<Row | undefined>;
  /** Writes the rows that queued triggers have inserted into a buffer. */
  settle(): Steps<void>;
  /** Grows with each statement of a routine that may have changed the schema. */
  readonly schemaEpoch: number;
  /** Grows with each statement of a routine that writes rows. */
  readonly writeCount: number;
  hasWritten(tableId: number, sinceCount: number): boolean;
}

/** Runs a statement that buffers new rows. If it fails, a violation among the buffered rows is the first error. */
export function* holdingRows<T>(
  { unwritten }: Pick<TriggerHost, 'unwritten'>,
  holder: { flush(): Steps<void> },
  steps: Steps<T>,
): Steps<T> {
  const flush: Flush = () => holder.flush();
  unwritten.push(flush);
  try {
    return yield* steps;
  } catch (error) {
    if (isStatementError(error)) yield* flush();
    throw error;
  } finally {
    // The changes in a WITH take turns, so this is not always the last entry.
    unwritten.splice(unwritten.lastIndexOf(flush), 1);
  }
}

/** Whether the statement's own data or code has caused an error, and not a cancellation, a conflict or a limit. */
export function isStatementError(error: unknown): boolean {
  return error instanceof SqlError && !/^(40|5[3478])/.test(error.sqlState);
}
