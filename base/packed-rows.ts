/**
 * Sorted rows packed into a few large buffers, so that a scan of a million rows needs no object for each. Packed rows
 * are immutable. `patched` builds a new copy with changes applied.
 */
import { ABBREVIATION_BYTES, AbbreviatedKeys, isWorthAbbreviating } from './abbreviated-keys.ts';
import { must } from './assert.ts';
import { BufferView } from './bytes.ts';
import type { Key, Span } from './span.ts';

/** The first byte of a row that references large values (kv/value-references.ts). */
export const WITH_REFERENCES = 0xfe;

interface PackedRow {
  readonly key: Key;
  readonly value: Uint8Array;
}

/** The new value of a key. `null` or undefined means that the key has no row. */
export interface KeyChange {
  readonly key: Key;
  readonly value: Uint8Array | null | undefined;
}

/** Receives the bytes that `findEach` prefetches, because V8 would remove a load whose result is unused. */
const PREFETCHED = new Uint8Array(1);

export class PackedRows {
  readonly count: number;
  /** All keys concatenated, and all values concatenated, without separators. */
  readonly keys: string;
  readonly values: Buffer;
  /** Start offsets of each row's key and value. One extra element holds the end offset of the last row. */
  readonly keyStarts: Uint32Array;
  readonly valueStarts: Uint32Array;
  /** `values.buffer`, whose getter is a native call. */
  #memory: ArrayBufferLike | undefined;
  #searches = 0;
  #abbreviated: AbbreviatedKeys | undefined;
  #hasReferences: boolean | undefined;

  constructor(parts: Pick<PackedRows, 'count' | 'keys' | 'values' | 'keyStarts' | 'valueStarts'>) {
    this.count = parts.count;
    this.keys = parts.keys;
    this.values = parts.values;
    this.keyStarts = parts.keyStarts;
    this.valueStarts = parts.valueStarts;
  }

  /** Approximate memory use. */
  get bytes(): number {
    return 300 + this.keys.length + this.values.length + (8 + ABBREVIATION_BYTES) * this.count;
  }

  /** Returns the total size of the keys and values of the rows in `[from, to)`. */
  sizeOf(from: number, to: number): number {
    const { keyStarts, valueStarts } = this;
    const keyBytes = (keyStarts[to] ?? 0) - (keyStarts[from] ?? 0);
    return keyBytes + (valueStarts[to] ?? 0) - (valueStarts[from] ?? 0);
  }

