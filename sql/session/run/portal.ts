/**
 * A portal: a prepared statement with its parameters, and what is left of its rows when it stopped at a row limit. A
 * cursor is one that was declared.
 */
import type { Batch, Breather, Operator } from '../../exec/operator.ts';
import type { StatementMemory } from '../../exec/node-memory.ts';
import type { Steps } from '../../../src/base/steps.ts';
import { wait } from '../../../src/base/steps.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { CursorRows } from './cursor-rows.ts';
import type { PreparedStatement } from './prepared-statement.ts';
import type { ResultColumn, ResultSink } from '../session-api.ts';
import type { CursorKey, Running } from '../../plan/statement-planner.ts';

/** What DECLARE has said. */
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
  /** Its message is being handled: it is not to be closed under it. */
  isRunning = false;
  /** False once the transaction of a cursor WITH HOLD has committed. */
  isOfTransaction = true;
  rows: RowStream | undefined;
  columns: readonly ResultColumn[] | undefined;
  /** Which rows of tables its rows are. */
  keys: readonly CursorKey[] = [];
  /** Once something was fetched from it, or it was declared. */
  cursor: CursorRows | undefined;
  /** All its rows have been given: executing it again gives none. */
  isDone = false;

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

  /** As if it had never been executed: its transaction is run again. */
  restart(): void {
    this.close();
    this.isDone = false;
  }

  close(): void {
    this.cursor?.close();
    this.cursor = undefined;
    this.rows?.close();
    this.rows = undefined;
  }
}

/** The rows of a running statement on their way to the client, as many as it asks for at a time. */
export class RowStream {
  readonly #running: Running;
  readonly #operator: Operator;
  readonly memory: StatementMemory;
  readonly #breather: Breather;
  #batch: Batch | undefined;
  #at = 0;
  #isEmpty = false;
  /** Rows given in answer to the last request. */
  count = 0;
  onClose: (() => void) | undefined;

  constructor(running: Running, memory: StatementMemory, breather: Breather) {
    this.#breather = breather;
    this.#running = running;
    this.memory = memory;
    this.#operator = running.rows;
  }

  /** Fetches the first batch, before anything is given. */
  *prefetch(): Steps<void> {
    this.#batch = yield* this.#operator.next();
    this.#isEmpty = this.#batch === undefined;
  }

  /** Gives up to `maxRows` rows (0: all); true when there are no more. */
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
      const waiting = long === undefined ? sink.row(row) : yield* this.#breather.through(long);
      if (waiting instanceof Promise) yield* wait(waiting);
      if (this.#breather.isDue()) yield* this.#breather.giveWay();
    }
    return false;
  }

  *next(): Steps<Row | undefined> {
    if (this.#isEmpty) return undefined;
    if (this.#batch === undefined || this.#at >= this.#batch.length) {
      if (!(yield* this.#nextBatch())) return undefined;
    }
    if (this.#breather.isDue()) yield* this.#breather.giveWay();
    return this.#batch?.[this.#at++];
  }

  *#nextBatch(): Steps<boolean> {
    this.#batch = yield* this.#operator.next();
    this.#at = 0;
    this.#isEmpty = this.#batch === undefined;
    return !this.#isEmpty;
  }

  /** See `Running`. */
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
