/**
 * The port for temporary files, to which data that does not fit in memory is spilled. The files are never synced and
 * are not needed after the process exits.
 */
import { QuorateError } from './errors.ts';
import type { MaybePromise } from './maybe-promise.ts';

export class ScratchError extends QuorateError<'scratch_full' | 'scratch_io' | 'scratch_shortage'> {
  override readonly name = 'ScratchError';
}

export interface ScratchFile {
  /** Appends the bytes to the file. The caller must not modify them afterwards. */
  append(bytes: Uint8Array): void;
  /** Reads exactly `length` appended bytes, starting at `offset`. */
  read(offset: number, length: number): Promise<Uint8Array>;
  /**
   * Synchronously reads the bytes of one `append` call into a new buffer. This blocks the event loop, so it is for
   * small reads by callers that cannot wait.
   */
  readSync(offset: number, length: number): Uint8Array;
  /** Closes the file and frees its disk space. */
  close(): void;
}

export interface ScratchFiles {
  open(): ScratchFile;
  /**
   * Provides backpressure: returns a promise while too much data is waiting to be written. A caller that appends a lot
   * must call this regularly. A failed write is reported when the data is read.
   */
  whenWritten(): MaybePromise<void>;
}
