/**
 * The services of a session that built-in functions use: sequences, advisory locks, `ctid` values, notifications,
 * event triggers and replication slots.
 */
import type { ObjectAddress, ObjectIdentity } from './catalog-lookups.ts';
import type { Key, Span } from '../../base/span.ts';

/** Sequence operations, provided by the session. Each may throw `SqlError` (42P01, 55000, 2200H). */
export interface SequenceHooks {
  nextval(name: string): bigint;
  currval(name: string): bigint;
  lastval(): bigint;
  setval(name: string, value: bigint, isCalled: boolean): bigint;
  /** Throws 42501 if the name has a schema on which the user lacks USAGE. The other methods do not check that. */
  requireSchemaUsage(name: string): void;
  /**
   * Returns the single row of a sequence that is read as a relation. The user needs one of the privileges in `letters`.
   */
  row(name: string, letters?: string): { readonly last: bigint; readonly isCalled: boolean };
  /** Returns the qualified name of the sequence that a column owns, or null if it owns none. */
  serialSequence(table: string, column: string): string | null;
}

export interface AdvisoryLock {
  readonly isTry: boolean;
  /** Whether the lock is released at the end of the transaction, instead of being held by the session. */
  readonly isOfTransaction: boolean;
  readonly isShared: boolean;
}

/** Advisory locks. Each is identified by a nine-byte name, built in advisory-functions.ts. */
export interface AdvisoryHooks {
  /** Acquires the lock. Returns false only if `isTry` is set and another session holds a conflicting lock. */
  lock(name: string, lock: AdvisoryLock): boolean;
  /** Releases the lock. Returns false, with a warning, if the session does not hold it. */
  unlock(name: string, isShared: boolean): boolean;
  unlockAll(): void;
}

/** The session's mapping between row keys and `ctid` values. A value that the session does not know throws 55000. */
export interface CtidHooks {
  ctidOf(key: Key): Uint8Array;
  keyOf(ctid: Uint8Array): Key;
  /** Checks that the value has a meaningful order relative to the results of `ctidOf`. */
  requireOrdered(ctid: Uint8Array): void;
}

/** Transaction ids, snapshots and row versions. */
export interface VersionHooks {
  /** Returns the transaction's id, which is unique in the cluster. It is assigned on first use. */
  transactionId(): bigint;
  /** Whether the transaction has written, or its id has been requested. */
  isIdAssigned(): boolean;
  statusOf(id: bigint): string | null;
  /** Returns a `pg_snapshot` datum. */
  snapshot(): Uint8Array;
  /** Returns the `xmin` of the transaction's own rows. Those in the primary indexes `spans` keep it after the commit. */
  ownXmin(spans: readonly Span[]): number;
}

/** Large objects, by OID or by descriptor (`fd`). `caller` is the name of the SQL function, for errors. */
export interface LargeObjectHooks {
  /** Creates an object and returns its OID. The OID 0 asks for an unused one. */
  create(caller: string, oid: number, bytes?: Uint8Array): number;
  unlink(oid: number): void;
  get(oid: number, offset: bigint, count: number): Uint8Array;
  put(oid: number, offset: bigint, bytes: Uint8Array): void;
  open(oid: number, mode: number): number;
  close(fd: number): void;
  read(fd: number, count: number): Uint8Array;
  write(fd: number, bytes: Uint8Array): void;
  /** Returns the new position. `whence` is 0 for the start, 1 for the current position and 2 for the end. */
  seek(fd: number, offset: bigint, whence: number): number;
  truncate(caller: string, fd: number, size: bigint): void;
  comment(oid: number): string | null;
  hasPrivilege(role: string | number | undefined, oid: number, list: string): boolean | null;
}

export interface NotificationHooks {
  /** Queues a notification, which is sent when the transaction commits. */
  notify(channel: string, payload: string): void;
  readonly channels: Iterable<string>;
  /** Returns the fraction of the notification queue that is in use, from 0 to 1. */
  usage(): number;
}

export interface DdlCommand {
  readonly tag: string;
  /** A command about privileges has only the kind of its objects, such as `TABLE`. */
  readonly target: ObjectAddress | string;
}

export interface DroppedObject extends ObjectAddress, ObjectIdentity {
  /** True if the statement names the object. */
  readonly isOriginal: boolean;
  /** True if a normal dependency has led to the object. */
  readonly isNormal: boolean;
}

export interface RewrittenTable {
  readonly tableId: number;
  /** A sum of `REWRITE_REASON` values. */
  readonly reason: number;
}

/** What the running event trigger can ask about. `dropped` and `rewrite` are set only for their own events. */
export interface DdlEventData {
  readonly commands: readonly DdlCommand[];
  readonly dropped?: readonly DroppedObject[];
  readonly rewrite?: RewrittenTable;
}

/** A message of `pg_logical_emit_message`. */
export interface LogicalMessage {
  readonly isTransactional: boolean;
  readonly prefix: string;
  readonly content: Uint8Array;
}

export interface ChangesRequest {
  readonly name: string;
  /** Only transactions whose commit record lies below this position are returned. */
  readonly upTo: bigint | undefined;
  /** The result ends with the transaction that reaches this number of rows. */
  readonly countMax: number;
  readonly options: readonly (readonly [name: string, value: string | undefined])[];
  readonly isBinary: boolean;
  /** Whether the slot advances past the result. */
  readonly isConsuming: boolean;
}

export interface SlotChange {
  readonly lsn: bigint;
  readonly xid: number;
  /** Binary data has one character for each byte. */
  readonly data: string;
}

/** Replication slots. Positions are plain LSNs, and each `bigint` result is the slot's confirmed position. */
export interface SlotHooks {
  currentPosition(): bigint;
  /** Returns the message's position or, if it is transactional, a position before its transaction. */
  emit(message: LogicalMessage): bigint;
  create(options: {
    readonly name: string;
    readonly plugin: string;
    readonly isTemporary: boolean;
    readonly isTwoPhase: boolean;
  }): bigint;
  copy(
    from: string,
    name: string,
    changes: { readonly isTemporary: boolean | undefined; readonly plugin: string | undefined },
  ): bigint;
  drop(name: string): void;
  advance(name: string, target: bigint): bigint;
  changes(request: ChangesRequest): readonly SlotChange[];
}
