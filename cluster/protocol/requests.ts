/**
 * The requests that gateways send to the leader of a range. They are plain values that are either encoded for the
 * network or passed by reference within the process, so they must not be modified after sending. The replies are in
 * replies.ts.
 *
 * Every request identifies its range by id and generation, and may only use keys within that range's span. A replica
 * replies `moved` if its range does not match (RANGE-2, TXN-11), and `notLeader` if it is not the leader.
 */
import type { AttemptId, NodeId, TxnId } from '../../base/ids.ts';
import type { DecodedColumns } from '../../base/packed-rows.ts';
import type { Key, Span } from '../../base/span.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { LockWait, NewFence, TableFence } from '../../base/kv/kv-txn.ts';
import type { LeaderTerm, NonTransactionalRead, VoterTerm } from '../../base/kv/confirmation.ts';
import type { LockStrength } from '../../base/kv/lock-strength.ts';
import type { FilteredRead } from '../../base/kv/read-filter.ts';
import type { BoundProgram } from '../../base/kv/row-programs.ts';
import type { RequestObserver } from './bodies/traces.ts';
import type { RowClaim, ScanReach } from './reservations.ts';
import type { LargeValue } from '../../base/kv/value-references.ts';
import type { HeldSeal } from './seals.ts';

export interface Routed {
  readonly rangeId: number;
  readonly generation: number;
  /** The leader adds this to its copy of a traced request. It is never encoded. */
  readonly observer?: RequestObserver;
}

/**
 * Point reads. If `ts` is 0, this is a latest read, which returns the newest state (TXN-3). Otherwise it is
 * a snapshot read at `ts` (TXN-2, TXN-4).
 */
export interface GetRequest extends Routed {
  readonly kind: 'get';
  readonly keys: readonly Key[];
  readonly ts: Timestamp;
  readonly fences: readonly TableFence[];
  /**
   * The gateway's node id, set if the transaction has no snapshot yet. `ts` is then the gateway's clock reading, and
   * the leader may choose the snapshot and return it in `openedAt`. A reply without `openedAt` was read at `ts`.
   */
  readonly openedBy?: NodeId | undefined;
  /**
   * True for a read that is sent beside the gather, instead of `openedBy` (TXN-31). `ts` is then the gateway's clock.
   * The reply is valid for every snapshot from `ts` to its `openedAt`, and useless without that field.
   */
  readonly isEarly?: boolean | undefined;
  /** For a latest read, the gateway's term in this range (READ-2). */
  readonly voter?: VoterTerm | undefined;
  /** The leader sets this in its copy of a latest read that has waited for its confirmation. It is never encoded. */
  readonly isConfirmed?: boolean | undefined;
  /** The leader's store sets this when a latest read arrives (TXN-5). It is never encoded. */
  origin?: ReadOrigin | undefined;
  /** It is not encoded, so a leader on another node serves an ordinary latest read. */
  readonly nonTransactional?: NonTransactionalRead | undefined;
  /**
   * Asks for values that include their commit timestamps (versioned-values.ts).
   */
  readonly isVersioned?: boolean | undefined;
}

/** A transaction of `sender` with an id above `stamp` began after the read was sent. */
export interface ReadOrigin {
  readonly sender: { readonly node: NodeId; readonly isExpired: boolean };
  readonly stamp: Timestamp;
}

/**
 * Requests one batch of a scan. The fields up to `origin` have the same meaning in `GetRequest`. If a latest
 * scan does not fit in one batch, the gateway reports it as incomplete.
 */
export interface ScanRequest extends Routed {
  readonly kind: 'scan';
  readonly span: Span;
  readonly ts: Timestamp;
  readonly reverse: boolean;
  readonly limitRows: number;
  readonly limitBytes: number;
  readonly fences: readonly TableFence[];
  readonly openedBy?: NodeId | undefined;
  readonly isEarly?: boolean | undefined;
  readonly voter?: VoterTerm | undefined;
  readonly isConfirmed?: boolean | undefined;
  origin?: ReadOrigin | undefined;
  /**
   * Allows a forward scan to return packed rows, in which case `limitRows` is ignored.
   */
  readonly isPacked?: boolean | undefined;
  /** Lets a local replica omit the rows of pages whose columns are decoded. It is not sent to other nodes. */
  readonly decodedOf?: DecodedColumns | undefined;
}

