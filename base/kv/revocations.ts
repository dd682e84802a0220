/**
 * How the key-value layer keeps a caller from using revoked rights (ACCESS-1). It knows nothing about roles. It only
 * spreads the *revocation mark*, a timestamp at or above every acknowledged change of the roles.
 */
import type { MaybePromise } from '../maybe-promise.ts';
import type { Timestamp } from '../timestamp.ts';

export interface Revocations {
  /** The highest mark that this node has received. It never falls. */
  readonly mark: Timestamp;
  /** Raises the mark to `ts` on a majority of the acceptors. Throws `unavailable` if it may have failed. */
  publish(ts: Timestamp): Promise<void>;
  /** Raises `mark` to every mark that was published before this call. Throws `unavailable` without a majority. */
  gather(): MaybePromise<unknown>;
}

/** Verifies the rights of a running statement. A method throws if the statement must not go on. */
export interface RightsCheck {
  /** The rights account for every mark up to this one. Undefined if the statement needs no further check. */
  readonly verifiedTs: Timestamp | undefined;
  /** Called after the gather that takes a snapshot, before the snapshot is used. */
  afterGather(): Promise<void> | undefined;
  /** Called when data as of `ts` has arrived, before the caller gets it. */
  afterRead(ts: Timestamp): Promise<void> | undefined;
}

/** Returns the result of a read at `ts` once `rights` allows that. */
export function checkedRead<T>(
  rights: RightsCheck | undefined,
  ts: Timestamp,
  read: MaybePromise<T>,
): MaybePromise<T> {
  if (rights?.verifiedTs === undefined) return read;
  if (read instanceof Promise) return whenChecked(rights, ts, read);
  return rights.afterRead(ts)?.then(() => read) ?? read;
}

function whenChecked<T>(rights: RightsCheck, ts: Timestamp, read: Promise<T>): Promise<T> {
  return read.then((result) => rights.afterRead(ts)?.then(() => result) ?? result);
}
