/**
 * The port to files for what does not fit into memory for a while. Nobody needs them after the process that has made
 * them, and nothing in them is synced.
 */
import { QuorateError } from './errors.ts';
import type { MaybePromise } from './maybe-promise.ts';

export class ScratchError extends QuorateError<'scratch_full' | 'scratch_io'> {
  override readonly name = 'ScratchError';
}

export interface ScratchFile {
  /** Takes the bytes, which nobody changes any more, behind all others. */
  append(bytes: Uint8Array): void;
  /** What was appended there, all of it. */
  read(offset: number, length: number): Promise<Uint8Array>;
  /** The same at once, of what one call has appended, in memory of its own: for little, and for who cannot wait. */
  readSync(offset: number, length: number): Uint8Array;
  /** Gives the room back. */
  close(): void;
}

export interface ScratchFiles {
  open(): ScratchFile;
  /**
   * Whoever appends much asks for this from time to time: a promise while too much waits to be written. What could not
   * be written is known to who reads it.
   */
  whenWritten(): MaybePromise<void>;
}
