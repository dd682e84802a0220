/** What a transaction knows of its copies (copies.ts). */
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';

export class CopyState {
  /** The views that it has refreshed, and the tables that it has created from a query. */
  readonly targetIds = new Set<number>();
  /** True if its only statement has begun without reservations, and has changed no older table since. */
  isUnreserved = false;
  isReadingPast = false;
  /** True once a concurrent refresh has read the past, because the client had not asked for SERIALIZABLE. */
  isRelaxed = false;
  /**
   * Set while the read set has sources that were read in the past. They keep the snapshot from moving, so that further
   * copies store the same one. A block that has asked for one snapshot keeps them until its commit.
   */
  pastSources: 'until needed' | 'until the commit' | undefined;

  /** Whether a change of an older table would make the transaction reserve its reads, or release its snapshot. */
  get needsChanges(): boolean {
    return this.isUnreserved || this.pastSources === 'until needed';
  }

  /** A restart for a new time would make writers wait, and only a transaction that has waited needs one (TXN-41). */
  skipsTimeCheck({ waitCount }: Pick<SessionTxn, 'waitCount'>): boolean {
    return waitCount === 0 && (this.isUnreserved || this.isReadingPast);
  }

  /** Called before work that may need a newer snapshot, such as a lock on an older table. */
  releaseSnapshot(txn: Pick<SessionTxn, 'sources'>): void {
    if (this.pastSources !== 'until needed' || this.isReadingPast) return;
    this.pastSources = undefined;
    txn.sources.forgetPast();
  }
}
