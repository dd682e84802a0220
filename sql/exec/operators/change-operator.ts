/**
 * The RETURNING rows of a change in WITH. The change starts when its first row is read. Usually it then runs to its end.
 * Where triggers could tell the difference, it stops after each row and continues when the next one is read, as in
 * PostgreSQL.
 */
import type { Steps } from '../../../src/base/steps.ts';
import { wait } from '../../../src/base/steps.ts';
import type { Batch, Operator } from '../operator.ts';
import type { RowStore } from '../spill/row-store.ts';
import type { Flush } from '../triggers/trigger-host.ts';

/** What a change knows of the statement that reads its rows. */
export interface ChangeReader {
  /** Whether the change has to call `handOver` after each row. */
  readonly takesTurns: boolean;
  /** Suspends the change until all of these rows have been read, and another one is asked for. */
  handOver(rows: RowStore): Steps<void>;
}

export interface ChangeOperatorPorts {
  /** Returns all RETURNING rows. */
  run(reader: ChangeReader): Steps<RowStore | undefined>;
  /** Whether a change of the statement that has started so far has triggers. */
  hasTriggers(): boolean;
  /** See `TriggerHost.unwritten`. */
  readonly unwritten: readonly Flush[];
}

/** Yielded by `handOver`. It is never awaited: the operator that drives the change intercepts it. */
const TURN: Promise<unknown> = Promise.resolve();

export class ChangeOperator implements Operator, ChangeReader {
  readonly #ports: ChangeOperatorPorts;
  /** Undefined before the change starts and after it ends. */
  #change: Steps<RowStore | undefined> | undefined;
  #isStarted = false;
  #rows: RowStore | undefined;
  #place = 0;

  constructor(ports: ChangeOperatorPorts) {
    this.#ports = ports;
  }

  get takesTurns(): boolean {
    return this.#ports.hasTriggers();
  }

  *handOver(rows: RowStore): Steps<void> {
    this.#rows = rows;
    if (rows.count > this.#place) yield TURN;
  }

  *next(): Steps<Batch | undefined> {
    if (!this.#isStarted) this.#change = this.#ports.run(this);
    this.#isStarted = true;
    if (this.#change !== undefined && this.#place === (this.#rows?.count ?? 0)) {
      // What the reader has made of the previous row is written before the next row is changed.
      for (const flush of this.takesTurns ? [...this.#ports.unwritten] : []) yield* flush();
      yield* this.#resume(this.#change);
    }
    const batch = yield* this.#rows?.batchAt(this.#place) ?? wait(undefined);
    this.#place += batch?.length ?? 0;
    return batch;
  }

  /** Runs the change until it hands over a row or ends. */
  *#resume(change: Steps<RowStore | undefined>): Steps<void> {
    let step = change.next();
    while (step.done !== true) {
      if (step.value === TURN) return;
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
