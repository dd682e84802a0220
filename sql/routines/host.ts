/**
 * The services that a running routine needs from its host. The host is normally a session. Functions in indexes and
 * generated columns run in a host without a session (`StoredCalls`).
 *
 * Instructions are synchronous, like expressions. An instruction that has to wait is run again from its start, and
 * `once` replays the results that it has already received. So an instruction must not change variables until it has
 * everything it needs.
 */
import type { Steps } from '../../base/steps.ts';
import type { BindContext } from '../binder/bind-context.ts';
import type { Variables } from '../binder/variables.ts';
import type { RoutineCall } from '../algebra/routine-call.ts';
import type { SqlError } from '../errors/sql-error.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { ParsedStatement } from '../parser/ast/ast-statement.ts';
import type { Notice } from '../errors/notice.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { RecordField } from '../types/sql-type.ts';
import type { LanguageOptions } from './language-options.ts';
import type { ResultColumn } from '../types/result-column.ts';

/**
 * A cached binding or plan that depends on the catalog. Sessions may share it, and each checks with `isValid` that it is
 * still valid.
 */
export interface CachedBinding<T> {
  readonly value: T;
  readonly basis: unknown;
}

export interface StatementText {
  readonly text: string;
  readonly parsed: ParsedStatement;
  /** The number of rows that the routine is expected to fetch, if not all. */
  readonly firstRows?: number | undefined;
  /** True for the query of a cursor. */
  readonly isCursor?: boolean | undefined;
  /** True for the query of a FOR loop. */
  readonly isLoop?: boolean | undefined;
}

export interface NestedStatement<Plan = HostPlan> extends StatementText {
  variables(): Variables;
  readonly parameters: readonly Datum[];
  /**
   * Returns the plan of a query or change. Pass `mustRebind` if the previous plan was stale, to plan the statement again.
   */
  plan(mustRebind: boolean): Steps<Plan>;
  /**
   * Present if later executions get the same plan from `plan`. Returns the result of `plan(false)` if that needs no
   * planning.
   */
  cachedPlan?(): Plan | undefined;
  /** True if `plan` binds with the session's own role and settings, so that the host may plan again for the values. */
  readonly allowsVariants?: boolean;
  /** True if a client could have sent the text: its only variables are `$1`, `$2` and so on. */
  readonly isStandalone?: boolean;
  /** True if other statements may run before this statement's last row is fetched. */
  readonly isInterleaved: boolean;
  /** For DECLARE CURSOR, its query, if that caches its plan. */
  readonly query?: NestedStatement<Plan> | undefined;
}

export interface Outcome {
  /** The result columns, or undefined if the statement returns no rows. */
  readonly columns: readonly RecordField[] | undefined;
  readonly first: Row | undefined;
  /** Number of changed rows for a change, and otherwise the number of fetched rows. */
  readonly count: number;
}

/** A started statement. Its changes are already complete. The caller must close it. */
export interface NestedRows {
  /** The result columns, or undefined if the statement returns no rows. */
  readonly columns: readonly RecordField[] | undefined;
  /** Number of rows that the statement changed or, for MOVE, skipped. Undefined for other statements. */
  readonly changed: number | undefined;
  next(): Steps<Row | undefined>;
  /** Takes the next row if it is in memory. Otherwise, and after the last row, the caller must use `next`. */
  tryNext?(): Row | undefined;
  /** Called before the first row by a FOR loop that cannot commit. See locked-loop-rows.ts. */
  fetchInGroups?(): void;
  /** Buffers the remaining rows so that the transaction can end. */
  materialize?(): Steps<void>;
  close(): void;
}

export interface Subtransaction {
  release(): void;
  rollback(): void;
}

/** Charges memory to the node's budget. `add` throws 53200 if the budget is exceeded. */
export interface MemoryCharge {
  add(bytes: number): void;
  reset(): void;
}

export interface RoutineHost {
  readonly evalContext: EvalContext;
  readonly options: LanguageOptions;
  /** A number that changes whenever the session changes its settings or the schema. */
  readonly epoch: number;
  /** Whether an expression that is only `[NOT] EXISTS` may run its subquery as a statement. */
  readonly runsExistsAsQuery?: boolean;
  /**
   * Calls `step` until it returns false. Waits and calls it again if it throws `EvaluationWait`, and periodically
   * yields to other work.
   */
  repeat(step: () => boolean): Steps<void>;
  /** Runs `steps` and returns their result. They run only once, even if the instruction is repeated after a wait. */
  once<T>(steps: () => Steps<T>): T;
  /** Evaluates a volatile expression that cannot wait. A repeated instruction gets the first result again. */
  firstResult(compute: () => Datum): Datum;
  /** Runs steps that cache their own result. Unlike `once`, it records nothing for a repeated instruction. */
  waitFor(steps: Steps<unknown>): void;

  bind<T>(
    text: string,
    variables: Variables,
    use: (ctx: BindContext) => T,
  ): Steps<CachedBinding<T>>;
  plan(statement: StatementText, variables: Variables): Steps<CachedBinding<HostPlan>>;
  isValid(held: CachedBinding<unknown>): boolean;
  execute(statement: NestedStatement): Steps<NestedRows>;
  parse(text: string): Steps<readonly ParsedStatement[]>;
  /** Runs a procedure or DO block. `mayCommit` is true if the calling context allows COMMIT and ROLLBACK. */
  perform(call: RoutineCall, args: readonly Datum[], mayCommit: boolean): Steps<Datum>;

  subtransaction(): Subtransaction;
  /** Ends the transaction and starts a new one. With `andChain`, the new transaction keeps the same modes. */
  endTransaction(how: 'commit' | 'rollback', andChain: boolean): Steps<void>;
  /**
   * Returns the error as an exception handler sees it. Returns undefined if it cannot be caught because the transaction
   * or the enclosing statement cannot continue.
   */
  catchable(error: unknown): SqlError | undefined;
  /**
   * Writes the rows that INSERTs have buffered, so that their errors are raised before anything that follows. Must be
   * called inside an evaluation, because it may wait.
   */
  writeBuffered(): void;
  /** Must be called inside an evaluation. */
  notice(notice: Notice): void;
  /** Waits while the client is slow to read its notices. Must be called inside an evaluation. */
  waitForClient?(): void;
  /** Generates an unused cursor name. */
  cursorName(): string;
  /** Does FETCH NEXT if the row is in memory. Otherwise the caller must execute that statement. */
  tryFetch?(cursor: string): Outcome | undefined;
  /** Buffers the remaining rows of a cursor, so that it outlasts the transaction. */
  holdCursor?(name: string): Steps<void>;
  /** Closes the cursor if it is still open. */
  closeCursor(name: string): void;
  newMemoryCharge(): MemoryCharge;
  bytesOf(value: Datum): number;
  /** Returns the current location of each running routine, innermost first. */
  callStack(): string;
}

/** A statement's plan. The interpreter keeps it, and hands it back to the host that made it. */
export interface HostPlan {
  readonly columns: readonly ResultColumn[] | undefined;
}
