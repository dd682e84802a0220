/**
 * Sends a transaction's lock requests and waits for the replies. A wait is monitored for deadlocks, and ends when the
 * statement is cancelled. The request is resent if the leader has lost track of it. Every request is recorded in
 * `Grants` before it is sent, because the leader may grant it even if the reply is lost.
 */
import { Cancellation } from '../../../base/cancellation.ts';
import type { TxnId } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { isPromise, thenMaybe } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { LockOptions, TableFence } from '../../../base/kv/kv-client.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { LockedReply, LockRequest, RangeReply, Unrouted } from '../../protocol/requests.ts';
import type { WaitEnd } from './lock-waiters.ts';
import type { Grants } from './grants.ts';
import { withRemainingTimeout } from '../routing/range-router.ts';
import type { TxnServices } from '../txn-services.ts';
import { meterOf } from '../../../base/kv/meter.ts';

/**
 * The request timeout when there is no `lock_timeout`. It is the longest delay that a timer supports, so the wait is
 * effectively unlimited.
 */
const LOCK_WAIT_MAX_MS = 0x7fffffff;
const NO_TABLES: readonly number[] = [];
const NO_KEYS: readonly Key[] = [];

export interface LockingTxn {
  readonly txnId: TxnId;
  readonly grants: Grants;
  /** Returns the cancellation of the transaction's current call. */
  readonly cancellation: () => Cancellation;
  /** Throws if the transaction has ended. */
  readonly live: () => void;
  /** Called when the transaction is chosen as a deadlock victim. */
  readonly onAborted: () => void;
  /** Returns the snapshot timestamp, or 0 if there is no snapshot yet. */
  readonly snapshot: () => Timestamp;
  readonly readsIn: (range: RangeDescriptor) => readonly Span[];
  /** Throws if the reply is an error that ends the statement. */
  readonly check: (reply: RangeReply) => void;
  /** Called when rows of a table have been locked. `isNewer` is true if one has changed since the snapshot. */
  readonly onReply?: (tableId: number, reply: LockedReply, isNewer: boolean) => MaybePromise<void>;
}

export interface WantedLocks {
  readonly keys: readonly Key[];
  readonly fences: readonly TableFence[];
  /** Ids of tables whose schema fences are also to be locked. */
  readonly fenceLocks?: readonly number[];
  readonly options: Pick<LockOptions, 'strength' | 'timeoutMs' | 'alsoRead' | 'inSpans'> &
    Pick<LockRequest, 'wait'>;
  readonly limitRows?: number;
  readonly isAhead?: boolean;
  readonly skipsValues?: boolean;
  /**
   * The gateway's clock reading, set if this request should double as the transaction's gather
   * (`LockRequest.isOpening`).
   */
  readonly opening?: Timestamp | undefined;
}

export class LockClient {
  readonly #services: TxnServices;
  readonly #txn: LockingTxn;
  /**
   * How long the last request waited before its range split or merged. This time counts against the retry's
   * `lock_timeout`.
   */
  #waitedMs = 0;

  constructor(services: TxnServices, txn: LockingTxn) {
    this.#services = services;
    this.#txn = txn;
  }

