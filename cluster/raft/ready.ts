/**
 * The `Ready` batch, the only output of the Raft core. The caller must process it in this order:
 *
 * 1. Send `messages`. They need not wait for the disk, so a leader replicates in parallel with its own sync.
 * 2. Write `truncateFrom`, `entries` and `hardState` to durable storage, in batch order. After the sync, call
 *    `persisted` with the last entry. Further batches may be taken in the meantime.
 * 3. Send `afterPersist` once this batch and all earlier ones are durable. It holds acknowledgments and votes (RAFT-1).
 * 4. Apply `committed` in order, and call `applied`.
 */
import type { NodeId } from '../../base/ids.ts';
import type { Entry, Message } from './messages.ts';

export type Role = 'follower' | 'precandidate' | 'candidate' | 'leader';

export interface HardState {
  readonly term: number;
  /** The node that this node voted for in `term`, or 0 if it has not voted. */
  readonly vote: number;
}

/** Volatile Raft state, which does not need to be persisted. */
export interface SoftState {
  readonly role: Role;
  readonly term: number;
  readonly leader: NodeId | undefined;
}

/**
 * Asks the caller to read entries [`from`, `to`) from the durable log for a lagging peer, and to pass them to
 * `entriesRead`. The result should be about `bytesMax` in size, but must include entry `from` if the log still has it.
 */
export interface LogRead {
  readonly peer: NodeId;
  readonly term: number;
  readonly from: number;
  readonly to: number;
  readonly bytesMax: number;
}

export interface Ready {
  /** Set if the role, term or leader may have changed since the previous batch. */
  readonly softState: SoftState | undefined;
  readonly messages: readonly Message[];
  readonly hardState: HardState | undefined;
  /** If set, durable entries from this index onward must be removed before `entries` is appended. */
  readonly truncateFrom: number | undefined;
  readonly entries: readonly Entry[];
  readonly afterPersist: readonly Message[];
  readonly committed: readonly Entry[];
  /**
   * Peers that need a snapshot because their next entry is no longer in the log. The caller reports each result with
   * `reportSnapshot`.
   */
  readonly snapshotsFor: readonly NodeId[];
  /** Reads of the durable log for lagging peers. Always empty unless `logFirst` was given at startup. */
  readonly logReads: readonly LogRead[];
}

/**
 * Removes and returns the messages that must wait for a later batch, when this batch saves the log only up to `saved`.
 * These are the first acknowledgment of a higher index and all messages after it, which preserves their order.
 */
export function takePrematureReplies(waiting: Message[], saved: number): Message[] {
  const isEarly = (message: Message): boolean =>
    message.kind === 'appendReply' && message.isOk && message.index > saved;
  const first = waiting.findIndex(isEarly);
  return first < 0 ? [] : waiting.splice(first);
}
