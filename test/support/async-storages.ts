/**
 * Disables every `AsyncLocalStorage` after the test that has used it. Its next `run` enables it again. On Node.js 20,
 * each enabled storage slows down every promise of the worker, also in later files. Playwright and `txn-trace.ts` use
 * such storages.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { afterAll, afterEach } from 'vitest';

type Storage = AsyncLocalStorage<unknown>;
type Run = (this: Storage, ...args: unknown[]) => unknown;

const used = new Set<Storage>();
const prototype = AsyncLocalStorage.prototype as unknown as { run: Run };
const { run } = prototype;

prototype.run = function (...args) {
  used.add(this);
  return run.apply(this, args);
};

function disableUsed(): void {
  for (const storage of used) storage.disable();
  used.clear();
}

afterEach(disableUsed);
afterAll(() => {
  disableUsed();
  prototype.run = run;
});
