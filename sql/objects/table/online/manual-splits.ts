/** Moves the boundaries of SPLIT AT to the new primary index of a table after an online rewrite or a move. */
import { AUTO_SPLIT_MARK, autoSplitMarkerKey } from '../../../../base/kv/keyspace.ts';
import type { KvClient } from '../../../../base/kv/kv-client.ts';
import { runTransaction } from '../../../../base/kv/run-transaction.ts';
import type { Key } from '../../../../base/span.ts';
import type { TableDescriptor } from '../../../catalog/descriptors.ts';
import { codecOf } from '../../../exec/tables/table-codec.ts';

/** Each pair is a table before and after its rewrite. The rows must have kept their keys. */
export async function moveManualSplits(
  kv: KvClient,
  signal: AbortSignal,
  tables: readonly (readonly [TableDescriptor, TableDescriptor])[],
): Promise<void> {
  const options = { txnMaxBytes: Infinity, signal, retry: 'ambiguous' } as const;
  for (const [before, after] of tables) {
    const [{ span, prefix: from }, { prefix: to }] = [codecOf(before), codecOf(after)];
    const inside = (await kv.listRanges(span, signal)).filter(({ start }) => start > from);
    if (inside.length === 0) continue;
    const markers = inside.map(({ rangeId }) => autoSplitMarkerKey(rangeId));
    const marks = await runTransaction(kv, options, async (txn) => txn.getMany(markers, undefined));
    const manual = inside.filter((_, i) => marks[i] === undefined);
    // In this order, no split needs the leader of a new range.
    for (const { start } of manual.toReversed())
      await kv.splitAt((to + start.slice(from.length)) as Key, signal);
    // The old ranges will be empty, so they may be merged.
    await runTransaction(kv, options, async (txn) => {
      for (const { rangeId } of manual)
        await txn.put(autoSplitMarkerKey(rangeId), AUTO_SPLIT_MARK, undefined);
    });
  }
}
