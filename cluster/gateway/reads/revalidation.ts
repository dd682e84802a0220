/**
 * Checks, one range at a time, that a transaction's reads are still valid at a later timestamp, so that its snapshot
 * can advance (TXN-13).
 */
import type { Key, Span } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import { spanContains } from '../../../base/span.ts';
import { filteredOutside, filteredWithin } from '../../../base/kv/read-filter.ts';
import type { SendOptions } from '../routing/range-router.ts';
import type { RangeReply } from '../../protocol/requests.ts';
import type { TxnServices } from '../txn-services.ts';
import { MOVED_PAUSE_MS, MOVES_MAX } from '../txn-services.ts';

export interface Revalidation {
  readonly from: Timestamp;
  readonly to: Timestamp;
  /** See `RevalidateRequest.looksBack`. */
  readonly looksBack?: boolean | undefined;
  readonly options: SendOptions;
  /** Throws if the reply is an error, such as a snapshot that is too old. */
  readonly check: (reply: RangeReply) => void;
}

/** A change that has invalidated a read. `key` lies in that read, and is undefined if the leader did not report one. */
export interface Change {
  readonly key: Key | undefined;
}

/** Returns undefined if nothing in the spans has changed between the timestamps `from` and `to`. */
export async function revalidate(
  { router, env }: Pick<TxnServices, 'router' | 'env'>,
  spans: readonly Span[],
  { from, to, looksBack, options, check }: Revalidation,
): Promise<Change | undefined> {
  let left = [...spans];
  for (let moves = 0; left.length > 0;) {
    const first = left[0];
    if (first === undefined) break;
    const descriptor = router.find(first.start);
    // Each schema change revalidates its transaction's reads, which can be thousands of catalog keys in one range.
    const isAll = left.every(
      (span) => spanContains(descriptor, span.start) && span.end <= descriptor.end,
    );
    const here = isAll ? left : left.flatMap((span) => filteredWithin(span, descriptor) ?? []);
    const request = { kind: 'revalidate', spans: here, fromTs: from, toTs: to, looksBack } as const;
    const reply = await router.send(descriptor, request, options);
    check(reply);
    if (reply.kind === 'revalidated') {
      if (!reply.isUnchanged) return { key: reply.changedKey };
      left = isAll ? [] : left.flatMap((span) => filteredOutside(span, descriptor));
    } else if (++moves > MOVES_MAX)
      throw new KvError(
        'unavailable',
        'ranges were split, merged or moved too often during the request',
      );
    else await env.scheduler.sleep(MOVED_PAUSE_MS);
  }
  return undefined;
}

/** Like `revalidate`, outside a transaction. Spans whose history has been collected count as changed. */
export async function areSpansUnchanged(
  services: Pick<TxnServices, 'router' | 'env'>,
  spans: readonly Span[],
  between: Omit<Revalidation, 'check'>,
): Promise<boolean> {
  const check = (reply: RangeReply): void => {
    if (reply.kind === 'tooOld') throw new KvError('too_old', 'the snapshot is too old');
  };
  try {
    return (await revalidate(services, spans, { ...between, check })) === undefined;
  } catch (error) {
    if (error instanceof KvError && error.code === 'too_old') return false;
    throw error;
  }
}
