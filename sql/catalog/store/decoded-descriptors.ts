/** Remembers decoded descriptors, so that reading them again decodes only those that have changed. */
import type { CachePool } from '../../../base/cache/cache-pool.ts';
import { SizedCache } from '../../../base/cache/sized-cache.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import type { Key } from '../../../base/span.ts';
import type { BulkDecoder } from './bulk-decoder.ts';
import { decodeDescriptor } from './descriptor-codec.ts';
import { usedDescriptorBytes } from './descriptor-size.ts';
import type { Descriptor } from '../descriptors.ts';

export class DecodedDescriptors {
  readonly #byKey: SizedCache<{ readonly value: Uint8Array; readonly descriptor: Descriptor }>;
  readonly #pool: CachePool;

  constructor(pool: CachePool) {
    this.#byKey = new SizedCache(Infinity, pool);
    this.#pool = pool;
  }

  /** A scan of the catalog passes `bulk`. It adds no entries to a pool that is half full, and so evicts none. */
  of({ key, value }: KvRow, bulk?: BulkDecoder): Descriptor {
    const known = this.#byKey.get(key);
    if (known !== undefined && Buffer.compare(known.value, value) === 0) return known.descriptor;
    const descriptor = bulk?.decode(value).descriptor ?? decodeDescriptor(value);
    if (bulk !== undefined && this.#pool.bytes * 2 > this.#pool.bytesMax) return descriptor;
    // The value may be a view of a whole network message, which must not stay in memory.
    const decoded = { value: new Uint8Array(value), descriptor };
    this.#byKey.set(key, decoded, value.length + usedDescriptorBytes(descriptor));
    return descriptor;
  }

  /**
   * Called when the catalog cache starts to pay for a descriptor. It must call `forget` when it stops. Any other
   * version is forgotten. A node that has written the descriptor passes its encoding, and so never decodes it.
   */
  handOver(key: Key, descriptor: Descriptor, encoded?: Uint8Array): void {
    const known = encoded ? { value: new Uint8Array(encoded), descriptor } : this.#byKey.get(key);
    if (known?.descriptor === descriptor) this.#byKey.set(key, known, known.value.length);
    else this.forget(key);
  }

  forget(key: Key): void {
    this.#byKey.delete(key);
  }

  clear(): void {
    this.#byKey.clear();
  }
}
