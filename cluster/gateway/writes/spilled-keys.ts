/**
 * A set of keys that spills to a scratch file. It is a write buffer without values. It needs a few bytes of memory for
 * each key that is added out of order, and almost none for keys added in order.
 */
import type { Key } from '../../../base/span.ts';
import type { KvKeySet } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { SpillOptions } from './page-store.ts';
import { WriteBuffer } from './write-buffer.ts';

export class SpilledKeys implements KvKeySet {
  #keys: WriteBuffer | undefined;
  #last: Key | undefined;

  constructor({ scratch }: SpillOptions) {
    this.#keys = new WriteBuffer({ memoryBytes: 0, scratch });
  }

  has(key: Key): boolean {
    return this.#open().get(key) !== undefined;
  }

  add(key: Key): void {
    // An UPDATE adds both the old and the new key of a row, which are usually the same.
    if (key !== this.#last) this.#open().set(key, null);
    this.#last = key;
  }

  close(): void {
    this.#keys?.close();
    this.#keys = undefined;
  }

  #open(): WriteBuffer {
    if (this.#keys === undefined) throw new KvError('cancelled', 'the transaction has ended');
    return this.#keys;
  }
}
