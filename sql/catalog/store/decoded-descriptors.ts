/** Remembers decoded descriptors, so that reading them again decodes only those that have changed. */
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import type { Key } from '../../../base/span.ts';
import { decodeDescriptor } from './descriptor-codec.ts';
import type { Descriptor } from '../descriptors.ts';

/** Limit on the total encoded size. The cache is cleared when it is reached. */
const BYTES_MAX = 8 * 1024 * 1024;

export interface DecodedDescriptor {
  readonly value: Uint8Array;
  readonly descriptor: Descriptor;
}

export class DecodedDescriptors {
  readonly #byKey = new Map<Key, DecodedDescriptor>();
  #bytes = 0;

  of({ key, value }: KvRow): DecodedDescriptor {
    const known = this.#byKey.get(key);
    if (known !== undefined && Buffer.compare(known.value, value) === 0) return known;
    // The value may be a view of a whole network message, which must not stay in memory.
    const decoded = { value: new Uint8Array(value), descriptor: decodeDescriptor(value) };
    this.#bytes += value.length - (known?.value.length ?? 0);
    this.#byKey.set(key, decoded);
    if (this.#bytes > BYTES_MAX) {
      this.#byKey.clear();
      this.#bytes = 0;
    }
    return decoded;
  }
}
