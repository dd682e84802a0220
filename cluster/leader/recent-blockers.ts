/**
 * Remembers the open transactions for which requests have waited at a leader. A writer with a short timeout leaves the
 * queue before its gateway learns whom it waits for, so the current waits do not show every blocker.
 */
import { ChurnMap } from '../../base/collections/churn-map.ts';
import type { Clock } from '../../base/env/env.ts';
import type { Blocker } from '../../base/open-transactions.ts';

/** Beyond this count, the half with the oldest waits is forgotten. */
const BLOCKERS_MAX = 256;
/** A blocker is reported for this long after a wait for it has begun. */
const REPORTED_MS = 60_000;

export class RecentBlockers {
  readonly #clock: Clock;
  /** When the first and the last wait for each transaction began. */
  #waits: ChurnMap<string, { readonly firstMs: number; lastMs: number }> | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  noteWait(holders: readonly string[]): void {
    const waits = (this.#waits ??= new ChurnMap());
    const nowMs = this.#clock.monotonicMs();
    for (let i = 0; i < holders.length && i < BLOCKERS_MAX; i++) {
      const id = holders[i] as string;
      const known = waits.get(id);
      if (known === undefined) waits.set(id, { firstMs: nowMs, lastMs: nowMs });
      else known.lastMs = nowMs;
    }
    if (waits.size <= BLOCKERS_MAX) return;
    const byAge = [...waits].sort(([, a], [, b]) => b.lastMs - a.lastMs);
    for (const [id] of byAge.slice(BLOCKERS_MAX / 2)) waits.delete(id);
  }

  forget(id: string): void {
    this.#waits?.delete(id);
  }

  report(): Blocker[] {
    const nowMs = this.#clock.monotonicMs();
    return Array.from(this.#waits ?? [], ([id, { firstMs, lastMs }]) => ({
      id: Buffer.from(id, 'latin1').toString('hex'),
      firstWaitAgeMs: Math.round(nowMs - firstMs),
      lastWaitAgeMs: Math.round(nowMs - lastMs),
    })).filter(({ lastWaitAgeMs }) => lastWaitAgeMs <= REPORTED_MS);
  }
}