  /** Whether a row may reference large values. */
  get hasReferences(): boolean {
    if (this.#hasReferences !== undefined) return this.#hasReferences;
    const { values, valueStarts, count } = this;
    let row = 0;
    while (row < count && values[valueStarts[row] ?? 0] !== WITH_REFERENCES) row++;
    return (this.#hasReferences = row < count);
  }

  key(row: number): Key {
    return this.keys.slice(this.keyStarts[row], this.keyStarts[row + 1]) as Key;
  }

  /** Returns a view of the row's value. */
  value(row: number): Buffer {
    const { values, valueStarts } = this;
    const start = valueStarts[row] ?? 0;
    const length = (valueStarts[row + 1] ?? 0) - start;
    return new BufferView((this.#memory ??= values.buffer), values.byteOffset + start, length);
  }

  /** Returns a view of the key's value, or undefined if the key has no row. */
  find(key: Key): Buffer | undefined {
    const row = this.#search(key);
    return row < 0 ? undefined : this.value(row);
  }

  /**
   * Like `find`, for each key in the page at the same index, if there is one. Scattered rows cost mostly CPU cache
   * misses. Those of different rows overlap in a short loop, so one such loop visits all rows before they are compared.
   */
  static findEach(
    pages: readonly (PackedRows | undefined)[],
    keys: readonly Key[],
  ): (Buffer | undefined)[] {
    const guesses = new Array<number>(keys.length);
    for (let i = 0; i < keys.length; i++) {
      const page = pages[i];
      guesses[i] = (page && page.#abbreviated?.guess(keys[i] as Key)) ?? -1;
    }
    for (let i = 0; i < keys.length; i++) {
      const page = pages[i];
      const row = guesses[i] as number;
      if (page === undefined || row < 0) continue;
      PREFETCHED[0] =
        page.keys.charCodeAt(page.keyStarts[row] ?? 0) ^
        (page.values[page.valueStarts[row] ?? 0] ?? 0);
    }
    const values = new Array<Buffer | undefined>(keys.length);
    for (let i = 0; i < keys.length; i++) {
      const page = pages[i];
      const row = guesses[i] as number;
      const key = keys[i] as Key;
      values[i] = row >= 0 && page?.key(row) === key ? page.value(row) : page?.find(key);
    }
    return values;
  }

  /** Returns the index of the first row whose key is at or above `key`. */
  firstFrom(key: Key): number {
    const row = this.#search(key);
    return row < 0 ? ~row : row;
  }

  /**
   * Returns the index of the key's row, or the bitwise complement of the index that it would have. Keys are compared in
   * place, and without the prefix that the key shares with both bounds.
   */
  #search(key: Key): number {
    const { keys, keyStarts } = this;
    let low = 0;
    let high = this.count;
    let lowShared = 0;
    let highShared = 0;
    const abbreviated = this.#abbreviated ?? this.#abbreviateIfDue();
    if (abbreviated !== undefined) {
      abbreviated.narrow(key);
      ({ low, high } = abbreviated);
      lowShared = highShared = abbreviated.sharedBytes;
    }
    while (low < high) {
      const middle = (low + high) >>> 1;
      const start = keyStarts[middle] ?? 0;
      const length = (keyStarts[middle + 1] ?? 0) - start;
      const common = Math.min(length, key.length);
      let at = Math.min(lowShared, highShared);
      while (at < common && keys.charCodeAt(start + at) === key.charCodeAt(at)) at++;
      const order =
        at < common ? keys.charCodeAt(start + at) - key.charCodeAt(at) : length - key.length;
      if (order === 0) return middle;
      if (order < 0) {
        low = middle + 1;
        lowShared = at;
      } else {
        high = middle;
        highShared = at;
      }
    }
    return ~low;
  }

  #abbreviateIfDue(): AbbreviatedKeys | undefined {
    if (!isWorthAbbreviating(this.count, ++this.#searches)) return undefined;
    return (this.#abbreviated = this.#abbreviate());
  }

  #abbreviate(): AbbreviatedKeys {
    const { keys, keyStarts } = this;
    const wordAt = (row: number, from: number): number => {
      const start = (keyStarts[row] ?? 0) + from;
      const end = keyStarts[row + 1] ?? 0;
      let word = 0;
      for (let at = start; at < start + ABBREVIATION_BYTES; at++)
        word = (word << 8) | (at < end ? keys.charCodeAt(at) : 0);
      return word;
    };
    return new AbbreviatedKeys(this.count, (row) => this.key(row), wordAt);
  }
}

/**
 * A memory allowance for data that readers derive from cached rows, such as decoded columns. Readers store that data
 * themselves. It stays valid for as long as the page has this same annex object.
 */
export interface CacheAllowance {
  /** Sets the size of the allowance. Returns false, and leaves the size unchanged, if the cache has no space for it. */
  resize(bytes: number): boolean;
  /**
   * How short of space the cache has recently been: it is `tight` if it had to drop rows or refuse a page, and `full`
   * if it had no rows left to drop.
   */
  pressure(): 'none' | 'tight' | 'full';
  /**
   * Tells the cache that the derived data was enough for the last reader, so that it may drop the rows if necessary.
   */
  offerRows(): void;
}

/**
 * Passed by a reader that can do without rows. It returns the reader's data for a page, or undefined if that is not
 * complete. Only a replica on the reader's own node calls it.
 */
export type DecodedColumns = (annex: CacheAllowance) => object | undefined;

/** A view of the rows with an index in `[from, to)`. */
export interface PackedPart {
  readonly rows: PackedRows;
  readonly from: number;
  readonly to: number;
  readonly annex?: CacheAllowance | undefined;
  /** The result of the reader's `DecodedColumns`. If it is set, `rows` is only an outline (see row-outline.ts). */
  readonly decoded?: object | undefined;
}

export function allOf(rows: PackedRows): PackedPart {
  return { rows, from: 0, to: rows.count, annex: undefined };
}

/** Returns the total size of the part's keys and values in bytes. */
export function sizeOfPart({ rows, from, to }: PackedPart): number {
  return rows.sizeOf(from, to);
}

/** Returns the part as its own `PackedRows`. This copies the rows unless the part covers all of them. */
export function rowsOfPart(part: PackedPart): PackedRows {
  return part.to - part.from === part.rows.count ? part.rows : patchedPart(part, []);
}

/** Wraps one row without a copy of its value. */
export function singleRow(key: Key, value: Uint8Array): PackedRows {
  return new PackedRows({
    count: 1,
    keys: key,
    values: Buffer.from(value.buffer, value.byteOffset, value.length),
    keyStarts: Uint32Array.of(0, key.length),
    valueStarts: Uint32Array.of(0, value.length),
  });
}

/** Returns a view of the rows whose keys are in the span. */
export function partOf(rows: PackedRows, { start, end }: Span, annex?: CacheAllowance): PackedPart {
  return { rows, from: rows.firstFrom(start), to: rows.firstFrom(end), annex };
}

/** Splits a list of parts into its first `count` rows and the rest. */
export function cutParts(
  parts: readonly PackedPart[],
  count: number,
): [readonly PackedPart[], readonly PackedPart[]] {
  let left = count;
  for (const [i, { rows, from, to }] of parts.entries()) {
    if (left < to - from) {
      const first = [...parts.slice(0, i), { rows, from, to: from + left }].filter(hasRows);
      return [first, [{ rows, from: from + left, to }, ...parts.slice(i + 1)]];
    }
    left -= to - from;
  }
  return [parts, []];
}

/** Packed values without their keys. */
export type PackedValues = Pick<PackedRows, 'values' | 'valueStarts'>;

/** Returns a view of the part's values. */
export function valuesOfPart({ rows, from, to }: PackedPart): PackedValues {
  return { values: rows.values, valueStarts: rows.valueStarts.subarray(from, to + 1) };
}

/**
 * Attaches keys to packed values. The key of row `i` is `before + middles[i] + behind`. The keys must be in ascending
 * order.
 */
export function keyedValues(
  { values, valueStarts }: PackedValues,
  middles: readonly string[],
  { before, behind }: { readonly before: string; readonly behind: string },
): PackedRows {
  const count = middles.length;
  const keyStarts = new Uint32Array(count + 1);
  for (let i = 0; i < count; i++)
    keyStarts[i + 1] =
      (keyStarts[i] ?? 0) + before.length + must(middles[i]).length + behind.length;
  const keys = count === 0 ? '' : before + middles.join(behind + before) + behind;
  return new PackedRows({ count, keys, values, keyStarts, valueStarts });
}

export function unpacked({ rows, from, to }: PackedPart): PackedRow[] {
  const found: PackedRow[] = [];
  for (let row = from; row < to; row++) found.push({ key: rows.key(row), value: rows.value(row) });
  return found;
}

export function packRows(rows: readonly PackedRow[]): PackedRows {
  const packer = new Packer(rows.length, bytesOf(rows));
  for (const { key, value } of rows) packer.add(key, value);
  return packer.finish();
}

/** Returns a copy of the rows with the changes applied. `changes` must be in key order. */
export function patched(rows: PackedRows, changes: readonly KeyChange[]): PackedRows {
  return patchedPart(allOf(rows), changes);
}

/** Applies changes to a list of parts. Both must be in key order. Parts without a change are not copied. */
export function patchedParts(
  parts: readonly PackedPart[],
  changes: readonly KeyChange[],
): readonly PackedPart[] {
  if (changes.length === 0) return parts;
  let next = 0;
  const all = parts.filter(hasRows).map((part) => {
    const first = next;
    const last = part.rows.key(part.to - 1);
    while (next < changes.length && must(changes[next]).key <= last) next++;
    return next === first ? part : allOf(patchedPart(part, changes.slice(first, next)));
  });
  return [...all, allOf(patched(packRows([]), changes.slice(next)))].filter(hasRows);
}

function hasRows({ from, to }: PackedPart): boolean {
  return from < to;
}

/**
 * Returns a copy of the part with the changes applied. No change may sort after a row of `part.rows` that follows the
 * part.
 */
function patchedPart(part: PackedPart, changes: readonly KeyChange[]): PackedRows {
  const { rows, to } = part;
  const packer = new Packer(rows.count + changes.length, rows.values.length + bytesOf(changes));
  let { from } = part;
  for (let i = 0; i < changes.length; i++) {
    const { key, value } = changes[i] as KeyChange;
    // A large change replaces one row after another, which needs no search.
    if (from < to && rows.key(from) === key) from++;
    else {
      const at = Math.max(from, rows.firstFrom(key));
      packer.addRange(rows, from, at);
      from = at < to && rows.key(at) === key ? at + 1 : at;
    }
    if (value !== undefined && value !== null) packer.add(key, value);
  }
  packer.addRange(rows, from, to);
  return packer.finish();
}

function bytesOf(rows: readonly KeyChange[]): number {
  let bytes = 0;
  for (let i = 0; i < rows.length; i++) {
    const { value } = rows[i] as KeyChange;
    bytes += value?.length ?? 0;
  }
  return bytes;
}

class Packer {
  readonly #keyStarts: Uint32Array;
  readonly #valueStarts: Uint32Array;
  readonly #keys: string[] = [];
  /** Allocated outside Node's buffer pool, so that it keeps no other memory alive. */
  readonly #values: Buffer;
  #count = 0;

  /** `rows` and `bytes` are upper bounds on the number of rows and the total size of their values. */
  constructor(rows: number, bytes: number) {
    this.#keyStarts = new Uint32Array(rows + 1);
    this.#valueStarts = new Uint32Array(rows + 1);
    this.#values = Buffer.allocUnsafeSlow(bytes);
  }

  add(key: Key, value: Uint8Array): void {
    const at = this.#count++;
    const start = this.#valueStarts[at] ?? 0;
    this.#values.set(value, start);
    this.#keys.push(key);
    this.#keyStarts[at + 1] = (this.#keyStarts[at] ?? 0) + key.length;
    this.#valueStarts[at + 1] = start + value.length;
  }

  addRange(rows: PackedRows, from: number, to: number): void {
    if (from >= to) return;
    const keyFrom = rows.keyStarts[from] ?? 0;
    const valueFrom = rows.valueStarts[from] ?? 0;
    const keyAt = this.#keyStarts[this.#count] ?? 0;
    const valueAt = this.#valueStarts[this.#count] ?? 0;
    this.#keys.push(rows.keys.slice(keyFrom, rows.keyStarts[to]));
    rows.values.copy(this.#values, valueAt, valueFrom, rows.valueStarts[to]);
    for (let row = from + 1; row <= to; row++) {
      const at = ++this.#count;
      this.#keyStarts[at] = (rows.keyStarts[row] ?? 0) - keyFrom + keyAt;
      this.#valueStarts[at] = (rows.valueStarts[row] ?? 0) - valueFrom + valueAt;
    }
  }

  finish(): PackedRows {
    const count = this.#count;
    return new PackedRows({
      count,
      keys: this.#keys.join(''),
      values: this.#values.subarray(0, this.#valueStarts[count]),
      keyStarts: this.#keyStarts.subarray(0, count + 1),
      valueStarts: this.#valueStarts.subarray(0, count + 1),
    });
  }
}
