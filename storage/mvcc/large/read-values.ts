/** Reads large values from their pieces. */
import type { LargeValue } from '../../../base/kv/value-references.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { Mvcc } from '../mvcc.ts';
import { pieceKeysOf } from './piece-keys.ts';
import { assert } from '../../../base/assert.ts';
import { abandon, isPromise } from '../../../base/maybe-promise.ts';

type Store = Pick<Mvcc, 'getMany'>;

/** A value is undefined if the store lacks a piece of it. Only a value that has been dropped may have to wait. */
export function* readLargeValues(
  store: Store,
  references: readonly LargeValue[],
): Steps<(Uint8Array | undefined)[]> {
  const keys = references.map(pieceKeysOf);
  // Cached pages serve only recent timestamps.
  const newest = yield* wait(store.getMany(keys.flat(), TS_MAX));
  const contents: (Uint8Array | undefined)[] = [];
  let next = 0;
  for (const [i, { ts }] of references.entries()) {
    const own = keys[i] ?? [];
    const content = joined(newest.slice(next, (next += own.length)));
    contents.push(content ?? joined(yield* wait(store.getMany(own, ts))));
  }
  return contents;
}

/** Returns the values without waiting, or undefined if one has been dropped. */
export function readLiveValues(
  store: Store,
  references: readonly LargeValue[],
): Uint8Array[] | undefined {
  const contents = references.map((reference) => {
    const pieces = store.getMany(pieceKeysOf(reference), TS_MAX);
    assert(!isPromise(pieces), 'a read of the newest versions has waited');
    return joined(pieces);
  });
  return contents.every((content) => content !== undefined) ? contents : undefined;
}

/** Also finds a value that has been dropped, if that happened so recently that no cursor is needed. */
export function readWithoutWaiting(store: Store, reference: LargeValue): Uint8Array | undefined {
  const [live] = readLiveValues(store, [reference]) ?? [];
  if (live !== undefined) return live;
  const pieces = store.getMany(pieceKeysOf(reference), reference.ts);
  if (!isPromise(pieces)) return joined(pieces);
  abandon(pieces);
  return undefined;
}

function joined(pieces: readonly (Uint8Array | undefined)[]): Uint8Array | undefined {
  if (pieces.length === 1) return pieces[0];
  return pieces.every((piece) => piece !== undefined) ? Buffer.concat(pieces) : undefined;
}
