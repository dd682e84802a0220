/** Bounds the time and memory of a search in one jsonb value. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { spend } from '../../../base/work-budget.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';

const STEPS_MAX = 5_000_000;

/** Upper estimate of the memory retained for one node of a jsonb value. */
const NODE_BYTES = 200;
/** Cost of one node, in steps of the work budget. */
const NODE_STEPS = 6;

/**
 * Charges `count` nodes of a jsonb value to the work budget, and checks that the heap can hold them. Call it before the
 * nodes are materialized.
 */
export function countNodes(count: number): void {
  spend(count * NODE_STEPS);
  requireHeap(count * NODE_BYTES);
}

export class StepCounter {
  readonly #what: string;
  #left = STEPS_MAX;

  constructor(what: string) {
    this.#what = what;
  }

  next(count = 1): void {
    countNodes(count);
    this.#left -= count;
    if (this.#left >= 0) return;
    const message = `${this.#what} takes more than ${STEPS_MAX} steps`;
    throw new SqlError(SQLSTATE.PROGRAM_LIMIT_EXCEEDED, message);
  }
}
