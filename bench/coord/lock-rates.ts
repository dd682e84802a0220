/** Measures how often one lock passes to a different contender. Each contender releases it and asks again at once. */
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises';
import type { Sample } from '../targets/benchmark-target.ts';
import type { Lease } from './coordinator.ts';
import type { Trial } from './window.ts';
import { violationsOf } from './window.ts';

/** The leases outlast the measurement by this much, so they need no renewal. */
const LEASE_MARGIN_SECONDS = 120;
/** Outside the window, some holders keep the lock long enough for a wrong grant to arrive. */
const LONG_HOLD = { everyGrants: 32, ms: 5 } as const;

/** Checks mutual exclusion, by the client's view and by the server's revisions. */
export class ExclusionCheck {
  /** In the order in which the client received the grants. */
  readonly #holds: { readonly granted: number; released: number }[] = [];
  #holders = 0;
  #overlaps = 0;

  /** Runs `hold` and then `unlock`, which returns the lowest revision that the next grant may have. */
  async granted(
    revision: number,
    hold: () => Promise<unknown>,
    unlock: () => Promise<number>,
  ): Promise<void> {
    const entry = { granted: revision, released: Infinity };
    this.#holds.push(entry);
    if (this.#holders++ > 0) this.#overlaps++;
    await hold();
    this.#holders--;
    entry.released = await unlock();
  }

  violations(): string[] {
    const holds = this.#holds;
    const early = holds.filter(({ granted }, i) => granted < (holds[i - 1]?.released ?? 0));
    return violationsOf({
      'grants while another client held the lock': this.#overlaps,
      'grants with a revision before the previous release': early.length,
    });
  }
}

export async function measureLockRate(trial: Trial, count: number): Promise<Sample> {
  const { coordinator, leader, prefix, window } = trial;
  const ttlSeconds = Math.ceil(window.warmUpSeconds + window.seconds) + LEASE_MARGIN_SECONDS;
  const contenders = await Promise.all(
    Array.from({ length: count }, () => coordinator.grantLease(leader, ttlSeconds)),
  );
  const check = new ExclusionCheck();
  let grants = 0;
  let previous: Lease | undefined;
  const hold = (): Promise<void> =>
    !window.isOpen && ++grants % LONG_HOLD.everyGrants === 0 ? sleep(LONG_HOLD.ms) : nextTurn();
  await window.repeat(
    contenders.map((contender) => async () => {
      const startMs = performance.now();
      const { revision, unlock } = await contender.lock(prefix);
      if (contender !== previous) window.record(startMs);
      previous = contender;
      await check.granted(revision, hold, unlock);
    }),
  );
  await Promise.all(contenders.map((contender) => contender.revoke()));
  return window.sample(window.rate, check.violations());
}
