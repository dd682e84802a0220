/** Streams the rows of a running statement to the client, as many at a time as it requests. */
import type { Batch, Yielder, Operator } from '../../exec/operator.ts';
import type { StatementMemory } from '../../exec/node-memory.ts';
import { type Steps, wait } from '../../../base/steps.ts';
import type { Row } from '../../types/datum.ts';
import type { ResultSink } from '../session-api.ts';
import type { Running } from '../../plan/statement-planner.ts';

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
    try {
      this.#batch = yield* this.#operator.next();
    } catch (error) {
      // The caller does not own the stream yet, and the operators may already have scratch files.
      this.#operator.close();
      throw error;
    }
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

  /** Takes the next row of the current batch, if there is one. It leaves any yield to the next call of `next`. */
  tryNext(): Row | undefined {
    const batch = this.#batch;
    if (batch === undefined || this.#at >= batch.length) return undefined;
    this.#yielder.note(1);
    return batch[this.#at++];
  }

  /** Returns the next whole batch, for a caller that takes no single rows. */
  *takeBatch(): Steps<Batch | undefined> {
    if (this.#batch === undefined && !this.#isEmpty) yield* this.#nextBatch();
    const batch = this.#batch;
    this.#batch = undefined;
    return batch;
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