  /**
   * Requests locks from one range. Returns undefined if the range has split or merged. Throws on a deadlock, a refusal
   * or a routing error.
   */
  lock(descriptor: RangeDescriptor, wanted: WantedLocks): MaybePromise<LockedReply | undefined> {
    const { keys, fences, options, opening } = wanted;
    const { txnId, grants, snapshot, readsIn } = this.#txn;
    const request: Unrouted<LockRequest> = {
      kind: 'lock',
      txnId,
      keys,
      fences,
      fenceLocks: wanted.fenceLocks ?? NO_TABLES,
      alsoRead: wanted.options.alsoRead ?? NO_KEYS,
      strength: options.strength,
      wait: options.wait,
      limitRows: wanted.limitRows ?? 0,
      timeoutMs: options.timeoutMs,
      readTs: opening ?? snapshot(),
      isOpening: opening !== undefined,
      revalidate: readsIn(descriptor),
      inSpans: options.inSpans === true || grants.needsSpans(keys),
      isAhead: wanted.isAhead,
      skipsValues: wanted.skipsValues,
    };
    const { clock } = this.#services.env;
    const waitedMs = this.#waitedMs;
    const sinceMs = options.timeoutMs > 0 ? clock.monotonicMs() - waitedMs : undefined;
    this.#waitedMs = 0;
    return thenMaybe(
      this.#sendRequest(descriptor, withRemainingTimeout(request, waitedMs)),
      (reply) => {
        if (reply.kind === 'moved' && sinceMs !== undefined) {
          this.#waitedMs = clock.monotonicMs() - sinceMs;
        }
        const answer = this.#lockedReplyOf(reply);
        if (answer === undefined) return undefined;
        if (options.wait === 'skip') {
          const isSkipped = (_: Key, i: number): boolean => answer.rows[i]?.isGranted !== true;
          grants.noteSkipped(new Set(keys.filter(isSkipped)));
        }
        const [table] = fences;
        if (table === undefined) return answer;
        if (answer.hasWaited) this.#services.contention.noteLockWait(table.tableId);
        const isNewer = opening === undefined && answer.newestTs > request.readTs;
        const sharing = this.#txn.onReply?.(table.tableId, answer, isNewer);
        return isPromise(sharing) ? sharing.then(() => answer) : answer;
      },
    );
  }

  #lockedReplyOf(reply: RangeReply): LockedReply | undefined {
    if (reply.kind === 'lockRefused') throw lockRefusal(reply.reason);
    this.#txn.check(reply);
    if (reply.kind === 'moved') return undefined;
    if (reply.kind === 'locked') return reply;
    throw new KvError('unavailable', 'unexpected reply to a lock request');
  }

  #sendRequest(
    descriptor: RangeDescriptor,
    request: Unrouted<LockRequest>,
  ): MaybePromise<RangeReply> {
    const { txnId, grants, live, onAborted } = this.#txn;
    const cancellation = this.#txn.cancellation();
    // The transaction may have ended during an earlier wait. A lock taken after that would never be released.
    live();
    if (cancellation.isCancelled) throw new KvError('cancelled', 'cancelled');
    const { router, deadlocks, census } = this.#services;
    const given = new Cancellation();
    let why: WaitEnd | undefined;
    const onCancel = (): void => given.cancel();
    const timeoutMs = request.timeoutMs > 0 ? request.timeoutMs + 2000 : LOCK_WAIT_MAX_MS;
    if (grants.recordRequest(descriptor.rangeId, request)) census.enter(txnId, grants);
    const meter = meterOf(cancellation);
    const sent = router.send(descriptor, request, { timeoutMs, cancellation: given, meter });
    if (!isPromise(sent)) return sent;
    cancellation.onCancel(onCancel);
    const { group } = grants;
    if (group !== undefined) group.waiting = txnId;
    const unwatch = deadlocks.watch(txnId, descriptor, (reason) => {
      why = reason;
      given.cancel();
    });
    const end = (): void => {
      unwatch();
      if (group?.waiting === txnId) group.waiting = undefined;
      cancellation.offCancel(onCancel);
    };
    return sent.then(
      (reply) => {
        end();
        return reply;
      },
      (error: unknown) => {
        end();
        grants.noteUnanswered();
        if (why === 'deadlock') {
          this.#services.env.counters.deadlocks++;
          onAborted();
          throw new KvError('deadlock', 'deadlock detected');
        }
        if (why === undefined || cancellation.isCancelled) throw error;
        return this.#sendRequest(descriptor, request);
      },
    );
  }
}

/** Converts the leader's reason for refusing a lock into the error for the session. */
function lockRefusal(reason: 'timeout' | 'notAvailable' | 'tooMany'): KvError {
  if (reason === 'timeout') {
    return new KvError('lock_timeout', 'canceling statement due to lock timeout');
  }
  if (reason === 'tooMany') {
    return new KvError('too_many_locks', 'the leader of a range could not use span locks');
  }
  return new KvError('lock_not_available', 'could not obtain lock on row');
}
