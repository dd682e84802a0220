/**
 * Cheap timeouts for operations that rarely time out. A timer for each request would cost more than the request itself,
 * so one timer periodically sweeps all deadlines. Timeouts are in responsive time, and fire up to `SWEEP_MS` late.
 */
import { assert } from '../../base/assert.ts';
import type { Env, Scheduler } from '../../base/env/env.ts';
import type { ResponsiveClock } from '../../base/responsive-clock.ts';

/** Interval between sweeps, and thus the longest delay of a timeout. */
const SWEEP_MS = 100;

/** A pending timeout. The waiting object implements this interface itself, which saves an allocation. */
export interface Deadline {
  deadlineMs: number;
  /** Index in the array of pending deadlines, or -1 if this deadline is not pending. */
  slot: number;
  onExpired(): void;
}

export class Deadlines {
  readonly #clock: ResponsiveClock;
  readonly #scheduler: Scheduler;
  readonly #waiting: Deadline[] = [];
  #isSweeping = false;

  constructor(env: Pick<Env, 'responsive' | 'scheduler'>) {
    this.#clock = env.responsive;
    this.#scheduler = env.scheduler;
  }

  /** Calls `deadline.onExpired` once, after at least `timeoutMs`, unless the deadline is removed first. */
  add(deadline: Deadline, timeoutMs: number): void {
    assert(deadline.slot < 0, 'the deadline is already scheduled');
    deadline.deadlineMs = this.#clock.nowMs() + timeoutMs;
    deadline.slot = this.#waiting.push(deadline) - 1;
    this.#sweepLater();
  }

  remove(deadline: Deadline): void {
    const { slot } = deadline;
    if (slot < 0) return;
    deadline.slot = -1;
    const last = this.#waiting.pop();
    if (last === undefined || last === deadline) return;
    last.slot = slot;
    this.#waiting[slot] = last;
  }

  #sweepLater(): void {
    if (this.#isSweeping) return;
    this.#isSweeping = true;
    this.#scheduler.after(SWEEP_MS, this.#sweep);
  }

  readonly #sweep = (): void => {
    this.#isSweeping = false;
    const now = this.#clock.nowMs();
    const due = this.#waiting.filter(({ deadlineMs }) => deadlineMs <= now);
    for (const deadline of due) {
      // The callback of an earlier deadline may have removed this one.
      if (deadline.slot < 0) continue;
      this.remove(deadline);
      deadline.onExpired();
    }
    if (this.#waiting.length > 0) this.#sweepLater();
  };
}
