/** Caches the results of routine calls for the duration of one statement. */
import type { RoutineCall } from '../../algebra/routine-call.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { datumBytes } from '../../types/datum-size.ts';
import type { IdentityKey } from '../../types/identity.ts';
import { areIdentical, identityKey } from '../../types/identity.ts';
import type { SessionConfig } from '../settings/settings.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The limit for the calls of all policies together. They are all forgotten when it is reached. */
const BYTES_MAX = threshold('call-results.BYTES_MAX', 1 << 20, 64);
const ENTRY_BYTES = 64;

export class CallResults {
  /** The last result of each invariant call. */
  readonly #invariant = new WeakMap<RoutineCall, { readonly args: Row; readonly result: Datum }>();
  readonly #byArguments = new Map<RoutineCall, Map<IdentityKey, Datum>>();
  #bytes = 0;
  /** The role and settings with which the results in `#byArguments` were computed. */
  #config: SessionConfig | undefined;

  get(call: RoutineCall, args: Row, config: SessionConfig): Datum | undefined {
    if (call.isInvariant === true) {
      const known = this.#invariant.get(call);
      return known !== undefined && areIdentical(known.args, args) ? known.result : undefined;
    }
    return config === this.#config
      ? this.#byArguments.get(call)?.get(identityKey(args))
      : undefined;
  }

  set(call: RoutineCall, args: Row, config: SessionConfig, result: Datum): void {
    if (call.isInvariant === true) {
      this.#invariant.set(call, { args, result });
      return;
    }
    const key = identityKey(args);
    const bytes = ENTRY_BYTES + datumBytes(key) + datumBytes(result);
    if (bytes > BYTES_MAX.value) return;
    if (config !== this.#config || this.#bytes + bytes > BYTES_MAX.value) {
      this.#byArguments.clear();
      this.#bytes = 0;
      this.#config = config;
    }
    this.#bytes += bytes;
    const results = this.#byArguments.get(call) ?? new Map<IdentityKey, Datum>();
    this.#byArguments.set(call, results.set(key, result));
  }
}
