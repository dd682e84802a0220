/**
 * Validates reads against their filters (TXN-20). This runs before ordinary validation, in the same synchronous step,
 * and takes away the reads that no applied, in-flight or prepared write affects. Every other read is then validated by
 * its whole span, including those for which this check gives up.
 *
 * One step tests a limited number of versions, and only those in memory. If a scanned span needs more, the caller waits
 * for a catch-up (filter-catch-up.ts), and starts its step again.
 */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { abandon, isPromise } from '../../../base/maybe-promise.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key, Span } from '../../../base/span.ts';
import { isExistenceCheck, isPoint, keyAfter, pointSpan } from '../../../base/span.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX } from '../../../base/timestamp.ts';
import { ROW_END } from '../../../base/kv/keyspace.ts';
import type { FilteredRead, RowMatcher } from '../../../base/kv/read-filter.ts';
import { FILTER_STEPS_MAX, attempt, isUnaffected } from '../../../base/kv/read-filter.ts';
import { hasFilters } from '../../protocol/filter-codec.ts';
import type { Replica } from '../../replica/replica.ts';
import type { LeaderState } from '../leader-state.ts';
import { FilterCatchUp } from './filter-catch-up.ts';
import type { PendingWrites } from './pending-writes.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The limit on the size of the row versions that one step examines. */
const FILTERED_BYTES_MAX = threshold('filtered-reads.FILTERED_BYTES_MAX', 4 << 20, 100);

/** By leader and request. Another leader has other pending writes, and starts again. */
const catchUps = new WeakMap<LeaderState, WeakMap<object, FilterCatchUp>>();

interface Validation {
  /** The request that has these reads and this snapshot. */
  readonly request: object;
  readonly reads: readonly FilteredRead[];
  readonly fromTs: Timestamp;
}

/**
 * Returns the reads that still need ordinary validation. A read that a write affects is replaced by the written key, if
 * that is known. Ordinary validation then fails on that key and reports it. After a promise, the caller must start
 * its step again.
 *
 * `indexedRows` receives the rows by which changed index entries were judged (see `isUnaffected`).
 */
export function unsettledReads(
  replica: Replica,
  leader: LeaderState,
  validation: Validation,
  indexedRows?: Set<Key>,
): readonly Span[] | Promise<void> {
  const { request, reads, fromTs } = validation;
  if (!hasFilters(reads) || fromTs < replica.state.threshold) return reads;
  const floor = replica.host.mvcc.windowFloor();
  const catchUp = catchUps.get(leader)?.get(request);
  if (catchUp?.changedKey !== undefined) return [pointSpan(catchUp.changedKey), ...reads];
  // The recheck after a validation on disk may no longer see the index entries that this step has judged.
  const check = new FilterCheck(
    replica,
    leader.pending,
    fromTs,
    fromTs < floor ? undefined : indexedRows,
  );
  const unsettled: Span[] = [];
  let isBehind = false;
  for (let i = 0; i < reads.length; i++) {
    const read = reads[i] as FilteredRead;
    if (read.filter !== undefined) {
      check.fromTs = catchUp?.validUpTo.get(read) ?? fromTs;
      const isOld = check.fromTs < floor;
      const key = isOld ? read.start : check.firstConflict(read);
      if (key === undefined) continue;
      isBehind ||= isOld ? !isPoint(read) : check.isExhausted;
      // The whole span stays too, because a pending write to the key may be aborted or ignored by the caller.
      if (key !== read.start) unsettled.push(pointSpan(key));
    }
    unsettled.push(read);
  }
  return (isBehind ? startCatchUp(replica, leader, validation) : undefined) ?? unsettled;
}

function startCatchUp(
  replica: Replica,
  leader: LeaderState,
  { request, reads, fromTs }: Validation,
): Promise<void> | undefined {
  const isChanged = (read: Span): boolean =>
    !isExistenceCheck(read) && replica.host.mvcc.newerInMemory(read, fromTs);
  if (reads.some((read) => read.filter === undefined && isChanged(read))) return undefined;
  const ofLeader = catchUps.get(leader) ?? new WeakMap<object, FilterCatchUp>();
  const catchUp = ofLeader.get(request) ?? new FilterCatchUp(replica, leader, fromTs);
  catchUps.set(leader, ofLeader.set(request, catchUp));
  return catchUp.start(
    reads.filter((read) => read.filter !== undefined && (!isPoint(read) || isChanged(read))),
  );
}

