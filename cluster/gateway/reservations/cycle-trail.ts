/** Records where a block has locked, waited and found changes. If it fails, those are the places of its cycle (TXN-44). */
import { appended } from '../../../base/short-list.ts';
import type { Key, Span } from '../../../base/span.ts';
import { isPoint, pointSpan, spanContains } from '../../../base/span.ts';
import { KEYS_MAX, type Place, placeOfScan, placesOfKeys } from './places.ts';
import type { TrackedRead } from './read-tracker.ts';

export class CycleTrail {
  /** The key at which a read has changed. */
  changedKey: Key | undefined;
  readonly #txn: { readonly waitCount: number };
  /** Only the first keys that it locks, and only the latest contended places. */
  #lockedKeys: Key[] = [];
  #contended: readonly Span[] | undefined;
  /** The keys of the last lock request, until it is known whether that request has waited. */
  #lastKeys: readonly Key[] | undefined;
  #waitCountBefore = 0;

  constructor(txn: { readonly waitCount: number }) {
    this.#txn = txn;
  }

  /** Call this just before the request. */
  noteLock(keys: readonly Key[]): void {
    this.endLock();
    for (let i = 0; i < keys.length && this.#lockedKeys.length < KEYS_MAX.value; i++)
      this.#lockedKeys = appended(this.#lockedKeys, keys[i] as Key);
    this.#lastKeys = keys;
    this.#waitCountBefore = this.#txn.waitCount;
  }

  /** Call this before any other request that can wait. A deadlock ends a lock request without counting a wait. */
  endLock(isDeadlocked = false): void {
    const keys = this.#lastKeys;
    this.#lastKeys = undefined;
    if (keys !== undefined && (isDeadlocked || this.#txn.waitCount > this.#waitCountBefore))
      this.noteContended(placesOfKeys(keys));
  }

  noteContended(places: readonly Span[]): void {
    this.#contended = [...(this.#contended ?? []), ...places].slice(-KEYS_MAX.value);
  }

  /** Returns the places, with those of the `reads` that have waited or changed. */
  places(reads: readonly TrackedRead[]): Place[] {
    const key = this.changedKey;
    const contended = [
      ...(key === undefined ? [] : [pointSpan(key)]),
      ...(this.#contended ?? []),
      ...reads.filter((read) => read.hasWaited || hasRead(read, key)).flatMap(placesOfRead),
    ].slice(0, 4 * KEYS_MAX.value);
    // A cycle must not count as its own repetition, so a place inside another one is left out.
    const places: Place[] = [];
    const add = ({ start, end }: Span, isContended: boolean): void => {
      if (!places.some((each) => each.start <= start && end <= each.end))
        places.push({ start, end, isContended });
    };
    for (const span of contended.filter((each) => !isPoint(each))) add(span, true);
    for (const span of contended.filter(isPoint)) add(span, true);
    for (const locked of this.#lockedKeys) add(pointSpan(locked), false);
    return places;
  }
}

function hasRead({ keys, spans = [] }: TrackedRead, key: Key | undefined): boolean {
  return key !== undefined && (keys.includes(key) || spans.some((span) => spanContains(span, key)));
}

function placesOfRead({ tableId, scan, spans, keys }: TrackedRead): Span[] {
  if (scan === undefined) return placesOfKeys(keys);
  const place = placeOfScan(tableId, scan.span, scan.filter);
  // A scan with a LIMIT has read only a part of its span.
  return place === scan.span ? (spans ?? []) : [place];
}
