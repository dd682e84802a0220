/**
 * Entries of one index in one piece of memory: of each the key without the index's prefix, and the value, both behind their
 * lengths.
 */
import { PackedRows } from '../../src/base/packed-rows.ts';
import type { Key } from '../../src/base/span.ts';
import { copyWords } from '../../src/base/words.ts';
import { LENGTH_BYTES } from './key-sort.ts';

/** The sort reads a word behind the last key. */
const SLACK_BYTES = 4;
/** Above this the native way is faster than a loop. */
const SHORT_BYTES = 64;
const MANY_BYTES = 1 << 20;

/** The same memory, twice. */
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

/** Of the key or value whose length stands there. */
export function endOf(view: DataView, at: number): number {
  return at + LENGTH_BYTES + view.getInt32(at);
}

export class EntryList {
  readonly #expectedBytes: number;
  memory = allocate(1 << 10);
  sizeBytes = 0;
  count = 0;
  #offsets = new Uint32Array(64);

  /** Once there are many it makes room for so much: memory costs nothing until it is written, and a copy holds the event loop. */
  constructor(expectedBytes = 0) {
    this.#expectedBytes = expectedBytes;
  }

  /** Where each begins. */
  get offsets(): Uint32Array {
    return this.#offsets.subarray(0, this.count);
  }

  /** Binary strings. */
  add(rest: string, value: string): void {
    const at = this.#take(2 * LENGTH_BYTES + rest.length + value.length);
    write(value, this.memory, write(rest, this.memory, at));
  }

  /** The one that begins at `from` there. Returns where it ends. */
  addFrom(source: Memory, from: number): number {
    const to = endOf(source.view, endOf(source.view, from));
    const at = this.#take(to - from);
    copyWords(source.view, from, to, this.memory.view, at);
    return to;
  }

  clear(): void {
    this.sizeBytes = 0;
    this.count = 0;
  }

  /** A copy of some, in that order. */
  block(offsets: Uint32Array): Memory {
    const { keyStarts, valueStarts } = this.#measure(offsets, 2 * LENGTH_BYTES);
    const block = allocate((keyStarts.at(-1) ?? 0) + (valueStarts.at(-1) ?? 0));
    const { view } = this.memory;
    let at = 0;
    for (const from of offsets)
      at = copyWords(view, from, endOf(view, endOf(view, from)), block.view, at);
    return block;
  }

  /** The same as rows, with whole keys. */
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

  /** Where keys of `extra` more bytes, and values, begin when they follow each other. */
  #measure(offsets: Uint32Array, extra: number): Pick<PackedRows, 'keyStarts' | 'valueStarts'> {
    const { view } = this.memory;
    const keyStarts = new Uint32Array(offsets.length + 1);
    const valueStarts = new Uint32Array(offsets.length + 1);
    // NB: a loop that does next to nothing has the processor fetch many entries at once.
    for (let i = 0; i < offsets.length; i++) keyStarts[i + 1] = view.getInt32(offsets[i] ?? 0);
    for (let i = 0; i < offsets.length; i++) {
      const size = keyStarts[i + 1] ?? 0;
      keyStarts[i + 1] = (keyStarts[i] ?? 0) + size + extra;
      valueStarts[i + 1] =
        (valueStarts[i] ?? 0) + view.getInt32((offsets[i] ?? 0) + LENGTH_BYTES + size);
    }
    return { keyStarts, valueStarts };
  }

  /** Room for one more; returns where. */
  #take(size: number): number {
    const at = this.sizeBytes;
    this.sizeBytes += size;
    if (this.sizeBytes + SLACK_BYTES > this.memory.bytes.length) {
      const grown = allocate(
        this.sizeBytes < MANY_BYTES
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

/** With its length. Returns where it ends. */
function write(text: string, { bytes, view }: Memory, at: number): number {
  const { length } = text;
  const start = at + LENGTH_BYTES;
  view.setInt32(at, length);
  if (length > SHORT_BYTES) bytes.latin1Write(text, start);
  else for (let i = 0; i < length; i++) bytes[start + i] = text.charCodeAt(i);
  return start + length;
}
