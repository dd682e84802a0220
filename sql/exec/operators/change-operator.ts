/**
 * Returns the RETURNING rows of a data-modifying statement in WITH (a "change"). The change starts when its first row
 * is read, and usually runs to completion at once. If triggers could observe the difference, it pauses after each row
 * and continues when the next one is read, as in PostgreSQL.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Batch, Operator } from '../operator.ts';
import type { RowStore } from '../spill/row-store.ts';
import type { InsertBuffer } from '../triggers/trigger-host.ts';

/** The interface through which a data-modifying CTE passes its rows to the statement that reads them. */
export interface ChangeReader {
  /** Whether the data-modifying CTE must call `suspendUntilRead` after each row. */
  readonly suspendsPerRow: boolean;
  /** Suspends the data-modifying CTE until the reader has consumed all of `rows` and asks for another row. */
  suspendUntilRead(rows: RowStore): Steps<void>;
}

export interface ChangeOperatorPorts {
  /** Runs the data-modifying statement and returns all its RETURNING rows. */
  run(reader: ChangeReader): Steps<RowStore | undefined>;
  /** Whether any part of the statement that has started to modify rows has triggers. */
  hasTriggers(): boolean;
  /** The statements that have buffered inserts. See `TriggerHost.unwritten`. */
  readonly unwritten: readonly InsertBuffer[];
}

/** Sentinel that `suspendUntilRead` yields. It is never awaited, because `ChangeOperator` intercepts it. */
const SUSPEND: Promise<unknown> = Promise.resolve();

export class ChangeOperator implements Operator, ChangeReader {
  readonly #ports: ChangeOperatorPorts;
  /** The suspended data-modifying statement. Undefined before it starts and after it ends. */
  #change: Steps<RowStore | undefined> | undefined;
  #isStarted = false;
  #rows: RowStore | undefined;
  #place = 0;

  constructor(ports: ChangeOperatorPorts) {
    this.#ports = ports;
  }

  get suspendsPerRow(): boolean {
    return this.#ports.hasTriggers();
  }

  *suspendUntilRead(rows: RowStore): Steps<void> {
    this.#rows = rows;
    if (rows.count > this.#place) yield SUSPEND;
  }

  *next(): Steps<Batch | undefined> {
    if (!this.#isStarted) this.#change = this.#ports.run(this);
    this.#isStarted = true;
    if (this.#change !== undefined && this.#place === (this.#rows?.count ?? 0)) {
      // Rows that the reader derived from the previous row must be written before the next row is modified.
      for (const buffer of this.suspendsPerRow ? [...this.#ports.unwritten] : [])
        yield* buffer.flush();
      yield* this.#resume(this.#change);
    }
    const batch = yield* this.#rows?.batchAt(this.#place) ?? wait(undefined);
    this.#place += batch?.length ?? 0;
    return batch;
  }

  /** Runs the data-modifying statement until it has produced a row for the reader, or has finished. */
  *#resume(change: Steps<RowStore | undefined>): Steps<void> {
    let step = change.next();
    while (step.done !== true) {
      if (step.value === SUSPEND) return;
      const outcome = yield* settled(step.value);
      step = 'error' in outcome ? change.throw(outcome.error) : change.next(outcome.value);
    }
    this.#change = undefined;
    this.#rows = step.value;
  }

  close(): void {
    this.#change?.return(undefined);
    this.#change = undefined;
  }
}

function* settled(waiting: Promise<unknown>): Steps<{ value: unknown } | { error: unknown }> {
  try {
    return { value: yield waiting };
  } catch (error) {
    return { error };
  }
}
