/** Reads large values from their pieces. */
import type { LargeValue } from '../../../base/kv/value-references.ts';
import { hasReferences, referencesOf, withContents } from '../../../base/kv/value-references.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import type { Mvcc } from '../mvcc.ts';
import { pieceKeysOf } from './piece-keys.ts';
import type { KeyVersion } from '../mvcc-types.ts';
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

/** Returns a stored value with all its large values, or undefined if one is missing. */
function* readWholeRow(store: Store, key: Key, value: Uint8Array): Steps<Uint8Array | undefined> {
  const references = referencesOf(key, value);
  if (references.length === 0) return value;
  const contents = yield* readLargeValues(store, references);
  if (!contents.every((content) => content !== undefined)) return undefined;
  return withContents(value, references, contents);
}

/** Returns the changes with whole rows, or undefined if a large value is missing. */
export function* wholeChanges(
  store: Store,
  changes: readonly KeyVersion[],
): Steps<readonly KeyVersion[] | undefined> {
  if (!changes.some(({ key, value, old }) => refers(key, value) || refers(key, old)))
    return changes;
  const whole: KeyVersion[] = [];
  for (const change of changes) {
    const value = change.value && (yield* readWholeRow(store, change.key, change.value));
    const old = change.old && (yield* readWholeRow(store, change.key, change.old));
    if ((change.value && !value) || (change.old && !old)) return undefined;
    whole.push({ ...change, value, old });
  }
  return whole;
}

function refers(key: Key, value: Uint8Array | undefined): boolean {
  return value !== undefined && hasReferences(key, value);
}
