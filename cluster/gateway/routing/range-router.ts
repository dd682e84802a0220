/**
 * Finds ranges and their leaders: by a directory that is corrected by the answers of those asked.
 *
 * - `moved` carries newer descriptors.
 * - `notLeader` may name the leader; without a name, or when a node cannot be reached, the next replica is asked.
 * - Where the replicas know less than the directory, or are gone, all nodes are asked where the range is.
 *
 * `send` re-sends until it has a real answer, or the deadline has passed or this node is cut off (`unavailable`);
 * requests that must not be sent twice blindly (prepares) use `sendOnce`. Nothing here rests on a clock but the
 * deadlines.
 */
import { assert, must } from '../../../src/base/assert.ts';
import type { Cancellation } from '../../../src/base/cancellation.ts';
import type { NodeId, TxnId } from '../../../src/base/ids.ts';
import type { MaybePromise } from '../../../src/base/maybe-promise.ts';
import { thenMaybe } from '../../../src/base/maybe-promise.ts';
import type { Key, Span } from '../../../src/base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../../src/base/span.ts';
import type { Env } from '../../../src/env/env.ts';
import { KvError } from '../../../src/kv/kv-errors.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { RangeDirectory } from './range-directory.ts';
import type {
  LockRequest,
  RangeReply,
  RangeRequest,
  ReleaseRequest,
  Unrouted,
} from '../../protocol/requests.ts';
import type { RangeSender } from './range-sender.ts';
import type { Meter } from '../../../src/kv/meter.ts';

/** How long a statement looks for a leader before it fails with `unavailable`. */
export const FIND_LEADER_MS = 4000;
/** Who has not answered a request for locks after so long has it in a queue. */
const LEADER_ANSWERS_MS = 1000;
const RETRY_MS = 20;
const RETRY_MAX_MS = 200;

export interface SendOptions {
  readonly timeoutMs: number;
  readonly cancellation?: Cancellation | undefined;
  /** Where the cancellation is not the statement's. */
  readonly meter?: Meter | undefined;
}

/** What became of one attempt at a range. */
export type Attempted =
  | { readonly kind: 'reply'; readonly reply: RangeReply }
  /** It certainly was not handled. */
  | { readonly kind: 'unsent' }
  /** It may have been. */
  | { readonly kind: 'unknown' };

/** What the router learns of the cluster by other ways than answers. */
export interface RouterPorts {
  /** This node has been without a majority of the cluster for a while, and finds nobody. */
  readonly isCutOff: () => boolean;
  /** The newest that any node has of the range at that key. Never rejects. */
  readonly locate: (key: Key) => Promise<Located | undefined>;
  /** What the nodes have of the ranges in a span, or of the first of them. Never rejects. */
  readonly within: (span: Span) => Promise<readonly RangeDescriptor[]>;
}

interface Located {
  readonly descriptor: RangeDescriptor;
  readonly leader: NodeId | undefined;
}

export class RangeRouter {
  readonly #env: Env;
  readonly #sender: RangeSender;
  readonly #ports: RouterPorts;
  readonly #directory: RangeDirectory;
  readonly #leaders = new Map<number, NodeId>();
  /** Keys that all nodes are being asked for. */
  readonly #locating = new Set<Key>();

  /** `replicas`: whom to ask at first. */
  constructor(env: Env, sender: RangeSender, replicas: readonly NodeId[], ports: RouterPorts) {
    this.#env = env;
    this.#sender = sender;
    this.#ports = ports;
    this.#directory = new RangeDirectory(replicas);
  }

  /** The range that holds the key, as far as is known. */
  find(key: Key): RangeDescriptor {
    return this.#directory.at(key);
  }

  /** The range that holds the keys just below `end`. */
  findBefore(end: Key): RangeDescriptor {
    return this.#directory.before(end);
  }

  byId(range: number): RangeDescriptor | undefined {
    return this.#directory.byId(range);
  }

