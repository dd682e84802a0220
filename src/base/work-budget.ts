/**
 * Abandons a synchronous computation that turns out to be long, so that its caller can have it done in another process.
 * Loops whose time does not follow from the size of their input report their steps here. A step takes about 100 ns.
 */

/** About 15 ms. */
const BUDGET_STEPS = 150_000;

const BUDGET_SPENT = new Error('the work budget is spent');

let stepsLeft = Infinity;
let spentSteps = 0;

/** Throws if a budget is in force and is spent. Data that outlives the computation must be consistent at each call. */
export function spend(steps: number): void {
  stepsLeft -= steps;
  if (stepsLeft < 0) throw BUDGET_SPENT;
}

/** Returns undefined if `compute` was abandoned. It must have no side effects. */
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

/** The steps of the last computation that had a budget. */
export function lastSpentSteps(): number {
  return spentSteps;
}
