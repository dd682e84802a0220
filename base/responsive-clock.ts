/**
 * The clock for timeouts that judge a peer, such as the election timeout and the deadline of a call. It measures
 * *responsive time*: the time in which this node could have noticed an answer. It follows the monotonic clock, except:
 *
 * - It stands still during a *stall*, when the node's tick is more than one interval late. The next tick runs after the
 *   pending input has been read, and counts at most two intervals for the whole stall.
 * - It runs slower after repeated stalls, which *stretches* every timeout. The peers of a starved node are often starved
 *   too, and a needless failover would only add load. A single stall stretches nothing.
 *
 * NODE-3: leases, and everything else that must end on time, use the monotonic clock instead.
 */

interface Timer {
  cancel(): void;
}

interface MonotonicClock {
  monotonicMs(): number;
}

interface Timers {
  after(delayMs: number, fn: () => void): Timer;
}

/** The interval at which a node calls `tick`. */
export const TICK_MS = 100;
const STALL_MS = 2 * TICK_MS;
/** The stretch is the second longest tick delay of the last `STALL_WINDOW_MS`, in ticks, and at most `STRETCH_MAX`. */
const STALL_WINDOW_MS = 20_000;
export const STRETCH_MAX = 5;
/** A node that has run this long without a stall is not starved, and has no stretch until its next stall. */
export const CALM_MS = 3000;
/** A longer stall is a pause of the process. It says nothing about the peers, and no stretch would outlast it. */
const PAUSE_MS = 5000;
/** A real timer can fire this much before its time. */
const TIMER_TOLERANCE_MS = 2;

export class ResponsiveClock {
  readonly #clock: MonotonicClock;
  readonly #scheduler: Timers;
  /** The monotonic time of the last tick. Without ticks, this clock runs as fast as the monotonic one. */
  #tickedMs: number | undefined;
  /** How far this clock was behind the monotonic one at the last tick. */
  #lagMs = 0;
  #lastReadingMs = 0;
  #stretch = 1;
  /** Responsive time that has not yet added up to a counted tick. */
  #uncountedMs = 0;
  /** The stalls of the last `STALL_WINDOW_MS`, oldest first. Each lasted at least `STALL_MS`, which bounds the list. */
  #stalls: { readonly endMs: number; readonly lateMs: number }[] = [];

  constructor(clock: MonotonicClock, scheduler: Timers) {
    this.#clock = clock;
    this.#scheduler = scheduler;
  }

  /** The factor by which timeouts are longer at present. It is 1 on a healthy node. */
  get stretch(): number {
    return this.#stretch;
  }

  /** True if the tick is overdue. The caller must then let the pending input be read before it calls `tick`. */
  get isStalled(): boolean {
    return this.#tickedMs !== undefined && this.#clock.monotonicMs() - this.#tickedMs > STALL_MS;
  }

  /** Returns milliseconds since an arbitrary moment. The result never decreases. */
  nowMs(): number {
    const nowMs = this.#clock.monotonicMs();
    const elapsedMs = nowMs - (this.#tickedMs ?? nowMs);
    if (elapsedMs > STALL_MS) return this.#lastReadingMs;
    const ms = nowMs - this.#lagMs - (this.#stretch === 1 ? 0 : this.#discountOf(elapsedMs));
    return (this.#lastReadingMs = Math.max(this.#lastReadingMs, ms));
  }

  /** Returns the monotonic time at which this clock will show `ms`, if it runs at full speed from now on. */
  toMonotonicMs(ms: number): number {
    return ms + (this.#clock.monotonicMs() - this.nowMs());
  }

  /** Runs `fn` once after `delayMs` of responsive time. */
  after(delayMs: number, fn: () => void): Timer {
    const dueMs = this.nowMs() + delayMs;
    const check = (): void => {
      const leftMs = dueMs - this.nowMs();
      if (leftMs <= TIMER_TOLERANCE_MS) fn();
      else timer = this.#scheduler.after(leftMs, check);
    };
    let timer = this.#scheduler.after(delayMs, check);
    return { cancel: () => timer.cancel() };
  }

  /** Records that the node is running. Returns whether this tick counts toward timeouts that are measured in ticks. */
  tick(): boolean {
    const nowMs = this.#clock.monotonicMs();
    const elapsedMs = nowMs - (this.#tickedMs ?? nowMs);
    const discountMs = this.#discountOf(elapsedMs);
    this.#tickedMs = nowMs;
    this.#lagMs += discountMs;
    this.#lastReadingMs = Math.max(this.#lastReadingMs, nowMs - this.#lagMs);
    if (elapsedMs > STALL_MS && elapsedMs < PAUSE_MS)
      this.#stalls.push({ endMs: nowMs, lateMs: elapsedMs - TICK_MS });
    if (this.#stalls.length > 0) this.#updateStretch(nowMs);
    this.#uncountedMs += elapsedMs - discountMs;
    if (this.#stretch > 1 && this.#uncountedMs < TICK_MS) return false;
    this.#uncountedMs = this.#stretch > 1 ? this.#uncountedMs % TICK_MS : 0;
    return true;
  }

  /** Called after the last tick, so that the timeouts of a node that is shutting down still expire. */
  stop(): void {
    this.tick();
    this.#tickedMs = undefined;
  }

  /** Returns the part of the time since the last tick that does not count. */
  #discountOf(elapsedMs: number): number {
    return elapsedMs - Math.min(elapsedMs / this.#stretch, STALL_MS);
  }

  #updateStretch(nowMs: number): void {
    this.#stalls = this.#stalls.filter(({ endMs }) => nowMs - endMs < STALL_WINDOW_MS);
    const [, secondMs = 0] = this.#stalls.map(({ lateMs }) => lateMs).sort((a, b) => b - a);
    const isCalm = nowMs - (this.#stalls.at(-1)?.endMs ?? -Infinity) >= CALM_MS;
    this.#stretch = isCalm ? 1 : Math.min(STRETCH_MAX, Math.max(1, secondMs / TICK_MS));
  }
}