class FilterCheck {
  readonly #replica: Replica;
  readonly #pending: PendingWrites;
  /** Only the versions above this timestamp are tested. */
  fromTs: Timestamp;
  readonly #indexedRows: Set<Key> | undefined;
  #matchers: Map<FilteredRead['filter'], RowMatcher | undefined> | undefined;
  readonly #budget = { stepsLeft: FILTER_STEPS_MAX.value };
  #versionsLeft = bulkSizes.filteredVersions.value;
  #needsDisk = false;
  #bytesLeft = FILTERED_BYTES_MAX.value;

  constructor(
    replica: Replica,
    pending: PendingWrites,
    fromTs: Timestamp,
    indexedRows: Set<Key> | undefined,
  ) {
    this.#replica = replica;
    this.#pending = pending;
    this.fromTs = fromTs;
    this.#indexedRows = indexedRows;
  }

  /** True if a reported conflict may be due to the limits of one step. */
  get isExhausted(): boolean {
    return (
      this.#needsDisk ||
      this.#versionsLeft <= 0 ||
      this.#budget.stepsLeft < FILTER_STEPS_MAX.value / 2
    );
  }

  /** Returns a key of the read that may have changed in a way that matters, or undefined if there is none. */
  firstConflict(read: FilteredRead): Key | undefined {
    const { mvcc } = this.#replica.host;
    const isPending = this.#pending.writerOfSpan(read, TS_MAX) !== undefined;
    if (!isPending && !mvcc.newerInMemory(read, this.fromTs)) return undefined;
    const matcher = this.#matcherOf(read);
    const pendingKeys = isPending ? this.#pending.keysIn(read, this.#versionsLeft) : [];
    if (matcher === undefined || pendingKeys === undefined) return read.start;
    for (let start = read.start; start < read.end;) {
      const key = mvcc.firstNewerInMemory({ start, end: read.end }, this.fromTs);
      if (key === undefined) break;
      if (!this.#isUnaffected(matcher, key)) return key;
      start = keyAfter(key);
    }
    const key = pendingKeys.find((each) => !this.#isUnaffected(matcher, each));
    if (key !== undefined) reached('filter: a pending write affected the read');
    else if (isPending) reached('filter: pending writes did not affect the read');
    else reached('filter: applied writes did not affect the read');
    return key;
  }

  #matcherOf({ filter }: FilteredRead): RowMatcher | undefined {
    if (this.#versionsLeft <= 0) return undefined;
    const matchers = (this.#matchers ??= new Map<FilteredRead['filter'], RowMatcher | undefined>());
    if (!matchers.has(filter)) {
      const bytes = filter?.encode();
      this.#charge(bytes);
      matchers.set(
        filter,
        bytes && attempt(() => this.#replica.host.decodeFilter(bytes, this.#budget)),
      );
    }
    return matchers.get(filter);
  }

  #isUnaffected(matcher: RowMatcher, key: Key): boolean {
    // The only other keys in a table are schema fences. Callers check those of this range separately.
    if (!key.endsWith(ROW_END)) return key === this.#replica.state.descriptor.start;
    return isUnaffected(matcher, key, this.#versionsOf, this.#indexedRows);
  }

  /** Every newer version counts, because the snapshot may move to a time between two of them. */
  readonly #versionsOf = (key: Key): (Uint8Array | undefined)[] | undefined => {
    const pending = isBroken('TXN-20 in flight') ? [] : this.#pending.valuesOf(key);
    if (pending === undefined || !this.#replica.owns(key)) return undefined;
    if (!pending.every((value) => this.#charge(value))) return undefined;
    const { mvcc } = this.#replica.host;
    let version = mvcc.newest(key);
    while (version !== undefined && version.ts > this.fromTs) {
      if (!this.#charge(version.value)) return undefined;
      pending.push(version.value);
      const older = mvcc.versionAt(key, (version.ts - 1) as Timestamp);
      if (isPromise(older)) {
        abandon(older);
        this.#needsDisk = true;
        return undefined;
      }
      version = older;
    }
    return this.#charge(version?.value) ? [version?.value, ...pending] : undefined;
  };

  /** Counts a value against the limits, and returns false if they are exceeded. */
  #charge(value: Uint8Array | undefined): boolean {
    this.#bytesLeft -= value?.length ?? 0;
    if (this.#bytesLeft < 0) this.#versionsLeft = 0;
    return this.#versionsLeft-- > 0;
  }
}
