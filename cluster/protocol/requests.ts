/**
 * What gateways ask of the leader of a range, and its answers. Plain values: they cross the wire by the RPC codec or
 * stay in the process as they are, so nobody changes one after it was sent.
 *
 * Every request names the range by id and generation; a replica answers `moved` when that is not the range it has
 * (RANGE-2, TXN-11) and `notLeader` when it does not lead. A request names only keys within the range's span.
 */
import type { AttemptId, NodeId, TxnId } from '../../src/base/ids.ts';
import type { PackedPart } from '../../src/base/packed-rows.ts';
import type { Key, Span } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import type { KvRow, LockWait, NewFence, RowProgram, TableFence } from '../../src/kv/kv-client.ts';
import type { LockStrength } from '../../src/kv/lock-strength.ts';
import type { RangeDescriptor } from './range-descriptor.ts';

interface Routed {
  readonly rangeId: number;
  readonly generation: number;
}

/** Point reads. `ts` 0 asks for the newest state under the lease (TXN-3); else a snapshot read (TXN-2, TXN-4). */
export interface GetRequest extends Routed {
  readonly kind: 'get';
  readonly keys: readonly Key[];
  readonly ts: Timestamp;
  readonly fences: readonly TableFence[];
  /**
   * The gateway of a transaction that has no snapshot yet: `ts` is the reading of its clock, and the answer says at which
   * snapshot it was read. One that does not say was read at `ts`, as by releases that do not know this field.
   */
  readonly openedBy?: NodeId | undefined;
}

/**
 * One batch of a scan; `ts` and `openedBy` as in `GetRequest`. A latest scan that does not fit one batch says
 * `isComplete` false.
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
  /** Of a forward scan: the answer may be packed rows, however many. Releases that do not know it answer with rows. */
  readonly isPacked?: boolean | undefined;
}

/**
 * A locking read (TXN-6, TXN-13). Waits in FIFO order for other holders, then for undecided and unpublished writes of
 * those keys, and returns their newest values. If one is newer than `readTs`, the answer's `hlc` is the snapshot to
 * move to, and `isRevalidated` says whether `revalidate` (spans this transaction has read in this range) is
 * unchanged there since `readTs`. All or nothing under `nowait`.
 *
 * Under `skip` the keys are gone through in order, until `limitRows` are granted: the answer ends there. Not granted
 * are rows that others hold, without a value, and those that are free but newer than `readTs`, with their value.
 */
export interface LockRequest extends Routed {
  readonly kind: 'lock';
  readonly txnId: TxnId;
  readonly keys: readonly Key[];
  readonly strength: LockStrength;
  readonly wait: LockWait | 'skip';
  /** For `skip`; 0 is no limit. */
  readonly limitRows: number;
  /** Milliseconds for `block`; 0 is no limit. */
  readonly timeoutMs: number;
  readonly readTs: Timestamp;
  /**
   * The first that this transaction asks of anyone: `readTs` is the reading of its gateway's clock, an acceptor's, and
   * the answer says whether `hlc` is a gather (TXN-1), and with that the snapshot.
   */
  readonly isOpening: boolean;
  readonly revalidate: readonly Span[];
  readonly fences: readonly TableFence[];
  /** Lock the schema fences of these tables as well (DDL), and return them after the keys. */
  readonly fenceLocks: readonly number[];
  /** Returned after the keys, and not locked. */
  readonly alsoRead: readonly Key[];
  /** Requests span locks, because the transaction has very many row locks. Older releases still take row locks. */
  readonly inSpans?: boolean | undefined;
}

/** Has anything in `spans` a version in (`fromTs`, `toTs`]? A snapshot read at `toTs` in all other respects. */
export interface RevalidateRequest extends Routed {
  readonly kind: 'revalidate';
  readonly spans: readonly Span[];
  readonly fromTs: Timestamp;
  readonly toTs: Timestamp;
}

export interface Write {
  readonly key: Key;
  /** null deletes. */
  readonly value: Uint8Array | null;
}

