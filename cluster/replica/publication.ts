/** When the appends of a range's entries are the publication of their timestamps (CLOCK-2). */
import type { AttemptId } from '../../src/base/ids.ts';
import type { MaybePromise } from '../../src/base/maybe-promise.ts';
import type { Replica } from './replica.ts';

/**
 * CLOCK-2: an entry that is committed has been acknowledged, in this term, by a majority of the range's voters, each
 * after forwarding its clock; where the voters are the acceptors, that is its publication.
 */
export function isPublishedByAppends(replica: Replica): boolean {
  const { replicas, outgoing } = replica.state.descriptor;
  return outgoing.length === 0 && replica.host.clock.hasAcceptors(replicas);
}

/** TXN-9: the answer that tells of a commit, once it may be told. A one-phase commit is held until it is published. */
export function oncePublished<T>(
  replica: Replica,
  attemptId: AttemptId,
  reply: T,
): MaybePromise<T> {
  const holder = replica.leaderState?.pending.get(attemptId);
  if (holder === undefined) return reply;
  return replica.host.clock.publish(holder.ts).then(() => reply);
}