  /** Ends a transaction's locks in a range; nobody waits for it. */
  castRelease(range: number, txnId: TxnId): void {
    const leader = this.#leaders.get(range);
    // NB: a leader that is not known just now may still hold them; the others pass it over.
    const nodes = leader === undefined ? (this.byId(range)?.replicas ?? []) : [leader];
    for (const node of nodes) {
      this.#sender.cast(node, { kind: 'release', rangeId: range, generation: 0, txnId });
    }
  }

  /** Ends locks in a range. Resolves when its leader has done so, or cannot be reached. */
  endLocks(range: number, request: Unrouted<ReleaseRequest>): MaybePromise<void> {
    const leader = this.#leaders.get(range);
    if (leader === undefined) {
      this.castRelease(range, request.txnId);
      return undefined;
    }
    const routed = { ...request, rangeId: range, generation: 0 };
    const options = { timeoutMs: LEADER_ANSWERS_MS };
    return thenMaybe(this.#sender.send(leader, routed, options), (attempted) => {
      const hasHandedOver = attempted.kind === 'reply' && attempted.reply.kind === 'notLeader';
      const descriptor = this.byId(range);
      if (!hasHandedOver || descriptor === undefined) return;
      // The next leader has them, perhaps, once it serves.
      Promise.resolve(this.send(descriptor, request, options)).catch(() => undefined);
    });
  }

  /** The ranges that overlap the span, in order. */
  covering(span: Span): RangeDescriptor[] {
    return this.#directory.covering(span);
  }

  /** Takes in what is newer. Where that leaves gaps, this node's own replicas may know what is there. */
  learn(news: readonly RangeDescriptor[]): void {
    this.#directory.learn(news);
    for (const descriptor of news) {
      for (const guess of this.#directory.guessesNextTo(descriptor)) {
        this.#directory.learn(this.#sender.descriptorsHere(guess));
      }
    }
  }

  /** Who is believed to lead. */
  leaderOf(range: number): NodeId | undefined {
    return this.#leaders.get(range);
  }

  noteLeader(range: number, leader: NodeId | undefined): void {
    if (leader === undefined) this.#leaders.delete(range);
    else this.#leaders.set(range, leader);
  }

  /** A node was lost: its leaderships are guessed no more. */
  forgetLeader(node: NodeId): void {
    for (const [range, leader] of this.#leaders) if (leader === node) this.#leaders.delete(range);
  }

  /**
   * Sends until answered. `moved` is an answer here: the descriptors have been learnt, and the caller groups anew.
   * Throws `unavailable`, `cancelled`.
   */
  send(
    descriptor: RangeDescriptor,
    request: Unrouted,
    options: SendOptions,
  ): MaybePromise<RangeReply> {
    const askedMs = this.#env.clock.monotonicMs();
    const node = this.#guess(descriptor, 0);
    return thenMaybe(this.#tryAt(node, descriptor, request, options), (attempted) => {
      const noted = this.#noteSuccess(node, descriptor, attempted);
      if (noted.kind === 'reply' && isAnswer(noted.reply)) return noted.reply;
      return this.#sendSlow(descriptor, request, options, { askedMs, attempted: noted });
    });
  }

  async #sendSlow(
    descriptor: RangeDescriptor,
    request: Unrouted,
    options: SendOptions,
    first: { readonly askedMs: number; readonly attempted: Attempted },
  ): Promise<RangeReply> {
    const { clock } = this.#env;
    let { askedMs, attempted } = first;
    let deadline = askedMs + FIND_LEADER_MS;
    for (let tries = 1; ; tries++) {
      const tookMs = clock.monotonicMs() - askedMs;
      // To stand in the queue of a row lock is not to look for a leader.
      if (request.kind === 'lock') deadline += Math.max(0, tookMs - LEADER_ANSWERS_MS);
      if (attempted.kind === 'reply' && isAnswer(attempted.reply)) {
        return attempted.reply;
      }
      if (options.cancellation?.isCancelled === true) throw new KvError('cancelled', 'cancelled');
      const isLate = attempted.kind === 'unknown' && tookMs >= options.timeoutMs - RETRY_MAX_MS;
      const isApplying = isLate && (await this.#isApplying(descriptor, tries - 1));
      if (isApplying || saysBusy(attempted)) deadline = clock.monotonicMs() + FIND_LEADER_MS;
      const isHinted = isApplying || this.#noteFailure(descriptor, attempted);
      if (this.hasGivenUp(deadline)) throw this.#unavailable(descriptor, attempted);
      if (!isHinted) {
        await this.#env.scheduler.sleep(Math.min(RETRY_MAX_MS, RETRY_MS * tries));
      }
      askedMs = clock.monotonicMs();
      const again = request.kind === 'lock' ? shortened(request, askedMs - first.askedMs) : request;
      attempted = await this.sendOnce(descriptor, again, options, tries);
    }
  }

  /** Whether the leader is slow because it is applying a large commit. That always finishes, but may take long. */
  async #isApplying(descriptor: RangeDescriptor, tries: number): Promise<boolean> {
    const options = { timeoutMs: FIND_LEADER_MS };
    const asked = await this.sendOnce(descriptor, { kind: 'describe' }, options, tries);
    const reply = asked.kind === 'reply' ? asked.reply : undefined;
    return reply?.kind === 'described' && reply.isApplying === true;
  }

  /** One attempt at the leader that is believed in. */
  sendOnce(
    descriptor: RangeDescriptor,
    request: Unrouted,
    options: SendOptions,
    tries = 0,
  ): MaybePromise<Attempted> {
    const node = this.#guess(descriptor, tries);
    return thenMaybe(this.#tryAt(node, descriptor, request, options), (attempted) =>
      this.#noteSuccess(node, descriptor, attempted),
    );
  }

  /** Whether to look for a leader no longer. */
  hasGivenUp(deadlineMs: number): boolean {
    return this.#env.clock.monotonicMs() > deadlineMs || this.#ports.isCutOff();
  }

  /** Learns from an attempt that brought no answer; true when the leader's name is now known. */
  noteFailure(descriptor: RangeDescriptor, attempted: Attempted): boolean {
    return this.#noteFailure(descriptor, attempted);
  }

  #noteFailure(descriptor: RangeDescriptor, attempted: Attempted): boolean {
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

  /** In the background: who tries again has the news. */
  #locate({ start, end, generation }: RangeDescriptor): void {
    if (this.#locating.has(start)) return;
    this.#locating.add(start);
    // A guess may stand for thousands of ranges, of which the one next to it knows none.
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

  #unavailable(descriptor: RangeDescriptor, attempted: Attempted): KvError {
    const why =
      attempted.kind === 'reply' && attempted.reply.kind === 'unavailable'
        ? attempted.reply.reason
        : 'no leader can be reached';
    return new KvError('unavailable', `range ${descriptor.rangeId} is unavailable: ${why}`);
  }

  /** Whom to ask: the leader if known, else the replicas in turn, this node first. */
  #guess(descriptor: RangeDescriptor, tries: number): NodeId {
    const leader = this.#leaders.get(descriptor.rangeId);
    if (leader !== undefined) return leader;
    // Of whatever has its keys now: these know what has become of it.
    const { replicas } = this.#directory.at(descriptor.start);
    assert(replicas.length > 0, 'a range without replicas');
    const own = Math.max(0, replicas.indexOf(this.#sender.self));
    return must(replicas[(own + tries) % replicas.length]);
  }

  #tryAt(
    node: NodeId,
    descriptor: RangeDescriptor,
    request: Unrouted,
    options: SendOptions,
  ): MaybePromise<Attempted> {
    return this.#sender.send(node, routed(request, descriptor), options);
  }

  #noteSuccess(node: NodeId, descriptor: RangeDescriptor, attempted: Attempted): Attempted {
    if (attempted.kind !== 'reply' || !isAnswer(attempted.reply)) return attempted;
    if (descriptor.generation === 0 && mayLackKeys(attempted.reply)) this.#locate(descriptor);
    if (attempted.reply.kind === 'moved') {
      this.learn(attempted.reply.descriptors);
      // A replica that has fallen behind, or none at all, knows less than we do: others are to be asked.
      if (this.#directory.has(descriptor)) {
        this.#noteFailure(descriptor, BEHIND);
        return BEHIND;
      }
    }
    if (this.#leaders.get(descriptor.rangeId) !== node) {
      this.#leaders.set(descriptor.rangeId, node);
    }
    return attempted;
  }
}

