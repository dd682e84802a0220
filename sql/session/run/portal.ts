/**
 * A portal is a prepared statement with its parameters bound, plus its remaining rows if it was suspended at a row
 * limit. A cursor is a portal created by DECLARE.
 */
import type { Batch, Yielder, Operator } from '../../exec/operator.ts';
import type { StatementMemory } from '../../exec/node-memory.ts';
import type { Steps } from '../../../src/base/steps.ts';
import { wait } from '../../../src/base/steps.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { CursorRows } from './cursor-rows.ts';
import type { PreparedStatement } from './prepared-statement.ts';
import type { ResultColumn } from '../../types/result-column.ts';
import type { ResultSink } from '../session-api.ts';
import type { CursorKey, Plan, Running } from '../../plan/statement-planner.ts';

/** The text and options of a DECLARE statement. */
export interface Declared {
  readonly text: string;
  readonly isHeld: boolean;
  readonly isBinary: boolean;
  readonly createdMicros: bigint;
}

export class Portal {
  readonly name: string;
  readonly prepared: PreparedStatement;
  readonly parameters: readonly Datum[];
  readonly declared: Declared | undefined;
  /** True while the portal is executing. It must not be closed during that time. */
  isRunning = false;
  /** False once the transaction of a cursor WITH HOLD has committed. */
  isOfTransaction = true;
  rows: RowStream | undefined;
  columns: readonly ResultColumn[] | undefined;
  /** Identifies the table rows behind each result row, for WHERE CURRENT OF. */
  keys: readonly CursorKey[] = [];
  /** Set once the portal is used as a cursor, through DECLARE or FETCH. */
  cursor: CursorRows | undefined;
  /** True once all rows have been returned. Executing the portal again returns none. */
  isDone = false;
  /** The plan, if the portal has run to completion on a single-row route. */
  pointPlan: Plan | undefined;

  constructor(
    name: string,
    prepared: PreparedStatement,
    parameters: readonly Datum[],
    declared?: Declared,
  ) {
    this.name = name;
    this.prepared = prepared;
    this.parameters = parameters;
    this.declared = declared;
  }

  open(
    opened: { readonly rows: RowStream; readonly columns: readonly ResultColumn[] | undefined },
    cursor?: CursorRows,
  ): void {
    this.rows = opened.rows;
    this.columns = opened.columns;
    this.cursor = cursor;
  }

  /** Resets the portal to its unexecuted state, for a retry of its transaction. */
  restart(): void {
    this.close();
    this.isDone = false;
    this.pointPlan = undefined;
  }

  close(): void {
    this.cursor?.close();
    this.cursor = undefined;
    this.rows?.close();
    this.rows = undefined;
  }
}

/** Streams the rows of a running statement to the client, as many at a time as it requests. */
export class RowStream {
  readonly #running: Running;
  readonly #operator: Operator;
  readonly memory: StatementMemory;
  readonly #yielder: Yielder;
  #batch: Batch | undefined;
  #at = 0;
  #isEmpty = false;
  /** Number of rows sent by the last call of `send`. */
  count = 0;
  onClose: (() => void) | undefined;

  constructor(running: Running, memory: StatementMemory, yielder: Yielder) {
    this.#yielder = yielder;
    this.#running = running;
    this.memory = memory;
    this.#operator = running.rows;
  }

  /** Fetches the first batch, before any row is sent. */
  *prefetch(): Steps<void> {
    this.#batch = yield* this.#operator.next();
    this.#isEmpty = this.#batch === undefined;
  }

  /** Sends up to `maxRows` rows, or all if `maxRows` is 0. Returns true if the end was reached. */
  *send(sink: ResultSink, maxRows: number): Steps<boolean> {
    this.count = 0;
    if (this.#isEmpty) return true;
    for (let sent = 0; maxRows === 0 || sent < maxRows; sent++) {
      if (this.#batch === undefined || this.#at >= this.#batch.length) {
        if (!(yield* this.#nextBatch())) return true;
      }
      const row = this.#batch?.[this.#at++] ?? [];
      this.count++;
      const long = sink.longRow?.(row);
      const waiting = long === undefined ? sink.row(row) : yield* this.#yielder.through(long);
      if (waiting instanceof Promise) yield* wait(waiting);
      if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
    }
    return false;
  }

  *next(): Steps<Row | undefined> {
    if (this.#isEmpty) return undefined;
    if (this.#batch === undefined || this.#at >= this.#batch.length) {
      if (!(yield* this.#nextBatch())) return undefined;
    }
    if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
    return this.#batch?.[this.#at++];
  }

  *#nextBatch(): Steps<boolean> {
    this.#batch = yield* this.#operator.next();
    this.#at = 0;
    this.#isEmpty = this.#batch === undefined;
    return !this.#isEmpty;
  }

  /** Number of rows changed, if the statement is a write. */
  get changed(): number | undefined {
    return this.#running.changed;
  }

  tag(count = this.count): string {
    return this.#running.tag(count);
  }

  close(): void {
    this.#operator.close();
    this.onClose?.();
    this.memory.end();
  }
}
