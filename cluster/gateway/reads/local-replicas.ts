/** Access to this node's replicas, both leaders and followers. */
import type { NodeId, RangeId } from '../../../base/ids.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { Key } from '../../../base/span.ts';
import type { VoterTerm } from '../../../base/kv/confirmation.ts';
import type { KeyLease } from '../../../base/kv/key-lease.ts';
import type { LockQueue } from '../../../base/kv/lock-queue.ts';
import type { RangeReply, LogPosition } from '../../protocol/replies.ts';
import type { SnapshotRead, ClosedAt } from '../../replica/closed-read.ts';
import type { RequestWait } from '../../../base/waits.ts';
import type { LargeValue } from '../../../base/kv/value-references.ts';

export interface LocalReplicas {
  readClosed(
    range: RangeId,
    request: SnapshotRead,
    closedAt: ClosedAt,
  ): MaybePromise<RangeReply> | undefined;
  /** Counts a read that has bypassed this node's leader as load of the range. */
  noteDirectRead(range: RangeId, from: NodeId, request: SnapshotRead): void;
  learnCommitted(range: RangeId, position: LogPosition): void;
  /**
   * Returns the newest value of the key that the local replica has applied, which may be stale. Returns undefined if
   * there is no such row or no local replica.
   */
  newestLocal(range: RangeId, key: Key): Uint8Array | undefined;
  /** Reads large values from the local replicas. A value is undefined if none of them can supply it. */
  largeValues(references: readonly LargeValue[]): MaybePromise<readonly (Uint8Array | undefined)[]>;
  hasNewerLocal(range: RangeId, key: Key, ts: Timestamp): boolean;
  leads(range: RangeId): boolean;
  voterTerm(range: RangeId): VoterTerm | undefined;
  leaseKeys(range: RangeId, keys: readonly Key[], onWanted: () => void): KeyLease | undefined;
  /** Returns the lock queues of the ranges that this node leads. */
  lockQueues(): readonly LockQueue[];
  requestWaits(): readonly RequestWait[];
}
