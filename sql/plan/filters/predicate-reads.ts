/**
 * Gives a scan through secondary indexes its predicate read (TXN-20): the table's rows, with a filter that also has the
 * conditions that the indexes answer. It is what a full scan with the same result would have recorded.
 */
import type { PredicateRead, ReadFilter } from '../../../base/kv/read-filter.ts';
import type { Operator } from '../../exec/operator.ts';
import type { RowSource } from '../../exec/operators/scan-operators.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { Frame } from '../frame.ts';
import type { FilteredScan, ScanFilters } from './scan-filter.ts';
import { planScanFilters } from './scan-filter.ts';

/** The filter of all reads in one execution of a scan. */
export interface IndexScanFilter extends ReadFilter {
  readonly predicateRead: PredicateRead;
}

/** Adds a predicate read to the filter `own`. Returns undefined if that read would match every row. */
export type WithPredicateRead = (
  own: ReadFilter | undefined,
  frame: Frame,
  kind?: keyof ScanFilters,
) => IndexScanFilter | undefined;

/** `scan` must have all conditions, and also the columns that determine the order of the rows. */
export function planPredicateRead(scan: FilteredScan): WithPredicateRead {
  const filters = planScanFilters(scan);
  const { start, end } = codecOf(scan.table).span;
  return (own, frame, kind = 'ofRows') => {
    const filter = filters[kind](frame);
    if (filter?.rejectsRows !== true) return undefined;
    return {
      forReservation: () => own?.forReservation(),
      encode: () => own?.encode(),
      predicateRead: { start, end, filter, isScanOpen: true },
    };
  };
}

/** Records in the filter when the scan is closed. */
export function reportingClose(scan: Operator, filter: IndexScanFilter | undefined): Operator {
  if (filter === undefined) return scan;
  const operator: Operator = {
    next: () => scan.next(),
    close: () => {
      scan.close();
      filter.predicateRead.isScanOpen = false;
    },
  };
  if (scan.visit !== undefined) operator.visit = scan.visit.bind(scan);
  return operator;
}

/** Returns a source whose reads all have the filter. */
export function filteredSource(source: RowSource, filter: ReadFilter | undefined): RowSource {
  if (filter === undefined) return source;
  return {
    get: (key, table) => source.get(key, table, filter),
    getMany: (keys, table) => source.getMany(keys, table, filter),
    scan: (span, table, options) => source.scan(span, table, { ...options, filter }),
    prefetcher: () => source.prefetcher(),
    ...(source.noteEntries && { noteEntries: source.noteEntries }),
  };
}
