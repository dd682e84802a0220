/**
 * Determines when a commit's timestamp is published to the quorum clock. Replicating the entry is often enough
 * (CLOCK-2).
 */
import type { AttemptId } from '../../base/ids.ts';
import type { MaybePromise } from '../../base/maybe-promise.ts';
import type { Replica } from './replica.ts';

/**
 * CLOCK-2: returns true if committing an entry in this range also publishes its timestamp. A majority of the voters
 * advance their clocks before they acknowledge the entry. That is a publication if the voters are the quorum clock's
 * acceptors.
 */
export function isPublishedByAppends(replica: Replica): boolean {
  const { replicas, outgoing } = replica.state.descriptor;
  return outgoing.length === 0 && replica.host.clock.hasAcceptors(replicas);
}

/**
 * TXN-9: delays a reply that reveals a commit until the commit's timestamp is published. A one-phase commit stays in
 * `pending` until then.
 */
export function oncePublished<T>(
  replica: Replica,
  attemptId: AttemptId,
  reply: T,
): MaybePromise<T> {
  const holder = replica.leaderState?.pending.get(attemptId);
  if (holder === undefined) return reply;
  return replica.host.clock.whenPublished(holder.ts)?.then(() => reply) ?? reply;
}
