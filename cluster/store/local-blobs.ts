/**
 * Encodes the records that a node stores for each range next to its versions: the range state, the `installing` marker
 * and the replica tombstone.
 */
import type { RangeId } from '../../base/ids.ts';
import { rangeId } from '../../base/ids.ts';
import { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { localKey } from '../../storage/mvcc/mvcc-key.ts';
import type { LocalWrite } from '../../storage/mvcc/mvcc-types.ts';
import type { RangeDescriptor } from '../protocol/range-descriptor.ts';
import { RangeState, decodeDescriptor, encodeDescriptor } from '../replica/range-state.ts';

const STATE = 'state';
/** Marks a replica whose versions do not match its state, because they are damaged or are being replaced or deleted. */
const INSTALLING = 'installing';
/** Records that the range's replica was removed from this node (RANGE-4). */
const TOMBSTONE = 'tombstone';

export interface LocalRanges {
  readonly states: readonly RangeState[];
  /**
   * Ranges with an `installing` marker. The descriptor covers all rows that the range may have on this node. It is
   * undefined if an older release wrote the marker.
   */
  readonly installing: ReadonlyMap<RangeId, RangeDescriptor | undefined>;
  readonly tombstones: ReadonlyMap<RangeId, RangeDescriptor>;
}

/** Returns the write that stores a range's encoded state, or deletes it if `state` is null. */
export function stateBlob(range: RangeId, state: Uint8Array | null): LocalWrite {
  return { key: localKey(range, STATE), value: state };
}

export function installingBlob(range: RangeId, descriptor: RangeDescriptor | null): LocalWrite {
  const value = descriptor === null ? null : encode(range, descriptor);
  return { key: localKey(range, INSTALLING), value };
}

/**
 * Returns the write that stores a replica tombstone. `descriptor` is the newest one known for the range's keys. After a
 * merge, it belongs to the merged range.
 */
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