/**
 * A locking read (TXN-6, TXN-13). It waits in FIFO order for conflicting locks, then for undecided or unpublished
 * writes to the keys, and returns the newest values. If a value is newer than `readTs`, the transaction must move its
 * snapshot to the reply's `hlc`. `isRevalidated` then reports whether the spans in `revalidate`, which the transaction
 * has read in this range, are unchanged since `readTs`. With `nowait`, either all keys are locked or none.
 *
 * With `skip` (`SKIP LOCKED`), keys are tried in order until `limitRows` are granted, and the reply ends there. A row
 * that another transaction holds is returned as not granted, without a value. A free row that is newer than `readTs` is
 * returned as not granted, with its value.
 */
export interface LockRequest extends Routed {
  readonly kind: 'lock';
  readonly txnId: TxnId;
  readonly keys: readonly Key[];
  readonly strength: LockStrength;
  readonly wait: LockWait | 'skip';
  /** Maximum number of rows to lock when `wait` is `skip`. 0 means no limit. */
  readonly limitRows: number;
  /** Lock wait timeout when `wait` is `block`. 0 means no timeout. */
  readonly timeoutMs: number;
  readonly readTs: Timestamp;
  /**
   * True for the first request of a transaction without a snapshot. `readTs` is then the clock reading of the gateway,
   * which is an acceptor. If the reply has `isGather`, its `hlc` counts as a quorum clock gather and becomes the
   * snapshot (TXN-1).
   */
  readonly isOpening: boolean;
  readonly revalidate: readonly FilteredRead[];
  readonly fences: readonly TableFence[];
  /** Ids of tables whose schema fences are also locked, for DDL. The fences are returned after the keys. */
  readonly fenceLocks: readonly number[];
  /** Keys that are read without being locked. Their values are returned after the locked keys. */
  readonly alsoRead: readonly Key[];
  /** Requests span locks, because the transaction has very many row locks. */
  readonly inSpans?: boolean | undefined;
  /**
   * True for a look-ahead request (lock-ahead.ts), whose `wait` is `nowait`. It still waits for reservations, but not
   * for schema changes.
   */
  readonly isAhead?: boolean | undefined;
  /**
   * True if the gateway has read the rows at `readTs`. The reply may then leave out the rows that are not newer, also
   * from its `newestTs`.
   */
  readonly skipsValues?: boolean | undefined;
  /**
   * True if the transaction already owns these advisory locks, so that it passes their queues and holders (ADVISORY-3).
   * It has no `fences`.
   */
  readonly isRestoring?: boolean | undefined;
}

export interface RowLock {
  readonly key: Key;
  readonly strength: LockStrength;
}

/**
 * Takes row locks that are free, and never queues for one (TXN-34). With `isAwaited`, the reply is `lockRefused`, or
 * `locked` without rows. Its `newestTs` then counts pending writes too, and `changedKey` is the key with that
 * timestamp.
 */
export interface TryLockRequest extends Routed {
  readonly kind: 'tryLock';
  readonly txnId: TxnId;
  readonly locks: readonly RowLock[];
  /** False if the gateway continues without the reply, so that its later requests can overtake this one. */
  readonly isAwaited: boolean;
  /** TXN-64: refuses a lock that another transaction has held after this timestamp. Release 8 lacks it. */
  readonly freeSince?: Timestamp | undefined;
}

/**
 * Asks whether any key in `spans` has a version in (`fromTs`, `toTs`]. In all other respects it behaves like a snapshot
 * read at `toTs`.
 */
