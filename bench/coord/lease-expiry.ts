/** Measures when a watcher sees the keys of expired leases disappear. Each lease is renewed once, and then left. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { WatchEvent } from '../peers/etcd-watch.ts';
import { spreadOf } from '../statistics.ts';
import type { Sample } from '../targets/benchmark-target.ts';
import { MEMBERS } from './coordinator.ts';
import type { Trial } from './window.ts';
import { violationsOf, waitUntil } from './window.ts';

const LEASES = 36;
/** The renewals are this far apart, so that they fall into all phases of a server's periodic check. */
const PHASE_STEP_MS = 17;
/** Long enough that a lease ends early if the server ignores its renewal. */
const RENEW_AFTER_MS = 700;
/** A server may wait for the TTL divided by this, to allow for clocks that run at different rates. */
const CLOCK_RATE_MIN = 0.9;
const EXPIRY_MAX_MS = 10_000;

export interface LeaseTimes {
  readonly ttlMs: number;
  /** When the last renewal was sent, and when its reply arrived. */
  sentMs: number;
  repliedMs: number;
  /** When the delete event arrived. Infinity if it has not. */
  deletedMs: number;
}

/** The result is the longest time beyond TTL / 0.9, counted from the reply. An early expiry is a violation. */
export function expirySample(leases: readonly LeaseTimes[]): Sample {
  const afterSending = spreadOf(leases.map((each) => each.deletedMs - each.sentMs - each.ttlMs));
  const afterReply = spreadOf(
    leases.map((each) => each.deletedMs - each.repliedMs - each.ttlMs / CLOCK_RATE_MIN),
  );
  const early = leases.filter(({ deletedMs, sentMs, ttlMs }) => deletedMs - sentMs < ttlMs);
  const violations = violationsOf({
    'leases that ended early': early.length,
    'leases that did not end': leases.filter(({ deletedMs }) => deletedMs === Infinity).length,
  });
  const details = {
    'ms after sending + TTL: earliest': afterSending.min,
    median: afterSending.median,
    latest: afterSending.max,
    'ms after reply + TTL / 0.9: latest': afterReply.max,
  };
  return { value: afterReply.max, failed: 0, violations, details };
}

export async function measureLeaseExpiry({ coordinator, leader, prefix }: Trial): Promise<Sample> {
  const leases = Array.from({ length: LEASES }, (_, i) => ({
    key: `${prefix}/${i}`,
    ttlMs: i % 2 === 0 ? 2000 : 3000,
    sentMs: 0,
    repliedMs: 0,
    deletedMs: Infinity,
  }));
  const watchers = leases.map((lease) => ({
    key: lease.key,
    onEvent: ({ isDelete }: WatchEvent): void => {
      if (isDelete) lease.deletedMs = Math.min(lease.deletedMs, performance.now());
    },
  }));
  await coordinator.watch(leader, watchers);
  const renewals = leases.map(async (lease, i) => {
    await sleep(i * PHASE_STEP_MS);
    const granted = await coordinator.grantLease(i % MEMBERS, lease.ttlMs / 1000);
    await granted.createKey(lease.key);
    await sleep(RENEW_AFTER_MS);
    lease.sentMs = performance.now();
    await granted.renew();
    lease.repliedMs = performance.now();
  });
  await Promise.all(renewals);
  await waitUntil(() => leases.every(({ deletedMs }) => deletedMs < Infinity), EXPIRY_MAX_MS);
  return expirySample(leases);
}
