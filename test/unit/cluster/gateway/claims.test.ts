/** Tests the limits on the memory of reservations at a gateway. */
import { expect, it } from 'vitest';
import { tablePrefix } from '../../../../base/kv/keyspace.ts';
import { type Key, pointSpan } from '../../../../base/span.ts';
import { Claims, compacted } from '../../../../cluster/gateway/reservations/claims.ts';

const RULE = {
  mode: 'shared',
  policyRole: undefined,
  usesFilters: true,
  isComplete: true,
} as const;

const readsOf = (keyBytes: number) =>
  Array.from({ length: 500 }, (_, i) => ({
    ...pointSpan((tablePrefix(20_000) + `${i}`.padStart(keyBytes, '\x01')) as Key),
    rows: undefined,
  }));

it.each([
  [1000, 1 << 30, 500],
  [8000, 1 << 30, 0],
  [1000, 0, 0],
  [20, 0, 500],
])(
  'with keys of %i bytes and %i bytes free, %i keys are reserved exactly',
  (keyBytes, freeBytes, count) => {
    const room = { freeBytes };
    const claims = new Claims(room);
    expect(claims.add(readsOf(keyBytes), () => RULE).map(({ keys }) => keys.length)).toEqual([
      count,
    ]);
    expect(freeBytes - room.freeBytes).toBeGreaterThan(count * keyBytes);
    claims.close();
    expect(room.freeBytes).toBe(freeBytes);
  },
);

it('stops at the limit instead of widening, unless the claims must be complete', () => {
  const claims = new Claims(undefined);
  expect(claims.add(readsOf(8000), () => ({ ...RULE, isComplete: false }))).toEqual([]);
});

it('requests a key again only for a stronger mode', () => {
  const claims = new Claims(undefined);
  const counts = (['shared', 'shared', 'exclusive', 'shared'] as const).map(
    (mode) => claims.add(readsOf(20), () => ({ ...RULE, mode })).length,
  );
  expect(counts).toEqual([1, 0, 1, 0]);
});

it('keeps one span of failed reads whose keys are too large', () => {
  expect([1000, 8000].map((keyBytes) => compacted(readsOf(keyBytes)).length)).toEqual([500, 1]);
});
