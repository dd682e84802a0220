import { onTestFinished, vi } from 'vitest';
import { allOf, packRows } from '../../base/packed-rows.ts';
import { LocalTxn } from './local-kv-txn.ts';

/** For the current test, lets scans of a `LocalKv` return packed rows, so that operators use their vectorized code. */
export function packScans(): void {
  const scan = Reflect.get(LocalTxn.prototype, 'scan');
  const spy = vi.spyOn(LocalTxn.prototype, 'scan');
  spy.mockImplementation(function (this: LocalTxn, ...args) {
    const cursor = scan.apply(this, args);
    // A scan asks for packed rows only after its first batch.
    const batches = [[]];
    return {
      next: () => batches.pop() ?? cursor.next(),
      nextPacked: async () => {
        const rows = await cursor.next();
        return rows && [allOf(packRows(rows))];
      },
      close: () => cursor.close(),
    };
  });
  onTestFinished(() => spy.mockRestore());
}
