/**
 * Shares the output of one operator among several readers, each with its own position. Rows are produced when the first
 * reader needs them, and stored for the others. They spill to a scratch file if they do not fit in memory.
 */
import type { Steps } from '../../../base/steps.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { Yielder } from '../operator.ts';
import { RowStore } from '../spill/row-store.ts';

export class SharedRows {
  readonly #source: Operator;
  readonly #rows: RowStore;
  readonly #yielder: Yielder;
  #isComplete = false;

  /** `what` names the operator in out-of-memory errors. */
  constructor(what: string, source: Operator, ports: ExecPorts) {
    this.#source = source;
    this.#rows = new RowStore(new MemoryBudget(what, ports), ports);
    this.#yielder = new Yielder(ports);
  }

  reader(): Operator {
    const reader = { place: 0 };
    return { next: () => this.#next(reader), close: () => undefined };
  }

  close(): void {
    this.#source.close();
    this.#rows.close();
  }

  *#next(reader: { place: number }): Steps<Batch | undefined> {
    const batch = (yield* this.#rows.batchAt(reader.place)) ?? (yield* this.#readNextBatch());
    if (batch === undefined) return undefined;
    reader.place += batch.length;
    yield* this.#yielder.after(batch.length);
    return batch;
  }

  *#readNextBatch(): Steps<Batch | undefined> {
    const batch = this.#isComplete ? undefined : yield* this.#source.next();
    if (batch === undefined) this.#isComplete = true;
    else for (const row of batch) this.#rows.add(row);
    return batch;
  }
}
