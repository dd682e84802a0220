/**
 * A key lease is the promise of a range's leader that some keys keep their values for a time (TXN-37). The time lies
 * within the leader's own lease, so the promise also binds its successors. The leader's node can pass it on to another
 * node.
 */
export interface KeyLease {
  /** The time for which the promise holds, from the moment of the grant, on the leader's monotonic clock. */
  readonly durationMs: number;
  /** Resolves when the lease has expired or has been released. */
  readonly ended: Promise<void>;
  /** Ends the lease early. No node may rely on it afterwards. */
  release(): void;
}
