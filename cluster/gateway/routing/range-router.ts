/**
 * Routes requests to range leaders, using a descriptor cache that the replies keep up to date:
 *
 * - A `moved` reply carries newer descriptors.
 * - A `notLeader` reply may name the leader. If it does not, or a node is unreachable, the next replica is tried.
 * - If the replicas are gone or know less than the cache, all nodes are asked where the range is.
 *
 * `send` retries until the leader replies. It throws `unavailable` when the deadline passes or this node is partitioned
 * from the cluster. Requests that are unsafe to repeat, such as prepares, use `sendOnce`. The deadlines are in
 * responsive time.
 */
import { assert, must } from '../../../base/assert.ts';
import type { NodeId, TxnId } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import type { Env } from '../../../base/env/env.ts';
import { FullReplicas, KvError } from '../../../base/kv/kv-errors.ts';
import type { DiskMonitor } from '../../space/disk-monitor.ts';
import { routed } from '../../protocol/range-codec.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { RangeDirectory } from './range-directory.ts';
import type { LockRequest, RangeRequest, Unrouted, Routed } from '../../protocol/requests.ts';
import type { RangeReply } from '../../protocol/replies.ts';
import type { RangeSender, SendOptions, SendResult } from './range-sender.ts';
import { type SendableRequest, waitsForLocks } from '../../protocol/request-traits.ts';
import type { Trace } from '../../../base/trace.ts';
import { sessionWait } from '../../../base/waits.ts';
import type { Cancellation } from '../../../base/cancellation.ts';
import { threshold } from '../../../base/thresholds.ts';

/** How long a statement looks for a leader before it fails with `unavailable`. */
export const FIND_LEADER_MS = 4000;
/**
 * The time within which a leader normally replies. A lock request that takes longer is assumed to be waiting in a lock
 * queue.
 */
const LEADER_ANSWERS_MS = 1000;
const SOLE_LEADER_RANGES_MAX = threshold('range-router.SOLE_LEADER_RANGES_MAX', 16, 1);
/** The pause between two tries grows to `ELECTION_RETRY_MS`. It is `RETRY_MAX_MS` once an election should be over. */
const RETRY_MS = 20;
const ELECTION_RETRY_MS = 50;
const ELECTION_TRIES = 30;
const RETRY_MAX_MS = 200;

/** The router's sources of information besides the replies to its requests. */
export interface RouterPorts {
  /**
   * Returns whether this node has been unable to reach a majority of the cluster for a while, so that retrying is
   * pointless.
   */
  readonly isPartitioned: () => boolean;
  readonly disks: Pick<DiskMonitor, 'exhaustedIn' | 'fullIn'>;
  /** Asks all nodes for the range that contains the key, and returns the newest descriptor. Never rejects. */
  readonly locate: (key: Key) => Promise<Located | undefined>;
  /** Asks all nodes for their descriptors in a span. A long list is truncated. Never rejects. */
  readonly within: (span: Span) => Promise<readonly RangeDescriptor[]>;
}

interface Located {
  readonly descriptor: RangeDescriptor;
  readonly leader: NodeId | undefined;
}

interface FirstTry {
  readonly descriptor: RangeDescriptor;
  readonly request: SendableRequest;
  readonly options: SendOptions;
  readonly node: NodeId;
  /** The responsive time of the try, and for a lock request also the monotonic time. */
  readonly askedMs: number;
  readonly beganMs: number;
}

export class RangeRouter extends RangeDirectory {
  /** True once this node has read a range of which it has no replica. Only then do its statements try to prefetch. */
  hasReadRemotely = false;
  readonly #env: Env;
  readonly #sender: RangeSender;
  readonly #ports: RouterPorts;

  readonly #leaders = new Map<number, NodeId>();
  /** The start keys for which a cluster-wide lookup is in flight. */
  readonly #locating = new Set<Key>();

  /** `replicas` are the nodes to contact while no range is known yet. */
  constructor(env: Env, sender: RangeSender, replicas: readonly NodeId[], ports: RouterPorts) {
    super(replicas);
    this.#env = env;
    this.#sender = sender;
    this.#ports = ports;
  }

  /** Adds all later requests of a transaction to its trace. */
  follow(txnId: TxnId, trace: Trace): void {
    this.#sender.follow(txnId, trace);
  }

  /** Releases a transaction's locks in a range, without waiting for a reply. */
  castRelease(range: number, txnId: TxnId): void {
    this.cast({ kind: 'release', rangeId: range, generation: 0, txnId });
  }

  /** Sends a request that needs no reply. If the leader is unknown, every replica gets it, and followers ignore it. */
  cast(request: RangeRequest): void {
    const leader = this.#leaders.get(request.rangeId);
    if (leader !== undefined) this.#sender.cast(leader, request);
    else
      for (const node of this.byId(request.rangeId)?.replicas ?? [])
        this.#sender.cast(node, request);
  }

