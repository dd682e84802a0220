/**
 * A commit at the leader of a range, as its steps see it (eval-commit.ts). Two requests ask for one: `prepare` is COMMIT,
 * for one vote or for the whole of a transaction; `run` is an autocommit row program, a commit that has read nothing and
 * carries one program. The steps are the same, and this says in what the two differ.
 */
import type { Cancellation } from '../../src/base/cancellation.ts';
import type { AttemptId } from '../../src/base/ids.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import { isPromise } from '../../src/base/maybe-promise.ts';
import type { Key, Span } from '../../src/base/span.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import type { RowProgram } from '../../src/kv/kv-client.ts';
import type { PrepareRequest, RangeReply, RunRequest, Write } from '../protocol/requests.ts';
import type { Replica } from '../replica/replica.ts';
import type { GuardedKeys } from './latest-read-guard.ts';
import type { LeaderState } from './leader-state.ts';

/** What COMMIT says, but for the snapshot and the programs. */
export type CommitRequest = Omit<
  PrepareRequest,
  'kind' | 'rangeId' | 'readTs' | 'deferred' | 'isFirstSend'
>;

/** As it is within the process, else as bytes. */
export interface CommitProgram {
  /** TXN-17: it changes this row and no other; undefined: whatever it likes. */
  readonly key?: Key;
  readonly run?: RowProgram['run'] | undefined;
  readonly bytes?: Uint8Array;
}

export interface CommitJob {
  readonly replica: Replica;
  readonly leader: LeaderState;
  /** What was asked: begun again at the top when the leader or the range is another one. */
  readonly asked: PrepareRequest | RunRequest;
  readonly cancellation: Cancellation | undefined;
  readonly commit: CommitRequest;
  /** What it has read was read here; undefined: it has read nothing. */
  readonly snapshot: Timestamp | undefined;
  readonly programs: readonly CommitProgram[];
  /** TXN-15: the attempt that has to be in this log before it. */
  readonly after: AttemptId | undefined;
  /** The transaction has no locks but those that it gets while it waits here: they are no other leader's business. */
  readonly isAutocommit: boolean;
  /** TXN-14: how long its programs stand in the queue of a row lock, and what it is answered then. */
  readonly queueMaxMs: number;
  readonly queueTimeout: RangeReply;

  /** When it stops waiting for other transactions, in monotonic milliseconds. */
  deadlineMs: number;
  /** TXN-1: a gather has completed that began after the transaction did. */
  isGathered: boolean;
  /** TXN-5: these have been guarded since before a gather that has completed. */
  guarded: GuardedKeys | undefined;
  /** The row lock whose queue it has stood in: held until it is proposed, or ends. */
  turn: Key | undefined;
}

/** What a commit asks to read and write, with the schema fences; what its programs write is not among it. */
export interface Footprint {
  readonly writes: readonly Write[];
  readonly reads: readonly Span[];
  readonly stagedSpans: readonly Span[];
}

/** Something has to be waited for: then the commit is tried again, unless this brings its answer. */
export interface CommitWait {
  readonly kind: 'wait';
  readonly until: Promise<RangeReply | undefined>;
  /**
   * Set if the wait is for the validation of reads on disk: the number of memtable freezes when that began. While the
   * memtables hold every later write, later steps need not read the disk again.
   */
  readonly diskFreezes: number | undefined;
}

export type CommitStep = MaybePromise<RangeReply> | CommitWait;

export function waitUntil(
  until: Promise<RangeReply | undefined>,
  diskFreezes?: number,
): CommitWait {
  return { kind: 'wait', until, diskFreezes };
}

export function isWait(step: CommitStep): step is CommitWait {
  return !isPromise(step) && step.kind === 'wait';
}
