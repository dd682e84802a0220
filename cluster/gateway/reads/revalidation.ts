/** Checks that a transaction's reads are still valid at a later timestamp, so that its snapshot can advance (TXN-13). */
import { type ReadSelection, selectReads } from '../../../base/kv/selected-reads.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { RevalidateRequest } from '../../protocol/requests.ts';
import { PARALLEL_RANGES_MAX, byRange, placeSpan } from '../routing/by-range.ts';
import type { TxnContext, SnapshotView } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import type { SendOptions } from '../routing/range-sender.ts';
import { threshold } from '../../../base/thresholds.ts';

export type RevalidatingTxn = TxnContext<'router' | 'readLeases' | 'contention'> & {
  readonly snapshot: SnapshotView;
  readonly footprint: Pick<Footprint, 'reads' | 'grants'>;
  readonly aborting: Promise<void> | undefined;
};

/** How often one validation is repeated with predicate reads. */
const PREDICATE_ROUNDS_MAX = threshold('revalidation.PREDICATE_ROUNDS_MAX', 16, 1);

/** A change that has invalidated a read. `key` lies in that read, and is undefined if the leader did not report one. */
export interface Change {
  readonly key: Key | undefined;
}

/** Returns undefined if nothing in the spans has changed between the timestamps `from` and `to`. */
export async function revalidate(
  txn: Pick<RevalidatingTxn, 'services' | 'sendOptions' | 'check'>,
  spans: readonly Span[],
  from: Timestamp,
  to: Timestamp,
  { looksBack, wholeRows }: Pick<RevalidateRequest, 'looksBack' | 'wholeRows'> = {},
): Promise<Change | undefined> {
  const { router, readLeases } = txn.services;
  let change: Change | undefined;
  const visit = async (range: RangeDescriptor, here: readonly Span[]): Promise<boolean> => {
    if (change !== undefined) return true;
    // TXN-38: a table that all gateways read must not cost its leader a request for every snapshot that moves.
    if (from < to && readLeases.covers(range, here, from, to)) return true;
    const request = {
      kind: 'revalidate',
      spans: here,
      fromTs: from,
      toTs: to,
      looksBack,
      wholeRows,
    } as const;
    const reply = await router.send(range, request, txn.sendOptions());
    txn.check(reply);
    if (reply.kind === 'tooOld') change = { key: undefined };
    if (reply.kind === 'revalidated' && !reply.isUnchanged) change = { key: reply.changedKey };
    return reply.kind === 'revalidated' || reply.kind === 'tooOld';
  };
  await byRange(router, spans, placeSpan, visit, PARALLEL_RANGES_MAX.value);
  return change;
}

/** Revalidates the read set. With a selection, it checks only those reads, and looks back from the snapshot. */
export async function revalidateReads(
  txn: RevalidatingTxn,
  from: Timestamp,
  to: Timestamp,
  selection?: ReadSelection,
): Promise<Change | undefined> {
  const { reads, grants } = txn.footprint;
  for (let round = 0; ; round++) {
    const spans = selection
      ? selectReads(reads.attributed(), selection, (count, withClaims) =>
          grants.keysUpTo(count, withClaims),
        )
      : reads.spans();
    const how = selection ? { looksBack: true } : { wholeRows: reads.wholeRows() };
    const change = await revalidate(txn, spans, from, to, how);
    if (change === undefined || round === PREDICATE_ROUNDS_MAX.value) return change;
    if (!(await tryPredicateReads(txn, change.key, from))) return change;
  }
}

/**
 * Switches the scans that conflict at `key` to their predicate reads, unless those have changed since `from` too
 * (TXN-20). Returns whether it did. The caller must then validate again.
 */
export async function tryPredicateReads(
  txn: RevalidatingTxn,
  key: Key | undefined,
  from = txn.snapshot.ts,
): Promise<boolean> {
  const { reads } = txn.footprint;
  const wanted = txn.services.contention.isOff('predicate-reads')
    ? []
    : reads.predicateReadsAt(key);
  if (wanted.length === 0 || from === undefined) return false;
  // The transaction's own prepare records would count as changes.
  await txn.aborting;
  // A leader also reports the changes above the second timestamp.
  if ((await revalidate(txn, wanted, from, from)) !== undefined) return false;
  reads.usePredicateReads(wanted);
  return true;
}

/** Like `revalidate`, outside a transaction. Spans whose history has been collected count as changed. */
export async function areSpansUnchanged(
  services: RevalidatingTxn['services'],
  spans: readonly Span[],
  from: Timestamp,
  to: Timestamp,
  options: SendOptions,
): Promise<boolean> {
  const sender = { services, check: () => undefined, sendOptions: () => options };
  return (await revalidate(sender, spans, from, to)) === undefined;
}
