/**
 * The ports through which a node reaches the places where backups are kept. Every failure rejects with a `BackupError`
 * that names the location and the object. A call that is aborted rejects with the signal's reason.
 */

export interface StoredObject {
  readonly name: string;
  readonly sizeBytes: number;
}

/**
 * Immutable objects below one location. A name is a relative path whose parts consist of letters, digits, `.`, `_` and
 * `-`. Every call ends within a bounded time, after retries of its own. A write that fails may still take effect.
 */
export interface ObjectStore {
  /** The location in canonical form, so that two spellings of one place compare equal. */
  readonly location: string;
  /**
   * Stores the concatenated parts atomically and durably. Returns false and changes nothing if the name exists. That
   * may be the effect of an earlier try of this very call.
   */
  create(name: string, parts: readonly Uint8Array[], signal: AbortSignal): Promise<boolean>;
  /**
   * Returns the object or a part of it, which is shorter if the object ends earlier. Undefined if it does not exist.
   */
  read(
    name: string,
    part: { readonly offset: number; readonly length: number },
    signal: AbortSignal,
  ): Promise<Buffer | undefined>;
  /**
   * Lists all objects below a folder, which is empty or ends with `/`, in the order of their names. The names include
   * the folder. Foreign files whose names are not valid are left out.
   */
  list(folder: string, signal: AbortSignal): AsyncIterable<StoredObject>;
  /** Removing an object that does not exist succeeds. */
  remove(name: string, signal: AbortSignal): Promise<void>;
}

export type RetryListener = (location: string, reason: string) => void;

/** The calls of a node's stores that are waiting for a failing server. Locations are in canonical form. */
export interface StoreRetries {
  /** Returns the last error of such a call at the location. */
  reasonAt(location: string): string | undefined;
  /** Calls the listener when a location begins to fail, and now and then while it does. The result removes it. */
  listen(listener: RetryListener): () => void;
}

export interface BackupPorts {
  /**
   * Returns the store at a location from a statement, without any I/O. Throws `bad_location` or `not_configured`. While
   * `mayRetryLong` returns true, the store may retry a call for minutes. By default it gives up after a few attempts.
   */
  open(location: string, mayRetryLong?: () => boolean): ObjectStore;
  /** Absent if the stores never wait. */
  readonly retries?: StoreRetries;
  /** Returns the 32 bytes of a key from the node's configuration. Rejects with `wrong_key`. */
  key(name: string): Promise<Uint8Array>;
  /** Raw DEFLATE. The real ports compress in the thread pool, and the simulator's compress inline. */
  deflate(bytes: Uint8Array): Promise<Buffer>;
  /** Rejects with a plain `Error` unless the input is valid and expands to exactly `sizeBytes`. */
  inflate(bytes: Uint8Array, sizeBytes: number): Promise<Buffer>;
}
