/** Scans within one unchanged row page. Most index lookups are such scans, and need none of mvcc-scan.ts. */
import type { Span } from '../../../base/span.ts';
import { keyAfter } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import type { RowPages } from '../cache/row-pages.ts';
import type { MvccScanOptions, MvccScanResult, ScanRow } from '../mvcc-types.ts';
import { LIMIT_BYTES_DEFAULT, LIMIT_ROWS_DEFAULT } from './mvcc-scan.ts';

/** Returns undefined unless one page has the whole span as of `ts`, and the rows are below the byte limit. */
export function scanPage(
  pages: RowPages,
  { start, end }: Span,
  ts: Timestamp,
  options: MvccScanOptions,
): MvccScanResult | undefined {
  const page = pages.pageAt(start, false, ts);
  if (page === undefined || page.changedFrom <= ts || page.end < end) return undefined;
  const packed = page.rows;
  const isReverse = options.reverse === true;
  const limit = Math.max(1, options.limitRows ?? LIMIT_ROWS_DEFAULT.value);
  const low = packed.firstFrom(start);
  const high = packed.firstFrom(end);
  const count = Math.max(0, Math.min(high - low, limit));
  const from = isReverse ? high - count : low;
  if (packed.sizeOf(from, from + count) >= (options.limitBytes ?? LIMIT_BYTES_DEFAULT.value))
    return undefined;
  const rows = new Array<ScanRow>(count);
  for (let i = 0; i < count; i++) {
    const at = isReverse ? high - 1 - i : low + i;
    rows[i] = { key: packed.key(at), value: packed.value(at) };
  }
  if (count < limit) return { rows };
  const { key } = rows[count - 1] as ScanRow;
  return { rows, resume: isReverse ? key : keyAfter(key) };
}
