/**
 * Aborts a synchronous computation that turns out to be long, so that the caller can offload it to a worker process.
 * Loops whose running time does not follow from their input size report their steps here. One step stands for about 100
 * ns.
 */

/** The default budget, which corresponds to about 15 ms. */
const BUDGET_STEPS = 150_000;

const BUDGET_SPENT = new Error('the work budget is exhausted');

let stepsLeft = Infinity;
let spentSteps = 0;

/**
 * Charges steps to the current budget, if there is one, and throws if it is exhausted. Any data that outlives the
 * computation must therefore be consistent at each call.
 */
export function spend(steps: number): void {
  stepsLeft -= steps;
  if (stepsLeft < 0) throw BUDGET_SPENT;
}

/**
 * Runs `compute` and returns its result, or undefined if it exceeded the budget. `compute` must have no side effects.
 */
export function withinBudget<A, B, Result>(
  compute: (a: A, b: B) => Result,
  a: A,
  b: B,
  budgetSteps = BUDGET_STEPS,
): Result | undefined {
  stepsLeft = budgetSteps;
  try {
    const result = compute(a, b);
    return stepsLeft < 0 ? undefined : result;
  } catch (error) {
    if (stepsLeft < 0) return undefined;
    throw error;
  } finally {
    spentSteps = budgetSteps - stepsLeft;
    stepsLeft = Infinity;
  }
}

/** Returns the number of steps used by the last `withinBudget` call. */
export function lastSpentSteps(): number {
  return spentSteps;
}
