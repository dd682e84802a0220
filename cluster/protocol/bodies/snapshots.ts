/** The messages that transfer a Raft snapshot. */
import type { LogPosition } from '../replies.ts';

/** Identifies the transfer that a message belongs to. `transfer` is a random number chosen by the sender. */
export interface SnapshotAddress {
  readonly rangeId: number;
  readonly transfer: number;
}

export interface SnapshotBegin extends SnapshotAddress {
  readonly state: Uint8Array;
}

export interface SnapshotChunk extends SnapshotAddress {
  /** Sequence number of the chunk, starting at 0. It lets the receiver ignore duplicates. */
  readonly number: number;
  readonly versions: Uint8Array;
}

export interface SnapshotStaged extends SnapshotAddress {
  readonly name: string;
  readonly chunk: Uint8Array;
}

export interface SnapshotRequest {
  readonly rangeId: number;
  /**
   * The requester's last applied entry, which is therefore committed. The requester rejects snapshots older than that.
   */
  readonly committed?: LogPosition | undefined;
}

/**
 * The receiver's reply. `index` is the log index that it has reached, `CONTINUE` to ask for the next message, or 0 to
 * reject the transfer for now.
 */
export interface SnapshotAnswer {
  readonly index: number;
}
