/**
 * Decides whether a read may continue before its reservation is granted (TXN-40). A wrong guess would cost a
 * serialization conflict that no replay resolves, so the transaction must be the only writer in the cluster.
 *
 * The transaction first counts as a writer on its own node, and then *announces* itself in an opening round that asks
 * all nodes for their writers. Of two transactions that do so, at least one learns of the other. That one ends the
 * table's optimism on all nodes before it reserves anything. A transaction that waits for its reservations makes the
 * same check if its node has recently received an announcement.
 */
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { OPTIMISTIC_AGE_MAX_MS } from '../locks/optimistic-locks.ts';
import type { OptimisticLocks } from '../locks/optimistic-locks.ts';
import type { FollowerReads } from '../reads/follower-reads.ts';
import type { TxnSnapshot } from '../reads/txn-snapshot.ts';
import type { SendOptions } from '../routing/range-router.ts';
import type { TxnServices } from '../txn-services.ts';

/** In a larger cluster, an announcement would cost more messages, and most reads go to a leader anyway. */
const NODES = 3;

export interface AnnouncingTxn {
  readonly snapshot: TxnSnapshot;
  readonly reads: FollowerReads;
  readonly optimistic: () => OptimisticLocks;
}

interface ReservedRead {
  readonly range: RangeDescriptor;
  readonly tableId: number;
  /** False if the read must wait for its reservation in any case. */
  readonly mayGoAhead: boolean;
}

/** Returns whether any transaction may be reading the table without waiting for its reservations. */
export function mayHaveLoneWriter(
  { contention, openingRounds, clock, nodes }: TxnServices,
  range: RangeDescriptor,
  tableId: number,
): boolean {
  if (range.start === KEY_MIN && range.end === KEY_MAX) return false;
  if (!openingRounds.isEnabled || !contention.reservesOptimistically(tableId)) return false;
  return clock.acceptors.members.length === NODES && nodes().length === NODES;
}

/** Resolves to true if the read need not wait. The transaction then has a snapshot. */
export async function isLoneWriter(
  { contention, replicas, openingRounds, env }: TxnServices,
  { snapshot, reads, optimistic }: AnnouncingTxn,
  { range, tableId, mayGoAhead }: ReservedRead,
  options: SendOptions,
): Promise<boolean> {
  const locks = optimistic();
  const isUseful = mayGoAhead && locks.isAllowed && !replicas.leads(range.rangeId);
  const hasHeard = env.clock.wallMs() - contention.announcedMs <= OPTIMISTIC_AGE_MAX_MS;
  await snapshot.enter();
  locks.countAsWriter();
  let isAnswered = false;
  if ((isUseful || hasHeard) && openingRounds.mayAnnounce) {
    const announced = reads.announce(range);
    await snapshot.read(() => reads.openWithoutRead(range, options));
    isAnswered = await announced;
  }
  if (!isBroken('TXN-40')) await locks.noteRequest(tableId, true);
  return isUseful && isAnswered && contention.reservesOptimistically(tableId);
}
