/**
 * The memory of the response that one call or watch is building, including room for its encoding. Half-built responses
 * could wait for each other forever. So after a refusal, the owner drops what it has built, waits, and starts again.
 */
import { makeHeapRoomFor } from '../../../base/heap-gauge.ts';
import { KeyError } from './key-errors.ts';
import type { KeyMemory } from './key-memory.ts';
import type { KeyValue } from './key-requests.ts';

const RESPONSE_BYTES_MAX = 128 * 2 ** 20;
/** What a key counts in addition to its bytes. */
const KEY_VALUE_BYTES = 256;
/**
 * The decoded response and its encoding exist together. Base64 needs a third more, but only for the one response that
 * is being encoded. Afterward the decoded form is garbage.
 */
const RESPONSE_FACTOR = 2;
/** After a refusal, the owner waits for this many times the memory that it needed so far. */
const RETRY_FACTOR = 3;

/** Returns the memory that is needed to build and encode a response of this size. */
export function memoryToSend(bytes: number): number {
  return bytes * RESPONSE_FACTOR;
}

export class ResponseMemory {
  readonly #node: KeyMemory;
  /** Up to this size, the response may use the memory that is kept free for small calls. */
  readonly #smallBytes: number;
  #usedBytes = 0;
  /** At least `#usedBytes`. It is larger after a wait. */
  #chargedBytes = 0;
  /** The size that was last refused. */
  #refusedBytes = 0;
  #isClosed = false;

  constructor(node: KeyMemory, smallBytes: number) {
    this.#node = node;
    this.#smallBytes = smallBytes;
  }

  get usedBytes(): number {
    return this.#usedBytes;
  }

  /** Returns false if the memory is not available now. Throws if waiting would not help. */
  growTo(bytes: number): boolean {
    if (bytes > this.#chargedBytes) {
      if (bytes > this.#node.responseBytesMax) throw new KeyError('response_too_large');
      this.#refusedBytes = bytes;
      if (!this.#charge(bytes)) return false;
    }
    if (bytes > this.#usedBytes) this.#usedBytes = bytes;
    return true;
  }

  /** Throws `overloaded` if the memory is not available now. */
  add(bytes: number): void {
    if (!this.growTo(this.#usedBytes + bytes)) throw new KeyError('overloaded');
  }

  /** Makes the memory available for later additions. */
  remove(bytes: number): void {
    this.#usedBytes -= bytes;
  }

  clear(keptBytes = 0): void {
    this.#node.calls.giveBack(this.#chargedBytes - keptBytes);
    this.#usedBytes = this.#chargedBytes = keptBytes;
  }

  /** Ends a wait. The memory stays charged until `clear`. */
  close(): void {
    this.#isClosed = true;
  }

  /**
   * Waits after a refusal, and reserves memory for the next attempt. The caller must drop what it has built, apart
   * from `keptBytes`. Returns false if the caller should give up.
   */
  wait(keptBytes = 0): Promise<boolean> {
    const node = this.#node;
    this.clear(keptBytes);
    return new Promise((resolve) => {
      const poll = (isLate: boolean): boolean => {
        const refused = this.#refusedBytes;
        const ample = Math.max(refused, Math.min(RETRY_FACTOR * refused, node.attainableBytes));
        if (!this.#isClosed && !this.#charge(ample) && !isLate) return false;
        resolve(!this.#isClosed && this.#chargedBytes >= refused);
        return true;
      };
      node.addWaiter({ poll });
    });
  }

  #charge(bytes: number): boolean {
    if (!this.#node.takeForCall(bytes - this.#chargedBytes, bytes <= this.#smallBytes))
      return false;
    // The buffers of earlier responses are no longer charged, but V8 may not have freed them.
    makeHeapRoomFor(bytes - this.#chargedBytes);
    this.#chargedBytes = bytes;
    return true;
  }
}

export function isOverloaded(error: unknown): boolean {
  return error instanceof KeyError && error.code === 'overloaded';
}

type Sized = Pick<KeyValue, 'key' | 'value'>;

function sizeOf({ key, value }: Sized): number {
  return KEY_VALUE_BYTES + key.length + value.length;
}

/** Limits the keys and values of one response, and charges them. */
export class ResponseSize {
  readonly #memory: ResponseMemory | undefined;
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(memory: ResponseMemory | undefined, bytesMax = RESPONSE_BYTES_MAX) {
    this.#memory = memory;
    this.#bytesMax = bytesMax;
  }

  add(kv: Sized): void {
    this.#resize(this.#bytes + sizeOf(kv));
  }

  remove(kv: Sized): void {
    this.#resize(this.#bytes - sizeOf(kv));
  }

  clear(): void {
    this.#resize(0);
  }

  #resize(bytes: number): void {
    if (bytes > this.#bytesMax) throw new KeyError('response_too_large');
    const more = memoryToSend(bytes) - memoryToSend(this.#bytes);
    if (more > 0) this.#memory?.add(more);
    else this.#memory?.remove(-more);
    this.#bytes = bytes;
  }
}
