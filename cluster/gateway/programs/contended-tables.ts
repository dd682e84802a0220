/**
 * Detects contended tables: those whose row locks this gateway's transactions have waited for many times within a
 * second. Updates of such tables are deferred to the commit (deferred-programs.ts).
 *
 * Deferred updates do not wait for locks, so they hide the contention. A table therefore counts as contended for a
 * limited period, and is then measured again. Measuring is costly, because row locks are held across client round trips
 * meanwhile, so the period doubles each time that the table is still contended.
 *
 * Only throughput depends on this. At most `TABLES_MAX` tables are tracked, and the oldest is evicted.
 */
import type { Clock } from '../../../base/env/env.ts';

const WINDOW_MS = 1000;
const CONTENDED_MS = 10_000;
const CONTENDED_MAX_MS = 32 * CONTENDED_MS;
const TABLES_MAX = 1000;

interface Contention {
  sinceMs: number;
  waits: number;
  /** How long the table counts as contended after a wait that reaches the threshold. */
  lastsMs: number;
  untilMs: number;
}

export class ContendedTables {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #waitsMin: number;
  readonly #tables = new Map<number, Contention>();

  /**
   * `waitsMin` is the number of lock waits per second that makes a table contended. With 0, every table is contended.
   */
  constructor(clock: Pick<Clock, 'monotonicMs'>, waitsMin: number) {
    this.#clock = clock;
    this.#waitsMin = waitsMin;
  }

  noteWait(tableId: number): void {
    const now = this.#clock.monotonicMs();
    const contention = this.#tables.get(tableId) ?? this.#add(tableId, now);
    if (now - contention.sinceMs > WINDOW_MS) {
      contention.sinceMs = now;
      contention.waits = 0;
    }
    contention.waits++;
    if (contention.waits < this.#waitsMin) return;
    const overMs = now - contention.untilMs;
    if (overMs >= 0)
      contention.lastsMs =
        overMs < contention.lastsMs
          ? Math.min(2 * contention.lastsMs, CONTENDED_MAX_MS)
          : CONTENDED_MS;
    contention.untilMs = now + contention.lastsMs;
  }

  isContended(tableId: number): boolean {
    if (this.#waitsMin === 0) return true;
    const contention = this.#tables.get(tableId);
    return contention !== undefined && this.#clock.monotonicMs() < contention.untilMs;
  }

  #add(tableId: number, now: number): Contention {
    if (this.#tables.size >= TABLES_MAX) {
      const [oldest] = this.#tables.keys();
      if (oldest !== undefined) this.#tables.delete(oldest);
    }
    const contention = { sinceMs: now, waits: 0, lastsMs: 0, untilMs: 0 };
    this.#tables.set(tableId, contention);
    return contention;
  }
}
