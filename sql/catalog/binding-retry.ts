/**
 * The retry loop around the binder. Binding is synchronous, and throws `CatalogMiss` when it needs a catalog object that
 * is not loaded. The object is then looked up, and binding starts again.
 */
import { CatalogMiss } from './catalog-names.ts';
import type { Steps } from '../../base/steps.ts';

/** Stops an endless loop in which a name that was found is reported as missing again. */
const RETRIES_MAX = 10_000;

/** Repeats `attempt` until it succeeds. `recover` gets any other error, and rethrows it unless a retry can help. */
export function* retryBinding<T>(
  attempt: () => Steps<T>,
  lookUp: (miss: CatalogMiss) => Steps<void>,
  recover?: (error: unknown) => Steps<void>,
): Steps<T> {
  for (let retries = 0; ; retries++) {
    try {
      return yield* attempt();
    } catch (error) {
      if (retries >= RETRIES_MAX) throw error;
      if (error instanceof CatalogMiss) yield* lookUp(error);
      else if (recover === undefined) throw error;
      else yield* recover(error);
    }
  }
}
