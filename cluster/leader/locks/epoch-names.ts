/**
 * Names of lock epochs (TXN-6). A lock epoch is the period for which a transaction has held locks in a range without a
 * break. Grants carry its name, and COMMIT succeeds only if the leader still knows that name. An epoch starts with one
 * name, which is unique across ranges and terms. A split passes the name to both halves. A merge gives the epoch its
 * names from both halves.
 *
 * Invariant: a range that knows a name has every lock on its keys that was granted under that name. So if both halves
 * of a merge once had a name, and one has lost it in a leader failure, the merged range drops the name.
 */
import type { Span } from '../../../base/span.ts';
import { spansOverlap, spanHull } from '../../../base/span.ts';
import type { EpochName } from '../../replica/transferred-locks.ts';

/** How many epoch numbers each range has. They wrap around, but not within the lifetime of a transaction. */
const EPOCHS_PER_RANGE = 2 ** 24;

/** One of two merging ranges, with the epoch names that a transaction has in it. */
export interface Half {
  readonly span: Span;
  readonly names: readonly EpochName[];
}

/** Returns the name of the `count`th lock epoch that begins in this range and term. */
export function newName(rangeId: number, term: number, count: number): EpochName {
  return { term, epoch: rangeId * EPOCHS_PER_RANGE + (count % EPOCHS_PER_RANGE), reach: undefined };
}

export function isSameName(one: Omit<EpochName, 'reach'>, other: typeof one): boolean {
  return one.term === other.term && one.epoch === other.epoch;
}

/** Returns whether a split has passed any of the names to other ranges. */
export function areSharedBySplit(names: readonly EpochName[]): boolean {
  return names.some(({ reach }) => reach !== undefined);
}

/** Returns the names for both halves of a splitting range, marked as known throughout its span. */
export function namesAfterSplit(names: readonly EpochName[], range: Span): readonly EpochName[] {
  return names.map((name) => widened(name, range));
}

/**
 * Returns a transaction's epoch names for a merged range. The left half's names come first, so new grants keep using
 * the same name.
 */
export function namesAfterMerge(left: Half, right: Half): readonly EpochName[] {
  const ofLeft = left.names.flatMap((name) => {
    const twin = right.names.find((other) => isSameName(name, other));
    if (twin !== undefined) return widened(name, twin.reach);
    return reaches(name, right.span) ? [] : name;
  });
  const isNew = (name: EpochName): boolean => !left.names.some((other) => isSameName(name, other));
  return [...ofLeft, ...right.names.filter((name) => isNew(name) && !reaches(name, left.span))];
}

function reaches({ reach }: EpochName, span: Span): boolean {
  return reach !== undefined && spansOverlap(reach, span);
}

function widened(name: EpochName, span: Span | undefined): EpochName {
  if (span === undefined) return name;
  const { term, epoch, reach = span } = name;
  return { term, epoch, reach: spanHull(reach, span) };
}
