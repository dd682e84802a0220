/**
 * What a cached page keeps of its rows after it has dropped them (row-pages.ts): their number, their size, and the
 * first and last key. That is enough to pass the page through a scan whose reader has the decoded columns.
 */
import { assert } from '../../../base/assert.ts';
import { PackedRows } from '../../../base/packed-rows.ts';
import type { Key } from '../../../base/span.ts';

const NO_BYTES = Buffer.alloc(0);
const NO_STARTS = new Uint32Array(0);
/** Includes the objects that hold the attached data, which are significant once the rows are gone. */
const OUTLINE_BYTES = 600;

export class RowOutline extends PackedRows {
  readonly firstKey: Key;
  readonly lastKey: Key;
  readonly #size: number;
  readonly #bytes: number;

  /** `rows` must not be empty. */
  constructor(rows: PackedRows) {
    const { count } = rows;
    super({ count, keys: '', values: NO_BYTES, keyStarts: NO_STARTS, valueStarts: NO_STARTS });
    this.firstKey = ownKey(rows.key(0));
    this.lastKey = ownKey(rows.key(count - 1));
    this.#size = rows.sizeOf(0, count);
    // Dropping a few small rows must not make the cache larger.
    this.#bytes = Math.min(OUTLINE_BYTES + this.firstKey.length + this.lastKey.length, rows.bytes);
  }

  override get bytes(): number {
    return this.#bytes;
  }

  override sizeOf(from: number, to: number): number {
    return Math.ceil((this.#size * (to - from)) / this.count);
  }

  override key(row: number): Key {
    assert(row === 0 || row === this.count - 1, 'the keys of this page are not in memory');
    return row === 0 ? this.firstKey : this.lastKey;
  }

  override firstFrom(key: Key): number {
    assert(key <= this.firstKey || key > this.lastKey, 'the keys of this page are not in memory');
    return key <= this.firstKey ? 0 : this.count;
  }

  override value(): never {
    throw new Error('the values of this page are not in memory');
  }
}

/** Copies a key. A V8 substring would keep all keys of its page in memory. */
export function ownKey(key: Key): Key {
  return Buffer.from(key, 'latin1').latin1Slice() as Key;
}
