/**
 * Makes Node.js 20 compile warm functions sooner. A short statement calls hundreds of functions once or twice each. By
 * default they stay unoptimized for thousands of statements, because this V8 has no mid-tier optimizing compiler.
 *
 * That alone would double the CPU time of the compiler's threads, which compete with the node on a small machine. So
 * the compiler also inlines less. V8 reads these flags whenever it resets a function's budget or compiles it, so they
 * can be set at run time. Later versions have other flags, and keep their defaults.
 */
import process from 'node:process';
import v8 from 'node:v8';

const FLAGS = [
  '--interrupt-budget-factor-for-feedback-allocation=1',
  '--no-baseline-batch-compilation',
  // About a quarter of the default.
  '--interrupt-budget=16000',
  // The default is 920.
  '--max-inlined-bytecode-size-cumulative=150',
  '--no-turbo-loop-peeling',
];

/** Call this after startup, whose code runs only once. A budget on the command line takes precedence. */
export function optimizeEarly(): void {
  const hasOwnBudget = process.execArgv.some((flag) => /^--interrupt[-_]budget/.test(flag));
  if (process.versions.node.startsWith('20.') && !hasOwnBudget)
    v8.setFlagsFromString(FLAGS.join(' '));
}
