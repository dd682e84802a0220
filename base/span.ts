/**
 * Keys and key spans. A `Key` is a *binary string*: a JavaScript string with one code unit from 0 to 255 for each byte.
 * Unlike byte arrays, such strings compare in byte order with `<`, work as map keys, and can be sliced without copying
 * (ADR 0001). A span is half-open: `start <= key < end`.
 */
declare const brand: unique symbol;

export type Key = string & { readonly [brand]: 'Key' };

export interface Span {
  readonly start: Key;
  readonly end: Key;
}

export const KEY_MIN = '' as Key;
/** Sorts after every key, because real keys begin with a byte below 0xff. */
export const KEY_MAX = '\xff' as Key;

export function key(text: string): Key {
  return text as Key;
}

/** Returns the smallest key above `k`. */
export function keyAfter(k: Key): Key {
  return (k + '\0') as Key;
}

/** Returns the exclusive end of the span of all keys that begin with `prefix`. */
export function prefixEnd(prefix: Key): Key {
  for (let i = prefix.length - 1; i >= 0; i--) {
    const code = prefix.charCodeAt(i);
    if (code < 255) return (prefix.slice(0, i) + String.fromCharCode(code + 1)) as Key;
  }
  return KEY_MAX;
}

export function prefixSpan(prefix: Key): Span {
  return { start: prefix, end: prefixEnd(prefix) };
}

export function pointSpan(k: Key): Span {
  return { start: k, end: keyAfter(k) };
}

/** Returns whether the span contains only its start key. Unlike a comparison with `keyAfter`, it builds no string. */
export function isPoint({ start, end }: Span): boolean {
  const { length } = start;
  return end.length === length + 1 && end.charCodeAt(length) === 0 && end.startsWith(start);
}

export function spanContains(span: Span, k: Key): boolean {
  return span.start <= k && k < span.end;
}

export function spansOverlap(a: Span, b: Span): boolean {
  return a.start < b.end && b.start < a.end;
}

export function spanCovers(outer: Span, inner: Span): boolean {
  return outer.start <= inner.start && inner.end <= outer.end;
}

export function spanHasAll({ start, end }: Span, keys: readonly Key[]): boolean {
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i] as Key;
    if (key < start || end <= key) return false;
  }
  return true;
}

/** Returns the parts of `span` that are not in `taken`. There are at most two. */
export function spanOutside(span: Span, taken: Span): Span[] {
  const left = { start: span.start, end: span.end < taken.start ? span.end : taken.start };
  const right = { start: span.start > taken.end ? span.start : taken.end, end: span.end };
  return [left, right].filter((part) => part.start < part.end);
}

/** Returns the intersection of two spans, or undefined if it is empty. */
export function intersectSpans(a: Span, b: Span): Span | undefined {
  const start = a.start > b.start ? a.start : b.start;
  const end = a.end < b.end ? a.end : b.end;
  return start < end ? { start, end } : undefined;
}

/**
 * Returns a read set entry for an existence check (`FOR KEY SHARE`), which depends on the row existing but not on its
 * value (TXN-18). It is encoded as an empty span, so that it can be stored and sent like any other read.
 */
export function existenceCheckOf(k: Key): Span {
  return { start: k, end: k };
}

export function isExistenceCheck({ start, end }: Span): boolean {
  return start === end;
}

/** Returns the part of a read (a span or an existence check) that lies in the range, or undefined if there is none. */
export function readWithin(read: Span, range: Span): Span | undefined {
  if (!isExistenceCheck(read)) return intersectSpans(read, range);
  return spanContains(range, read.start) ? read : undefined;
}

/** Returns whether a read (a span or an existence check) involves any key of the span. */
export function readTouches(read: Span, span: Span): boolean {
  return isExistenceCheck(read) ? spanContains(span, read.start) : spansOverlap(read, span);
}

/** Formats a key in hexadecimal, for logs and messages. */
export function formatKey(k: Key): string {
  return Buffer.from(k, 'latin1').toString('hex');
}

/** Equivalent to `startsWith`, but faster for the few bytes of an index prefix. */
export function hasPrefix(key: Key, prefix: Key): boolean {
  if (key.length < prefix.length) return false;
  for (let i = prefix.length - 1; i >= 0; i--) {
    if (key.charCodeAt(i) !== prefix.charCodeAt(i)) return false;
  }
  return true;
}

/** Returns the smallest span that contains both spans. */
export function spanHull(a: Span, b: Span): Span {
  return { start: a.start < b.start ? a.start : b.start, end: a.end > b.end ? a.end : b.end };
}

/** Returns the smallest span that contains all the keys, of which there must be at least one. */
export function coveringSpan(all: Iterable<Key>): Span {
  const keys = Array.isArray(all) ? all : [...all];
  let least = KEY_MAX;
  let most = KEY_MIN;
  for (let i = 0; i < keys.length; i++) {
    const key = keys[i] as Key;
    // The keys are usually in ascending order, and then each needs one comparison.
    const isHighest = key > most;
    if (isHighest) most = key;
    if ((!isHighest || least === KEY_MAX) && key < least) least = key;
  }
  return { start: least, end: keyAfter(most) };
}

/** V8 represents a substring of at least this length as a slice of its source. */
const SLICE_LENGTH_MIN = 13;

/** Copies a key that may be a slice of a page. V8 compares a slice several times more slowly, and keeps its source. */
export function detachedKey(key: Key): Key {
  return key.length < SLICE_LENGTH_MIN ? key : ((key.charAt(0) + key.slice(1)) as Key);
}
