/**
 * Counts CPU work in steps of about 100 ns. Code whose cost depends on its values reports that cost here, for two uses:
 *
 * - Loops over rows watch `stepsDone`, so that they can yield right after an expensive row or comparison.
 * - `withinBudget` aborts a call that turns out to be long, so that the caller can offload it to a worker process.
 */
import { threshold } from './thresholds.ts';

/** After this much work, a loop reads the clock. */
export const NOTABLE_STEPS = threshold('work-budget.NOTABLE_STEPS', 500, 8);
/** After this much work, a bulk operation that cannot yield gives up, and leaves the rest to one that can. */
export const BULK_STEPS = threshold('work-budget.BULK_STEPS', 50_000, 100);
/** The cost of smaller values is covered by counting rows. */
const NOTABLE_BYTES = 512;
const BYTES_PER_STEP = 16;

/** The default budget, which corresponds to about 15 ms. */
const BUDGET_STEPS = threshold('work-budget.BUDGET_STEPS', 150_000, 200);

const BUDGET_SPENT = new Error('the work budget is exhausted');

let stepsLeft = Infinity;
let spentSteps = 0;
/** An integer, so that a difference does not depend on earlier work. V8 updates a field without allocating. */
const total = { steps: 0 };

/** Returns the work of this process so far. Only differences are meaningful. */
export function stepsDone(): number {
  return total.steps;
}

/** Counts work without charging it to the budget. A caller may pass any upper bound, so the count is capped. */
export function noteSteps(steps: number): void {
  total.steps += steps < BUDGET_STEPS.value ? Math.ceil(steps) : BUDGET_STEPS.value;
}

/** Counts `passes` simple passes over a value, such as copying, comparing or hashing it. */
export function noteBytes(bytes: number, passes = 1): void {
  if (bytes >= NOTABLE_BYTES) noteSteps((bytes * passes) / BYTES_PER_STEP);
}

/**
 * Counts steps, charges them to the current budget, if any, and throws if it is exhausted. Any data that outlives the
 * computation must therefore be consistent at each call.
 */
export function spend(steps: number): void {
  noteSteps(steps);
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
  budgetSteps = BUDGET_STEPS.value,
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

const cacheClearers: (() => void)[] = [];

/** Registers a process-wide cache whose hits save counted work, and therefore change where a statement yields. */
export function registerWorkCache(clear: () => void): void {
  cacheClearers.push(clear);
}

/** Called before a deterministic run, which must not depend on what the process has run before. */
export function clearWorkCaches(): void {
  for (const clear of cacheClearers) clear();
}
