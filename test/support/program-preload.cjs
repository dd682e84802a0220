/**
 * Applies the flag of `late-optimization.ts` to the programs that tests start. They live for seconds, and would
 * spend a fifth of their CPU time in the optimizing compiler.
 *
 * V8 rejects cached bytecode once a flag has changed, so the flag is set only after the program has loaded.
 */
const LOADED_AFTER_CPU_US = 1_000_000;
/** `bench cost` is not among them, because its counts depend on the optimizing compiler. */
const PROGRAMS = /(quorate\.js|test\/\w+\/main\.js|\/npm)$/;

if (process.versions.node.startsWith('20.') && PROGRAMS.test(process.argv[1] ?? '')) {
  const v8 = require('node:v8');
  const { setFlagsFromString } = v8;
  // A node would lower the budget again (early-optimization.ts).
  v8.setFlagsFromString = (flags) => {
    if (!flags.includes('--interrupt-budget=')) setFlagsFromString(flags);
  };
  const timer = setInterval(() => {
    if (process.cpuUsage().user < LOADED_AFTER_CPU_US) return;
    clearInterval(timer);
    setFlagsFromString('--interrupt-budget=1000000');
  }, 100).unref();
}
