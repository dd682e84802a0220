/**
 * Commits without the votes of ranges whose reads lie under read leases (TXN-38). The other participants refuse a
 * timestamp above the leases' end. The commit is then repeated with all votes.
 */
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import { spanContains } from '../../../base/span.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import { isConstraintLockKey } from '../../../base/kv/keyspace.ts';
import type { Leased } from '../reads/read-leases.ts';
import type { TxnServices } from '../txn-services.ts';
import type { CommitInput, Participant } from './participants.ts';
import { ReadLeaseEnded } from './vote.ts';

const NO_LEASES: Leased = { spans: [], until: TS_MAX };

/** Calls `commit` with fewer participants. Returns undefined, and does nothing, if the commit needs all of them. */
export function commitWithLeases<Result>(
  services: TxnServices,
  input: CommitInput,
  participants: readonly Participant[],
  commit: (services: TxnServices, input: CommitInput) => MaybePromise<Result>,
): Promise<Result> | undefined {
  // A fencing check (COORD-3) and a schema change rely on the order of commits, so they keep every vote.
  const isOrdinary = !input.reads.hasKeptChecks && input.fenceWrites.length === 0;
  if (input.leased !== undefined || !isOrdinary) return undefined;
  const readers = participants.filter((each) => onlyReads(input, each));
  if (readers.length === 0 || readers.length === participants.length) return undefined;
  const leased = services.readLeases.cover(readers, input.readTs);
  if (leased === undefined) return undefined;
  return (async () => {
    let aborted: Promise<void> | undefined;
    const onAborting = (aborting: Promise<void>): void => {
      aborted = aborting;
      input.onAborting(aborting);
    };
    try {
      const result = await commit(services, { ...input, leased, onAborting });
      reached('read lease: spared a vote');
      services.env.counters.readLeaseCommits++;
      return result;
    } catch (error) {
      if (!(error instanceof ReadLeaseEnded)) throw error;
    }
    reached('read lease: ended before the commit');
    // The prepare records of the first attempt would block the second.
    await aborted;
    return commit(services, { ...input, leased: NO_LEASES });
  })();
}

function onlyReads({ grants, optimisticLocks }: CommitInput, participant: Participant): boolean {
  const { writes, deferred, lockedKeys, descriptor } = participant;
  // Nothing has read the keys of presumed checks, so only a vote verifies them (TXN-35).
  if (participant.presumed !== undefined) return false;
  if (
    optimisticLocks?.some(
      ({ key }) => spanContains(descriptor, key) && !isConstraintLockKey(key),
    ) === true
  )
    return false;
  return writes.length + deferred.length + lockedKeys.length + grants.of(descriptor).length === 0;
}
