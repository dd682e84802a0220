/**
 * Blocks of bytes that are kept so that a statement can run again. The first ones stay in memory, and the others go to
 * a scratch file. A full disk loses no block and fails no statement: the spool only stops accepting more.
 */
import { must } from '../../../base/assert.ts';
import { ScratchError, type ScratchFile, type ScratchFiles } from '../../../base/scratch.ts';
import { threshold } from '../../../base/thresholds.ts';

const MEMORY_BYTES_MAX = threshold('byte-spool.MEMORY_BYTES_MAX', 256 << 10, 16);

export type SpooledBlock = Uint8Array | { readonly offset: number; readonly length: number };

interface SpoolMemory {
  take(bytes: number): boolean;
  giveBack(bytes: number): void;
}

export class ByteSpool {
  /** True once a block could not be written. The caller must add no further one. */
  isFull = false;
  readonly #scratch: ScratchFiles | undefined;
  readonly #memory: SpoolMemory | undefined;
  #file: ScratchFile | undefined;
  #memoryBytes = 0;
  #fileBytes = 0;

  constructor(scratch: ScratchFiles | undefined, memory: SpoolMemory | undefined) {
    this.#scratch = scratch;
    this.#memory = memory;
  }

  /** Calls must not overlap, and the caller must not modify the bytes afterwards. */
  async add(bytes: Uint8Array): Promise<SpooledBlock> {
    const { length } = bytes;
    const isEarly = !this.isFull && this.#memoryBytes + length <= MEMORY_BYTES_MAX.value;
    if (isEarly && this.#memory?.take(length) !== false) {
      this.#memoryBytes += length;
      return bytes;
    }
    const offset = this.#fileBytes;
    if (!(await this.#tryAppend(bytes))) this.isFull = true;
    return this.isFull ? bytes : { offset, length };
  }

  async #tryAppend(bytes: Uint8Array): Promise<boolean> {
    if (this.#scratch === undefined || this.isFull) return false;
    try {
      this.#file ??= this.#scratch.open();
      this.#file.append(bytes);
      this.#fileBytes += bytes.length;
      // Only a read reports a failed write.
      await this.#file.read(0, 0);
      return true;
    } catch (error) {
      if (error instanceof ScratchError) return false;
      throw error;
    }
  }

  async read(block: SpooledBlock): Promise<Uint8Array> {
    if (block instanceof Uint8Array) return block;
    const file = must(this.#file);
    // After a failed write, only `readSync` still returns the earlier blocks.
    if (this.isFull) return file.readSync(block.offset, block.length);
    return file.read(block.offset, block.length);
  }

  close(): void {
    this.isFull = true;
    this.#memory?.giveBack(this.#memoryBytes);
    this.#memoryBytes = 0;
    this.#file?.close();
  }
}
