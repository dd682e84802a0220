/**
 * Slows down one bulk job while its node serves short requests. Priority on the event loop is not enough for them,
 * because bulk work also occupies the garbage collector, compactions, the disk and the other replicas.
 *
 * Each short request earns the job a pause of `PAUSE_PER_REQUEST_MS`, up to `PAUSE_FACTOR` times the time that the job
 * has worked. A job on an otherwise idle node therefore never pauses. Neither does one on a node that is saturated with
 * short requests, which already leave it little time.
 */

const PAUSE_PER_REQUEST_MS = 8;
const PAUSE_FACTOR = 1.5;
/** The assumed CPU time of a short request, which does not count as work of the job. */
const REQUEST_MS = 0.5;
/** Shorter pauses are added up, because timers are not precise. */
const PAUSE_MIN_MS = 4;
/** A large commit must stage a part every 250 ms (TXN-12). */
const PAUSE_MAX_MS = 80;

export interface PacerPorts {
  readonly clock: { monotonicMs(): number };
  readonly scheduler: {
    after(delayMs: number, fn: () => void): unknown;
    /** Absent in the simulator, where work takes no time. */
    readonly runQueue?: { readonly shortRequests: number };
  };
}

export class BulkPacer {
  readonly #ports: PacerPorts;
  /** The time and the count of short requests when the current step began. */
  #sinceMs = 0;
  #requests = 0;
  /** The pause that the requests have earned, and the pause that the job's work allows. */
  #earnedMs = 0;
  #allowedMs = 0;

  constructor(ports: PacerPorts) {
    this.#ports = ports;
    this.#beginStep();
    this.#earnedMs = 0;
  }

  /** Ends a step of the job. Returns undefined if the next one may begin at once. */
  pause(): Promise<void> | undefined {
    const [sinceMs, requests] = [this.#sinceMs, this.#requests];
    this.#beginStep();
    const workedMs = this.#sinceMs - sinceMs - (this.#requests - requests) * REQUEST_MS;
    const allowedMs = Math.max(0, this.#allowedMs + workedMs * PAUSE_FACTOR);
    const pauseMs = (this.#allowedMs = Math.min(allowedMs, this.#earnedMs));
    if (pauseMs < PAUSE_MIN_MS) return undefined;
    this.#earnedMs -= pauseMs;
    this.#allowedMs = 0;
    return new Promise((resolve) => {
      this.#ports.scheduler.after(pauseMs, () => {
        this.#beginStep();
        resolve();
      });
    });
  }

  #beginStep(): void {
    const { clock, scheduler } = this.#ports;
    const requests = scheduler.runQueue?.shortRequests ?? 0;
    const earnedMs = this.#earnedMs + (requests - this.#requests) * PAUSE_PER_REQUEST_MS;
    this.#earnedMs = Math.min(earnedMs, PAUSE_MAX_MS);
    this.#requests = requests;
    this.#sinceMs = clock.monotonicMs();
  }
}
