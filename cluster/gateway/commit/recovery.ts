/**
 * Transaction recovery: determines the outcome of a commit attempt that is in doubt (TXN-11).
 *
 * 1. Ask the anchor range. If it knows the outcome, that is the result. Without a prepare record, it aborts.
 * 2. Otherwise ask every range that now overlaps a participant's span for its vote. A range without a prepare record
 *    first makes an abort durable, so that a delayed prepare cannot succeed.
 * 3. If all ranges are prepared, the attempt is committed at the highest prepare timestamp. Otherwise it is aborted.
 * 4. Propose that decision at the anchor. The outcome is what the anchor *applies*, so concurrent recoveries cannot
 *    disagree.
 *
 * `resolveAndForget` sends a decision to the participants. Once all have confirmed a commit, it allows them to forget
 * the outcome (TXN-12). No other code sends `forget`.
 */
import { type AttemptId, formatAttemptId } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { type Key, type Span, pointSpan } from '../../../base/span.ts';
import { type Timestamp, TS_ZERO } from '../../../base/timestamp.ts';
import type { Env } from '../../../base/env/env.ts';
import { KvError, ignoreKvError } from '../../../base/kv/kv-errors.ts';
import type { QuorumClock } from '../../clock/quorum-clock.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { byRange, placeSpan } from '../routing/by-range.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { SendableRequest } from '../../protocol/request-traits.ts';
import type { RangeReply, VoteReply } from '../../protocol/replies.ts';
import type { Urgency } from '../../transport/outgoing-frames.ts';
import { ForgetQueue, type Forgettable } from './forget-queue.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface Attempt {
  readonly attemptId: AttemptId;
  /** A key in the anchor range. */
  readonly anchor: Key;
  /** The spans of all participants. */
  readonly spans: readonly Span[];
}

export type RecoveryResult =
  | { readonly kind: 'committed'; readonly ts: Timestamp }
  | { readonly kind: 'aborted' }
  /**
   * The attempt is below the outcome horizon, and the anchor has no trace of it. This means abort for a participant
   * that still has a prepare record, and an unknown outcome for the client (TXN-12).
   */
  | { readonly kind: 'forgotten' }
  | { readonly kind: 'unknown' };

const TIMEOUT_MS = 8000;
const RUNNING_MAX = threshold('recovery.RUNNING_MAX', 1000, 1);
const ABORTED_MAX = threshold('recovery.ABORTED_MAX', 1000, 1);

export class Recovery {
  readonly #env: Env;
  readonly #router: RangeRouter;
  readonly #clock: QuorumClock;
  readonly #running = new Map<AttemptId, Promise<RecoveryResult>>();
  readonly #aborted = new LruCache<AttemptId, true>(ABORTED_MAX.value);
  readonly #mayBatch: boolean;
  readonly #forgets: ForgetQueue;

  constructor(env: Env, router: RangeRouter, clock: QuorumClock, mayBatch: boolean) {
    this.#mayBatch = mayBatch;
    this.#forgets = new ForgetQueue(env.scheduler, (batches) => this.#forget(batches));
    this.#env = env;
    this.#router = router;
    this.#clock = clock;
  }

  /** Returns whether this node has recently aborted the attempt. Its prepare records may still exist. */
  hasAborted(attemptId: AttemptId): boolean {
    return this.#aborted.get(attemptId) === true;
  }

