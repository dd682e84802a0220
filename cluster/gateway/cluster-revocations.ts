/** The gateway's implementation of `Revocations` (ACCESS-1). */
import type { Revocations } from '../../base/kv/revocations.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import { KEY_MIN } from '../../base/span.ts';
import { TS_ZERO, type Timestamp } from '../../base/timestamp.ts';
import { SAFE_DEFAULTS_VERSION } from '../../base/version.ts';
import { atKey, unlessMoved } from './routing/by-range.ts';
import { REQUEST_TIMEOUT_MS, type TxnServices } from './txn-services.ts';

const LATEST_READ = {
  kind: 'get',
  keys: [KEY_MIN],
  ts: TS_ZERO,
  fences: [],
} as const;

export class ClusterRevocations implements Revocations {
  readonly #services: Pick<TxnServices, 'clock' | 'router' | 'version'>;

  constructor(services: Pick<TxnServices, 'clock' | 'router' | 'version'>) {
    this.#services = services;
  }

  get mark(): Timestamp {
    return this.#services.clock.revocations.ts;
  }

  async publish(ts: Timestamp): Promise<void> {
    const { clock, router, version } = this.#services;
    if (version.current < SAFE_DEFAULTS_VERSION) return;
    clock.revocations.raise(ts);
    await clock.tryPublish(ts);
    // A node that leads every range gathers without the acceptors (CLOCK-5), so this request brings it the mark.
    await atKey(router, KEY_MIN, async (range) =>
      unlessMoved(await router.send(range, LATEST_READ, { timeoutMs: REQUEST_TIMEOUT_MS })),
    );
  }

  gather(): MaybePromise<unknown> {
    return this.#services.clock.tryGather();
  }
}
