/** What changes of rows ask of their session, where tables have triggers. */
import type { Steps } from '../../../src/base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import type { TriggerDescriptor } from '../../catalog/routines.ts';
import type { TriggerEvent } from '../../parser/ast-routine.ts';
import type { Datum, Row } from '../../types/datum.ts';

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
  /** To be called before the trigger's function looks at any table. */
  readonly flush?: Flush | undefined;
  /** Nothing but other triggers comes between it and `settle`. */
  readonly isQueued?: boolean;
}

export interface TriggerHost {
  /** By `session_replication_role`. */
  readonly isReplica: boolean;
  /** Of triggers within each other. What a foreign key does counts as one. */
  depth: number;
  /** Of its WHEN. */
  holds(trigger: TriggerDescriptor, firing: Firing): Steps<boolean>;
  /** What its function gives; undefined: NULL. */
  fire(trigger: TriggerDescriptor, firing: Firing): Steps<Row | undefined>;
  /** The last of those that have waited has fired. */
  settle(): Steps<void>;
  /** Grows with each statement of a routine that writes rows. */
  readonly writeCount: number;
  hasWritten(tableId: number, sinceCount: number): boolean;
}
