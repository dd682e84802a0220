/** What a node keeps of a range beside its versions, by name. */
import type { RangeId } from '../../src/base/ids.ts';
import { rangeId } from '../../src/base/ids.ts';
import { ByteReader, ByteWriter } from '../../src/base/bytes.ts';
import { localKey } from '../../storage/mvcc/mvcc-key.ts';
import type { LocalWrite } from '../../storage/mvcc/mvcc-types.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { RangeState, decodeDescriptor, encodeDescriptor } from '../replica/range-state.ts';

const STATE = 'state';
/** Its versions are not those of its state: they are being replaced, or deleted. */
const INSTALLING = 'installing';
/** The range has left this node (RANGE-4). */
const TOMBSTONE = 'tombstone';

export interface LocalRanges {
  readonly states: readonly RangeState[];
  /** With a descriptor that covers all rows it may have here, unless the mark is an older program's. */
  readonly installing: ReadonlyMap<RangeId, RangeDescriptor | undefined>;
  readonly tombstones: ReadonlyMap<RangeId, RangeDescriptor>;
}

/** `null` deletes. */
export function stateBlob(range: RangeId, state: Uint8Array | null): LocalWrite {
  return { key: localKey(range, STATE), value: state };
}

export function installingBlob(range: RangeId, descriptor: RangeDescriptor | null): LocalWrite {
  const value = descriptor === null ? null : encode(range, descriptor);
  return { key: localKey(range, INSTALLING), value };
}

/** `descriptor`: the newest that is known of its keys; after a merge that of another range. */
export function tombstoneBlob(range: RangeId, descriptor: RangeDescriptor): LocalWrite {
  return { key: localKey(range, TOMBSTONE), value: encode(range, descriptor) };
}

export function rangesIn(
  blobs: readonly { readonly key: string; readonly value: Uint8Array }[],
): LocalRanges {
  const named = (name: string): Uint8Array[] =>
    blobs.flatMap(({ key, value }) => (key.endsWith(`/${name}`) ? [value] : []));
  const states = named(STATE).map((value) => RangeState.decode(value));
  const keys = new Set(blobs.map(({ key }) => key));
  const marked = states.filter(({ rangeId: id }) => keys.has(localKey(id, INSTALLING)));
  const installing = new Map<RangeId, RangeDescriptor | undefined>([
    ...marked.map(({ rangeId: id }) => [id, undefined] as const),
    ...named(INSTALLING).flatMap((value) => (value.length > 1 ? [decode(value)] : [])),
  ]);
  return { states, installing, tombstones: new Map(named(TOMBSTONE).map(decode)) };
}

function encode(range: RangeId, descriptor: RangeDescriptor): Uint8Array {
  const out = new ByteWriter(128);
  out.varint(range);
  encodeDescriptor(out, descriptor);
  return out.copy();
}

function decode(bytes: Uint8Array): readonly [RangeId, RangeDescriptor] {
  const reader = new ByteReader(bytes);
  return [rangeId(reader.varint()), decodeDescriptor(reader)];
}
