/**
 * In-memory backup stores with injectable faults, for tests and the simulator. One `MemoryStores` stands for all
 * directories and buckets. It outlives the nodes, and several clusters can share it.
 */
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { untilAborted } from '../../../base/cancellation.ts';
import type { Scheduler } from '../../../base/env/env.ts';
import type { BackupPorts, ObjectStore, StoredObject } from '../../../base/env/object-store.ts';
import {
  checkFolderName,
  checkObjectName,
  parseBackupLocation,
  unknownKeyError,
} from '../../../base/kv/backup-location.ts';
import { BackupError } from '../../../base/kv/backups.ts';

interface StoreCall {
  readonly kind: 'create' | 'read' | 'list' | 'remove';
  /** The object's key in `MemoryStores.objects`, or the common prefix of a listing. */
  readonly path: string;
}

type StoreFault =
  /** The call has no effect, and rejects with `store_unavailable`. */
  | 'error'
  /** The call has no effect, and rejects with `store_denied`. */
  | 'denied'
  /** The call takes effect, but rejects with `store_unavailable`. */
  | 'lost_reply'
  /** The call takes effect twice, as after a retry within the store. A `create` then returns false. */
  | 'repeated'
  /** The call takes effect only after this time. It never does if it is aborted earlier. */
  | { readonly stallMs: number };

export class MemoryStores {
  /** All objects by canonical location and name, as in `file:nightly/marker`. Tests may change or delete them. */
  readonly objects = new Map<string, Buffer>();
  /** The configured keys, of 32 bytes each. */
  readonly keys = new Map<string, Uint8Array>([
    ['k1', new Uint8Array(32).fill(1)],
    ['k2', new Uint8Array(32).fill(2)],
  ]);
  /** A `create` that would exceed this total size rejects with `store_full`. */
  capacityBytes = Infinity;
  /** Draws the duration of a request, and again that of its reply. */
  delayMs: () => number = () => 1;
  /** Called at the start of each call to choose its fault. A promise holds the call back until it resolves. */
  fault: (call: StoreCall) => StoreFault | Promise<StoreFault | undefined> | undefined = () =>
    undefined;

  get sizeBytes(): number {
    let total = 0;
    for (const { length } of this.objects.values()) total += length;
    return total;
  }

  /** Returns the ports of one process. Without a scheduler, calls take no time and cannot stall for a duration. */
  ports(scheduler?: Scheduler): BackupPorts {
    return {
      open: (text) => new MemoryStore(this, parseBackupLocation(text).canonical, scheduler),
      key: (name) => {
        const key = this.keys.get(name);
        return key === undefined ? Promise.reject(unknownKeyError(name)) : Promise.resolve(key);
      },
      deflate: (bytes) => Promise.resolve(deflateRawSync(bytes, { level: 1 })),
      inflate: (bytes, sizeBytes) =>
        new Promise((resolve) => {
          const plain = inflateRawSync(bytes, { maxOutputLength: Math.max(1, sizeBytes) });
          if (plain.length !== sizeBytes) throw new Error('unexpected size after decompression');
          resolve(plain);
        }),
    };
  }
}

class MemoryStore implements ObjectStore {
  readonly location: string;
  readonly #stores: MemoryStores;
  readonly #scheduler: Scheduler | undefined;

  constructor(stores: MemoryStores, location: string, scheduler: Scheduler | undefined) {
    this.location = location;
    this.#stores = stores;
    this.#scheduler = scheduler;
  }

  async create(name: string, parts: readonly Uint8Array[], signal: AbortSignal): Promise<boolean> {
    const path = this.#pathOf(name);
    const content = Buffer.concat(parts);
    return this.#call({ kind: 'create', path }, signal, () => {
      const { objects, capacityBytes } = this.#stores;
      if (objects.has(path)) return false;
      if (capacityBytes < Infinity && this.#stores.sizeBytes + content.length > capacityBytes) {
        const message = `could not create "${path}": the store is full`;
        throw new BackupError('store_full', message, 'Free some space.');
      }
      objects.set(path, content);
      return true;
    });
  }

  async read(
    name: string,
    { offset, length }: { readonly offset: number; readonly length: number },
    signal: AbortSignal,
  ): Promise<Buffer | undefined> {
    const path = this.#pathOf(name);
    return this.#call({ kind: 'read', path }, signal, () => {
      const content = this.#stores.objects.get(path);
      return content && Buffer.from(content.subarray(offset, offset + length));
    });
  }

  async *list(folder: string, signal: AbortSignal): AsyncIterable<StoredObject> {
    checkFolderName(this.location, folder);
    const path = `${this.location}/${folder}`;
    yield* await this.#call({ kind: 'list', path }, signal, () =>
      [...this.#stores.objects]
        .filter(([key]) => key.startsWith(path))
        .sort(([a], [b]) => (a < b ? -1 : 1))
        .map(([key, { length }]) => ({
          name: key.slice(this.location.length + 1),
          sizeBytes: length,
        })),
    );
  }

  async remove(name: string, signal: AbortSignal): Promise<void> {
    const path = this.#pathOf(name);
    await this.#call({ kind: 'remove', path }, signal, () => this.#stores.objects.delete(path));
  }

  #pathOf(name: string): string {
    checkObjectName(this.location, name);
    return `${this.location}/${name}`;
  }

  async #call<T>(call: StoreCall, signal: AbortSignal, apply: () => T): Promise<T> {
    signal.throwIfAborted();
    const chosen = this.#stores.fault(call);
    const fault = chosen instanceof Promise ? await untilAborted(chosen, signal) : chosen;
    const stallMs = typeof fault === 'object' ? fault.stallMs : 0;
    await this.#scheduler?.sleep(stallMs + this.#stores.delayMs(), signal);
    const failure = (code: 'store_denied' | 'store_unavailable'): BackupError =>
      new BackupError(code, `could not ${call.kind} "${call.path}": injected fault`, 'Try again.');
    if (fault === 'error') throw failure('store_unavailable');
    if (fault === 'denied') throw failure('store_denied');
    if (fault === 'repeated') apply();
    const result = apply();
    await this.#scheduler?.sleep(this.#stores.delayMs(), signal);
    if (fault === 'lost_reply') throw failure('store_unavailable');
    return result;
  }
}
