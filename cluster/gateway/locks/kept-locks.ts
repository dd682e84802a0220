/**
 * The announcements that this node keeps after their advisory locks were released (ADVISORY-6). A kept announcement
 * excludes nothing, but any other acquisition must ask this node first, which withdraws it. While it exists, no other
 * node has had the lock, so a session on this node can take it again without a message.
 *
 * A lock that sessions have had to wait for is not kept for a while, because each wait would cost further round trips.
 */
import type { Env, Timer } from '../../../base/env/env.ts';
import { LruCache } from '../../../base/lru-cache.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { Timestamp } from '../../../base/timestamp.ts';

/** If this node fails while it keeps a lock, the lock is unavailable until the node is presumed dead. */
const KEPT_MS = 1000;
const CONTENDED_MS = 10_000;
const KEPT_MAX = threshold('kept-locks.KEPT_MAX', 64, 1);
const CONTENDED_MAX = threshold('kept-locks.CONTENDED_MAX', 1024, 1);

export interface KeptLock<Announcement> {
  readonly announcement: Announcement;
  /** No holder of the lock has committed above this timestamp. */
  readonly releasedTs: Timestamp;
  readonly timer: Timer;
}

export class KeptLocks<Announcement extends { readonly name: string }> {
  readonly #env: Pick<Env, 'clock' | 'scheduler'>;
  readonly #withdraw: (announcement: Announcement) => void;
  /** By name, oldest first. */
  readonly #kept = new Map<string, KeptLock<Announcement>>();
  readonly #contendedUntilMs = new LruCache<string, number>(CONTENDED_MAX.value);

  constructor(
    env: Pick<Env, 'clock' | 'scheduler'>,
    withdraw: (announcement: Announcement) => void,
  ) {
    this.#env = env;
    this.#withdraw = withdraw;
  }

  isContended(name: string): boolean {
    return this.#env.clock.monotonicMs() < (this.#contendedUntilMs.get(name) ?? -Infinity);
  }

  noteContended(name: string): void {
    this.#contendedUntilMs.set(name, this.#env.clock.monotonicMs() + CONTENDED_MS);
  }

  keep(announcement: Announcement, releasedTs: Timestamp): void {
    const { name } = announcement;
    this.drop(name);
    if (this.#kept.size >= KEPT_MAX.value) this.drop(this.#kept.keys().next().value ?? name);
    const timer = this.#env.scheduler.after(KEPT_MS, () => this.drop(name));
    this.#kept.set(name, { announcement, releasedTs, timer });
  }

  /** The caller must use or withdraw the announcement, which may have been withdrawn already. */
  take(name: string): KeptLock<Announcement> | undefined {
    const kept = this.#kept.get(name);
    kept?.timer.cancel();
    this.#kept.delete(name);
    return kept;
  }

  drop(name: string): void {
    const kept = this.take(name);
    if (kept !== undefined) this.#withdraw(kept.announcement);
  }

  dropAll(): void {
    for (const name of this.#kept.keys()) this.drop(name);
  }
}
