/**
 * The read filters (TXN-20) of an exclusion constraint's check. With them, a concurrent write is a conflict only if its
 * row would violate the constraint together with a checked row.
 *
 * A scan for a neighbor needs more. It stops at the entry before the checked range, because a range that begins even
 * earlier and reaches the checked one would overlap that entry too. That argument fails if another transaction removes
 * the entry. The filter therefore also matches this entry, which is its guard. If a guard is removed, validation falls
 * back to the predicate read: all entries with the same `=` values, under the filter without guards.
 */
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import type { PredicateRead, ReadFilter, ReservedRows } from '../../../base/kv/read-filter.ts';
import { asBuffer } from '../../../base/bytes.ts';
import type { Key, Span } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { Row } from '../../types/datum.ts';
import type { IndexCodec } from '../tables/table-codec.ts';

/** What a check scans: the ordered entries of the index, its interval keys, or the table. */
export type Layout = 'entries' | 'interval keys' | 'rows';

export interface ExclusionSearch {
  readonly layout: Layout;
  /** The values of the checked rows, by the prefix of the keys that have the same `=` values. */
  readonly groups: ReadonlyMap<string, readonly Row[]>;
  /** The keys of entries that must not be removed. */
  readonly guards: readonly Key[];
}

/** Returns undefined if the filter cannot be built, or is too large. */
export type ExclusionEncoder = (
  index: IndexCodec,
  search: ExclusionSearch,
) => Uint8Array | undefined;

/** Once a transaction has built this many bytes of filters, its further checks depend on all that they read. */
const TXN_FILTER_BYTES_MAX = threshold('exclusion-reads.TXN_FILTER_BYTES_MAX', 512 << 10, 100);

const builtBytes = new WeakMap<KvReads, number>();

/** The filter of a scan for a neighbor. It matches every entry until the scan has found its guards. */
export class GuardedFilter implements ReadFilter {
  readonly predicateRead: PredicateRead;
  #bytes: Uint8Array | undefined;

  /** `plain` is the filter without guards. */
  constructor({ start, end }: Span, plain: ReadFilter) {
    this.predicateRead = { start, end, filter: plain, isScanOpen: true };
  }

  encode(): Uint8Array | undefined {
    return this.#bytes;
  }

  forReservation(): ReservedRows | undefined {
    return this.predicateRead.filter.forReservation();
  }

  close(reads: ExclusionReads, values: Row, guards: readonly Key[]): void {
    const { start, filter } = this.predicateRead;
    const guarded =
      guards.length === 0 ? filter : reads.filter('entries', groupOf(start, values), guards);
    this.#bytes = guarded?.encode();
    this.predicateRead.isScanOpen = false;
  }
}

export function groupOf(prefix: string, values: Row): ExclusionSearch['groups'] {
  return new Map([[prefix, [values]]]);
}

/** The reads of one transaction for one constraint. */
export class ExclusionReads {
  readonly txn: KvReads;
  readonly #index: IndexCodec;
  readonly #encoder: ExclusionEncoder | undefined;

  /** Without `encoder`, the reads have no filters. */
  constructor(txn: KvReads, index: IndexCodec, encoder?: ExclusionEncoder) {
    this.txn = txn;
    this.#index = index;
    this.#encoder = encoder;
  }

  filter(
    layout: Layout,
    groups: ExclusionSearch['groups'],
    guards: readonly Key[] = [],
  ): ReadFilter | undefined {
    const built = builtBytes.get(this.txn) ?? 0;
    if (built >= TXN_FILTER_BYTES_MAX.value) return undefined;
    const bytes = this.#encoder?.(this.#index, { layout, groups, guards });
    if (bytes === undefined) return undefined;
    builtBytes.set(this.txn, built + bytes.length);
    return encodedFilter(bytes);
  }
}

/** The filter keeps only its bytes, so that the read set does not keep the checked rows in memory. */
function encodedFilter(bytes: Uint8Array): ReadFilter {
  return {
    encode: () => bytes,
    forReservation: () => ({ id: asBuffer(bytes).toString('latin1'), bytes }),
  };
}
