/**
 * Scans the newest row versions of a replica to measure its size and find candidate split keys. The store's size
 * estimate is cheaper, but it includes old versions, reflects compression, and provides no keys. The scan reads small
 * batches with pauses between them.
 */
import type { Key, Span } from '../../base/span.ts';
import { TS_MAX } from '../../base/timestamp.ts';
import type { Scheduler } from '../../base/env/env.ts';
import { TABLES_SPAN, tableIdOf, tableSpan } from '../../base/kv/keyspace.ts';
import { ignoreDamagedEntry } from '../../storage/engine/engine.ts';
import type { MvccScanResult } from '../../storage/mvcc/mvcc-types.ts';
import type { Mvcc } from '../../storage/mvcc/mvcc.ts';
import type { Contents } from './split-choice.ts';
import { cutBefore } from './split-choice.ts';

export interface ContentPorts {
  readonly mvcc: Pick<Mvcc, 'scan'>;
  readonly scheduler: Scheduler;
  /** Returns false once the replica has changed, which aborts the scan. */
  readonly isReplicaUnchanged: () => boolean;
}

const BATCH = { limitRows: 2000, limitBytes: 256 << 10 };
const FEW_ROWS = { limitRows: 16, limitBytes: 16 << 10 };
const PAUSE_MS = 2;
/** Maximum number of candidate split keys. Above it, every second candidate is dropped. */
const CUTS_MAX = 4096;

/** Returns whether the range has rows of several tables. It reads only the first rows of each table. */
export async function hasSeveralTables(mvcc: ContentPorts['mvcc'], range: Span): Promise<boolean> {
  const scan = async (start: Key): Promise<MvccScanResult> =>
    mvcc.scan({ start, end: range.end }, TS_MAX, FEW_ROWS);
  let hasOne = false;
  let start: Key | undefined = range.start > TABLES_SPAN.start ? range.start : TABLES_SPAN.start;
  while (start !== undefined && start < range.end) {
    const batch: MvccScanResult | undefined = await scan(start).catch(ignoreDamagedEntry);
    const row: Key | undefined = batch?.rows.find(({ key }) => cutBefore(key, range))?.key;
    const tableId: number | undefined = row === undefined ? undefined : tableIdOf(row);
    if (tableId !== undefined && hasOne) return true;
    hasOne ||= tableId !== undefined;
    start = tableId === undefined ? batch?.resume : tableSpan(tableId).end;
  }
  return false;
}

/**
 * Scans the range, stopping shortly after `bytesMax`. Returns undefined if the replica changed during the scan or is
 * damaged.
 */
export async function contentsOf(
  ports: ContentPorts,
  range: Span,
  bytesMax = Infinity,
): Promise<Contents | undefined> {
  const scan = async (span: Span): Promise<MvccScanResult> => ports.mvcc.scan(span, TS_MAX, BATCH);
  let cuts: Contents['cuts'][number][] = [];
  let stepBytes = 1;
  let bytes = 0;
  let firstTable: number | undefined;
  let isShared = false;
  let start: Key | undefined = range.start;
  while (start !== undefined && bytes <= bytesMax) {
    if (!ports.isReplicaUnchanged()) return undefined;
    const batch: MvccScanResult | undefined = await scan({ start, end: range.end }).catch(
      ignoreDamagedEntry,
    );
    if (batch === undefined) return undefined;
    const { rows, resume }: MvccScanResult = batch;
    for (const { key, value } of rows) {
      const isDue: boolean = bytes >= (cuts.at(-1)?.bytesBefore ?? 0) + stepBytes;
      const at: Key | undefined = isDue || !isShared ? cutBefore(key, range) : undefined;
      if (at !== undefined) {
        firstTable ??= tableIdOf(at);
        isShared ||= tableIdOf(at) !== firstTable;
        if (isDue) cuts.push({ at, bytesBefore: bytes });
      }
      bytes += key.length + value.length;
    }
    if (cuts.length > CUTS_MAX) {
      cuts = cuts.filter((_, i) => i % 2 === 0);
      stepBytes = (2 * bytes) / CUTS_MAX;
    }
    start = resume;
    await ports.scheduler.sleep(PAUSE_MS);
  }
  return { bytes, cuts, isShared };
}