export interface RevalidateRequest extends Routed {
  readonly kind: 'revalidate';
  readonly spans: readonly FilteredRead[];
  readonly fromTs: Timestamp;
  readonly toTs: Timestamp;
  /**
   * True if the spans were read at `toTs`, and the question is whether they looked the same at `fromTs`. No snapshot
   * moves, so a changed index entry can be judged by its row (TXN-20).
   */
  readonly looksBack?: boolean | undefined;
  /** See `PrepareRequest.wholeRows`. */
  readonly wholeRows?: readonly number[] | undefined;
}

export interface Write {
  readonly key: Key;
  /** The new value, or null to delete the key. */
  readonly value: Uint8Array | null;
}

/**
 * Identifies the locks that a leader granted to a transaction. COMMIT sends it back, so that the leader can check that
 * the locks were not lost (TXN-6).
 */
export interface LockGrant {
  readonly rangeId: number;
  readonly generation: number;
  readonly term: number;
  /** Number of the transaction's lock epoch within `term`, or 0 if nothing was locked. */
  readonly epoch: number;
}

/** A row program (a compiled single-row statement) whose execution is deferred to the commit (TXN-34). */
export interface DeferredProgram {
  /** The row that the program locks, reads and writes. */
  readonly key: Key;
  /** The compiled program. Undefined if the request came from another node, in which case `bytes` is used. */
  readonly run: BoundProgram['run'] | undefined;
  readonly bytes: Uint8Array;
}

/**
 * Asks a participant to validate a transaction and vote on its commit (TXN-7, TXN-8). With `onePhase`, the range votes
 * alone or last, and a single log entry commits the transaction.
 */
export interface PrepareRequest extends Routed {
  readonly kind: 'prepare';
  /** If set, only the gateway's own leader may accept the request, and only in this term (READ-3). It is never encoded. */
  readonly ledIn?: LeaderTerm | undefined;
  /** The end of the read leases on which the commit relies (TXN-38). A higher timestamp is refused as `late`. */
  readonly notAfter?: Timestamp | undefined;
  readonly attemptId: AttemptId;
  readonly txnId: TxnId;
  readonly onePhase: boolean;
  readonly readTs: Timestamp;
  /** The read set in this range: everything read or locked, including keys that had no row. */
  readonly reads: readonly FilteredRead[];
  /** Ids of tables whose schema fence in this range is part of the read set. */
  readonly fences: readonly number[];
  /** The schema versions that the writes were planned with. For blind writes, no earlier request has checked them. */
  readonly planned: readonly TableFence[];
  /**
   * The writes in ascending key order, one per key. Writes that were staged earlier (see `StageRequest`) are not
   * repeated.
   */
  readonly writes: readonly Write[];
  readonly fenceWrites: readonly NewFence[];
  /**
   * Deferred row programs in statement order, allowed only with `onePhase`. They run against the newest state, in the
   * same step as validation. If they cannot, the request is refused with `elsewhere` and has no effect.
   */
  readonly deferred: readonly DeferredProgram[];
  /**
   * Rows that were locked `FOR UPDATE` or `FOR NO KEY UPDATE`, but not written. For conflict detection they count as
   * writes.
   */
  readonly lockedKeys: readonly Key[];
  /**
   * The grants under which the transaction's locks in this range were acquired, newest first. There can be several
   * after a split or merge.
   */
  readonly grants: readonly LockGrant[];
  /** The locks in this range that have no grant. Each must be held by the transaction, or be free (TXN-34). */
  readonly optimisticLocks?: readonly RowLock[] | undefined;
  /** Applies to the optimistic locks, as in `TryLockRequest`. */
  readonly freeSince?: Timestamp | undefined;
  /** Number of parts staged for this attempt in this range. */
  readonly stagedParts: number;
  /** A key in the anchor range, the participant whose prepare record lists all participants. */
  readonly anchor: Key;
  /** The spans of all participants. Set only in the request to the anchor range, and only if there are several. */
  readonly participants: readonly Span[] | undefined;
  /** The part of the key space that this participant votes for. */
  readonly span: Span;
  /** Set for a participant that votes last: the highest timestamp of the others, which have all prepared. */
  readonly othersTs?: Timestamp | undefined;
  /** Unused. Release 8 has this field. */
  readonly mayBackdate?: undefined;
  /** A commit timestamp in the past. Only gateways of release 8 set it, and the leader refuses such an attempt. */
  readonly commitAt?: Timestamp | undefined;
  /** Set if the gateway has no use for an announcement of the prepare timestamp (CLOCK-6). */
  readonly skipsNotice?: boolean | undefined;
  /**
   * The ids of the tables whose reads a new column invalidates (TXN-61). Those that the range does not validate are
   * ignored. It is sent from `SAFE_DEFAULTS_VERSION` on.
   */
  readonly wholeRows?: readonly number[] | undefined;
  /** Allows an `EarlyReply` (TXN-32). */
  readonly acceptsEarlyReply?: boolean | undefined;
  readonly presumed?: PresumedPart | undefined;
  /** As in `RunRequest`. Set only for a transaction without a snapshot. */
  readonly rightsTs?: Timestamp | undefined;
  /** True if the commit has already waited for the seals of other transactions, or must not wait for them (TXN-63). */
  readonly passesSeals?: boolean | undefined;
}

