import { expect, it } from 'vitest';
import type { Key } from '../../../../base/span.ts';
import { encodeChunk } from '../../../../storage/codec/write-chunk.ts';
import { MemEngine } from '../../../../storage/engine/mem-engine.ts';
import { readEntries } from '../../../../storage/engine/read-entries.ts';
import { stagedToEngine } from '../../../../storage/mvcc/mvcc-key.ts';
import {
  readStaged,
  stagedDeletions,
  stagedWrites,
} from '../../../../storage/mvcc/staged-parts.ts';

const name = '1/attempt0' as Key;
const value = Buffer.from(Array.from({ length: 50_000 }, (_, i) => i).join());
const part = encodeChunk([{ key: 'a' as Key, value }]);

it.each([
  ['in pieces', stagedWrites(name, part), ['\x03']],
  ['as format 4 stored it', [{ key: stagedToEngine(name), value: part }], []],
])('reads and deletes a part %s', async (_, writes, remaining) => {
  const engine = new MemEngine();
  await engine.open();
  await engine.batch(writes);
  expect(readStaged(engine, name)?.equals(part)).toBe(true);
  await engine.batch(stagedDeletions(engine, name));
  expect([readStaged(engine, name), stagedDeletions(engine, name)]).toEqual([undefined, []]);
  const entries = await readEntries(engine.iterate('\x00', '\xff'));
  expect(entries.map(([key]) => key)).toEqual(remaining);
});

it('stores no entry that is expensive for a cursor to pass', () => {
  const sizes = stagedWrites(name, part).map((write) => write.value.length);
  expect(Math.max(...sizes)).toBe(16 << 10);
});
