/** The interfaces through which statements reach the routines and triggers of their session. */
import type { DdlEvent } from '../../catalog/event-triggers.ts';
import type { DdlEventData } from '../../functions/session-hooks.ts';
import type { Activation } from '../../routines/activation.ts';
import type { BufferedInserts } from './buffered-inserts.ts';
import type { Datum } from '../../types/datum.ts';
import type { Firing, TriggerHost } from '../../exec/triggers/trigger-host.ts';
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import type { QueryingWork } from '../../functions/eval-context.ts';
import type { RoutineCall } from '../../algebra/routine-call.ts';
import type { RoutineDescriptor } from '../../catalog/routines/routines.ts';
import type { RoutineHost } from '../../routines/host.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';

export interface EventFiring extends DdlEventData {
  readonly event: DdlEvent;
  readonly tag: string;
  /** True if an earlier run of the statement has fired this event, and has sent its notices. */
  readonly isRepeated: boolean;
}

/** Implemented by `RoutineRunner`. */
export interface SessionRoutines extends RoutineHost {
  readonly inserts: BufferedInserts;
  readonly isRunning: boolean;
  /** The event of the innermost running event trigger. */
  readonly event: EventFiring | undefined;
  /** The number of routines on the call stack. */
  readonly depth: number;
  /** Whether an active statement is modifying the table while it calls routines. */
  isChanging(tableId: number): boolean;
  /**
   * Runs a statement that may call routines. If the statement has to restart, the routines' side effects other than
   * writes are undone too.
   */
  around<T>(changing: readonly TableDescriptor[], statement: Steps<T>): Steps<T>;
  /**
   * Calls a routine from an expression. `reads` is the view of the data that the calling statement reads. A
   * set-returning function returns its rows as an array. `pastTs` is the time of the call's AS OF SYSTEM TIME clause.
   */
  call(
    call: RoutineCall,
    args: readonly Datum[],
    reads: KvReads | undefined,
    pastTs?: Timestamp,
  ): Datum;
  /** Runs a built-in function that executes queries, from within an expression. */
  withQueries<T>(work: () => QueryingWork<T>, reads: KvReads | undefined): T;
  /**
   * Checks the routine's schema fence, once per transaction. A transaction that begins after a function was replaced
   * therefore never runs the old version.
   */
  checkSchemaFence(routine: RoutineDescriptor): Steps<void>;
  /** Returns the current descriptor of a routine. A cached one older than `version` is read again. */
  routine(id: number, version?: number): Steps<RoutineDescriptor>;
  /** Returns the result of `routine` if it needs no read. */
  cachedRoutine(id: number, version?: number): RoutineDescriptor | undefined;
  /** Runs `steps` with the routine's user and settings. */
  inContextOf<T>(routine: RoutineDescriptor, steps: Steps<T>): Steps<T>;
  runEventTrigger(routine: RoutineDescriptor, firing: EventFiring): Steps<void>;
  runTrigger(
    routine: RoutineDescriptor,
    activation: Activation,
    firing: Firing,
    reads: KvReads | undefined,
  ): Steps<void>;
}

/** Implemented by `TriggerRunner`. */
export interface SessionTriggers extends TriggerHost {
  /** Records that a statement in a routine has written to the table. */
  noteWritten(tableId: number): void;
  /** Records that a statement in a routine may have changed the schema. */
  noteSchemaChange(): void;
  /** Gives a role's settings to the restricted operations of the table owners that have that role's privileges. */
  shareSettings(roleOid: number, values: readonly (readonly [string, string])[]): void;
}
