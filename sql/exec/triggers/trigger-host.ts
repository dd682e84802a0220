/** What changes of rows ask of their session, where tables have triggers. */
import type { Steps } from '../../../src/base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { TriggerDescriptor } from '../../catalog/routines.ts';
import type { TriggerEvent } from '../../parser/ast-routine.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { KvReads } from '../../../src/kv/kv-client.ts';

/** All rows that a statement has changed in one way, as values of its table's type. */
export interface Transition {
  readonly old: Datum[];
  readonly new: Datum[];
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
  /** The last of those that have waited has fired. */
  settle(): Steps<void>;
  /** Grows with each statement of a routine that writes rows. */
  readonly writeCount: number;
  hasWritten(tableId: number, sinceCount: number): boolean;
}

/** Runs a statement that holds rows back. */
export function* holdingRows<T>(
  { unwritten }: Pick<TriggerHost, 'unwritten'>,
  holder: { flush(): Steps<void> },
  steps: Steps<T>,
): Steps<T> {
  unwritten.push(() => holder.flush());
  try {
    return yield* steps;
  } finally {
    unwritten.pop();
  }
}
