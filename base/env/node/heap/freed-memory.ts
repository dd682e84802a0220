/**
 * Returns the memory that glibc has freed to the system. Each thread's arena otherwise keeps the most that it has ever
 * used. Under bulk work, that adds hundreds of MiB outside the budget, over hours.
 */
import process from 'node:process';
import type { Scheduler } from '../../env.ts';

/** After bulk work, a trim takes about 20 ms. */
const TRIM_MS = 30_000;

export function keepTrimming(scheduler: Pick<Scheduler, 'after'>, trim = loadTrim()): void {
  if (trim === undefined) return;
  scheduler.after(TRIM_MS, () => {
    trim();
    keepTrimming(scheduler, trim);
  });
}

/** Returns undefined with other C libraries, which have no such call. */
function loadTrim(): (() => unknown) | undefined {
  // Loading the module prints a warning, about which an operator can do nothing.
  const emitWarning = process.emitWarning.bind(process);
  process.emitWarning = (): void => undefined;
  try {
    const { functions } = process
      .getBuiltinModule('node:ffi')
      .dlopen(null, { malloc_trim: { arguments: ['uint64'], return: 'int32' } });
    return () => functions.malloc_trim(0n);
  } catch {
    return undefined;
  } finally {
    process.emitWarning = emitWarning;
  }
}
