/**
 * Interprets a leader's reply to a commit request, as a participant's vote or as the result of a one-phase commit.
 *
 * TXN-11: a request that may have been handled is neither resent nor treated as refused. Recovery determines its
 * outcome before the client gets a reply.
 */
import type { AttemptId } from '../../../base/ids.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_ZERO } from '../../../base/timestamp.ts';
import { KvError, SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import type { CommittedReply } from '../../protocol/requests.ts';
import type { SendResult } from '../routing/range-router.ts';
import type { TxnServices } from '../txn-services.ts';
import type { CommitObstacle } from '../../../base/kv/kv-errors.ts';
import { LOCKS_LOST } from '../locks/grants.ts';

/** An attempt was refused, because its timestamp would have been above a read lease on which it relied (TXN-38). */
export class ReadLeaseEnded extends KvError {
  override readonly name = 'ReadLeaseEnded';

  constructor() {
    super('conflict', 'a read lease ended before the commit');
  }
}

export type Vote =
  | { readonly kind: 'prepared'; readonly ts: Timestamp; readonly isPublished: boolean }
  | CommittedReply
  | {
      readonly kind: 'refused';
      readonly why: string;
      readonly cause?: SchemaMismatch | ReadLeaseEnded | undefined;
      /** True if only this attempt has failed, and the transaction may still be valid. */
      readonly isTransient?: boolean;
      readonly isReadConflict?: boolean;
      readonly changedKey?: Key | undefined;
      readonly obstacle?: CommitObstacle | undefined;
      readonly isBlocked?: boolean | undefined;
      readonly backdateTo?: Timestamp | undefined;
    }
  | { readonly kind: 'moved' }
  /** The leader could not run the request's row programs. Nothing has happened. */
  | { readonly kind: 'elsewhere'; readonly needsBody: boolean }
  | { readonly kind: 'unavailable' }
  | { readonly kind: 'unknown' };

/**
 * Converts the result of one send into a vote. Returns undefined if the request was certainly not handled, and so may
 * be resent.
 */
export function voteOf(services: TxnServices, attempted: SendResult): Vote | undefined {
  if (attempted.kind === 'unsent') return undefined;
  if (attempted.kind === 'unknown') {
    if (isBroken('TXN-8')) return { kind: 'prepared', ts: TS_ZERO, isPublished: true };
    return isBroken('TXN-11') ? { kind: 'refused', why: REASONS.conflict } : { kind: 'unknown' };
  }
  const { reply } = attempted;
  switch (reply.kind) {
    case 'notLeader':
    case 'unavailable':
      return undefined;
    case 'prepared':
    case 'committed':
      return reply;
    case 'schemaMismatch': {
      const cause = new SchemaMismatch(reply.tableId, reply.foundVersion);
      return { kind: 'refused', why: cause.message, cause };
    }
    case 'aborted':
      return { kind: 'refused', why: ABORTED_BY_RECOVERY, isTransient: true };
    case 'refused':
      if (reply.reason === 'elsewhere' || reply.reason === 'needsBody')
        return { kind: 'elsewhere', needsBody: reply.reason === 'needsBody' };
      if (reply.reason === 'late') {
        const cause = new ReadLeaseEnded();
        return { kind: 'refused', why: cause.message, cause };
      }
      if (reply.reason !== 'moved') {
        const { reason, changedKey, isBlocked, backdateTo, blockedBy } = reply;
        const isLeftover = blockedBy !== undefined && services.recovery.hasAborted(blockedBy);
        const isReadConflict = reason === 'conflict';
        return {
          kind: 'refused',
          why: REASONS[reason],
          isTransient: reason === 'stagedLost' || reason === 'unknown',
          isReadConflict,
          changedKey,
          obstacle: isLeftover ? 'earlierCommit' : reply.obstacle,
          isBlocked,
          backdateTo,
        };
      }
      services.router.learn(reply.descriptors);
      return { kind: 'moved' };
    case 'moved':
      services.router.learn(reply.descriptors);
      return { kind: 'moved' };
    default:
      return { kind: 'unknown' };
  }
}

export const ABORTED_BY_RECOVERY =
  'the commit was aborted because the leader of a range failed or did not answer in time';

const REASONS = {
  conflict: 'another transaction changed data that this transaction read',
  lockLost: LOCKS_LOST,
  unknown: 'the commit took too long to reach the leader of a range',
  stagedLost: 'a range lost part of the staged writes of this large transaction',
  splitDue: 'a range was about to split',
} as const;

/**
 * Determines an attempt's outcome through recovery. Returns the commit timestamp, or undefined if it was aborted.
 * Throws `ambiguous` if the outcome cannot be determined.
 */
export async function learnOutcome(
  { recovery }: TxnServices,
  attemptId: AttemptId,
  anchor: Key,
): Promise<Timestamp | undefined> {
  const outcome = await recovery.recover(attemptId, anchor);
  if (outcome.kind === 'committed') return outcome.ts;
  if (outcome.kind === 'aborted') return undefined;
  reached('commit: the outcome was not known');
  throw new KvError('ambiguous', 'the outcome of the commit is not known');
}
