/**
 * Applies the flag of `late-optimization.ts` to the `quorate` processes of tests. They live for seconds, and would
 * spend a fifth of their CPU time in the optimizing compiler.
 *
 * V8 rejects cached bytecode once a flag has changed, so the flag is set only after the program has loaded.
 */
const LOADED_AFTER_CPU_US = 1_000_000;

if (process.versions.node.startsWith('20.') && process.argv[1]?.endsWith('quorate.js')) {
  const timer = setInterval(() => {
    if (process.cpuUsage().user < LOADED_AFTER_CPU_US) return;
    clearInterval(timer);
    require('node:v8').setFlagsFromString('--interrupt-budget=1000000');
  }, 100).unref();
}
