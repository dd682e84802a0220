/**
 * Collects the commits that all participants have confirmed, so that one request and one log entry let a range forget
 * many outcomes (TXN-12). Nothing waits for a `forget`. If the gateway crashes, the queued outcomes are kept forever,
 * so the wait is short.
 */
import type { Scheduler } from '../../../base/env/env.ts';
import type { AttemptId } from '../../../base/ids.ts';
import type { Key, Span } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';

const FORGET_DELAY_MS = 1000;
/** The queue is sent at once when it holds this many commits. */
const QUEUED_COMMITS_MAX = threshold('forget-queue.QUEUED_COMMITS_MAX', 1000, 1);

export interface Forgettable {
  /** The span of a participant. */
  readonly span: Span;
  readonly attemptId: AttemptId;
  readonly others: AttemptId[];
}

export class ForgetQueue {
  readonly #scheduler: Scheduler;
  readonly #send: (batches: readonly Forgettable[]) => void;
  /** By the start of the span. One start has several spans after a split or merge. */
  #queued = new Map<Key, Forgettable[]>();
  #commitCount = 0;
  #isScheduled = false;

  constructor(scheduler: Scheduler, send: (batches: readonly Forgettable[]) => void) {
    this.#scheduler = scheduler;
    this.#send = send;
  }

  add(attemptId: AttemptId, spans: readonly Span[]): void {
    for (const span of spans) {
      const batches = this.#queued.get(span.start) ?? [];
      const batch = batches.find((each) => each.span.end === span.end);
      if (batch !== undefined) batch.others.push(attemptId);
      else this.#queued.set(span.start, [...batches, { span, attemptId, others: [] }]);
    }
    if (++this.#commitCount >= QUEUED_COMMITS_MAX.value) this.flush();
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#scheduler.after(FORGET_DELAY_MS, () => {
      this.#isScheduled = false;
      this.flush();
    });
  }

  flush(): void {
    const batches = [...this.#queued.values()].flat();
    this.#queued = new Map();
    this.#commitCount = 0;
    if (batches.length > 0) this.#send(batches);
  }
}