/** What a grant named: COMMIT names it back (TXN-6). */
export interface LockGrant {
  readonly rangeId: number;
  readonly generation: number;
  readonly term: number;
  /** The lock epoch of the transaction, by its number in that term; 0 when nothing was locked. */
  readonly epoch: number;
}

/** A row program that runs with the commit (TXN-17). */
export interface DeferredProgram {
  /** The row it locks, reads and writes. */
  readonly key: Key;
  /** As in `RowProgram`, within the process; undefined: it has come from another. */
  readonly run: RowProgram['run'] | undefined;
  readonly bytes: Uint8Array;
}

/** TXN-7, TXN-8. `onePhase`: the only participant; validation, timestamp and writes in one entry. */
export interface PrepareRequest extends Routed {
  readonly kind: 'prepare';
  readonly attemptId: AttemptId;
  readonly txnId: TxnId;
  readonly onePhase: boolean;
  readonly readTs: Timestamp;
  /** Everything read or locked here, absence included. */
  readonly reads: readonly Span[];
  /** Tables whose fence here belongs to the read set. */
  readonly fences: readonly number[];
  /** The schema versions that the writes were planned with: blind writes have met no fence before. */
  readonly planned: readonly TableFence[];
  /** In ascending key order, each key once. Values of staged parts (see `StageRequest`) are not repeated. */
  readonly writes: readonly Write[];
  readonly fenceWrites: readonly NewFence[];
  /**
   * In the order of their statements; only in one phase. They run over the newest state in the step of the validation,
   * or the request is refused as `elsewhere`, and has had no effect.
   */
  readonly deferred: readonly DeferredProgram[];
  /** Rows locked FOR UPDATE and not written: writes without value. */
  readonly lockedKeys: readonly Key[];
  /** Under which its locks here were given, the newest first: several after a split or a merge. */
  readonly grants: readonly LockGrant[];
  /** Number of parts staged for this attempt in this range. */
  readonly stagedParts: number;
  /** The key that names the anchor range. */
  readonly anchor: Key;
  /** Present at the anchor: the spans of all participants. */
  readonly participants: readonly Span[] | undefined;
  /** The part of the key space this participant stands for. */
  readonly span: Span;
  /** False once this prepare was sent before: a refusal is then not final (TXN-11). */
  readonly isFirstSend: boolean;
}

/**
 * A row program, run and committed at the leader (TXN-14). Sent once: it is refused as `elsewhere`,
 * or with another answer that says that it has had no effect, or it commits in one phase under `attemptId`.
 */
export interface RunRequest extends Routed {
  readonly kind: 'run';
  readonly attemptId: AttemptId;
  /** TXN-15: refused unless this one has been proposed here, or committed. */
  readonly after: AttemptId | undefined;
  readonly txnId: TxnId;
  /** A key of the range, under which its outcome is asked for. */
  readonly anchor: Key;
  /** The reading of the gateway's clock. */
  readonly readTs: Timestamp;
  /** As in `LockRequest`. */
  readonly timeoutMs: number;
  /** Within the process as it is, else as bytes. */
  readonly program: Pick<RowProgram, 'run'> | { readonly bytes: Uint8Array };
}

/**
 * A part of a large transaction, staged under the attempt's id: holds nothing, has no timestamp. `chunk` is
 * `encodeChunk` of storage/codec/write-chunk.ts: ascending keys within a part.
 */
export interface StageRequest extends Routed {
  readonly kind: 'stage';
  readonly attemptId: AttemptId;
  /** 0, 1, 2, ... in this range. */
  readonly part: number;
  readonly chunk: Uint8Array;
}

/** The decision, sent after `publish(commitTs)`; `commitTs` 0 aborts. Answered once durable and applied. */
export interface ResolveRequest extends Routed {
  readonly kind: 'resolve';
  readonly attemptId: AttemptId;
  readonly anchor: Key;
  /** The part of the participant's span that lies in this range. */
  readonly span: Span;
  readonly commitTs: Timestamp;
}

/** TXN-10: this range's vote. A range without a record makes a durable abort marker first. */
export interface VoteRequest extends Routed {
  readonly kind: 'vote';
  readonly attemptId: AttemptId;
  readonly anchor: Key;
  readonly span: Span;
}

