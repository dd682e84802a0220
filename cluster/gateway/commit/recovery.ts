/**
 * Transaction recovery: determines the outcome of a commit attempt that is in doubt (TXN-10, TXN-11).
 *
 * 1. Ask the anchor range. If it knows the outcome, that is the result.
 * 2. Otherwise ask every range that now overlaps a participant's span for its vote. A range without a prepare record
 *    first makes an abort durable, so that a delayed prepare cannot succeed.
 * 3. If all ranges are prepared, the attempt is committed at the highest prepare timestamp. Otherwise it is aborted.
 * 4. Propose that decision at the anchor. The outcome is what the anchor *applies*, so concurrent recoveries cannot
 *    disagree.
 *
 * `resolveInBackground` sends a decision to the participants. Once all have confirmed a commit, it allows them to forget
 * the outcome (TXN-12). No other code sends `forget`.
 */
import { type AttemptId, formatAttemptId } from '../../../base/ids.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { type Key, type Span, intersectSpans, pointSpan } from '../../../base/span.ts';
import { type Timestamp, TS_ZERO } from '../../../base/timestamp.ts';
import type { Env } from '../../../base/env/env.ts';
import { KvError, ignoreKvError } from '../../../base/kv/kv-errors.ts';
import type { QuorumClock } from '../../clock/quorum-clock.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import type { RangeReply, Unrouted, VoteReply } from '../../protocol/requests.ts';
import { ForgetQueue, type Forgettable } from './forget-queue.ts';
import { LruCache } from '../../../base/lru-cache.ts';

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
const RUNNING_MAX = 1000;
const ABORTED_MAX = 1000;

export class Recovery {
  readonly #env: Env;
  readonly #router: RangeRouter;
  readonly #clock: QuorumClock;
  readonly #running = new Map<AttemptId, Promise<RecoveryResult>>();
  readonly #aborted = new LruCache<AttemptId, true>(ABORTED_MAX);
  readonly #mayBatch: () => boolean;
  readonly #forgets: ForgetQueue;
  /** Decisions that wait for the other commits of this step, to share their messages. */
  #decisions: Parameters<Recovery['resolveAndForget']>[] = [];

  constructor(env: Env, router: RangeRouter, clock: QuorumClock, mayBatch: () => boolean) {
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
    if (this.#running.size >= RUNNING_MAX) return Promise.resolve({ kind: 'unknown' });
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
    const [first] = await this.#votes(attemptId, anchor, pointSpan(anchor));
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
    this.resolveInBackground(attemptId, anchor, spans, decided);
    return outcome;
  }

  /**
   * Collects the votes of all participants, and proposes the decision at the anchor. Returns the commit timestamp that
   * the anchor applied, or 0 for an abort.
   */
  async #decide(attemptId: AttemptId, anchor: Key, spans: readonly Span[]): Promise<Timestamp> {
    const votes = (
      await Promise.all(spans.map((span) => this.#votes(attemptId, anchor, span)))
    ).flat();
    const committed = votes.find((vote) => vote.vote === 'committed');
    let ts = TS_ZERO;
    if (committed !== undefined) ts = committed.ts;
    else if (votes.every((vote) => vote.vote === 'prepared')) {
      for (const vote of votes) if (vote.ts > ts) ts = vote.ts;
    }
    // TXN-9: the commit timestamp must be published before a resolve makes the writes visible.
    if (ts > 0) await this.#clock.tryPublish(ts);
    const replies = await this.#cover(pointSpan(anchor), (span) => ({
      kind: 'resolve',
      attemptId,
      anchor,
      span,
      commitTs: ts,
    }));
    const applied = replies[0];
    if (applied?.kind === 'committed') return applied.ts;
    if (applied?.kind === 'aborted') return TS_ZERO;
    throw new KvError(
      'unavailable',
      'the anchor range has not recorded the outcome of the transaction',
    );
  }

  async #votes(attemptId: AttemptId, anchor: Key, span: Span): Promise<VoteReply[]> {
    const replies = await this.#cover(span, (part) => ({
      kind: 'vote',
      attemptId,
      anchor,
      span: part,
    }));
    return replies.filter((reply): reply is VoteReply => reply.kind === 'vote');
  }

  /** Sends a request to each range that overlaps the span, one after another, and returns the replies. */
  async #cover(span: Span, make: (part: Span) => Unrouted): Promise<RangeReply[]> {
    const replies: RangeReply[] = [];
    let at = span.start;
    while (at < span.end) {
      const descriptor = this.#router.find(at);
      const part = intersectSpans({ start: at, end: span.end }, descriptor);
      if (part === undefined) break;
      const options = { timeoutMs: TIMEOUT_MS };
      const reply = await this.#router.send(descriptor, make(part), options);
      if (reply.kind === 'moved') {
        // The router has taken the new descriptors from the reply. Pause before the retry, in case they were stale too.
        await this.#env.scheduler.sleep(5);
        continue;
      }
      replies.push(reply);
      at = part.end;
    }
    return replies;
  }

  /**
   * Sends the decision to the participants in the background. `spans` must cover all participants. A `commitTs` of 0
   * means abort.
   */
  resolveInBackground(
    attemptId: AttemptId,
    anchor: Key,
    spans: readonly Span[],
    commitTs: Timestamp,
  ): void {
    if (this.#decisions.push([attemptId, anchor, spans, commitTs]) > 1) return;
    void Promise.resolve().then(() => {
      const decisions = this.#decisions;
      this.#decisions = [];
      this.#router.together(() => {
        for (const decision of decisions) void this.resolveAndForget(...decision);
      });
    });
  }

  /**
   * Sends the decision to the participants and waits for them. After a commit, it then lets them forget the outcome.
   * Failures are ignored, because a participant that misses the decision starts recovery itself.
   */
  async resolveAndForget(
    attemptId: AttemptId,
    anchor: Key,
    spans: readonly Span[],
    commitTs: Timestamp,
  ): Promise<void> {
    if (commitTs === 0) this.#aborted.set(attemptId, true);
    try {
      await this.#resolve(attemptId, anchor, spans, commitTs);
    } catch (error) {
      ignoreKvError(error);
      return;
    }
    if (commitTs === 0) return;
    this.#forgets.add(attemptId, spans);
    if (!this.#mayBatch()) this.#forgets.flush();
  }

  /** Sends the queued `forget` requests now, because the node is about to stop. */
  sendForgets(): void {
    this.#forgets.flush();
  }

  #forget(batches: readonly Forgettable[]): void {
    this.#router.together(() => {
      for (const batch of batches) {
        const request = (span: Span): Unrouted => ({ ...batch, kind: 'forget', span });
        this.#cover(batch.span, request).catch(ignoreKvError);
      }
    });
  }

  #resolve(
    attemptId: AttemptId,
    anchor: Key,
    spans: readonly Span[],
    commitTs: Timestamp,
  ): Promise<unknown> {
    const request = (span: Span): Unrouted => ({
      kind: 'resolve',
      attemptId,
      anchor,
      span,
      commitTs,
    });
    return Promise.all(
      this.#router.together(() => spans.map((span) => this.#cover(span, request))),
    );
  }
}
