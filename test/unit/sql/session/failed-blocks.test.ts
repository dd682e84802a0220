import { expect, it } from 'vitest';
import { CacheMemory } from '../../../../base/cache/cache-memory.ts';
import { CachePool } from '../../../../base/cache/cache-pool.ts';
import type { KvPeers } from '../../../../base/kv/peer-question.ts';
import { FailedBlocks } from '../../../../sql/session/conflicts/failed-blocks.ts';
import { StatementIdentities } from '../../../../sql/session/conflicts/statement-identity.ts';
import type { Datum } from '../../../../sql/types/datum.ts';

const NOW_MS = 1_800_000_000_000;
const [A, B] = ['0000000a-0000-4000-8000-000000000000', '0000000b-0000-4000-8000-000000000000'];
const NO_PEERS: KvPeers = {
  askPeer: () => Promise.resolve(undefined),
  askPeers: () => Promise.resolve([]),
  onQuestion: () => undefined,
};

it.each<[string, Datum, Datum, boolean]>([
  ['SELECT n FROM t WHERE id = $1', 1, 2, false],
  ['SELECT n FROM t WHERE id = $1', A, B, false],
  ['SELECT n FROM t WHERE due < $1', NOW_MS, NOW_MS + 5, true],
  ['UPDATE t SET n = $1 WHERE id = 1', 1, 2, true],
  ['SELECT pay($1)', 1, 2, false],
  ['SELECT pay(1, $1)', A, B, true],
])('%s is the same with %s and %s: %s', (text, one, other, isSame) => {
  const identities = new StatementIdentities(new CachePool());
  const exact = (value: Datum) => identities.of(text, [value], NOW_MS).exact;
  expect(exact(one) === exact(other)).toBe(isSame);
});

it('limits tickets in time and in bytes', () => {
  let nowMs = 0;
  const caches = new CacheMemory();
  const blocks = new FailedBlocks(NO_PEERS, { monotonicMs: () => nowMs }, caches);
  const failed = { reads: [], writtenIds: [], isLarge: false };
  for (let i = 0; i <= 9999; i++)
    blocks.add({
      id: `${i}`,
      count: 1,
      failed,
      keys: [{ group: `${i}`, statement: 1, isShared: true }],
    });
  expect(caches.bytes / 2 ** 20).toBeCloseTo(4);
  expect(blocks.hasGroup('0')).toBe(false);
  const take = (startMs: number) =>
    blocks.take({ group: '9999', statement: 1 }, startMs, true)?.count;
  expect([-1, 0, 999, 1000].map(take)).toEqual([undefined, 1, 1, undefined]);
  nowMs = 300_000;
  expect([blocks.hasGroup('9998'), blocks.isEmpty, caches.bytes]).toEqual([false, true, 0]);
});