/** TXN-12: every participant has confirmed, and the outcome may go once it is below the horizon. */
export interface ForgetRequest extends Routed {
  readonly kind: 'forget';
  readonly attemptId: AttemptId;
  readonly span: Span;
}

/** The transaction's locks in this range end. A cast: nobody waits for it. */
export interface ReleaseRequest extends Routed {
  readonly kind: 'release';
  readonly txnId: TxnId;
}

/** Some of the transaction's locks in this range end, or are weakened again: ROLLBACK TO SAVEPOINT. */
export interface UnlockRequest extends Routed {
  readonly kind: 'unlock';
  readonly txnId: TxnId;
  readonly keys: readonly Key[];
  readonly weakened: readonly { readonly key: Key; readonly strength: LockStrength }[];
  /** Of these tables the locks on their schema fences. */
  readonly fences: readonly number[];
  /** Also releases all span locks of the transaction. */
  readonly endsSpans?: boolean;
}

/** COMMIT of a transaction that locked and wrote nothing: do the grants still hold? One check under the lease. */
export interface CheckGrantRequest extends Routed {
  readonly kind: 'checkGrant';
  readonly txnId: TxnId;
  readonly grant: LockGrant;
}

/** Asks which transactions block this one in the range. Used by deadlock detection. */
export interface BlockersRequest extends Routed {
  readonly kind: 'blockers';
  readonly txnId: TxnId;
  /** Asks for the blockers of many transactions at once. Older releases ignore this field. */
  readonly all?: readonly TxnId[];
}

export interface SplitRequest extends Routed {
  readonly kind: 'split';
  readonly at: Key;
  /** The right half's id: allocated by the gateway in a transaction over the system span, never used twice. */
  readonly rightId: number;
}

export interface TransferRequest extends Routed {
  readonly kind: 'transfer';
  readonly to: NodeId;
}

export interface DescribeRequest extends Routed {
  readonly kind: 'describe';
}

export type RangeRequest =
  | GetRequest
  | ScanRequest
  | LockRequest
  | RevalidateRequest
  | PrepareRequest
  | RunRequest
  | StageRequest
  | ResolveRequest
  | VoteRequest
  | ForgetRequest
  | ReleaseRequest
  | UnlockRequest
  | CheckGrantRequest
  | BlockersRequest
  | SplitRequest
  | TransferRequest
  | DescribeRequest;

/* ---------- answers ---------- */

