/**
 * Sends a transaction's lock requests and waits for the replies. A wait is monitored for deadlocks, and ends when the
 * statement is cancelled. The request is resent if the leader has lost track of it. Every request is recorded in
 * `Grants` before it is sent, because the leader may grant it even if the reply is lost.
 *
 * TXN-45: the router takes a request that can queue without a limit only from here (`SendableRequest`).
 */
import { Cancellation } from '../../../base/cancellation.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { LockOptions, TableFence } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type {
  LockRequest,
  ReserveRequest,
  SealRequest,
  Unrouted,
  LockGrant,
} from '../../protocol/requests.ts';
import type { LockRefusedReply, LockedReply, RangeReply } from '../../protocol/replies.ts';
import type { LockClientRequest, WatchedRequest } from '../../protocol/request-traits.ts';
import { performWait } from '../../../base/waits.ts';
import type { WaitEnd } from './lock-waiters.ts';
import type { Grants } from './grants.ts';
import { withRemainingTimeout } from '../routing/range-router.ts';
import type { TxnContext } from '../txn.ts';
import type { Values } from '../reads/known-rows.ts';
import type { LockStrength } from '../../../base/kv/lock-strength.ts';
import { assert } from '../../../base/assert.ts';

/**
 * The request timeout when there is no `lock_timeout`. It is the longest delay that a timer supports, so the wait is
 * effectively unlimited.
 */
const LOCK_WAIT_MAX_MS = 0x7fffffff;
/** How much longer than its lock timeout a request may take before it is resent. */
const REPLY_MS = 2000;
const NO_TABLES: readonly number[] = [];
const NO_KEYS: readonly Key[] = [];

/** A transaction, or one acquisition of an advisory lock. */
export type LockOwner = Pick<
  TxnContext<'env' | 'router' | 'deadlocks'>,
  'services' | 'cancellation' | 'checkActive'
> & {
  /** Records that the owner aborts because of another transaction. */
  noteAborted(): void;
};

export interface WantedLocks {
  readonly keys: readonly Key[];
  readonly fences: readonly TableFence[];
  /** Ids of tables whose schema fences are also to be locked. */
  readonly fenceLocks?: readonly number[];
  readonly options: Pick<LockOptions, 'strength' | 'timeoutMs' | 'inSpans' | 'isClaim'> &
    Pick<LockRequest, 'wait'> &
    Partial<Pick<LockRequest, 'alsoRead'>>;
  readonly limitRows?: number;
  readonly isAhead?: boolean;
  readonly skipsValues?: boolean;
  /** True if the request ends by itself in a moment. The deadlock detector then ignores it, so several may overlap. */
  readonly isBrief?: boolean;
  /** Ends a wait that has no timeout, with `cancelled`. */
  readonly giveUp?: Cancellation | undefined;
  /**
   * The gateway's clock reading, set if this request should double as the transaction's gather
   * (`LockRequest.isOpening`).
   */
  readonly opening?: Timestamp | undefined;
}

/** The steps of an ordinary lock request (`TxnLocks`), for the parts that lock in other ways. */
export interface LockRequests {
  request(range: RangeDescriptor, wanted: WantedLocks): MaybePromise<LockedReply | undefined>;
  keepGrant(grant: LockGrant, range: RangeDescriptor): void;
  onLocked(range: RangeDescriptor, reply: LockedReply): MaybePromise<void>;
  keepRows(
    keys: readonly Key[],
    values: Values,
    table: TableFence | undefined,
    strength: LockStrength,
    ts?: Timestamp,
  ): void;
}

export class LockClient {
  readonly #owner: LockOwner;
  readonly #grants: Grants;
  /**
   * How long the last request waited before its range split or merged. This time counts against the retry's
   * `lock_timeout`.
   */
  #waitedMs = 0;
  /** Whether a request may be in a lock queue. A leader keeps only one place in its queues for each owner. */
  isWaiting = false;

  constructor(owner: LockOwner, grants: Grants) {
    this.#owner = owner;
    this.#grants = grants;
  }

  /**
   * Requests locks from one range. `revalidate` are the reads that the leader checks if a row is newer than `readTs`.
   * Throws on a deadlock or a routing error.
   */
  send(
    range: RangeDescriptor,
    wanted: WantedLocks,
    readTs: Timestamp,
    revalidate: readonly Span[],
  ): MaybePromise<RangeReply> {
    const { keys, fences, options, opening } = wanted;
    // The fields are in the order of range-codec.ts, so that a leader sees one hidden class for all lock requests.
    const request: LockRequest = {
      kind: 'lock',
      rangeId: range.rangeId,
      generation: range.generation,
      txnId: this.#grants.txnId,
      keys,
      strength: options.strength,
      wait: options.wait,
      limitRows: wanted.limitRows ?? 0,
      timeoutMs: options.timeoutMs,
      readTs,
      isOpening: opening !== undefined,
      revalidate,
      fences,
      fenceLocks: wanted.fenceLocks ?? NO_TABLES,
      alsoRead: wanted.options.alsoRead ?? NO_KEYS,
      inSpans: options.inSpans === true || this.#grants.needsSpans(keys),
      isAhead: wanted.isAhead,
      skipsValues: wanted.skipsValues,
      isRestoring: undefined,
    };
    if (wanted.isBrief === true) return this.#sendBrief(range, request);
    const waitedMs = this.#waitedMs;
    this.#waitedMs = 0;
    if (options.timeoutMs === 0) return this.#send(range, request, wanted.giveUp, options.isClaim);
    return this.#sendTimed(range, request, waitedMs, options.isClaim);
  }

