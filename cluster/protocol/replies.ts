/**
 * The replies of a range's leader to the requests in requests.ts. They are plain values that are either encoded for the
 * network or passed by reference within the process, so they must not be modified after sending.
 */
import type { AttemptId, NodeId, TxnId } from '../../base/ids.ts';
import type { PackedPart } from '../../base/packed-rows.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import type { RangeDescriptor } from './range-descriptor.ts';
import type { CommitObstacle } from '../../base/kv/kv-errors.ts';
import type { LeaderReport } from './bodies/traces.ts';
import type { LockGrant, Write } from './requests.ts';

/**
 * The request's range or keys do not match this replica. `descriptors` has the current ranges as far as this node knows
 * them.
 */
export interface MovedReply {
  readonly kind: 'moved';
  readonly descriptors: readonly RangeDescriptor[];
}
export interface NotLeaderReply {
  readonly kind: 'notLeader';
  readonly leader: NodeId | undefined;
}
/**
 * The leader cannot serve the request now, for example because it has no quorum or is overloaded. The request certainly
 * had no effect.
 */
export interface UnavailableReply {
  readonly kind: 'unavailable';
  readonly reason: string;
  /** The leader is doing work that will end and make an answer possible, so the sender should not give up. */
  readonly isBusy?: boolean;
}
export interface SchemaMismatchReply {
  readonly kind: 'schemaMismatch';
  readonly tableId: number;
  readonly foundVersion: number;
}
/** The read timestamp is below the GC threshold, so the versions it needs may be gone. */
export interface TooOldReply {
  readonly kind: 'tooOld';
}
/** Identifies an entry in a range's Raft log. */
export interface LogPosition {
  readonly index: number;
  readonly term: number;
}
export interface ValuesReply {
  readonly kind: 'values';
  readonly values: readonly (Uint8Array | undefined)[];
  /**
   * TXN-16: set for a snapshot read if the range is closed at the read timestamp. All writes at or below that timestamp
   * are then decided and in the log up to this entry, so a follower that has applied it can serve further reads.
   */
  readonly closedBehind: LogPosition | undefined;
  /**
   * The snapshot that the leader chose for a request with `openedBy`. It is at or above every timestamp published
   * before the request was sent. For a request with `isEarly`, it is the highest snapshot that the reply is valid for.
   */
  readonly openedAt?: Timestamp | undefined;
  readonly waitedMs?: undefined;
  /** Set with `openedAt` if a transaction of another gateway holds row locks here (TXN-34). */
  readonly hasWriters?: boolean | undefined;
}
export interface RowsReply {
  readonly kind: 'rows';
  readonly rows: readonly KvRow[];
  /**
   * The key at which the next batch starts (forward scan) or ends (reverse scan). Undefined if the scan is complete.
   */
  readonly resume: Key | undefined;
  /** If set, a follower that has applied this log entry can serve reads at the same timestamp (TXN-16). */
  readonly closedBehind: LogPosition | undefined;
  readonly openedAt?: Timestamp | undefined;
  readonly waitedMs?: number | undefined;
  readonly hasWriters?: boolean | undefined;
}
export interface PackedReply extends Pick<
  RowsReply,
  'resume' | 'closedBehind' | 'openedAt' | 'waitedMs' | 'hasWriters'
