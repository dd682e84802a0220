/** Tests the limits on the memory of firm reservations at a gateway. */
import { expect, it } from 'vitest';
import { tablePrefix } from '../../../../base/kv/keyspace.ts';
import { type Key, pointSpan } from '../../../../base/span.ts';
import { FirmClaims, compacted } from '../../../../cluster/gateway/reservations/firm-claims.ts';

const RULE = { mode: 'shared', policyRole: undefined, usesFilters: true } as const;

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
    const claims = new FirmClaims(room, false);
    expect(claims.add(readsOf(keyBytes), () => RULE).map(({ keys }) => keys.length)).toEqual([
      count,
    ]);
    expect(freeBytes - room.freeBytes).toBeGreaterThan(count * keyBytes);
    claims.close();
    expect(room.freeBytes).toBe(freeBytes);
  },
);

it('keeps one span of failed reads whose keys are too large', () => {
  expect([1000, 8000].map((keyBytes) => compacted(readsOf(keyBytes)).length)).toEqual([500, 1]);
});
