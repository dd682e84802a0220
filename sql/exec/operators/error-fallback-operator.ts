/**
 * Holds back the first rows of a plan, and replaces the plan if a value makes it fail meanwhile. The result always
 * comes from a single plan. If the replacement fails too, the consumer sees the rows and the error of the first plan.
 */
import type { Steps } from '../../../base/steps.ts';
import { isPlanDependent, mayDependOnRow } from '../../errors/plan-dependent.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';

const HELD_ROWS_MAX = 10_000;

interface Plans {
  /** The number of rows that the consumer is expected to read. */
  readonly rows: number;
  first(): Operator;
  second(): Operator;
}

export class ErrorFallbackOperator implements Operator {
  readonly #plans: Plans;
  readonly #memory: MemoryBudget;
  #input: Operator;
  #held: Batch[] | undefined;
  #hasEnded = false;
  #error: Error | undefined;

  constructor(plans: Plans, ports: ExecPorts) {
    this.#plans = plans;
    this.#memory = new MemoryBudget('first rows of a join', ports);
    this.#input = plans.first();
  }

  *next(): Steps<Batch | undefined> {
    this.#held ??= (yield* this.#start()).reverse();
    const batch = this.#held.pop();
    if (batch !== undefined) return batch;
    this.#memory.reset();
    if (this.#error !== undefined) throw this.#error;
    return this.#hasEnded ? undefined : yield* this.#input.next();
  }

  close(): void {
    this.#held = [];
    this.#memory.reset();
    this.#input.close();
  }

  *#start(): Steps<Batch[]> {
    const batches: Batch[] = [];
    try {
      return yield* this.#readInto(batches);
    } catch (error) {
      if (!mayDependOnRow(error)) throw error;
      const replaced = yield* this.#trySecond();
      if (replaced === undefined) this.#error = error;
      return replaced ?? batches;
    }
  }

  *#trySecond(): Steps<Batch[] | undefined> {
    this.#input.close();
    try {
      this.#input = this.#plans.second();
      return yield* this.#readInto([]);
    } catch (error) {
      if (!mayDependOnRow(error) && !isPlanDependent(error)) throw error;
      return undefined;
    }
  }

  *#readInto(batches: Batch[]): Steps<Batch[]> {
    for (let left = Math.min(this.#plans.rows, HELD_ROWS_MAX); ;) {
      const batch = yield* this.#input.next();
      this.#hasEnded = batch === undefined;
      if (batch === undefined) return batches;
      batches.push(batch);
      left -= batch.length;
      if (left <= 0 || !this.#memory.tryAddRows(batch)) return batches;
    }
  }
}
