/** How routing, admission and statistics treat each kind of range request. A new kind must state all of its traits. */
import { isPoint } from '../../base/span.ts';
import type {
  LockRequest,
  RangeRequest,
  ReserveRequest,
  SealRequest,
  Unrouted,
} from './requests.ts';
import type { RangeReply } from './replies.ts';

interface RequestTraits {
  /**
   * With `any`, the leader evaluates the request even if the range has split or merged since it was sent. Most such
   * requests concern one commit attempt (TXN-11), or one transaction's locks.
   */
  readonly generation: 'current' | 'any';
  /** Whether it wakes a quiescent range. It must if it may leave state, such as locks, that the leader maintains. */
  readonly wakes: boolean;
  /** Whether it can wait in the queue of a lock. */
  readonly queues: boolean;
  /**
   * Selects the gateway's counter. A `commit` waits while the memtable is full. Leader placement ignores `other`
   * requests, because clients seldom wait for them.
   */
  readonly role: 'read' | 'lock' | 'commit' | 'other';
}

export const REQUEST_TRAITS: Readonly<Record<RangeRequest['kind'], RequestTraits>> = {
  get: { generation: 'current', wakes: false, queues: false, role: 'read' },
  scan: { generation: 'current', wakes: false, queues: false, role: 'read' },
  largeValues: { generation: 'current', wakes: false, queues: false, role: 'read' },
  lock: { generation: 'current', wakes: true, queues: true, role: 'lock' },
  reserve: { generation: 'current', wakes: true, queues: true, role: 'lock' },
  seal: { generation: 'current', wakes: true, queues: true, role: 'lock' },
  unseal: { generation: 'any', wakes: false, queues: false, role: 'other' },
  tryLock: { generation: 'current', wakes: true, queues: false, role: 'lock' },
  revalidate: { generation: 'current', wakes: true, queues: false, role: 'read' },
  prepare: { generation: 'any', wakes: true, queues: false, role: 'commit' },
  run: { generation: 'current', wakes: true, queues: true, role: 'commit' },
  stage: { generation: 'current', wakes: true, queues: false, role: 'other' },
  resolve: { generation: 'any', wakes: true, queues: false, role: 'other' },
  vote: { generation: 'any', wakes: true, queues: false, role: 'other' },
  forget: { generation: 'any', wakes: true, queues: false, role: 'other' },
  awaitCommit: { generation: 'any', wakes: true, queues: false, role: 'other' },
  release: { generation: 'any', wakes: true, queues: false, role: 'other' },
  idle: { generation: 'any', wakes: false, queues: false, role: 'other' },
  progress: { generation: 'any', wakes: false, queues: false, role: 'other' },
  recordReads: { generation: 'any', wakes: false, queues: false, role: 'other' },
  unlock: { generation: 'any', wakes: true, queues: false, role: 'other' },
  checkGrant: { generation: 'current', wakes: true, queues: false, role: 'other' },
  blockers: { generation: 'any', wakes: true, queues: false, role: 'other' },
  split: { generation: 'current', wakes: true, queues: false, role: 'other' },
  transfer: { generation: 'current', wakes: true, queues: false, role: 'other' },
  readLease: { generation: 'current', wakes: false, queues: false, role: 'other' },
  describe: { generation: 'any', wakes: false, queues: false, role: 'other' },
};

/**
 * Returns whether the request can wait in the queue for a lock or a reservation. Only such requests are cancelled at
 * the leader when the sender gives up.
 */
export function waitsForLocks(request: Unrouted): boolean {
  return REQUEST_TRAITS[request.kind].queues;
}

/** The requests that may stay in a queue without a limit. Their waits must be in the waits-for graph (TXN-45). */
export type WatchedRequest = Unrouted<LockRequest | ReserveRequest | SealRequest>;

export function isWatched({ kind }: Unrouted): boolean {
  return kind === 'lock' || kind === 'reserve' || kind === 'seal';
}

/** A lock request that never joins a queue. */
export type NowaitRequest = Unrouted<LockRequest> & { readonly wait: 'nowait' };

declare const FROM_LOCK_CLIENT: unique symbol;

/** Only lock-client.ts casts to this type. It reports the request's wait to the deadlock detector. */
export type LockClientRequest = WatchedRequest & { readonly [FROM_LOCK_CLIENT]: true };

/** What the router accepts. Sending a `WatchedRequest` past `LockClient` does not compile. */
export type SendableRequest = Exclude<Unrouted, WatchedRequest> | NowaitRequest | LockClientRequest;

/**
 * A reply is late if it only confirms that a participant has applied or may forget a commit. Recovery waits for its
 * decision, which it addresses to the anchor's key alone.
 */
export function urgencyOfReply(request: RangeRequest, reply: RangeReply): 'prompt' | 'late' {
  const isApplied =
    request.kind === 'resolve' && reply.kind === 'committed' && !isPoint(request.span);
  return isApplied || request.kind === 'forget' ? 'late' : 'prompt';
}

/**
 * Returns the id under which a request waits at its leader (TXN-46). A plain read names no transaction, so its gateway
 * and its leader both identify it by its range and its first key.
 */
export function waiterIdOf(request: RangeRequest): string {
  if ('txnId' in request) return request.txnId;
  const { kind, rangeId } = request;
  if (kind === 'get' || kind === 'scan') {
    const first = kind === 'get' ? request.keys[0] : request.span.start;
    return `${kind} ${rangeId} ${first ?? ''}`;
  }
  if (kind === 'revalidate') return `${kind} ${rangeId} ${request.toTs}`;
  return 'attemptId' in request ? request.attemptId : `${kind} ${rangeId}`;
}