> {
  readonly kind: 'packed';
  readonly parts: readonly PackedPart[];
}
export interface LockedValue {
  readonly value: Uint8Array | undefined;
  readonly isGranted: boolean;
  /** Set if SKIP LOCKED passed over a free row that is newer than the snapshot. */
  readonly isChanged?: boolean;
}
export interface LockedReply {
  readonly kind: 'locked';
  readonly rows: readonly LockedValue[];
  readonly grant: LockGrant;
  /**
   * Timestamp of the newest version among the returned values and the schema fences that were checked. For an
   * `isOpening` request, it is also at or above the commits of all previous lock holders (TXN-31). For other
   * requests, it may leave out versions at or below `readTs`.
   */
  readonly newestTs: Timestamp;
  readonly hlc: Timestamp;
  readonly isRevalidated: boolean;
  /** Set for an `isOpening` request if `hlc` is at or above every timestamp published before the request was sent. */
  readonly isGather: boolean;
  /** True if the request waited in a lock queue or for a pending write. */
  readonly hasWaited: boolean;
  /** True if it waited for a transaction that had not begun to commit. */
  readonly hasCollided?: boolean | undefined;
  /** True if such a transaction of another gateway holds any row locks in the range. */
  readonly hasOverlap?: boolean | undefined;
  /** True if no previous lock holder in the range has committed above `readTs`. */
  readonly hasNoLaterCommit?: boolean | undefined;
  /**
   * A key inside a read that is no longer valid, if the leader found one. With `isRevalidated`, it is the schema fence of
   * a table that has a new column, so only reads of its whole rows are invalid.
   */
  readonly changedKey?: Key | undefined;
}
export interface LockRefusedReply {
  readonly kind: 'lockRefused';
  /** With `cycle`, the transaction is in a cycle of waits with an older one that has reserved its rows (TXN-43). */
  readonly reason: 'timeout' | 'notAvailable' | 'tooMany' | 'cycle';
}
interface ReservedReply {
  readonly kind: 'reserved';
  /** False if the reserved rows have no version above the request's `readTs`. */
  readonly isChanged: boolean;
  readonly hasWaited: boolean;
  /** The span that was reserved, if the request had a `reach`. */
  readonly reached: Span | undefined;
}
export interface SealedReply {
  readonly kind: 'sealed';
  /** With `changed`, a read is no longer valid. The seal may have been granted all the same. */
  readonly outcome: 'granted' | 'busy' | 'changed';
  /** A key inside that read, if the leader found one. */
  readonly changedKey: Key | undefined;
  /** Set if the request had locks. */
  readonly grant: LockGrant | undefined;
  readonly hasWaited: boolean;
  /** The values that the rows of its increments have or are about to get, apart from those that the gateway has tried. */
  readonly counters: readonly Write[];
}
export interface RevalidatedReply {
  readonly kind: 'revalidated';
  readonly isUnchanged: boolean;
  /** A key inside a read that is no longer valid, if the leader found one. */
  readonly changedKey?: Key | undefined;
}
export interface PreparedReply {
  readonly kind: 'prepared';
  readonly ts: Timestamp;
  /**
   * True if replicating the prepare record has already published `ts` to the quorum clock (CLOCK-2). If `ts` becomes
   * the commit timestamp, the gateway can skip `publish`.
   */
  readonly isPublished: boolean;
}
/**
 * A one-phase commit is durable and published at `ts`. A range also gives this reply if it already knows that the
 * attempt committed.
 */
export interface CommittedReply {
  readonly kind: 'committed';
  readonly ts: Timestamp;
  /** The encoded result of a row program from another node. It is not stored, so only the first reply has it. */
  readonly result?: Uint8Array | undefined;
}
/** The table has no version above `since` and at or below `until`. A refusal has an empty interval. */
export interface ReadLeaseReply {
  readonly kind: 'readLease';
  readonly since: Timestamp;
  readonly until: Timestamp;
  /** After a refusal, the time before which another request is pointless. */
  readonly retryMs: number;
}
/**
 * TXN-32: the leader has synced the commit's entry. `reply` becomes true when the gateway has synced that entry in the
 * same term. Until then the outcome is unknown.
 */
export interface EarlyReply extends LogPosition {
  readonly kind: 'early';
  readonly leader: NodeId;
  readonly reply: PreparedReply | CommittedReply;
}
export interface AbortedReply {
  readonly kind: 'aborted';
}
/**
 * The request was refused. For a prepare, the refusal is final only if the prepare was sent exactly once (TXN-11). The
 * reason `unknown` means that the attempt is below the outcome horizon (TXN-12). `elsewhere` means that a row program
 * cannot run at this leader, and `needsBody` that it can only if it is sent with its body.
 */
