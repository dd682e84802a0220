/**
 * Mutation testing: disables one protocol rule for the duration of a run, to verify that the checkers detect the
 * violation.
 */
import type { Rule } from '../../../base/sim-hooks/mutant.ts';
import { mutantState } from '../../../base/sim-hooks/mutant-state.ts';

export async function withBroken<T>(rule: Rule | undefined, run: () => Promise<T>): Promise<T> {
  mutantState.broken = rule;
  try {
    return await run();
  } finally {
    mutantState.broken = undefined;
  }
}
