/**
 * Tracks which row programs are worth sending to their leader. One that the leader refuses is not sent again for a
 * number of executions, which doubles with each refusal. Most refusals are caused by the statement and would recur.
 */
import type { ChangeProgram } from '../../plan/programs/change-program.ts';
import { threshold } from '../../../base/thresholds.ts';

const SKIPPED_MAX = threshold('leader-backoff.SKIPPED_MAX', 1024, 1);

export class LeaderRunBackoff {
  readonly #misses = new WeakMap<ChangeProgram, { skip: number; next: number }>();
  /** The programs whose last execution had keys in several ranges. It cost no request, so it is not a refusal. */
  readonly spread = new WeakSet<ChangeProgram>();

  isWorthTrying(program: ChangeProgram): boolean {
    return (this.#misses.get(program)?.skip ?? 0) === 0;
  }

  /** Counts an execution that skipped the leader because of the backoff. */
  noteSkipped(program: ChangeProgram): void {
    const missed = this.#misses.get(program);
    if (missed !== undefined && missed.skip > 0) missed.skip--;
  }

  /** Records the result of sending a program to the leader. */
  note(program: ChangeProgram, isDone: boolean): void {
    if (isDone) {
      this.#misses.delete(program);
      this.spread.delete(program);
      return;
    }
    const missed = this.#misses.get(program);
    // If several concurrent attempts are refused, only the first extends the backoff.
    if (missed !== undefined && missed.skip > 0) return;
    const next = missed?.next ?? 1;
    this.#misses.set(program, { skip: next, next: Math.min(2 * next, SKIPPED_MAX.value) });
  }
}
