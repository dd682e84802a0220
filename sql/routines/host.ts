/**
 * What a running routine asks of whoever runs it: a session, or nobody where an index has an entry made.
 *
 * Its instructions are synchronous, as expressions are. One that has to wait is run again from its start, and `once` gives
 * it what it has been given before: so it changes its variables only when it has all that it needs.
 */
import type { Steps } from '../../src/base/steps.ts';
import type { BindContext } from '../binder/bind-context.ts';
import type { Variables } from '../binder/variables.ts';
import type { RoutineCall } from '../catalog/routines.ts';
import type { SqlError } from '../errors/sql-error.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { ParsedStatement } from '../parser/ast-statement.ts';
import type { Plan } from '../plan/statement-planner.ts';
import type { Notice } from '../session/session-api.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { RecordField } from '../types/sql-type.ts';
import type { LanguageOptions } from './language-options.ts';

/** What was made with names of the catalog. It may be shared by sessions, each of which asks whether it `holds`. */
export interface Held<T> {
  readonly value: T;
  readonly basis: unknown;
}

export interface StatementText {
  readonly text: string;
  readonly parsed: ParsedStatement;
}

export interface NestedStatement extends StatementText {
  variables(): Variables;
  readonly parameters: readonly Datum[];
  /** Of a query or change. `isAnew`: the one that was given before is old. */
  plan(isAnew: boolean): Steps<Plan>;
  /** Other statements run before its last row is taken. */
  readonly isInterleaved: boolean;
}

/** A statement that has begun; what it changes it has changed. To be closed. */
export interface NestedRows {
  /** Undefined: it gives no rows. */
  readonly columns: readonly RecordField[] | undefined;
  /** Rows that it has changed or moved over; undefined: it is no such statement. */
  readonly changed: number | undefined;
  next(): Steps<Row | undefined>;
  /** Reads what is left, so that the transaction may end. */
  hold?(): Steps<void>;
  close(): void;
}

export interface Subtransaction {
  release(): void;
  rollback(): void;
}

/** Counts what is held against the memory of the node: 53200 beyond it. */
export interface HeldBytes {
  add(bytes: number): void;
  reset(): void;
}

export interface RoutineHost {
  readonly evalContext: EvalContext;
  readonly options: LanguageOptions;
  /** Another one when the session has changed its settings or the schema. */
  readonly epoch: number;
  /** Calls `step` until it gives false; waits for what it needs, and gives way to others. */
  repeat(step: () => boolean): Steps<void>;
  /** What the steps give. They run once, however often the instruction does. */
  once<T>(steps: () => Steps<T>): T;
  /** Computes a volatile expression that cannot wait. A repeated instruction gets the first result again. */
  firstResult(compute: () => Datum): Datum;
  /** For steps that keep what they find themselves. */
  waitFor(steps: Steps<unknown>): void;

  bind<T>(text: string, variables: Variables, use: (ctx: BindContext) => T): Steps<Held<T>>;
  plan(statement: StatementText, variables: Variables): Steps<Held<Plan>>;
  holds(held: Held<unknown>): boolean;
  execute(statement: NestedStatement): Steps<NestedRows>;
  parse(text: string): Steps<readonly ParsedStatement[]>;
  /** A procedure or DO. `mayCommit`: nothing around it minds. */
  perform(call: RoutineCall, args: readonly Datum[], mayCommit: boolean): Steps<Datum>;

  subtransaction(): Subtransaction;
  /** The next one begins; `andChain`: with the same modes. */
  endTransaction(how: 'commit' | 'rollback', andChain: boolean): Steps<void>;
  /** What a handler sees of a failure; undefined: the transaction, or the statement around, cannot go on. */
  catchable(error: unknown): SqlError | undefined;
  /** Within an evaluation: writes the rows that INSERTs have buffered, so that their errors come before what follows. */
  writeBuffered(): void;
  notice(notice: Notice): void;
  /** One that no cursor has. */
  cursorName(): string;
  /** If it is still there. */
  closeCursor(name: string): void;
  heldBytes(): HeldBytes;
  bytesOf(value: Datum): number;
  /** Where the running routines stand, the innermost first. */
  callStack(): string;
}
