/**
 * Read filters (TXN-20). A filter tells validation which rows and columns of a span a statement depends on, so that
 * other writes to the span are no conflict. SQL creates and decodes filters. The key-value layer treats them as bytes.
 *
 * A filter may always be ignored. The read then depends on its whole span.
 */
import { isBroken } from '../sim-hooks/mutant.ts';
import { reached } from '../sim-hooks/probe.ts';
import type { Key, Span } from '../span.ts';
import { readWithin } from '../span.ts';
import type { CandidateReads } from './candidate-reads.ts';
import type { LargeValue } from './value-references.ts';
import { threshold } from '../thresholds.ts';

export interface ReadFilter {
  /**
   * Describes the rows to reserve (TXN-22), by what is known before they are read. Returns undefined if the filter is too
   * large. Validation must not rely on it.
   */
  forReservation(): ReservedRows | undefined;
  /**
   * Serializes the filter for a `FilterDecoder`. Returns undefined if it is too large. A later call may return a filter
   * that matches fewer rows, but never one that matches more.
   */
  encode(): Uint8Array | undefined;
  /** Estimates the memory of the values that its conditions compare with. */
  valueBytes?(): number;
  /** Set if the read finds candidates for SKIP LOCKED. The transaction then records it there. */
  readonly candidates?: CandidateReads;
  /** True if the filter has conditions or a cutoff, and not only the used columns. */
  readonly rejectsRows?: boolean;
  /** Set for a scan through secondary indexes. This one read can replace all reads that have the filter. */
  readonly predicateRead?: PredicateRead;
}

/** What a scan depends on, whichever index it used: the table's rows, with a filter for all its conditions. */
export interface PredicateRead extends Span {
  readonly filter: ReadFilter;
  /** An open scan may hold index entries whose rows it has not fetched, so those entries must stay valid. */
  isScanOpen: boolean;
}

export interface ReservedRows {
  /** Equal for filters with the same conditions, values and columns. It leaves out the cutoff of `ORDER BY ... LIMIT`. */
  readonly id: string;
  readonly bytes: Uint8Array;
  /** True if validation may cover more rows, because a join can still add values to the filter. */
  readonly mayGrow?: boolean;
  /** Set if the scanned keys and the filter together exclude every row that is hidden from `role`. */
  readonly policy?: { readonly role: number; readonly isImpliedByKeys: boolean } | undefined;
}

/** A span or an existence check in a read set. An existence check has no filter. */
export interface FilteredRead extends Span {
  readonly filter?: Pick<ReadFilter, 'encode'> | undefined;
}

/** The work that a leader does for all filters in one synchronous step, in the steps of work-budget.ts. */
export const FILTER_STEPS_MAX = threshold('read-filter.FILTER_STEPS_MAX', 300_000, 50);

/** The work that is left for some filters. Decoding one and testing a row both reduce it. */
export interface FilterBudget {
  stepsLeft: number;
}

/** A decoded filter. Its methods are synchronous, do a bounded amount of work, and may throw. */
export interface RowMatcher {
  /** True if the statement only needs to know which rows match, as `count(*)` does. Validation does not rely on it. */
  readonly isCount?: boolean;
  /** True if the filter has only the used columns, and no conditions. */
  readonly matchesAll?: boolean;
  /** Returns the key of the row that a stored entry belongs to. That is `key` itself, except in a secondary index. */
  rowKeyOf(key: Key, value: Uint8Array): Key;
  /** Returns false only if the row has no effect on the statement's result, and undefined if the budget is too small. */
  matches(key: Key, value: Uint8Array): boolean | undefined;
  /** Returns true only if two versions of a row are identical in every column that the statement used. */
  hasSameColumns(before: Uint8Array, after: Uint8Array): boolean;
}

/** Decodes a filter, which may come from another release. Throws or returns undefined if that is not possible. */
export type FilterDecoder = (
  bytes: Uint8Array,
  budget: FilterBudget,
  read?: ValueReader,
) => RowMatcher | undefined;

/** Returns the content of a large value, or undefined if reading it would have to wait. */
export type ValueReader = (reference: LargeValue) => Uint8Array | undefined;

/**
 * Returns the value of a key at the snapshot, followed by all its newer values, with undefined for "no row". Returns
 * undefined if they are not all known.
 */
export type VersionsOf = (key: Key) => readonly (Uint8Array | undefined)[] | undefined;

/**
 * Returns whether the writes to `key` since the snapshot leave a filtered read valid. An error in the filter counts as
 * a conflict, and is never shown.
 *
 * An entry of a secondary index is judged by its row, which must not match in any version. The read then depends on a
 * row that is not in the read set, so the row's key is added to `indexedRows`. A caller that cannot protect such rows
 * passes undefined, and a changed entry is then a conflict.
 */
export function isUnaffected(
  matcher: RowMatcher,
  key: Key,
  versionsOf: VersionsOf,
  indexedRows: Set<Key> | undefined,
): boolean {
  const versions = versionsOf(key);
  if (versions === undefined) return false;
  const rowKeys = attempt(() => {
    return new Set(versions.flatMap((value) => (value ? [matcher.rowKeyOf(key, value)] : [])));
  });
  if (rowKeys === undefined) return false;
  if (rowKeys.has(key)) return attempt(() => isSameRow(matcher, key, versions)) === true;
  for (const rowKey of rowKeys) {
    const rows = indexedRows?.add(rowKey) && versionsOf(rowKey);
    if (rows === undefined || attempt(() => noneMatches(matcher, rowKey, rows)) !== true) {
      return false;
    }
    reached('filter: a changed index entry was judged by its row');
  }
  return true;
}

type Versions = readonly (Uint8Array | undefined)[];

/** The columns that the conditions test count as used, so a row with the same columns still matches. */
function isSameRow(matcher: RowMatcher, key: Key, [before, ...newer]: Versions): boolean {
  if (
    before === undefined ||
    isBroken('TXN-20 old row') ||
    matcher.matches(key, before) === false
  ) {
    return noneMatches(matcher, key, newer);
  }
  return newer.every((after) => after !== undefined && matcher.hasSameColumns(before, after));
}

function noneMatches(matcher: RowMatcher, key: Key, versions: Versions): boolean {
  return versions.every((value) => value === undefined || matcher.matches(key, value) === false);
}

/** Returns undefined if the filter fails, for whatever reason. */
export function attempt<T>(useFilter: () => T): T | undefined {
  try {
    return useFilter();
  } catch {
    return undefined;
  }
}

/** Returns the part of a read that lies in the range, with the read's filter. */
export function filteredWithin(read: FilteredRead, range: Span): FilteredRead | undefined {
  const part = readWithin(read, range);
  return part && withFilterOf(read, part);
}

function withFilterOf({ filter }: FilteredRead, part: Span): FilteredRead {
  return filter === undefined ? part : { start: part.start, end: part.end, filter };
}
