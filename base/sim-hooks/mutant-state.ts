/**
 * The protocol rule that mutation testing currently breaks, if any. Only the simulator (src/app/sim/mutants.ts) may set
 * it, which `.dependency-cruiser.cjs` enforces.
 */
import type { Rule } from './mutant.ts';

export const mutantState: { broken: Rule | undefined } = { broken: undefined };
