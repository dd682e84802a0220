/**
 * The public API of `quorate/coord`, a client for the `coord` extension that runs in the application's process. This
 * folder imports neither `pg` nor the rest of Quorate. Everything exported here is a supported interface.
 */
export { campaign, observeLeader } from './election.ts';
export { CoordError, ReleaseError } from './errors.ts';
export { lease } from './lease.ts';
export { withLock } from './lock.ts';
export { transaction } from './transaction.ts';
export { watch } from './watch.ts';
export type {
  CallOptions,
  Change,
  Leader,
  Leadership,
  Lease,
  LeaseOptions,
  Lock,
  LockOptions,
  Pool,
  PoolClient,
  QueryResult,
  Queryable,
  Revision,
  Row,
  WatchOptions,
} from './types.ts';
