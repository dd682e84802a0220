/** Returns each input row once per grouping set, with the number of the set appended as an extra column. */
import type { Steps } from '../../../base/steps.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';
import { Yielder, widened } from '../operator.ts';

export class GroupingSetsOperator implements Operator {
  readonly #input: Operator;
  readonly #count: number;
  readonly #yielder: Yielder;
  #batch: Batch = [];
  #set = 0;

  constructor(input: Operator, count: number, ports: ExecPorts) {
    this.#input = input;
    this.#count = count;
    this.#set = count;
    this.#yielder = new Yielder(ports);
  }

  *next(): Steps<Batch | undefined> {
    if (this.#set === this.#count) {
      const batch = yield* this.#input.next();
      if (batch === undefined) return undefined;
      this.#batch = batch;
      this.#set = 0;
    }
    const set = this.#set++;
    yield* this.#yielder.after(this.#batch.length);
    return this.#batch.map((row) => {
      const copy = widened(row, 1);
      copy[row.length] = set;
      return copy;
    });
  }

  close(): void {
    this.#input.close();
    this.#batch = [];
  }
}
