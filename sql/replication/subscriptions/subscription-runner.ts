/**
 * Runs the workers of one subscription, one after the other, for as long as this node has its claim. After a transient
 * error it starts the next worker with back-off. It records any other error in the claim, which stops the subscription.
 */
import type { Subscription } from '../../catalog/roles/subscriptions.ts';
import { resumeHint, workerErrorOf } from './subscription-errors.ts';
import type { WorkerError } from '../../catalog/replication/subscription-rows.ts';
import { ClaimLost, SubscriptionRows } from '../../catalog/replication/subscription-rows.ts';
import type { SubscriptionWorker, WorkerStatus } from './worker-api.ts';
import { SubscriptionStopped } from './worker-api.ts';
import type { SessionEnv } from '../../exec/session-env.ts';
import type { SubscriptionClaims } from './subscription-claims.ts';
import { pause } from './pause.ts';

const FIRST_PAUSE_MS = 100;
/** PostgreSQL's default for `wal_retrieve_retry_interval`. A worker that has run this long resets the back-off. */
const PAUSE_MS_MAX = 5000;
/** An error that repeats is logged again after this time. */
const LOG_AGAIN_MS = 60_000;

export interface RunnerPorts extends Pick<SessionEnv, 'clock' | 'scheduler'> {
  readonly log: Record<'info' | 'warn', (fields: Record<string, unknown>, message: string) => void>;
  readonly claims: SubscriptionClaims;
  readonly worker: SubscriptionWorker;
}

/** What a node tells the others about a subscription that it runs. */
export interface RunnerReport extends Readonly<WorkerStatus> {
  readonly oid: number;
  /** The error of the previous worker, while the next one has not connected. */
  readonly error: WorkerError | undefined;
  readonly lagMs: number | undefined;
}

export class SubscriptionRunner {
  /** Resolves when the last worker has ended. */
  readonly ended: Promise<void>;
  readonly #ports: RunnerPorts;
  readonly #subscription: Subscription;
  readonly #abort = new AbortController();
  #status = initialStatus();
  #error: WorkerError | undefined;
  #loggedMs = -Infinity;

  constructor(ports: RunnerPorts, subscription: Subscription, token: string) {
    this.#ports = ports;
    this.#subscription = subscription;
    // An abort rejects the pause. If an error cannot be recorded, the scheduler claims the subscription again.
    this.ended = this.#run(token).catch(() => undefined);
  }

  abort(): void {
    this.#abort.abort();
  }

  report(): RunnerReport {
    const status = this.#status;
    const { phase, pendingSinceMs = Infinity } = status;
    const lagMs = Math.max(0, this.#ports.clock.wallMs() - pendingSinceMs);
    return {
      ...status,
      oid: this.#subscription.oid,
      error: phase === 'connecting' ? this.#error : undefined,
      lagMs: phase === 'streaming' || phase === 'waiting' ? lagMs : undefined,
    };
  }

  async #run(firstToken: string): Promise<void> {
    const { clock, claims, worker } = this.#ports;
    const subscription = this.#subscription;
    const { signal } = this.#abort;
    const rows = new SubscriptionRows(subscription.oid);
    const warn = (fields: object, event: string): void =>
      this.#ports.log.warn(
        { subscription: subscription.name, database: subscription.database, ...fields },
        event,
      );
    let token = firstToken;
    for (let pauseMs = FIRST_PAUSE_MS; ; pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX)) {
      const status = this.#status;
      const startMs = clock.monotonicMs();
      const thrown = await worker({ subscription, rows, token, status, signal, warn }).then(
        () => new Error('the worker has ended'),
        (error: unknown) => error,
      );
      if (signal.aborted || thrown instanceof ClaimLost) return;
      const error = workerErrorOf(thrown);
      const stop = thrown instanceof SubscriptionStopped ? error : undefined;
      if (stop === undefined) this.#noteRetry(error);
      this.#status = initialStatus();
      token = await claims.recordError(subscription, { token, phase: status.phase, stop }, signal);
      if (stop !== undefined) {
        this.#logStop(stop);
        return;
      }
      const hasWorked =
        status.phase !== 'connecting' && clock.monotonicMs() - startMs >= PAUSE_MS_MAX;
      if (hasWorked) pauseMs = FIRST_PAUSE_MS;
      await pause(this.#ports, pauseMs, signal);
    }
  }

  #noteRetry(error: WorkerError): void {
    const { clock, log } = this.#ports;
    const isRepeated = error.text === this.#error?.text;
    this.#error = error;
    if (isRepeated && clock.monotonicMs() - this.#loggedMs < LOG_AGAIN_MS) return;
    this.#loggedMs = clock.monotonicMs();
    log.warn(this.#logFields(error), 'subscription: retrying after an error');
  }

  #logStop(error: WorkerError): void {
    const hint = resumeHint(this.#subscription, error);
    this.#ports.log.warn({ ...this.#logFields(error), hint }, 'subscription: stopped by an error');
  }

  #logFields({ sqlState, text }: WorkerError): Record<string, unknown> {
    const { name, database } = this.#subscription;
    return { subscription: name, database, sqlState, error: text };
  }
}

function initialStatus(): WorkerStatus {
  return {
    phase: 'connecting',
    rowsCopying: 0,
    receivedLsn: undefined,
    lastSendMs: undefined,
    lastReceiptMs: undefined,
    latestEndLsn: undefined,
    latestEndMs: undefined,
    pendingSinceMs: undefined,
  };
}
