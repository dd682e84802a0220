/** Checks that the work of the reservation table stays proportional to its waiters (TXN-22). */
import { expect, it, vi } from 'vitest';
import { LockTable } from '../../../../cluster/leader/locks/lock-table.ts';
import type { Claim } from '../../../../cluster/leader/reservations/reservation-claims.ts';
import { claimedKeys } from '../../../../cluster/leader/reservations/reservation-claims.ts';
import type { ReservationEnv } from '../../../../cluster/leader/reservations/reservation-table.ts';
import { ReservationTable } from '../../../../cluster/leader/reservations/reservation-table.ts';
import { Counters } from '../../../../base/counters.ts';
import type { TxnId } from '../../../../base/ids.ts';
import { key } from '../../../../base/span.ts';

const COUNT = 100;

it('examines a few claims for each waiter, however many are granted', () => {
  const env = {
    clock: { monotonicMs: () => 0 },
    scheduler: { after: () => ({ cancel: () => undefined }) },
    counters: new Counters(),
  } as unknown as ReservationEnv;
  const locks = new LockTable(1, 1);
  const table = new ReservationTable(env, locks);
  let examined = 0;
  const acquire = (txn: string, mode: Claim['mode'], name: string): boolean => {
    const { span, keys, filter } = claimedKeys(new Map([[key(name), undefined]]));
    const limits = { idleMaxMs: 1000, waitMaxMs: 10_000 };
    const claim: Claim = {
      txnId: txn as TxnId,
      mode,
      keys,
      filter,
      ...limits,
      get span() {
        examined++;
        return span;
      },
    };
    return table.acquire(claim, undefined) === undefined;
  };
  for (let i = 0; i < COUNT; i++) {
    expect(acquire(`writer ${i}`, 'exclusive', `own ${i}`)).toBe(true);
    expect(acquire(`reader ${i}`, 'shared', 'hot')).toBe(true);
  }
  for (let i = 0; i < COUNT; i++) expect(acquire(`writer ${i}`, 'exclusive', 'hot')).toBe(false);
  const followed = vi.spyOn(locks, 'blockersOf');
  examined = 0;
  table.release('reader 0' as TxnId);
  expect(examined).toBeLessThan(30 * COUNT);
  expect(followed.mock.calls.length).toBeLessThan(COUNT);
});