  /** Determines the outcome of an attempt. Concurrent calls for the same attempt share one recovery. */
  recover(attemptId: AttemptId, anchor: Key): Promise<RecoveryResult> {
    const running = this.#running.get(attemptId);
    if (running !== undefined) return running;
    if (this.#running.size >= RUNNING_MAX.value) return Promise.resolve({ kind: 'unknown' });
    const recovering = this.#recover(attemptId, anchor)
      .catch((error: unknown): RecoveryResult => {
        if (!(error instanceof KvError)) throw error;
        this.#env.log.warn(
          { txn: formatAttemptId(attemptId), error: error.message },
          'txn: could not recover the outcome of a transaction',
        );
        return { kind: 'unknown' };
      })
      .finally(() => this.#running.delete(attemptId));
    this.#running.set(attemptId, recovering);
    return recovering;
  }

  /**
   * Recovers an attempt on behalf of a range that has its prepare record, and resolves it in that range's `span`. The
   * separate resolve is needed because an anchor that has only an abort marker does not know the participants.
   */
  async recoverAt(attemptId: AttemptId, anchor: Key, span: Span): Promise<void> {
    const outcome = await this.recover(attemptId, anchor);
    if (outcome.kind === 'unknown') return;
    const commitTs = outcome.kind === 'committed' ? outcome.ts : TS_ZERO;
    await this.#resolve(attemptId, anchor, [span], commitTs).catch(ignoreKvError);
  }

  async #recover(attemptId: AttemptId, anchor: Key): Promise<RecoveryResult> {
    const [first] = await this.#votes(attemptId, anchor, [pointSpan(anchor)]);
    if (first === undefined) return { kind: 'unknown' };
    if (first.vote === 'forgotten') {
      reached('recovery: the anchor range had forgotten the outcome');
      return { kind: 'forgotten' };
    }
    const spans = first.spans ?? [];
    const decided =
      first.vote === 'prepared' ? await this.#decide(attemptId, anchor, spans) : first.ts;
    const outcome: RecoveryResult =
      decided === 0 ? { kind: 'aborted' } : { kind: 'committed', ts: decided };
    this.#env.log.info(
      { txn: formatAttemptId(attemptId), outcome: outcome.kind },
      'txn: recovered the outcome of a transaction',
    );
    reached(decided === 0 ? 'recovery: aborted' : 'recovery: committed');
    void this.resolveAndForget({ attemptId, anchor, spans }, decided);
    return outcome;
  }

  /**
   * Collects the votes of all participants, and proposes the decision at the anchor. Returns the commit timestamp that
   * the anchor applied, or 0 for an abort.
   */
  async #decide(attemptId: AttemptId, anchor: Key, spans: readonly Span[]): Promise<Timestamp> {
    const votes = await this.#votes(attemptId, anchor, spans);
    const committed = votes.find((vote) => vote.vote === 'committed');
    let ts = TS_ZERO;
    if (committed !== undefined) ts = committed.ts;
    else if (votes.every((vote) => vote.vote === 'prepared')) {
      for (const vote of votes) if (vote.ts > ts) ts = vote.ts;
    }
    // TXN-9: the commit timestamp must be published before a resolve makes the writes visible.
    if (ts > 0) await this.#clock.tryPublish(ts);
    const [applied] = await this.#resolve(attemptId, anchor, [pointSpan(anchor)], ts);
    if (applied?.kind === 'committed') return applied.ts;
    if (applied?.kind === 'aborted') return TS_ZERO;
    throw new KvError(
      'unavailable',
      'the anchor range has not recorded the outcome of the transaction',
    );
  }

  async #votes(attemptId: AttemptId, anchor: Key, spans: readonly Span[]): Promise<VoteReply[]> {
    const replies = await this.#cover(spans, (span) => ({ kind: 'vote', attemptId, anchor, span }));
    return replies.filter((reply) => reply.kind === 'vote');
  }

  /** Sends a request to each range that now overlaps one of the spans, and returns the replies. */
  async #cover(
    spans: readonly Span[],
    make: (part: Span) => SendableRequest,
    urgency?: Urgency,
  ): Promise<RangeReply[]> {
    const options = { timeoutMs: TIMEOUT_MS, urgency: this.#mayBatch ? urgency : undefined };
    const replies: RangeReply[] = [];
    const visit = async (range: RangeDescriptor, parts: readonly Span[]): Promise<boolean> => {
      for (const part of parts) {
        const reply = await this.#router.send(range, make(part), options);
        if (reply.kind === 'moved') return false;
        replies.push(reply);
      }
      return true;
    };
    await byRange(this.#router, spans, placeSpan, visit, Infinity);
    return replies;
  }

  /**
   * Sends the decision to the `undecided` participants, with 0 for an abort. After a commit, it lets all participants
   * forget the outcome. Failures are ignored, because a participant that misses the decision starts recovery itself.
   */
  async resolveAndForget(
    { attemptId, anchor, spans }: Attempt,
    commitTs: Timestamp,
    undecided: readonly Span[] = spans,
    urgency?: Urgency,
  ): Promise<void> {
    if (commitTs === 0) this.#aborted.set(attemptId, true);
    try {
      await this.#resolve(attemptId, anchor, undecided, commitTs, urgency);
    } catch (error) {
      ignoreKvError(error);
      return;
    }
    if (commitTs === 0) return;
    this.#forgets.add(attemptId, spans);
    if (!this.#mayBatch) this.#forgets.flush();
  }

  /** Sends the queued `forget` requests now, because the node is about to stop. */
  sendForgets(): void {
    this.#forgets.flush();
  }

  #forget(batches: readonly Forgettable[]): void {
    for (const batch of batches) {
      const request = (span: Span): SendableRequest => ({ ...batch, kind: 'forget', span });
      this.#cover([batch.span], request, 'late').catch(ignoreKvError);
    }
  }

  #resolve(
    attemptId: AttemptId,
    anchor: Key,
    spans: readonly Span[],
    commitTs: Timestamp,
    urgency?: Urgency,
  ): Promise<RangeReply[]> {
    return this.#cover(
      spans,
      (span) => ({ kind: 'resolve', attemptId, anchor, span, commitTs }),
      urgency,
    );
  }
}
