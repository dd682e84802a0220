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

/** No lease is granted for this long after a request has had to wait for one, so that the request gets its turn. */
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

  constructor(env: Pick<Env, 'clock' | 'scheduler'>) {
    this.#env = env;
  }

  /** `onWanted` is called whenever a request begins to wait for the lease. */
  grant(keys: readonly Key[], durationMs: number, onWanted: () => void): KeyLease | undefined {
    const { clock, scheduler } = this.#env;
    if (clock.monotonicMs() < this.#pausedUntilMs) return undefined;
    let wake: (() => void) | undefined;
    const granted = { keys, onWanted, ended: new Promise<void>((resolve) => (wake = resolve)) };
    const release = (): void => {
      timer.cancel();
      this.#granted.delete(granted);
      wake?.();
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
    if (this.#granted.size === 0 || isBroken('TXN-37 write')) return undefined;
    const inTheWay = [...this.#granted].filter(
      ({ keys }) => writes?.some(({ key }) => keys.includes(key)) ?? true,
    );
    if (inTheWay.length === 0) return undefined;
    reached('key lease: a request waited');
    this.#pausedUntilMs = this.#env.clock.monotonicMs() + PAUSE_MS;
    for (const { onWanted } of inTheWay) onWanted();
    return Promise.all(inTheWay.map(({ ended }) => ended)).then(() => undefined);
  }
}
