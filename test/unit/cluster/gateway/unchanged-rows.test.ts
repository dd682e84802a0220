import { expect, it } from 'vitest';
import { unchangedRows } from '../../../../cluster/gateway/writes/unchanged-rows.ts';
import { makeAttemptId, nodeId } from '../../../../base/ids.ts';
import { allOf, cutParts, packRows, unpacked } from '../../../../base/packed-rows.ts';
import type { Key } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { SimClock, SimProcess, SimWorld } from '../../../../src/app/sim/world.ts';
import { MemEngine } from '../../../../storage/engine/mem-engine.ts';
import { MvccStore } from '../../../../storage/mvcc/mvcc-store.ts';

const SNAPSHOT = 10 as Timestamp;
const ATTEMPT = makeAttemptId(SNAPSHOT, nodeId(1), 1);
const packed = (keys: string): ReturnType<typeof packRows> =>
  packRows(keys.split('').map((key) => ({ key: key as Key, value: Buffer.from(key) })));

/**
 * Writes the `changed` keys after the snapshot, and returns which of the rows d, f, h, j and l are unchanged. The rows
 * are in two packed parts, and the first part is sliced to skip a row b.
 */
async function left(changed: readonly string[]): Promise<[string, string, boolean]> {
  const world = new SimWorld(1);
  const { env } = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
  const engine = new MemEngine();
  await engine.open();
  const store = await MvccStore.open(env.scheduler, engine);
  store.apply([{ key: 'f' as Key, value: Buffer.from('f') }], SNAPSHOT, ATTEMPT);
  for (const ts of [11, 12]) {
    const writes = changed.map((key) => ({ key: key as Key, value: null }));
    store.apply(writes, ts as Timestamp, ATTEMPT);
  }
  const [, given] = cutParts([allOf(packed('bdfh')), allOf(packed('jl'))], 1);
  const { parts, spans, isAll } = await unchangedRows(store, given, SNAPSHOT);
  const between = spans.map(({ start, end }) => `${start}-${end}`.replaceAll('\0', '+'));
  return [
    parts
      .flatMap(unpacked)
      .map(({ key }) => key)
      .join(''),
    between.join(' '),
    isAll,
  ];
}

it.each([
  ['bm', 'dfhjl', 'd-l+', true],
  ['ei', 'dfhjl', 'd-e e+-i i+-l+', true],
  ['dhj', 'fl', 'd-d d+-h h+-j j+-l+', false],
  ['l', 'dfhj', 'd-l l+-l+', false],
])('when keys %s were written since the snapshot, %s remain', async (changed, ...expected) => {
  expect(await left(changed.split(''))).toEqual(expected);
});

it('fails with a conflict when too many rows would need validation', async () => {
  const changed = Array.from({ length: 2001 }, (_, i) => `e${i}`);
  await expect(left(changed)).rejects.toMatchObject({ code: 'conflict' });
});
