/** The row source of a scan that finds candidates for SKIP LOCKED. It marks each read as such (TXN-23). */
import type { CandidateReads } from '../../../base/kv/candidate-reads.ts';
import type { KvReads, KvTxn } from '../../../base/kv/kv-txn.ts';
import type { ReadFilter } from '../../../base/kv/read-filter.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import { thenMaybe } from '../../../base/maybe-promise.ts';
import { pointSpan } from '../../../base/span.ts';
import type { TableCodec } from '../tables/table-codec.ts';
import type { RowSource } from './scan-operators.ts';

export function candidateSource(
  source: RowSource,
  codec: TableCodec,
  candidates: CandidateReads,
): RowSource {
  candidates.addTable(codec.prefix);
  const marked = (filter: ReadFilter | undefined): ReadFilter => ({
    forReservation: () => filter?.forReservation(),
    encode: () => filter?.encode(),
    candidates,
  });
  return {
    get: (key, table, filter) => source.get(key, table, marked(filter)),
    getMany: (keys, table, filter) => source.getMany(keys, table, marked(filter)),
    scan: (span, table, options) =>
      source.scan(span, table, { ...options, filter: marked(options?.filter) }),
    prefetcher: () => source.prefetcher(),
    noteEntries: (entries) => {
      if (entries[0]?.key.startsWith(codec.prefix) !== false) return;
      for (const entry of entries) {
        const row = attempt(() => codec.keyOfEntry(entry));
        if (row !== undefined) candidates.noteEntry(row, entry.key);
      }
    },
  };
}

/** Reads the revisions of candidates. These reads have no filter to mark, so they are moved afterwards. */
export function candidateRevisions(
  reads: Pick<KvReads, 'getVersions'>,
  txn: KvTxn,
  candidates: CandidateReads,
): Pick<KvReads, 'getVersions'> {
  return {
    getVersions: (keys, table) => {
      const { readCount } = txn;
      return thenMaybe(reads.getVersions(keys, table), (versions) => {
        txn.forgetReads({ readCount });
        for (const key of keys) candidates.add(pointSpan(key), undefined);
        return versions;
      });
    },
  };
}
