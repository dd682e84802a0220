/** The pool that the clients and the invariant of a scenario receive. */
import type { LinkSource } from '../session-pool.ts';
import { SessionPool } from '../session-pool.ts';
import type { TestPool } from '../types.ts';

export function scenarioPool(open: LinkSource['open']): TestPool {
  const pool = new SessionPool({
    ready: () => Promise.resolve(),
    open,
    isPinned: false,
    sharesTransactions: true,
    url: () => {
      throw new Error(
        'the clients of explore() have no URL; use the client itself as the pool, or its class Client in place of pg.Client',
      );
    },
  });
  return pool as unknown as TestPool;
}