/** What a participant must do in place of its gateway. The rows that were presumed to exist are among the `reads`. */
export interface PresumedPart {
  /** Written keys that must have no row and no lock of another transaction (TXN-34). */
  readonly unused: readonly Key[];
  /** True if the participant must gather before it takes a timestamp, because the transaction has not (TXN-1). */
  readonly needsGather: boolean;
  /** Names the relayed gather that the gateway has started for that (CLOCK-7). */
  readonly ticket?: number | undefined;
}

/**
 * Runs a row program at the leader and commits it there (TXN-14). The request is sent only once. It either commits in
 * one phase under `attemptId`, or is refused (usually with `elsewhere`) and has no effect.
 */
export interface RunRequest extends Routed {
  readonly kind: 'run';
  /** See `PrepareRequest`. */
  readonly ledIn?: LeaderTerm | undefined;
  readonly attemptId: AttemptId;
  /**
   * TXN-15: the previous attempt in a pipeline. The request is refused unless that attempt is proposed or committed in
   * this range.
   */
  readonly after: AttemptId | undefined;
  readonly txnId: TxnId;
  /** A key in the range. Recovery uses it to find the outcome if the reply is lost. */
  readonly anchor: Key;
  /** The gateway's clock reading. */
  readonly readTs: Timestamp;
  /** Lock wait timeout. With 0, only the leader's own limit (`WAIT_MAX_MS`) applies. */
  readonly timeoutMs: number;
  /** The compiled program for a local request, or its encoded form for a remote one. */
  readonly program: Pick<BoundProgram, 'run'> | { readonly bytes: Uint8Array };
  /** Allows an `EarlyReply` (TXN-32). */
  readonly acceptsEarlyReply?: boolean | undefined;
  /** Names the relayed gather that the gateway has started for this request (CLOCK-7). */
  readonly ticket?: number | undefined;
  /** Keys of the range that must exist at the commit (ADVISORY-4). They are sent from `SAFE_DEFAULTS_VERSION` on. */
  readonly requiredKeys?: readonly Key[] | undefined;
  /** The leader refuses the request if its revocation mark is above this timestamp (ACCESS-1). */
  readonly rightsTs?: Timestamp | undefined;
}

/**
 * Stages one part of a large transaction's writes under the attempt's id, ahead of the prepare. A staged part has no
 * timestamp and blocks no other transaction. `chunk` comes from `encodeChunk` and has ascending keys.
 */
export interface StageRequest extends Routed {
  readonly kind: 'stage';
  readonly attemptId: AttemptId;
  /** Sequence number of the part within this range, starting at 0. */
  readonly part: number;
  readonly chunk: Uint8Array;
}

