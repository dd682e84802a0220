/**
 * Throttles password guessing with an exponential backoff per client address. After recent failures, every password
 * check from that address is delayed, even a successful one, so that timing tells an attacker nothing. Other addresses
 * are not affected, and no client is ever locked out. Failure counts decay with time, which needs no timer.
 */
import type { Clock } from '../../../../base/env/env.ts';
import type { IpAddress } from '../../../../base/ip-address.ts';

const FIRST_WAIT_MS = 10;
const WAIT_MAX_MS = 1000;
/** An address's failure count halves in this time. */
const HALF_LIFE_MS = 10_000;
/** Maximum number of tracked addresses. The one whose last failure is oldest is evicted first. */
const ADDRESSES_MAX = 10_000;

interface FailureCount {
  readonly count: number;
  /** Number of failures without decay, since `count` last fell to nearly zero. */
  readonly total: number;
  /** Monotonic time of the last failure, at which `count` was computed. */
  readonly sinceMs: number;
}

export class LoginThrottle {
  readonly #clock: Clock;
  readonly #failures = new Map<string, FailureCount>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Records a failure. Returns the number of failures since the address's count last decayed to nearly zero. */
  add(address: IpAddress | undefined): number {
    const key = keyOf(address);
    const before = this.#count(key);
    const total = before < 0.5 ? 1 : 1 + (this.#failures.get(key)?.total ?? 0);
    this.#failures.delete(key);
    this.#failures.set(key, { count: before + 1, total, sinceMs: this.#clock.monotonicMs() });
    if (this.#failures.size > ADDRESSES_MAX) {
      for (const oldest of this.#failures.keys()) {
        this.#failures.delete(oldest);
        break;
      }
    }
    return total;
  }

  waitMs(address: IpAddress | undefined): number {
    const count = Math.round(this.#count(keyOf(address)));
    return count === 0 ? 0 : Math.min(WAIT_MAX_MS, FIRST_WAIT_MS * 2 ** count);
  }

  #count(key: string): number {
    const tries = this.#failures.get(key);
    if (tries === undefined) return 0;
    const passedMs = this.#clock.monotonicMs() - tries.sinceMs;
    return tries.count * 2 ** (-passedMs / HALF_LIFE_MS);
  }
}

/** IPv6 addresses are grouped by /64 prefix, because one client usually controls the whole prefix. */
function keyOf(address: IpAddress | undefined): string {
  if (address === undefined) return '';
  const { version, value } = address;
  return version === 4 ? String(value) : `6 ${value >> 64n}`;
}
