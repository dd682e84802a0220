/**
 * A list of index entries packed into one buffer. Each entry is its key without the index prefix, followed by its
 * value. The key and the value are each preceded by their length.
 */
import { PackedRows } from '../../../base/packed-rows.ts';
import type { Key } from '../../../base/span.ts';
import { copyWords } from '../../../base/words.ts';
import { LENGTH_BYTES } from '../key-sort.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Padding at the end of the buffer, because the radix sort may read a 4-byte word past the last key. */
const SLACK_BYTES = 4;
/** Strings longer than this are copied faster by `latin1Write` than by a loop. */
const SHORT_BYTES = threshold('entry-list.SHORT_BYTES', 64, 2);
const FIRST_BYTES = threshold('entry-list.FIRST_BYTES', 1 << 10, 8);
const FIRST_ENTRIES = threshold('entry-list.FIRST_ENTRIES', 64, 1);
const MANY_BYTES = threshold('entry-list.MANY_BYTES', 1 << 20, 64);

/** A `Buffer` and a `DataView` over the same bytes. */
export interface Memory {
  readonly bytes: Buffer;
  readonly view: DataView;
}

export function memoryOf({ buffer, byteOffset, length }: Uint8Array): Memory {
  return {
    bytes: Buffer.from(buffer, byteOffset, length),
    view: new DataView(buffer, byteOffset, length),
  };
}

function allocate(size: number): Memory {
  return memoryOf(Buffer.allocUnsafeSlow(size));
}

/** Returns the end offset of the length-prefixed key or value that starts at `at`. */
export function endOf(view: DataView, at: number): number {
  return at + LENGTH_BYTES + view.getInt32(at);
}

export class EntryList {
  readonly #expectedBytes: number;
  memory = allocate(FIRST_BYTES.value);
  sizeBytes = 0;
  count = 0;
  #offsets = new Uint32Array(FIRST_ENTRIES.value);

  /**
   * Once the list reaches `MANY_BYTES`, the buffer grows straight to `expectedBytes`. Allocated memory costs nothing
   * until it is written, whereas each copy to a larger buffer blocks the event loop.
   */
  constructor(expectedBytes = 0) {
    this.#expectedBytes = expectedBytes;
  }

  /** The offset at which each entry starts. */
  get offsets(): Uint32Array {
    return this.#offsets.subarray(0, this.count);
  }

  /** Appends an entry. `rest` is the key without the index prefix. Both arguments are binary strings. */
  add(rest: string, value: string): void {
    const at = this.#reserve(2 * LENGTH_BYTES + rest.length + value.length);
    write(value, this.memory, write(rest, this.memory, at));
  }

  /**
   * Appends a copy of the entry at offset `from` of `source`. Returns the offset at which that entry ends in `source`.
   */
  addFrom(source: Memory, from: number): number {
    const to = endOf(source.view, endOf(source.view, from));
    const at = this.#reserve(to - from);
    copyWords(source.view, from, to, this.memory.view, at);
    return to;
  }

  clear(): void {
    this.sizeBytes = 0;
    this.count = 0;
  }

  /** Copies the entries at `offsets`, in that order, into a new buffer. */
  block(offsets: Uint32Array): Memory {
    const { keyStarts, valueStarts } = this.#measure(offsets, 2 * LENGTH_BYTES);
    const block = allocate((keyStarts.at(-1) ?? 0) + (valueStarts.at(-1) ?? 0));
    const { view } = this.memory;
    let at = 0;
    for (const from of offsets)
      at = copyWords(view, from, endOf(view, endOf(view, from)), block.view, at);
    return block;
  }

  /** Returns the entries at `offsets` as packed rows, with `prefix` restored to each key. */
  packed(offsets: Uint32Array, prefix: Key): PackedRows {
    const { view } = this.memory;
    const count = offsets.length;
    const { keyStarts, valueStarts } = this.#measure(offsets, prefix.length);
    const keys = allocate(keyStarts[count] ?? 0);
    const values = allocate(valueStarts[count] ?? 0);
    const head = allocate(prefix.length);
    head.bytes.latin1Write(prefix);
    for (let i = 0; i < count; i++) {
      const from = (offsets[i] ?? 0) + LENGTH_BYTES;
      const end = endOf(view, from - LENGTH_BYTES);
      const keyAt = copyWords(head.view, 0, prefix.length, keys.view, keyStarts[i] ?? 0);
      copyWords(view, from, end, keys.view, keyAt);
      copyWords(view, end + LENGTH_BYTES, endOf(view, end), values.view, valueStarts[i] ?? 0);
    }
    return new PackedRows({
      count,
      keys: keys.bytes.latin1Slice(),
      values: values.bytes,
      keyStarts,
      valueStarts,
    });
  }

  /**
   * Computes the start offsets of the keys and of the values when each are laid out contiguously. `extra` bytes are
   * added to the size of each key.
   */
  #measure(offsets: Uint32Array, extra: number): Pick<PackedRows, 'keyStarts' | 'valueStarts'> {
    const { view } = this.memory;
    const keyStarts = new Uint32Array(offsets.length + 1);
    const valueStarts = new Uint32Array(offsets.length + 1);
    // The lengths are loaded in a separate tight loop, so that the CPU can overlap the cache misses of many entries.
    for (let i = 0; i < offsets.length; i++) keyStarts[i + 1] = view.getInt32(offsets[i] ?? 0);
    for (let i = 0; i < offsets.length; i++) {
      const size = keyStarts[i + 1] ?? 0;
      keyStarts[i + 1] = (keyStarts[i] ?? 0) + size + extra;
      valueStarts[i + 1] =
        (valueStarts[i] ?? 0) + view.getInt32((offsets[i] ?? 0) + LENGTH_BYTES + size);
    }
    return { keyStarts, valueStarts };
  }

  /** Reserves `size` bytes for a new entry and returns its offset. */
  #reserve(size: number): number {
    const at = this.sizeBytes;
    this.sizeBytes += size;
    if (this.sizeBytes + SLACK_BYTES > this.memory.bytes.length) {
      const grown = allocate(
        this.sizeBytes < MANY_BYTES.value
          ? this.sizeBytes * 2
          : Math.max(this.sizeBytes * 2, this.#expectedBytes),
      );
      this.memory.bytes.copy(grown.bytes, 0, 0, at);
      this.memory = grown;
    }
    if (this.count === this.#offsets.length) {
      const grown = new Uint32Array(this.count * 2);
      grown.set(this.#offsets);
      this.#offsets = grown;
    }
    this.#offsets[this.count++] = at;
    return at;
  }
}

/** Writes the length of `text` and then its bytes. Returns the end offset. */
function write(text: string, { bytes, view }: Memory, at: number): number {
  const { length } = text;
  const start = at + LENGTH_BYTES;
  view.setInt32(at, length);
  if (length > SHORT_BYTES.value) bytes.latin1Write(text, start);
  else for (let i = 0; i < length; i++) bytes[start + i] = text.charCodeAt(i);
  return start + length;
}
