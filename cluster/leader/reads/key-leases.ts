/**
 * The key leases that a leader has granted (TXN-37, base/kv/key-lease.ts). A write to a leased key waits until the
 * lease is released or has expired. So do a leadership transfer and a split, after which another node could write the
 * key.
 */
import type { Env } from '../../../base/env/env.ts';
import type { KeyLease } from '../../../base/kv/key-lease.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';

/**
 * After a request has had to wait for a lease, its keys are not leased for this long, so that it gets its turn. A write
 * ends the pause when it has found its keys free.
 */
const PAUSE_MS = 2000;

interface Granted {
  readonly keys: readonly Key[];
  readonly onWanted: () => void;
  readonly ended: Promise<void>;
}

export class KeyLeases {
  readonly #env: Pick<Env, 'clock' | 'scheduler'>;
  readonly #granted = new Set<Granted>();
  #pausedUntilMs = Number.NEGATIVE_INFINITY;
  /** The end of the pause for single keys. Only keys that were leased get an entry. */
  readonly #pausedKeys = new Map<Key, number>();

  constructor(env: Pick<Env, 'clock' | 'scheduler'>) {
    this.#env = env;
  }

  /** `onWanted` is called whenever a request begins to wait for the lease. */
  grant(keys: readonly Key[], durationMs: number, onWanted: () => void): KeyLease | undefined {
    const { clock, scheduler } = this.#env;
    const nowMs = clock.monotonicMs();
    for (const [key, endMs] of this.#pausedKeys) if (endMs <= nowMs) this.#pausedKeys.delete(key);
    if (nowMs < this.#pausedUntilMs || keys.some((key) => this.#pausedKeys.has(key)))
      return undefined;
    const { promise: ended, resolve: wake }: PromiseWithResolvers<void> = Promise.withResolvers();
    const granted = { keys, onWanted, ended };
    const release = (): void => {
      timer.cancel();
      this.#granted.delete(granted);
      wake();
    };
    const untilMs = clock.monotonicMs() + durationMs;
    // A timer may fire early.
    const expire = (): void => {
      const leftMs = untilMs - clock.monotonicMs();
      if (leftMs > 0) timer = scheduler.after(Math.ceil(leftMs), expire);
      else release();
    };
    let timer = scheduler.after(Math.ceil(durationMs), expire);
    this.#granted.add(granted);
    return { durationMs, ended: granted.ended, release };
  }

  /** Returns undefined if none of the written keys is leased. Without `writes`, every lease counts. */
  whenFree(writes?: readonly { readonly key: Key }[]): Promise<undefined> | undefined {
    if (this.#granted.size + this.#pausedKeys.size === 0 || isBroken('TXN-37')) return undefined;
    return this.#whenEnded(writes);
  }

  #whenEnded(writes?: readonly { readonly key: Key }[]): Promise<undefined> | undefined {
    const written = writes && new Set(writes.map(({ key }) => key));
    const isWritten = (key: Key): boolean => written?.has(key) ?? true;
    const inTheWay = [...this.#granted].filter(({ keys }) => keys.some(isWritten));
    if (inTheWay.length === 0) {
      for (const key of written ?? []) this.#pausedKeys.delete(key);
      return undefined;
    }
    reached('key lease: a request waited');
    const untilMs = this.#env.clock.monotonicMs() + PAUSE_MS;
    if (written === undefined) this.#pausedUntilMs = untilMs;
    else
      for (const key of inTheWay.flatMap(({ keys }) => keys.filter(isWritten)))
        this.#pausedKeys.set(key, untilMs);
    for (const { onWanted } of inTheWay) onWanted();
    return Promise.all(inTheWay.map(({ ended }) => ended)).then(() => undefined);
  }
}