export interface RefusedReply {
  readonly kind: 'refused';
  readonly reason:
    | 'conflict'
    | 'lockLost'
    /** Another transaction has locked the schema fence `changedKey` (TXN-49). */
    | 'tableLock'
    | 'moved'
    | 'unknown'
    | 'stagedLost'
    | 'splitDue'
    | 'late'
    /** Another transaction has reserved `changedKey`, or a key of the staged part that begins there (TXN-43). */
    | 'reserved'
    /** The commit would invalidate what another transaction has sealed (TXN-63). */
    | 'sealed'
    | 'elsewhere'
    | 'needsBody';
  readonly descriptors: readonly RangeDescriptor[];
  /** A key inside a read that is no longer valid, if the leader found one. */
  readonly changedKey?: Key | undefined;
  /**
   * True if an older prepare record has read a key that the commit writes, or has a key between its staged writes
   * (TXN-14). Also true if a key lies between the staged writes of another commit. A later attempt may succeed.
   */
  readonly isBlocked?: boolean;
  /** Set if a `conflict` is not due to a concurrent write. It only chooses the client's error. */
  readonly obstacle?: CommitObstacle | undefined;
  /** The unfinished attempt that has caused a `conflict`. Its gateway may know that it is aborted. */
  readonly blockedBy?: AttemptId | undefined;
  /** Unused. Release 8 has this field. */
  readonly backdateTo?: undefined;
}
/**
 * The request was proposed, but leadership was lost before it was applied, so it may or may not take effect. The sender
 * of a commit must run recovery to learn the outcome (TXN-11).
 */
export interface LostReply {
  readonly kind: 'lost';
}
export interface DoneReply {
  readonly kind: 'done';
  /** For a release: false only if no other transaction has shared or awaited the locks. */
  readonly hadWaiters?: boolean | undefined;
}
/**
 * A range's answer to commit recovery. If the range is the anchor and still knows the participants, `spans` lists them.
 */
export interface VoteReply {
  readonly kind: 'vote';
  readonly vote: 'prepared' | 'committed' | 'aborted' | 'forgotten';
  readonly ts: Timestamp;
  readonly spans: readonly Span[] | undefined;
}
export interface BlockersReply {
  readonly kind: 'blockers';
  readonly blockers: readonly TxnId[];
  /** The answer to `all`. */
  readonly all?: {
    readonly waits: readonly LockWaits[];
    /** The waits for reservations and seals. A cycle that includes one is no deadlock. */
    readonly reservationWaits: readonly LockWaits[];
    /** The transactions that have no waiting request here. */
    readonly unknown: readonly TxnId[];
  };
}
/**
 * Transactions that wait for one lock, and its holders. A waiter that strengthens its lock is among the holders, too.
 */
export interface LockWaits {
  readonly waiters: readonly TxnId[];
  readonly holders: readonly TxnId[];
  /** For a reservation, ranks the harm of letting the waiter pass the holders. */
  readonly harm?: number | undefined;
}
export interface DescribeReply {
  readonly kind: 'described';
  readonly descriptor: RangeDescriptor;
  /** Adjacent ranges on this node. They let a gateway update its routing after a split. */
  readonly neighbours: readonly RangeDescriptor[];
  readonly leader: NodeId | undefined;
  readonly sizeBytes: number;
  /**
   * Whether requests are waiting behind a large commit, or were a moment ago.
   */
  readonly isApplying: boolean;
}

export type RangeReply =
  | MovedReply
  | NotLeaderReply
  | UnavailableReply
  | SchemaMismatchReply
  | TooOldReply
  | ValuesReply
  | RowsReply
  | PackedReply
  | LockedReply
  | LockRefusedReply
  | ReservedReply
  | SealedReply
  | RevalidatedReply
  | PreparedReply
  | CommittedReply
  | EarlyReply
  | AbortedReply
  | RefusedReply
  | LostReply
  | DoneReply
  | VoteReply
  | BlockersReply
  | ReadLeaseReply
  | DescribeReply;

export interface TracedReply {
  readonly reply: RangeReply;
  readonly report: LeaderReport;
}

/** A successful reply to a `get` or `scan` request. */
export type ReadReply = ValuesReply | RowsReply | PackedReply;

export function isRead(reply: RangeReply): reply is ReadReply {
  return reply.kind === 'values' || reply.kind === 'rows' || reply.kind === 'packed';
}
