/**
 * A leader that has been paused or cut off does not know whether another node has replaced it. Before it answers from its
 * own state, it needs a *confirmation*: a majority of the voters must have been in its term since the call began
 * (READ-1).
 */
import type { NodeId } from '../ids.ts';
import { LeaderChange } from './kv-errors.ts';

/** A node's Raft term in one range, read after a call has begun. It counts as that voter's part of a confirmation. */
export interface VoterTerm {
  readonly node: NodeId;
  readonly term: number;
}

export interface LeaderTerm {
  readonly rangeId: number;
  readonly term: number;
}

/** The confirmation of a read that this node has already answered, as the leader in that term. */
export interface PendingConfirmation extends LeaderTerm {
  /** Resolves to false if the term ends first. The read may then have been stale. */
  readonly result: Promise<boolean>;
}

/**
 * A latest read that has no place in the serial order of transactions. It does not make the range's next write wait for
 * the quorum clock.
 */
export interface NonTransactionalRead {
  /** The term of the node on whose behalf this node reads. */
  readonly voter?: VoterTerm | undefined;
  /** Lets a leader on this node answer before its confirmation, for which the caller is then responsible (READ-3). */
  readonly onPending?: ((confirmation: PendingConfirmation) => void) | undefined;
}

export async function requireConfirmed({ result }: PendingConfirmation): Promise<void> {
  if (await result) return;
  throw new LeaderChange('the leader of a sequence changed after it had handed out a number');
}