/** Not the range the request names, or keys outside it. Newer descriptors, as far as this node knows. */
export interface MovedReply {
  readonly kind: 'moved';
  readonly descriptors: readonly RangeDescriptor[];
}
export interface NotLeaderReply {
  readonly kind: 'notLeader';
  readonly leader: NodeId | undefined;
}
/** A leader that cannot serve now (no quorum, no room): certainly nothing happened. */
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
/** Below the collected versions. */
export interface TooOldReply {
  readonly kind: 'tooOld';
}
/** An entry of a range's log. */
export interface LogPosition {
  readonly index: number;
  readonly term: number;
}
export interface ValuesReply {
  readonly kind: 'values';
  readonly values: readonly (Uint8Array | undefined)[];
  /**
   * To a snapshot read, TXN-16: no write of this range at or below its timestamp is undecided, or will ever come behind
   * this entry. Undefined: that cannot be said.
   */
  readonly closedBehind: LogPosition | undefined;
  /** To a transaction's first read: its snapshot, which is at or above everything published before it was sent. */
  readonly openedAt?: Timestamp | undefined;
}
export interface RowsReply {
  readonly kind: 'rows';
  readonly rows: readonly KvRow[];
  /** Where the next batch begins (forward) or ends (reverse); undefined at the end of the span. */
  readonly resume: Key | undefined;
  /** As in `ValuesReply`. */
  readonly closedBehind: LogPosition | undefined;
  readonly openedAt?: Timestamp | undefined;
}
export interface PackedReply extends Pick<RowsReply, 'resume' | 'closedBehind' | 'openedAt'> {
  readonly kind: 'packed';
  readonly parts: readonly PackedPart[];
}
export interface LockedReply {
  readonly kind: 'locked';
  readonly rows: readonly { readonly value: Uint8Array | undefined; readonly isGranted: boolean }[];
  readonly grant: LockGrant;
  /** The newest version among the granted rows. */
  readonly newestTs: Timestamp;
  readonly hlc: Timestamp;
  readonly isRevalidated: boolean;
  /** To an opening request: `hlc` is at or above everything published before it was sent. */
  readonly isGather: boolean;
  /** It stood in the queue of a lock, or waited for a write under way. */
  readonly hasWaited: boolean;
}
export interface LockRefusedReply {
  readonly kind: 'lockRefused';
  readonly reason: 'timeout' | 'notAvailable' | 'tooMany';
}
export interface RevalidatedReply {
  readonly kind: 'revalidated';
  readonly isUnchanged: boolean;
}
export interface PreparedReply {
  readonly kind: 'prepared';
  readonly ts: Timestamp;
  /** The appends of this record have published `ts` (CLOCK-2): when it is the largest, no `publish` is needed. */
  readonly isPublished: boolean;
}
/** One-phase: committed, durable and published at `ts`. Also the answer of a range that knows the outcome. */
export interface CommittedReply {
  readonly kind: 'committed';
  readonly ts: Timestamp;
}
export interface AbortedReply {
  readonly kind: 'aborted';
}
/** Refused. Final if this was the only send of this prepare (TXN-11). `unknown`: below the horizon (TXN-12). */
export interface RefusedReply {
  readonly kind: 'refused';
  readonly reason: 'conflict' | 'lockLost' | 'moved' | 'unknown' | 'stagedLost' | 'elsewhere';
  readonly descriptors: readonly RangeDescriptor[];
}
/**
 * It was proposed, and leadership was lost before it was applied: it may or may not take effect. Whoever needs to
 * know learns the outcome (TXN-10, TXN-11).
 */
export interface LostReply {
  readonly kind: 'lost';
}
export interface DoneReply {
  readonly kind: 'done';
}
/** `spans`: the participants, when this range is the anchor and has the record. */
export interface VoteReply {
  readonly kind: 'vote';
  readonly vote: 'prepared' | 'committed' | 'aborted' | 'forgotten';
  readonly ts: Timestamp;
  readonly spans: readonly Span[] | undefined;
}
export interface BlockersReply {
  readonly kind: 'blockers';
  /** The transaction has a request here that waits. */
  readonly isWaiting: boolean;
  readonly blockers: readonly TxnId[];
  /** The answer to `all`: the transactions that are queued for a lock, and those that have no waiting request here. */
  readonly all?: { readonly waits: readonly LockWaits[]; readonly unknown: readonly TxnId[] };
}
/** Transactions that wait for one lock, and its holders. A waiter that strengthens its lock is among the holders, too. */
export interface LockWaits {
  readonly waiters: readonly TxnId[];
  readonly holders: readonly TxnId[];
}
export interface DescribeReply {
  readonly kind: 'described';
  readonly descriptor: RangeDescriptor;
  /** Ranges next to it that this node has: what a gateway needs after a split. */
  readonly neighbours: readonly RangeDescriptor[];
  readonly leader: NodeId | undefined;
  readonly sizeBytes: number;
  /**
   * Whether requests are waiting behind a large commit, or were a moment ago. Older releases do not send this field.
   */
  readonly isApplying?: boolean;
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
  | RevalidatedReply
  | PreparedReply
  | CommittedReply
  | AbortedReply
  | RefusedReply
  | LostReply
  | DoneReply
  | VoteReply
  | BlockersReply
  | DescribeReply;

/** A request without its address. */
export type Unrouted<R extends RangeRequest = RangeRequest> = R extends RangeRequest
  ? Omit<R, 'rangeId' | 'generation'>
  : never;

/** To a `get` or a `scan` that has been done. */
export type ReadReply = ValuesReply | RowsReply | PackedReply;

export function isRead(reply: RangeReply): reply is ReadReply {
  return reply.kind === 'values' || reply.kind === 'rows' || reply.kind === 'packed';
}
