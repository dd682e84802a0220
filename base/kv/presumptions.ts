/**
 * Presumed checks (TXN-34). The uniqueness and foreign key checks of a statement almost always pass. A statement that
 * is a whole transaction may therefore presume that they do, without reading anything. Its commit verifies them.
 */
import type { FencedKey, LockOptions } from './kv-txn.ts';

export interface Presumption extends FencedKey {
  /** A key that is presumed to be `unused` must be written by the transaction afterwards. */
  readonly expects: 'unused' | 'row';
  /** True for a deferred constraint, whose violation is reported after all others. */
  readonly isDeferred?: boolean;
  /** The lock that the ordinary check takes, if any. It is taken only if the commit cannot verify the presumptions. */
  readonly lock: LockOptions | undefined;
  /** Returns the error to report if the presumption is wrong. */
  readonly failure: () => Error;
}

export interface Presumptions {
  readonly isEmpty: boolean;
  /** Adds all the checks, or returns false. The caller must then make them in the ordinary way. */
  tryAdd(checks: readonly Presumption[]): boolean;
  /** Starts the gather that the commit will need (TXN-1), because the statement is about to wait for another node. */
  gatherAhead(): void;
  /**
   * Makes the checks in the ordinary way, at the transaction's snapshot, and throws the failure of the first wrong one.
   * The unused keys come first. With `'unused'`, the other checks stay presumed.
   */
  check(which: 'unused' | 'all'): Promise<void>;
}
