/**
 * The disk port used by the Raft log: named files in one directory. The simulator's implementation injects loss of
 * unsynced bytes, torn writes, failed syncs, a full disk and bit flips. Every failure rejects with `DiskError`.
 */
import { QuorateError } from '../errors.ts';

export type DiskErrorCode =
  | 'disk_full'
  | 'disk_io'
  | 'disk_missing'
  | 'disk_locked'
  | 'disk_damaged';
export class DiskError extends QuorateError<DiskErrorCode> {
  override readonly name = 'DiskError';
}

export interface DiskFile {
  readonly name: string;
  /** Returns the file's current length in bytes. */
  size(): Promise<number>;
  /** Reads up to `length` bytes at `offset`. The result is shorter at the end of the file. */
  read(offset: number, length: number): Promise<Buffer>;
  /**
   * Reads into the caller's buffer. Returns the number of bytes read, which is less than the buffer's size at the end
   * of the file.
   */
  readInto(offset: number, into: Buffer): Promise<number>;
  /**
   * Performs an fdatasync: everything written before the call is durable when it resolves. A failed sync must never be
   * retried.
   */
  sync(): Promise<void>;
  /**
   * Writes `bytes` and makes them durable, without a guarantee for other writes. They are readable once this resolves,
   * and the caller must not modify them until then. A failed write must never be retried.
   */
  writeDurably(offset: number, bytes: Uint8Array): Promise<void>;
  close(): Promise<void>;
}

export interface Disk {
  list(): Promise<string[]>;
  /** Opens a file, by default also for writing. Rejects with `disk_missing` if it does not exist. */
  open(name: string, isReadOnly?: boolean): Promise<DiskFile>;
  /** Creates a zero-filled file of `sizeBytes`, and syncs both the file and its directory entry. */
  create(name: string, sizeBytes: number): Promise<DiskFile>;
  /** Replaces a small file atomically and durably. */
  replace(name: string, bytes: Uint8Array): Promise<void>;
  readAll(name: string): Promise<Buffer | undefined>;
  rename(from: string, to: string): Promise<void>;
  remove(name: string): Promise<void>;
}