/**
 * Delivers the commit decision to a participant. A `commitTs` of 0 means abort. A commit is sent only after
 * `publish(commitTs)`. The reply comes once the decision is durable and applied.
 */
export interface ResolveRequest extends Routed {
  readonly kind: 'resolve';
  readonly attemptId: AttemptId;
  readonly anchor: Key;
  /** The part of the participant's span that lies in this range. */
  readonly span: Span;
  readonly commitTs: Timestamp;
}

/**
 * TXN-11: commit recovery asks for this range's vote. A range that has no prepare record writes a durable abort marker
 * before it replies.
 */
export interface VoteRequest extends Routed {
  readonly kind: 'vote';
  readonly attemptId: AttemptId;
  readonly anchor: Key;
  readonly span: Span;
}

/**
 * TXN-12: reports that every participant has confirmed the decision. The range may then forget the outcome once it is
 * below the outcome horizon.
 */
export interface ForgetRequest extends Routed {
  readonly kind: 'forget';
  readonly attemptId: AttemptId;
  /** More attempts of which the same is true. */
  readonly others?: readonly AttemptId[];
  readonly span: Span;
}

/** Waits until the attempt of another transaction no longer blocks keys in this range (TXN-14). */
export interface AwaitCommitRequest extends Routed {
  readonly kind: 'awaitCommit';
  readonly txnId: TxnId;
  readonly blockedBy: AttemptId;
}

/** How far ahead of its leader's wall clock a read lease ends. It is less than the usual lead of the read ceiling. */
export const READ_LEASE_MS = 800;

/** TXN-38: asks for a read lease on this range's part of a table. */
export interface ReadLeaseRequest extends Routed {
  readonly kind: 'readLease';
  readonly tableId: number;
}

/** Releases all of the transaction's locks, reservations and seals in this range. */
export interface ReleaseRequest extends Routed {
  readonly kind: 'release';
  /** Asks for `hadWaiters` in the reply. Release 8 lacks it. */
  readonly reportsWaiters?: boolean | undefined;
  readonly txnId: TxnId;
}

/** Takes reservations in this order (TXN-22). */
export interface ReserveRequest extends Routed {
  readonly kind: 'reserve';
  readonly txnId: TxnId;
  readonly claims: readonly RowClaim[];
  /**
   * `withdraw` has no claims, and gives up all those of the transaction. With `win`, the commit of a sealed block
   * queues, and wins every cycle (TXN-63).
   */
  readonly action: 'queue' | 'withdraw' | 'win';
  readonly rank?: undefined;
  readonly isAhead?: undefined;
  /** See `HeldClaim.timeoutMs`. */
  readonly timeoutMs: number;
  /** The limit on each wait, or 0 for none. A reader is then granted its claim anyway, and a writer is refused. */
  readonly waitMaxMs: number;
  readonly readTs: Timestamp;
  /** Set if the only claim is that of a scan under a LIMIT. */
  readonly reach: ScanReach | undefined;
}

/**
 * Protects a block's work until it ends, and validates its reads (TXN-63). It is sent from `SAFE_DEFAULTS_VERSION` on.
 * The optimistic `locks` are granted first, or else the reply is `lockRefused`.
 */
export interface SealRequest extends Routed, HeldSeal {
  readonly kind: 'seal';
  readonly locks: readonly RowLock[];
  readonly readTs: Timestamp;
  /** If false, the outcome is `busy` instead of a wait in a queue. */
  readonly mayWait: boolean;
  /** The limit on the wait, or 0 for none. */
  readonly timeoutMs: number;
}

/** Releases the claims and the intents of a transaction's seals, each from its own step on and below `until`. */
export interface UnsealRequest extends Routed {
  readonly kind: 'unseal';
  readonly txnId: TxnId;
  readonly claimsFrom: number;
  readonly intentsFrom: number;
  readonly until: number;
}