  /** Releases a transaction's locks in a range. Resolves when the leader has replied, or is unknown or unreachable. */
  endLocks(range: number, txnId: TxnId, onUnwanted?: () => void): MaybePromise<void> {
    const leader = this.#leaders.get(range);
    if (leader === undefined) {
      this.castRelease(range, txnId);
      return undefined;
    }
    const request = { kind: 'release', txnId, reportsWaiters: onUnwanted && true } as const;
    const options = { timeoutMs: LEADER_ANSWERS_MS };
    return thenMaybe(
      this.#sender.send(leader, routed(request, { rangeId: range, generation: 0 }), options),
      (attempted) => {
        const reply = attempted.kind === 'reply' ? attempted.reply : undefined;
        if (reply?.kind === 'done' && reply.hadWaiters === false) onUnwanted?.();
        const hasTransferred = reply?.kind === 'notLeader';
        const descriptor = this.byId(range);
        if (!hasTransferred || descriptor === undefined) return;
        // A leadership transfer may have passed the locks on, so release them at the new leader in the background.
        Promise.resolve(this.send(descriptor, request, options)).catch(() => undefined);
      },
    );
  }

  /**
   * Adds newer descriptors to the cache. Unknown spans next to them are filled in from this node's own replicas, where
   * possible.
   */
  override learn(descriptors: readonly RangeDescriptor[]): void {
    super.learn(descriptors);
    for (const descriptor of descriptors) {
      for (const guess of this.guessesNextTo(descriptor)) {
        super.learn(this.#sender.localDescriptors(guess));
      }
    }
  }

  /** Returns the presumed leader of the range, or undefined if it is unknown. */
  leaderOf(range: number): NodeId | undefined {
    return this.#leaders.get(range);
  }

  /**
   * Returns whether the node seems to lead all of a few ranges, so that it needs no clock round to gather (CLOCK-5).
   */
  isSoleLeader(node: NodeId): boolean {
    if (this.#leaders.size > SOLE_LEADER_RANGES_MAX.value) return false;
    for (const leader of this.#leaders.values()) if (leader !== node) return false;
    return true;
  }

  noteLeader(range: number, leader: NodeId | undefined): void {
    if (leader === undefined) this.#leaders.delete(range);
    else this.#leaders.set(range, leader);
  }

  /** Stops treating an unreachable node as the leader of any range. */
  forgetLeader(node: NodeId): void {
    for (const [range, leader] of this.#leaders) if (leader === node) this.#leaders.delete(range);
  }

  /**
   * Sends a request, and retries until the leader replies. A `moved` reply updates the cache and is returned, so that
   * the caller can regroup its keys by range. Throws `unavailable` or `cancelled`.
   */
  send(
    descriptor: RangeDescriptor,
    request: SendableRequest,
    options: SendOptions,
  ): MaybePromise<RangeReply> {
    const askedMs = this.#env.responsive.nowMs();
    // `lock_timeout` is the client's limit, so stalls count toward it.
    const beganMs = request.kind === 'lock' ? this.#env.clock.monotonicMs() : 0;
    const node = this.#chooseNode(descriptor, 0);
    const { rangeId, generation } = request as Partial<Routed>;
    const isRouted = rangeId === descriptor.rangeId && generation === descriptor.generation;
    const addressed = isRouted ? (request as RangeRequest) : routed(request, descriptor);
    const sent = this.#sender.send(node, addressed, options);
    const result = sent instanceof Promise ? sent : this.#noteSuccess(node, descriptor, sent);
    if (!(result instanceof Promise) && result.kind === 'reply' && isAnswer(result.reply))
      return result.reply;
    const first: FirstTry = { descriptor, request, options, node, askedMs, beganMs };
    if (result instanceof Promise) return result.then(this.#afterFirstTry.bind(this, first));
    return this.#sendSlow(first, result);
  }

  #afterFirstTry(first: FirstTry, attempted: SendResult): MaybePromise<RangeReply> {
    const noted = this.#noteSuccess(first.node, first.descriptor, attempted);
    return noted.kind === 'reply' && isAnswer(noted.reply)
      ? noted.reply
      : this.#sendSlow(first, noted);
  }

  async #sendSlow(first: FirstTry, result: SendResult): Promise<RangeReply> {
    const { clock, responsive } = this.#env;
    const { descriptor, request, options } = first;
    let { askedMs } = first;
    let attempted = result;
    let deadline = askedMs + FIND_LEADER_MS;
    for (let tries = 1; ; tries++) {
      const tookMs = responsive.nowMs() - askedMs;
      // Time spent in the queue for a lock or a reservation does not count against the deadline for finding a leader.
      if (waitsForLocks(request)) deadline += Math.max(0, tookMs - LEADER_ANSWERS_MS);
      if (attempted.kind === 'reply' && isAnswer(attempted.reply)) {
        return attempted.reply;
      }
      throwIfCancelled(options);
      // The leader may still serve reads, so it must be found first.
      const isRefused = attempted.kind === 'reply' && attempted.reply.kind === 'unavailable';
      const exhausted = isRefused ? this.exhaustionOf(descriptor) : undefined;
      if (exhausted !== undefined) throw exhausted;
      const isLate = attempted.kind === 'unknown' && tookMs >= options.timeoutMs - RETRY_MAX_MS;
      const isApplying = isLate && (await this.#isApplying(descriptor, tries - 1));
      if (isApplying || isBusyReply(attempted)) deadline = responsive.nowMs() + FIND_LEADER_MS;
      const isHinted = isApplying || this.noteFailure(descriptor, attempted);
      if (this.hasGivenUp(deadline)) throw this.#unavailable(descriptor, attempted);
      if (!isHinted) await this.pause(tries, options.cancellation);
      // The transaction may have sent its release meanwhile, so a lock or a reservation would stay behind.
      throwIfCancelled(options);
      askedMs = responsive.nowMs();
      const again =
        request.kind === 'lock'
          ? withRemainingTimeout(request, clock.monotonicMs() - first.beganMs)
          : request;
      attempted = await this.sendOnce(descriptor, again, options, tries);
    }
  }

  /** Waits after `tries` tries that have found no leader. */
  pause(tries: number, cancellation: Cancellation | undefined): Promise<void> {
    const pauseMs =
      tries > ELECTION_TRIES ? RETRY_MAX_MS : Math.min(ELECTION_RETRY_MS, RETRY_MS * tries);
    return sessionWait(cancellation, 'leader wait', this.#env.scheduler.sleep(pauseMs));
  }

  /** Asks whether the leader is slow because it is applying a large commit. That may take long, but always finishes. */
  async #isApplying(descriptor: RangeDescriptor, tries: number): Promise<boolean> {
    const options = { timeoutMs: FIND_LEADER_MS };
    const asked = await this.sendOnce(descriptor, { kind: 'describe' }, options, tries);
    const reply = asked.kind === 'reply' ? asked.reply : undefined;
    return reply?.kind === 'described' && reply.isApplying;
  }

  /** Sends a request to the presumed leader once, without retrying. */
  sendOnce(
    descriptor: RangeDescriptor,
    request: SendableRequest,
    options: SendOptions,
    tries = 0,
  ): MaybePromise<SendResult> {
    const node = this.#chooseNode(descriptor, tries);
    const sent = this.#sender.send(node, routed(request, descriptor), options);
    if (sent instanceof Promise) return sent.then(this.#noteSuccess.bind(this, node, descriptor));
    return this.#noteSuccess(node, descriptor, sent);
  }

  /** Returns the node that a request for the range goes to first. */
  nodeFor(descriptor: RangeDescriptor): NodeId {
    return this.#chooseNode(descriptor, 0);
  }

  /** Sends reads to a node once, in one message. Returns the replies to the first ones, or none after a failure. */
  async sendReads(
    node: NodeId,
    wanted: readonly { readonly range: RangeDescriptor; readonly request: SendableRequest }[],
    bytesMax: number,
    cancellation: Cancellation,
  ): Promise<readonly RangeReply[]> {
    const reads = wanted.map(({ range, request }) => routed(request, range));
    const replies = await this.#sender.sendReads(node, { reads, bytesMax }, cancellation);
    replies.forEach((reply, i) => {
      const { range } = must(wanted[i]);
      if (isAnswer(reply)) this.#noteSuccess(node, range, { kind: 'reply', reply });
      else this.noteFailure(range, { kind: 'reply', reply });
    });
    return replies;
  }

  /** Returns whether to stop looking for a leader, because the deadline has passed or this node is partitioned. */
  hasGivenUp(deadlineMs: number): boolean {
    return this.#env.responsive.nowMs() > deadlineMs || this.#ports.isPartitioned();
  }

  /** Returns an error if the range cannot commit, because a replica that it needs has no space for entries. */
  exhaustionOf({ rangeId, replicas }: RangeDescriptor): KvError | undefined {
    const nodes = this.#ports.disks.exhaustedIn(replicas);
    return nodes.length === 0 ? undefined : new FullReplicas(rangeId, nodes);
  }

  /** Returns the error for a range that has not answered in time, if full disks explain that. */
  fullReplicasOf({ rangeId, replicas }: RangeDescriptor): KvError | undefined {
    const nodes = this.#ports.disks.fullIn(replicas);
    return nodes.length === 0 ? undefined : new FullReplicas(rangeId, nodes);
  }

  /**
   * Updates the leader cache after a failed attempt. Returns true if the reply named a different leader, so that the
   * caller can retry at once.
   */
  noteFailure(descriptor: RangeDescriptor, attempted: SendResult): boolean {
    if (attempted.kind === 'reply' && attempted.reply.kind === 'notLeader') {
      const before = this.#leaders.get(descriptor.rangeId);
      this.noteLeader(descriptor.rangeId, attempted.reply.leader);
      if (attempted.reply.leader === undefined) this.#locate(descriptor);
      return attempted.reply.leader !== undefined && attempted.reply.leader !== before;
    }
    if (attempted.kind === 'reply') return false;
    this.noteLeader(descriptor.rangeId, undefined);
    this.#locate(descriptor);
    return false;
  }

  /** Asks all nodes for the range in the background. A later retry finds the result in the cache. */
  #locate({ start, end, generation }: RangeDescriptor): void {
    if (this.#locating.has(start)) return;
    this.#locating.add(start);
    // An unknown span may contain thousands of ranges that its neighbor does not know, so fetch many descriptors at
    // once.
    if (generation === 0 && (start !== KEY_MIN || end !== KEY_MAX)) {
      void this.#ports.within({ start, end }).then((found) => {
        this.#locating.delete(start);
        this.learn(found);
      });
      return;
    }
    void this.#ports.locate(start).then((found) => {
      this.#locating.delete(start);
      if (found === undefined) return;
      const { descriptor, leader } = found;
      this.learn([descriptor]);
      if (!this.#leaders.has(descriptor.rangeId)) this.noteLeader(descriptor.rangeId, leader);
    });
  }

  #unavailable(descriptor: RangeDescriptor, attempted: SendResult): KvError {
    const full = this.fullReplicasOf(descriptor);
    if (full !== undefined) return full;
    const why =
      attempted.kind === 'reply' && attempted.reply.kind === 'unavailable'
        ? attempted.reply.reason
        : 'no leader can be reached';
    return new KvError('unavailable', `range ${descriptor.rangeId} is unavailable: ${why}`);
  }

  /**
   * Chooses the node to contact: the leader if it is known, and otherwise the replicas in rotation, starting with this
   * node.
   */
  #chooseNode(descriptor: RangeDescriptor, tries: number): NodeId {
    const leader = this.#leaders.get(descriptor.rangeId);
    if (leader !== undefined) return leader;
    // Use the replicas of the range that now contains the start key. They know whether the requested range has split or
    // merged.
    const { replicas } = this.find(descriptor.start);
    assert(replicas.length > 0, 'range descriptor lists no replicas');
    const own = Math.max(0, replicas.indexOf(this.#sender.self));
    return must(replicas[(own + tries) % replicas.length]);
  }

  #noteSuccess(node: NodeId, descriptor: RangeDescriptor, attempted: SendResult): SendResult {
    if (attempted.kind !== 'reply' || !isAnswer(attempted.reply)) return attempted;
    if (descriptor.generation === 0 && mayLackKeys(attempted.reply)) this.#locate(descriptor);
    if (attempted.reply.kind === 'moved') {
      this.learn(attempted.reply.descriptors);
      // The reply had no newer descriptor, so that node has a stale replica or none. Try another node.
      if (this.has(descriptor)) {
        this.noteFailure(descriptor, STALE_REPLICA);
        return STALE_REPLICA;
      }
    }
    if (this.#leaders.get(descriptor.rangeId) !== node) {
      this.#leaders.set(descriptor.rangeId, node);
    }
    return attempted;
  }
}

/** Returns the lock request for a retry, with its `lock_timeout` reduced by the time already waited. */
export function withRemainingTimeout<Request extends Unrouted<LockRequest>>(
  request: Request,
  waitedMs: number,
): Request {
  if (request.timeoutMs === 0 || waitedMs === 0) return request;
  return { ...request, timeoutMs: Math.max(1, request.timeoutMs - waitedMs) };
}

/** Returns whether the reply may come from a range that does not contain the requested keys. */
function mayLackKeys(reply: RangeReply): boolean {
  if (reply.kind === 'refused') return reply.reason === 'moved';
  return reply.kind === 'moved' || reply.kind === 'described';
}

const STALE_REPLICA: SendResult = {
  kind: 'reply',
  reply: { kind: 'notLeader', leader: undefined },
};

function isBusyReply(attempted: SendResult): boolean {
  if (attempted.kind !== 'reply') return false;
  return attempted.reply.kind === 'unavailable' && attempted.reply.isBusy === true;
}

/** Returns false for a reply that means that the request should be retried, at the same node or another. */
function isAnswer(reply: RangeReply): boolean {
  return reply.kind !== 'notLeader' && reply.kind !== 'unavailable' && reply.kind !== 'lost';
}

function throwIfCancelled({ cancellation }: SendOptions): void {
  if (cancellation?.isCancelled === true) throw new KvError('cancelled', 'cancelled');
}
