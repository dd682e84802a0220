/** Shows which calls of a node's stores are waiting for a failing server. */
import type { RetryListener, StoreRetries } from '../../../../base/env/object-store.ts';

const REMINDER_MS = 30_000;

interface Outage {
  /** The last error of each waiting call. */
  readonly reasons: Map<object, string>;
  announcedMs: number;
}

export class RetryBoard implements StoreRetries {
  readonly #outages = new Map<string, Outage>();
  readonly #listeners = new Set<RetryListener>();

  reasonAt(location: string): string | undefined {
    const [first] = this.#outages.get(location)?.reasons.values() ?? [];
    return first;
  }

  listen(listener: RetryListener): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** `call` identifies the entry for `remove`. */
  post(location: string, call: object, reason: string): void {
    const outage = this.#outages.getOrInsertComputed(location, () => ({
      reasons: new Map(),
      announcedMs: -Infinity,
    }));
    outage.reasons.set(call, reason);
    if (performance.now() - outage.announcedMs < REMINDER_MS) return;
    outage.announcedMs = performance.now();
    for (const listener of this.#listeners) listener(location, reason);
  }

  remove(location: string, call: object): void {
    const reasons = this.#outages.get(location)?.reasons;
    reasons?.delete(call);
    if (reasons?.size === 0) this.#outages.delete(location);
  }
}
