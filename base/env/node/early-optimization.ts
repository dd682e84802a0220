/**
 * Makes Node.js 20 compile warm functions sooner. A short statement calls hundreds of functions once or twice each. By
 * default they stay unoptimized for thousands of statements, because this V8 has no mid-tier optimizing compiler.
 *
 * The price is twice the CPU time in the compiler's threads while a node warms up. Less inlining would save that time,
 * but lowers the warm rate of `pgbench -N` by over a tenth.
 *
 * V8 reads these flags whenever it resets a function's budget, so they can be set at run time. Later versions have
 * other flags, and keep their defaults.
 */
import process from 'node:process';
import v8 from 'node:v8';

const FLAGS = [
  '--interrupt-budget-factor-for-feedback-allocation=1',
  '--no-baseline-batch-compilation',
  // About a quarter of the default.
  '--interrupt-budget=16000',
];

/** Call this after startup, whose code runs only once. A budget on the command line takes precedence. */
export function optimizeEarly(): void {
  const hasOwnBudget = process.execArgv.some((flag) => /^--interrupt[-_]budget/.test(flag));
  if (process.versions.node.startsWith('20.') && !hasOwnBudget)
    v8.setFlagsFromString(FLAGS.join(' '));
}