/** Reports that a transaction with reservations in this range is not idle (TXN-22). */
interface ProgressRequest extends Routed {
  readonly kind: 'progress';
  readonly txnId: TxnId;
}

/** Reports that such a transaction has been idle for at least `idleMs`, in spite of earlier reports (TXN-45). */
interface IdleRequest extends Routed {
  readonly kind: 'idle';
  readonly txnId: TxnId;
  readonly idleMs: number;
}

/** Only gateways of release 8 send this request. The leader ignores it. */
export interface RecordReadsRequest extends Routed {
  readonly kind: 'recordReads';
  readonly txnId: TxnId;
  readonly spans: readonly Span[];
  readonly readTs: Timestamp;
}

/** Releases or downgrades some of the transaction's locks in this range, for `ROLLBACK TO SAVEPOINT`. */
export interface UnlockRequest extends Routed {
  readonly kind: 'unlock';
  readonly txnId: TxnId;
  readonly keys: readonly Key[];
  readonly weakened: readonly { readonly key: Key; readonly strength: LockStrength }[];
  /** Ids of tables whose schema fence locks are released. */
  readonly fences: readonly number[];
  /** Also releases all span locks of the transaction. */
  readonly endsSpans?: boolean;
}

/**
 * Checks that a transaction's locks are still held. Used to commit a transaction that took locks but wrote nothing.
 * Under a lease, this needs no log entry.
 */
export interface CheckGrantRequest extends Routed {
  readonly kind: 'checkGrant';
  readonly voter?: VoterTerm | undefined;
  readonly txnId: TxnId;
  readonly grant: LockGrant;
}

/** Asks which transactions block this one in the range. Used by deadlock detection. */
export interface BlockersRequest extends Routed {
  readonly kind: 'blockers';
  readonly txnId: TxnId;
  /** Asks for the blockers of many transactions at once. */
  readonly all?: readonly TxnId[];
  /**
   * Ends the transaction's wait for reservations that lead to this other transaction, because the two are in a cycle.
   */
  readonly inCycleWith?: TxnId;
  /** Set if an abort would not end that cycle, so that the transaction must win whatever its age. */
  readonly mustWin?: boolean | undefined;
}

export interface SplitRequest extends Routed {
  readonly kind: 'split';
  readonly at: Key;
  /** Id of the new right half. It is allocated by a transaction on the system range, and is never reused. */
  readonly rightId: number;
}

export interface TransferRequest extends Routed {
  readonly kind: 'transfer';
  readonly to: NodeId;
}

export interface DescribeRequest extends Routed {
  readonly kind: 'describe';
}

/** Asks for the large values of rows that the gateway has read. The reply is `values`. */
export interface LargeValuesRequest extends Routed {
  readonly kind: 'largeValues';
  readonly references: readonly LargeValue[];
}

export type RangeRequest =
  | GetRequest
  | ScanRequest
  | LockRequest
  | TryLockRequest
  | RevalidateRequest
  | PrepareRequest
  | RunRequest
  | StageRequest
  | ResolveRequest
  | VoteRequest
  | ForgetRequest
  | AwaitCommitRequest
  | ReleaseRequest
  | ReserveRequest
  | SealRequest
  | UnsealRequest
  | ProgressRequest
  | IdleRequest
  | RecordReadsRequest
  | UnlockRequest
  | CheckGrantRequest
  | BlockersRequest
  | SplitRequest
  | TransferRequest
  | ReadLeaseRequest
  | LargeValuesRequest
  | DescribeRequest;

/** A request without its range id and generation, which the router adds. */
export type Unrouted<R extends RangeRequest = RangeRequest> = R extends RangeRequest
  ? Omit<R, keyof Routed>
  : never;

/** False if the attempt has prepare records, here or in other ranges, which block their keys while it waits. */
export function isOnlyParticipant({
  onePhase,
  othersTs,
}: Pick<PrepareRequest, 'onePhase' | 'othersTs'>): boolean {
  return onePhase && othersTs === undefined;
}
