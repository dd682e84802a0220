/**
 * The state of a commit while the leader of a range evaluates it (eval-commit.ts). Two requests create one. `prepare`
 * asks for a participant's vote or for a one-phase commit. `run` is an autocommit row program, treated as a commit that
 * has read nothing and carries one program. Both take the same steps, and `CommitJob` captures their differences.
 */
import type { Cancellation } from '../../../base/cancellation.ts';
import type { AttemptId } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isPromise } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { BoundProgram } from '../../../base/kv/row-programs.ts';
import type { PrepareRequest, RunRequest, Write } from '../../protocol/requests.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { Replica } from '../../replica/replica.ts';
import type { GuardedKeys } from '../reads/latest-read-guard.ts';
import type { LeaderState } from '../leader-state.ts';

/**
 * The fields of a prepare request that both kinds of commit share. The snapshot and the row programs are in
 * `CommitJob`.
 */
export type CommitRequest = Omit<PrepareRequest, 'kind' | 'rangeId' | 'readTs' | 'deferred'>;

/** A row program of a commit: a function (`run`) if the gateway is in this process, and otherwise encoded `bytes`. */
export interface CommitProgram {
  /**
   * The row that a deferred program must change, and the only one that it may change (TXN-34). Undefined for an
   * autocommit program, which may write any keys of the range.
   */
  readonly key?: Key;
  readonly run?: BoundProgram['run'] | undefined;
  readonly bytes?: Uint8Array;
}

export interface CommitJob {
  readonly replica: Replica;
  readonly leader: LeaderState;
  /** The original request. It is evaluated again from the start if leadership or the range changes during a wait. */
  readonly asked: PrepareRequest | RunRequest;
  readonly cancellation: Cancellation | undefined;
  readonly commit: CommitRequest;
  /** The timestamp of the transaction's reads, or undefined if it has read nothing. */
  readonly snapshot: Timestamp | undefined;
  readonly programs: readonly CommitProgram[];
  /** The attempt that must precede this one in the range's log, for pipelined statements (TXN-15). */
  readonly after: AttemptId | undefined;
  /**
   * True for an autocommit row program. Its only locks are those that it takes while waiting here, so they are never
   * transferred to another leader.
   */
  readonly isAutocommit: boolean;
  /** How long a row program may wait in a row lock's queue, and the reply if that time runs out (TXN-14). */
  readonly queueMaxMs: number;
  readonly queueTimeout: RangeReply;

  /** The responsive time, in milliseconds, at which the commit stops waiting for other transactions. */
  deadlineMs: number;
  /** Whether a gather that began after the transaction began has completed (TXN-1). */
  isGathered: boolean;
  /** The keys on which this commit blocks latest reads, from before its gather until it finishes (TXN-5). */
  guarded: GuardedKeys | undefined;
  /**
   * The row lock that the commit's programs obtained by queueing. It is held until the commit is proposed or gives up.
   */
  turn: Key | undefined;
  /** True once the commit has waited for something that a row program needs to be loaded. It does that only once. */
  hasLoaded: boolean;
  /** The encoded result of the latest run of a row program from another node. */
  result: Uint8Array | undefined;
}

/**
 * The keys that a commit reads and writes, including schema fences. The writes of its row programs are not included.
 */
export interface CommitKeys {
  readonly writes: readonly Write[];
  readonly reads: readonly Span[];
  readonly stagedSpans: readonly Span[];
}

/**
 * A commit step that has to wait. If `until` resolves to a reply, the commit ends with that reply. Otherwise the step
 * is retried.
 */
export interface CommitWait {
  readonly kind: 'wait';
  readonly until: Promise<RangeReply | undefined>;
  /**
   * Set if the commit is waiting for its reads to be validated on disk: the memtable freeze count when that validation
   * began. As long as the memtables hold every later write, a retry need not read the disk again.
   */
  readonly diskFreezes: number | undefined;
  /** True if the commit waits for its own validation, and not for another transaction. */
  readonly isValidation: boolean;
}

export type CommitStep = MaybePromise<RangeReply> | CommitWait;

export function waitUntil(until: CommitWait['until']): CommitWait {
  return { kind: 'wait', until, diskFreezes: undefined, isValidation: false };
}

export function waitForValidation(until: CommitWait['until'], diskFreezes?: number): CommitWait {
  return { kind: 'wait', until, diskFreezes, isValidation: true };
}

export function isWait(step: CommitStep): step is CommitWait {
  return !isPromise(step) && step.kind === 'wait';
}