/**
 * With its address. Requests of every transaction's way are spelled out: to spread an object costs several times as
 * much, and what it makes has as many hidden classes as there are kinds, which all who read it would pay for.
 */
function routed(request: Unrouted, { rangeId, generation }: RangeDescriptor): RangeRequest {
  switch (request.kind) {
    case 'get': {
      const { kind, keys, ts, fences, openedBy } = request;
      return { kind, rangeId, generation, ts, keys, fences, openedBy };
    }
    case 'scan':
      return {
        kind: request.kind,
        rangeId,
        generation,
        span: request.span,
        ts: request.ts,
        reverse: request.reverse,
        limitRows: request.limitRows,
        limitBytes: request.limitBytes,
        fences: request.fences,
        openedBy: request.openedBy,
        isPacked: request.isPacked,
      };
    case 'lock':
      return {
        kind: request.kind,
        rangeId,
        generation,
        txnId: request.txnId,
        keys: request.keys,
        strength: request.strength,
        wait: request.wait,
        limitRows: request.limitRows,
        timeoutMs: request.timeoutMs,
        readTs: request.readTs,
        isOpening: request.isOpening,
        revalidate: request.revalidate,
        fences: request.fences,
        fenceLocks: request.fenceLocks,
        alsoRead: request.alsoRead,
        inSpans: request.inSpans,
      };
    case 'prepare':
      return {
        kind: request.kind,
        rangeId,
        generation,
        onePhase: request.onePhase,
        isFirstSend: request.isFirstSend,
        attemptId: request.attemptId,
        txnId: request.txnId,
        readTs: request.readTs,
        reads: request.reads,
        fences: request.fences,
        planned: request.planned,
        writes: request.writes,
        deferred: request.deferred,
        fenceWrites: request.fenceWrites,
        lockedKeys: request.lockedKeys,
        grants: request.grants,
        stagedParts: request.stagedParts,
        anchor: request.anchor,
        participants: request.participants,
        span: request.span,
      };
    case 'run':
      return {
        kind: request.kind,
        rangeId,
        generation,
        attemptId: request.attemptId,
        after: request.after,
        txnId: request.txnId,
        anchor: request.anchor,
        readTs: request.readTs,
        timeoutMs: request.timeoutMs,
        program: request.program,
      };
    default:
      return { ...request, rangeId, generation };
  }
}

/** For whoever asks again: its `lock_timeout` has been running for so long. */
export function shortened(request: Unrouted<LockRequest>, waitedMs: number): Unrouted<LockRequest> {
  if (request.timeoutMs === 0 || waitedMs === 0) return request;
  return { ...request, timeoutMs: Math.max(1, request.timeoutMs - waitedMs) };
}

/** Whether the range that has answered may be another than that of the keys. */
function mayLackKeys(reply: RangeReply): boolean {
  if (reply.kind === 'refused') return reply.reason === 'moved';
  return reply.kind === 'moved' || reply.kind === 'described';
}

const BEHIND: Attempted = { kind: 'reply', reply: { kind: 'notLeader', leader: undefined } };

function saysBusy(attempted: Attempted): boolean {
  if (attempted.kind !== 'reply') return false;
  return attempted.reply.kind === 'unavailable' && attempted.reply.isBusy === true;
}

/** Not an answer: ask elsewhere or again. */
function isAnswer(reply: RangeReply): boolean {
  return reply.kind !== 'notLeader' && reply.kind !== 'unavailable' && reply.kind !== 'lost';
}
