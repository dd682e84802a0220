/** Checks that the work of the reservation table stays proportional to its waiters (TXN-22). */
import { expect, it, vi } from 'vitest';
import { LockTable } from '../../../../cluster/leader/locks/lock-table.ts';
import type { Claim } from '../../../../cluster/leader/reservations/reservation-claims.ts';
import { claimedKeys } from '../../../../cluster/leader/reservations/reservation-claims.ts';
import type { ReservationEnv } from '../../../../cluster/leader/reservations/reservation-table.ts';
import { ReservationTable } from '../../../../cluster/leader/reservations/reservation-table.ts';
import { ClaimMemory } from '../../../../cluster/leader/reservations/granted-claims.ts';
import { Counters } from '../../../../base/counters.ts';
import type { TxnId } from '../../../../base/ids.ts';
import { key } from '../../../../base/span.ts';

const COUNT = 100;
const env = {
  clock: { monotonicMs: () => 0 },
  scheduler: { after: () => ({ cancel: () => undefined }) },
  counters: new Counters(),
} as unknown as ReservationEnv;

it('examines a few claims for each waiter, however many are granted', () => {
  const locks = new LockTable(1, 1);
  const table = new ReservationTable(env, locks, new ClaimMemory());
  let examined = 0;
  const acquire = (txn: string, mode: Claim['mode'], name: string): boolean => {
    const { span, keys, list, filter } = claimedKeys(new Map([[key(name), undefined]]));
    const limits = { idleMaxMs: 1000, waitMaxMs: 10_000 };
    const claim: Claim = {
      txnId: txn as TxnId,
      mode,
      keys,
      list,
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

function claimOf(name: string): Claim {
  const keys = claimedKeys(new Map([[key(name), undefined]]));
  return { txnId: name as TxnId, mode: 'exclusive', ...keys, idleMaxMs: 1000, waitMaxMs: 1000 };
}

it("tests an unrelated reader only once against a waiting scan's filter", () => {
  const table = new ReservationTable(env, new LockTable(1, 1), new ClaimMemory());
  const claims = Array.from({ length: COUNT }, (_, i) => claimOf(`row ${i}`));
  const matches = vi.fn((_: Claim, row: string) => row === 'row 0');
  const filter = { id: '', isRestricted: false, matches };
  const scan = {
    ...claimOf('scan'),
    span: { start: key('a'), end: key('z') },
    keys: undefined,
    list: [],
    filter,
  };
  for (const claim of [...claims, scan]) void table.acquire(claim, undefined);
  for (const { txnId } of claims.slice(1)) table.release(txnId);
  expect(table.blockersOf(scan)).toEqual(['row 0']);
  expect(matches.mock.calls.length).toBeLessThan(3 * COUNT);
});

it('charges the claims of all ranges to one limited budget', () => {
  const room = { freeBytes: 10 << 20 };
  const memory = new ClaimMemory(room);
  const tables = [1, 2, 3].map((id) => new ReservationTable(env, new LockTable(1, id), memory));
  for (const table of tables) void table.acquire(claimOf('k'.repeat(1 << 20)), undefined);
  expect(tables.map(({ isEmpty }) => isEmpty)).toEqual([false, false, true]);
  expect(room.freeBytes).toBeLessThan(5 << 20);
  for (const table of tables) table.clear();
  expect(room.freeBytes).toBe(10 << 20);
});