  #sendTimed(
    range: RangeDescriptor,
    request: Unrouted<LockRequest>,
    waitedMs: number,
    isClaim: boolean | undefined,
  ): MaybePromise<RangeReply> {
    const { clock } = this.#owner.services.env;
    const sinceMs = clock.monotonicMs() - waitedMs;
    return thenMaybe(
      this.#send(range, withRemainingTimeout(request, waitedMs), undefined, isClaim),
      (reply) => {
        if (reply.kind === 'moved') this.#waitedMs = clock.monotonicMs() - sinceMs;
        return reply;
      },
    );
  }

  async #sendBrief(range: RangeDescriptor, request: Unrouted<LockRequest>): Promise<RangeReply> {
    const { services, cancellation } = this.#owner;
    this.#owner.checkActive();
    assert(
      request.wait !== 'block' || request.timeoutMs > 0,
      'a brief lock request has no timeout',
    );
    this.#grants.recordRequest(range.rangeId, request);
    try {
      const timeoutMs = request.timeoutMs + REPLY_MS;
      return await services.router.send(range, request as LockClientRequest, {
        timeoutMs,
        cancellation,
      });
    } catch (error) {
      this.#grants.noteUnanswered();
      throw error;
    }
  }

  /** Queues for reservations (TXN-22), which is monitored like the wait for a lock. */
  reserve(range: RangeDescriptor, request: Unrouted<ReserveRequest>): MaybePromise<RangeReply> {
    return this.#send(range, request);
  }

  /** Requests a seal (TXN-63), which can wait too. */
  seal(range: RangeDescriptor, request: Unrouted<SealRequest>): MaybePromise<RangeReply> {
    return this.#send(range, request);
  }

  #send(
    descriptor: RangeDescriptor,
    request: WatchedRequest,
    giveUp?: Cancellation,
    isClaim = false,
  ): MaybePromise<RangeReply> {
    const { services, cancellation } = this.#owner;
    // The transaction may have ended during an earlier wait. A lock taken after that would never be released.
    this.#owner.checkActive();
    if (cancellation.isCancelled || giveUp?.isCancelled === true)
      throw new KvError('cancelled', 'cancelled');
    assert(!this.isWaiting, 'a lock was requested while another request waits');
    const given = new Cancellation().onBehalfOf(cancellation);
    const isLock = request.kind === 'lock';
    const timeoutMs =
      isLock && request.timeoutMs > 0 ? request.timeoutMs + REPLY_MS : LOCK_WAIT_MAX_MS;
    if (isLock) this.#grants.recordRequest(descriptor.rangeId, request, isClaim);
    const sent = services.router.send(descriptor, request as LockClientRequest, {
      timeoutMs,
      cancellation: given,
    });
    return sent instanceof Promise ? this.#wait(sent, given, descriptor, request, giveUp) : sent;
  }

  /** `given` cancels the request. */
  #wait(
    sent: Promise<RangeReply>,
    given: Cancellation,
    descriptor: RangeDescriptor,
    request: WatchedRequest,
    giveUp: Cancellation | undefined,
  ): Promise<RangeReply> {
    const grants = this.#grants;
    const { services, cancellation } = this.#owner;
    let why: WaitEnd | undefined;
    this.isWaiting = true;
    cancellation.onCancel(given);
    giveUp?.onCancel(given);
    if (grants.group?.isWaitingForTurn === true)
      performWait(given, { name: 'turn wait' }, sent, given.meter?.trace);
    const unwatch = services.deadlocks.watch(
      grants,
      descriptor,
      (reason) => {
        why = reason;
        given.cancel();
      },
      given,
      request.kind === 'lock' ? request.keys[0] : undefined,
    );
    const end = <T>(result: T): T => {
      this.isWaiting = false;
      unwatch();
      cancellation.offCancel(given);
      return result;
    };
    return sent.then(end, (error: unknown) => {
      end(undefined);
      if (request.kind !== 'reserve') grants.noteUnanswered();
      if (why instanceof KvError) throw why;
      if (why === 'deadlock') {
        if (grants.group?.isWaitingForTurn !== true) services.env.counters.deadlocks++;
        this.#owner.noteAborted();
        throw new KvError('deadlock', 'deadlock detected');
      }
      if (why === undefined || cancellation.isCancelled) throw error;
      // A leader may remember a request by its identity.
      return this.#send(descriptor, { ...request }, giveUp);
    });
  }
}

/** Returns undefined if the range has split or merged. Throws if the leader has refused the locks. */
export function lockedReplyOf(reply: RangeReply): LockedReply | undefined {
  if (reply.kind === 'locked') return reply;
  if (reply.kind === 'moved') return undefined;
  if (reply.kind === 'lockRefused') throw lockRefusal(reply.reason);
  throw new KvError('unavailable', 'unexpected reply to a lock request');
}

/** Turns the refusal of a NOWAIT request into undefined. */
export function ignoreNotAvailable(error: unknown): undefined {
  if (!(error instanceof KvError) || error.code !== 'lock_not_available') throw error;
}

/** Converts the leader's reason for refusing a lock into the error for the session. */
export function lockRefusal(reason: LockRefusedReply['reason']): KvError {
  if (reason === 'cycle')
    return new KvError('conflict', 'an older transaction has reserved rows that this one writes');
  if (reason === 'timeout') {
    return new KvError('lock_timeout', 'canceling statement due to lock timeout');
  }
  if (reason === 'tooMany') {
    return new KvError('too_many_locks', 'the leader of a range could not use span locks');
  }
  return new KvError('lock_not_available', 'could not obtain lock on row');
}
