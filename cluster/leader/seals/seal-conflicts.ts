/**
 * Decides whether one transaction's writes would invalidate another's reads (TXN-63). It uses the test of validation
 * (`isUnaffected`), and finds a conflict wherever it is in doubt.
 */
import { ROW_END, isFenceKey } from '../../../base/kv/keyspace.ts';
import type { NewFence } from '../../../base/kv/kv-txn.ts';
import type { FilteredRead, RowMatcher, VersionsOf } from '../../../base/kv/read-filter.ts';
import { FILTER_STEPS_MAX, attempt, isUnaffected } from '../../../base/kv/read-filter.ts';
import { type Key, isExistenceCheck, keyAfter, readTouches } from '../../../base/span.ts';
import { threshold } from '../../../base/thresholds.ts';
import type { WrittenSpan } from '../../protocol/seals.ts';
import type { Replica } from '../../replica/replica.ts';
import type { SealSet } from './seal-set.ts';

/** The changed rows that one search tests against filters. Further ones conflict. */
const TESTS_MAX = threshold('seal-conflicts.TESTS_MAX', 20_000, 1);

/** Claims a row by which an index entry of the read was judged. Returns false if there is no room for that. */
export type ClaimRow = (read: FilteredRead) => boolean;

/** One search for conflicts, which must end within a synchronous step. */
export class ConflictSearch {
  /** True if a conflict was assumed because a commit in progress writes an unknown value. */
  isProvisional = false;
  readonly #replica: Replica;
  readonly #budget = { stepsLeft: FILTER_STEPS_MAX.value };
  #testsLeft = TESTS_MAX.value;
  #matchers: Map<FilteredRead['filter'], RowMatcher | undefined> | undefined;

  constructor(replica: Replica) {
    this.#replica = replica;
  }

  /** `commutes` tells whether both transactions increment a row. */
  invalidates(
    writer: SealSet,
    reader: SealSet,
    commutes: (key: Key) => boolean,
    claimRow: ClaimRow,
  ): boolean {
    if (!writer.hasIntents) return false;
    const { intents, fenceWrites, spans } = writer;
    if (fenceWrites.length + spans.length > 0 && hasBulkConflict(writer, reader)) return true;
    const { points } = reader;
    const keys = intents.size <= points.size ? writer.writtenKeys : reader.readKeys;
    for (let i = 0; i < keys.length; i++) {
      const key = keys[i] as Key;
      const reads = points.get(key);
      if (reads === undefined || !intents.has(key) || commutes(key)) continue;
      for (const read of reads) if (this.#affects(writer, key, read, claimRow)) return true;
    }
    return reader.scans.length > 0 && this.#affectsScan(writer, reader, commutes, claimRow);
  }

  #affectsScan(
    writer: SealSet,
    reader: SealSet,
    commutes: (key: Key) => boolean,
    claimRow: ClaimRow,
  ): boolean {
    return reader.scans.some((scan) =>
      writer.someKeyIn(
        scan.start,
        scan.end,
        (key) => !commutes(key) && this.#affects(writer, key, scan, claimRow),
      ),
    );
  }

  #affects(writer: SealSet, key: Key, read: FilteredRead, claimRow: ClaimRow): boolean {
    if (isExistenceCheck(read)) return writer.intents.get(key)?.includes(null) === true;
    const { filter } = read;
    if (filter === undefined || !key.endsWith(ROW_END) || this.#testsLeft-- <= 0) return true;
    const matcher = this.#matcherOf(filter);
    if (matcher === undefined) return true;
    // The counter's final value is not known, so the read must not use its column at all.
    const increment = writer.increments?.get(key);
    if (increment !== undefined) {
      const isUnused = attempt(() => matcher.hasSameColumns(increment.before, increment.after));
      if (isUnused !== true) return true;
      if (writer.intents.get(key)?.every((value) => value === increment.after) === true)
        return false;
    }
    const rows = new Set<Key>();
    if (!isUnaffected(matcher, key, this.#versionsWith(writer), rows)) return true;
    return !rows.values().every((start) => claimRow({ start, end: keyAfter(start), filter }));
  }

  /** The applied value stands for the one that was read. No write since then has affected the read. */
  #versionsWith(writer: SealSet): VersionsOf {
    const replica = this.#replica;
    return (key) => {
      const pending = replica.owns(key) ? replica.leaderState?.pending.valuesOf(key) : undefined;
      this.isProvisional ||= pending === undefined && replica.owns(key);
      const written = writer.intents.get(key) ?? [];
      if (pending === undefined || written.includes(undefined)) return undefined;
      const applied = replica.host.mvcc.newest(key)?.value;
      return [applied, ...pending, ...written.map((value) => value ?? undefined)];
    };
  }

  #matcherOf(filter: NonNullable<FilteredRead['filter']>): RowMatcher | undefined {
    const matchers = (this.#matchers ??= new Map<FilteredRead['filter'], RowMatcher | undefined>());
    if (!matchers.has(filter)) {
      const bytes = filter.encode();
      const { host } = this.#replica;
      matchers.set(filter, bytes && attempt(() => host.decodeFilter(bytes, this.#budget)));
    }
    return matchers.get(filter);
  }
}

/** A schema fence can lie in a scanned span, but is none of its rows. */
export function isRowOf({ state }: Replica, key: Key): boolean {
  return !isFenceKey(key, state.descriptor.start);
}

/** Tests the writer's schema changes, and its writes that are known only as spans. */
function hasBulkConflict({ fenceWrites, spans }: SealSet, reader: SealSet): boolean {
  return (
    fenceWrites.some((fence) => changesSchema(fence, reader)) ||
    spans.some((span) => isReadIn(span, reader))
  );
}

function changesSchema({ tableId, keepsReads, addsColumns }: NewFence, reader: SealSet): boolean {
  const use = reader.tables.get(tableId);
  if (use === undefined) return false;
  return use === 'version' || !keepsReads || (use === 'whole rows' && addsColumns === true);
}

function isReadIn(span: WrittenSpan, { points, scans }: SealSet): boolean {
  const isHit = (read: FilteredRead): boolean =>
    readTouches(read, span) && (span.hasDeletions || !isExistenceCheck(read));
  return scans.some(isHit) || points.values().some((reads) => reads.some(isHit));
}
