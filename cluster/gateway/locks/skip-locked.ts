/**
 * Implements SKIP LOCKED: goes through the given rows in order, and locks the first ones that no other transaction has
 * locked. One request covers all consecutive keys in a range, and the leader stops once it has locked enough rows.
 *
 * A row that has changed since the snapshot is not locked at first. In a job queue, another worker has usually finished
 * it already. The result depends on the new value either way, so the snapshot advances (TXN-13). If the row still
 * qualifies, the request is repeated from that row on.
 */
import { must } from '../../../base/assert.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import { spanContains } from '../../../base/span.ts';
import type { SkipLockedOptions, SkipLockedResult, TableFence } from '../../../base/kv/kv-txn.ts';
import { KvError } from '../../../base/kv/kv-errors.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import { atKey } from '../routing/by-range.ts';
import type { LockedReply } from '../../protocol/replies.ts';
import type { TxnContext } from '../txn.ts';
import type { Footprint } from '../footprint.ts';
import type { LockRequests } from './lock-client.ts';
import { type LargeValueReader, wholeValues } from '../../../base/kv/whole-rows.ts';
import { isPromise } from '../../../base/maybe-promise.ts';

type Txn = TxnContext<'router'> &
  LargeValueReader & {
    readonly footprint: Pick<Footprint, 'reads' | 'writes' | 'fences' | 'grants'>;
  };

export async function lockFreeRows(
  txn: Txn,
  locks: LockRequests,
  keys: readonly Key[],
  table: TableFence | undefined,
  { strength, limit, accepts, skippedFilter }: SkipLockedOptions,
): Promise<SkipLockedResult> {
  const { footprint } = txn;
  const options = { strength, wait: 'skip', timeoutMs: 0 } as const;
  const taken: number[] = [];
  const skipped: number[] = [];
  let tried = 0;
  while (tried < keys.length && taken.length < limit) {
    const from = tried;
    const left = limit - taken.length;
    const { range, here, reply } = await atKey(
      txn.services.router,
      must(keys[from]),
      async (range) => {
        const here = keysIn(range, keys, from);
        const fences = footprint.fences.fencesToCheck(table);
        const limitRows = left < here.length ? left : 0;
        const reply = await locks.request(range, { keys: here, fences, options, limitRows });
        return reply && { range, here, reply };
      },
    );
    const stored = reply.rows.map(({ value, isGranted }, i) => {
      const own = isGranted ? footprint.writes.get(must(here[i])) : undefined;
      return own === undefined ? value : (own ?? undefined);
    });
    const fetching = accepts === undefined ? stored : wholeValues(txn, here, stored, table);
    const newest = isPromise(fetching) ? await fetching : fetching;
    const chosen = choose(here, reply, newest, (i, value) => accepts?.(from + i, value) ?? true);
    footprint.grants.giveBack(chosen.unwanted);
    tried += chosen.tried;
    if (chosen.isStale) reached('lock: a row chosen by SKIP LOCKED had changed');
    // At a newer snapshot, the leader would not report that the remaining candidates have changed.
    const hasMore = tried < keys.length && taken.length + chosen.taken.length < limit;
    if (accepts === undefined && hasMore && (chosen.isStale || chosen.hasChanged)) {
      throw new KvError(
        'snapshot_moved',
        'another transaction changed a row that SKIP LOCKED selected',
      );
    }
    await locks.onLocked(range, reply);
    for (const i of chosen.taken) {
      const key = must(here[i]);
      footprint.reads.addPoint(key);
      locks.keepRows([key], [reply.rows[i]?.value], table, strength);
      taken.push(from + i);
    }
    for (const i of chosen.skipped) {
      if (skippedFilter !== undefined) footprint.reads.addPoint(must(here[i]), skippedFilter);
      skipped.push(from + i);
    }
  }
  return { taken, skipped, tried };
}

/** Returns the consecutive keys, starting at index `from`, that lie in the range. */
function keysIn(descriptor: RangeDescriptor, keys: readonly Key[], from: number): readonly Key[] {
  let end = from + 1;
  while (end < keys.length && spanContains(descriptor, keys[end] as Key)) end++;
  return from === 0 && end === keys.length ? keys : keys.slice(from, end);
}

interface Chosen {
  /** Indexes of the keys that were locked and qualify. */
  readonly taken: readonly number[];
  /** Indexes of the keys that another transaction has locked. */
  readonly skipped: readonly number[];
  /** Keys that were locked but do not qualify. */
  readonly unwanted: readonly Key[];
  readonly tried: number;
  /** True if the selection stopped at a row that is unlocked and qualifies, but is newer than the snapshot. */
  readonly isStale: boolean;
  readonly hasChanged: boolean;
}

function choose(
  keys: readonly Key[],
  { rows }: LockedReply,
  values: readonly (Uint8Array | undefined)[],
  accepts: (index: number, value: Uint8Array) => boolean,
): Chosen {
  const taken: number[] = [];
  const skipped: number[] = [];
  const unwanted: Key[] = [];
  let isStale = false;
  let tried = 0;
  let hasChanged = false;
  for (let i = 0; i < rows.length; i++) {
    const { value, isGranted, isChanged } = must(rows[i]);
    hasChanged ||= isChanged === true;
    const key = keys[i] as Key;
    const newest = values[i];
    const isWanted = !isStale && newest !== undefined && accepts(i, newest);
    if (isWanted && !isGranted) isStale = true;
    if (!isStale) tried++;
    if (isWanted && isGranted) taken.push(i);
    else if (isGranted) unwanted.push(key);
    else if (!isStale && value === undefined && isChanged !== true) skipped.push(i);
  }
  return { taken, skipped, unwanted, tried, isStale, hasChanged };
}
