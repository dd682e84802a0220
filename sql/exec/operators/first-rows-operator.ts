/**
 * Tries a plan that should find the first rows of an order early, and replaces it if it costs too much. No row is
 * returned until the attempt has succeeded, so the result always comes from a single plan.
 */
import type { Steps } from '../../../base/steps.ts';
import { isPlanDependent } from '../../errors/plan-dependent.ts';
import { MemoryBudget } from '../memory-budget.ts';
import type { Batch, ExecPorts, Operator } from '../operator.ts';

export const EXHAUSTED = new Error('a plan has exceeded its cost budget');

/** The cost that an attempt may still spend, in the planner's unit. */
export class CostBudget {
  readonly #outer: CostBudget | undefined;
  #left: number;

  /**
   * `outer` is the budget of an enclosing attempt, which pays too. If it is used up, the replacement of the inner
   * attempt also throws, and so ends the enclosing one.
   */
  constructor(cost: number, outer?: CostBudget) {
    this.#left = cost;
    this.#outer = outer;
  }

  /** Throws to end the attempt if the budget is used up. */
  spend(cost: number): void {
    this.#left -= cost;
    this.#outer?.spend(cost);
    if (this.#left < 0) throw EXHAUSTED;
  }

  reset(cost: number): void {
    this.#left = cost;
  }
}

interface Plans {
  /** The number of rows that the consumer reads. */
  readonly rows: number;
  readonly costMax: number;
  ordered(budget: CostBudget): Operator;
  sorted(): Operator;
}

export class FirstRowsOperator implements Operator {
  readonly #plans: Plans;
  readonly #cost: CostBudget;
  readonly #memory: MemoryBudget;
  #input: Operator;
  #batches: Batch[] | undefined;
  #hasEnded = false;

  constructor(plans: Plans, ports: ExecPorts) {
    this.#plans = plans;
    this.#cost = new CostBudget(plans.costMax);
    this.#memory = new MemoryBudget('limit', ports);
    this.#input = plans.ordered(this.#cost);
  }

  get atLeaders(): string | undefined {
    return this.#input.atLeaders;
  }

  *next(): Steps<Batch | undefined> {
    this.#batches ??= (yield* this.#tryOrdered()) ?? (yield* this.#trySorted());
    const batch = this.#batches.shift();
    if (batch !== undefined || this.#hasEnded) return batch;
    this.#memory.reset();
    return yield* this.#input.next();
  }

  close(): void {
    this.#batches = [];
    this.#memory.reset();
    this.#input.close();
  }

  *#tryOrdered(): Steps<Batch[] | undefined> {
    try {
      return yield* this.#firstBatches();
    } catch (error) {
      if (error !== EXHAUSTED) throw error;
      return undefined;
    } finally {
      this.#cost.reset(Infinity);
    }
  }

  *#trySorted(): Steps<Batch[]> {
    this.close();
    try {
      this.#input = this.#plans.sorted();
      return yield* this.#firstBatches();
    } catch (error) {
      if (!isPlanDependent(error)) throw error;
      // The ordered plan may reach the limit before the row that has failed.
      this.close();
      this.#input = this.#plans.ordered(this.#cost);
      return [];
    }
  }

  /** Stops early if the rows do not fit in memory. The current plan is then final. */
  *#firstBatches(): Steps<Batch[]> {
    const batches: Batch[] = [];
    for (let rows = 0; rows < this.#plans.rows;) {
      const batch = yield* this.#input.next();
      this.#hasEnded = batch === undefined;
      if (batch === undefined) break;
      batches.push(batch);
      rows += batch.length;
      if (rows < this.#plans.rows && !this.#memory.tryAddRows(batch)) break;
    }
    return batches;
  }
}
