/**
 * Resolves the host name of one peer. A partition often cuts off the name server too, and a query that was lost then is
 * repeated only after five seconds or more. So a slow lookup is answered with the addresses of the previous one.
 */
import type { LookupAddress } from 'node:dns';
import dns from 'node:dns/promises';
import type { LookupFunction } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';

const LOOKUP_MAX_MS = 500;

/** Returns the `lookup` option for the connections to one peer. */
export function peerResolver(): LookupFunction {
  let known: LookupAddress[] | undefined;
  // A lookup occupies a thread and cannot be cancelled, so the attempts to connect share it.
  let pending: Promise<LookupAddress[]> | undefined;
  return (host, options, done) => {
    pending ??= dns
      .lookup(host, { ...options, all: true })
      .then((addresses) => (known = addresses))
      .finally(() => (pending = undefined));
    const previous = known === undefined ? [] : [sleep(LOOKUP_MAX_MS, known, { ref: false })];
    Promise.race([pending, ...previous]).then(
      (addresses) => {
        const [first] = addresses;
        if (options.all === true || first === undefined) done(null, addresses);
        else done(null, first.address, first.family);
      },
      (error: unknown) => done(error as NodeJS.ErrnoException, []),
    );
  };
}
