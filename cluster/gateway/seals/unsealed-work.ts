/** Finds what a transaction has done since its last seal, and divides it among the ranges (TXN-63). */
import { TABLES_SPAN, tableSpan } from '../../../base/kv/keyspace.ts';
import { appended, filtered } from '../../../base/short-list.ts';
import {
  type Key,
  type Span,
  intersectSpans,
  spanCovers,
  spansOverlap,
} from '../../../base/span.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { LockGrant, RowLock } from '../../protocol/requests.ts';
import type { Increment, SealedWork } from '../../protocol/seals.ts';
import type { Footprint } from '../footprint.ts';
import { placeSpan } from '../routing/by-range.ts';
import type { RangeRouter } from '../routing/range-router.ts';
import { VALUE_BYTES_MAX } from './write-log.ts';

/** The row locks or the constraint locks that statements have assumed to be free (TXN-34). */
export interface AssumedLocks {
  readonly unconfirmed: readonly RowLock[];
  noteGranted(locks: readonly RowLock[], grant: LockGrant, range: RangeDescriptor): void;
  /** Waits for the locks in the order of their statements. */
  takeAll(): Promise<unknown>;
}

export type SealedFootprint = Pick<Footprint, 'reads' | 'writes' | 'fences' | 'deferred'>;

type Growing = 'reads' | 'writes' | 'keys' | 'spans' | 'increments' | 'fenceWrites';

/** The content of one range's request. */
export interface SealPart {
  readonly range: RangeDescriptor;
  locks: RowLock[];
  readonly work: {
    -readonly [F in keyof SealedWork]: F extends Growing ? SealedWork[F][number][] : SealedWork[F];
  };
}

/** Never modified, because `appended` replaces an empty list. */
const NONE: never[] = [];

/** What the granted seals cover, apart from the reads, which the read set tracks. */
export class SealedSoFar {
  /** The number of entries of the write log. */
  writeCount = 0;
  #spanChanges = 0;
  /** For each table id: 1 if its schema is claimed, and 2 if it is claimed for whole rows. */
  readonly #tables = new Map<number, number>();
  readonly #planned = new Map<number, number>();
  #bumped: Map<number, number> | undefined;
  #incremented: Set<Increment> | undefined;

  /** Returns the parts in key order. `withClaims` is false for a commit, which validates its reads itself. */
  partsOf(
    footprint: SealedFootprint,
    router: RangeRouter,
    locks: readonly RowLock[],
    withClaims: boolean,
  ): SealPart[] {
    const parts = new Parts(router);
    for (const lock of locks) {
      const part = parts.at(lock.key);
      part.locks = appended(part.locks, lock);
    }
    this.#addWrites(footprint, parts, router);
    this.#addDeferred(footprint, parts);
    if (withClaims) {
      for (const read of footprint.reads.unsealed()) placeSpan(router, read, parts.addRead);
      if (parts.list.length > 0) this.#addTables(footprint, parts.list);
    }
    return parts.list.length > 1 ? parts.list.sort(byStart) : parts.list;
  }

  #addWrites({ writes, fences }: SealedFootprint, parts: Parts, router: RangeRouter): void {
    const { listed, spans, spanChanges } = writes.startLog();
    for (let i = this.writeCount; i < listed.length; i++) {
      const { key } = listed[i] as (typeof listed)[number];
      const value = writes.get(key);
      if (value === undefined) continue;
      const { work } = parts.at(key);
      // Only a table's rows are tested against filters.
      if (value === null || (key >= TABLES_SPAN.start && value.length <= VALUE_BYTES_MAX.value))
        work.writes = appended(work.writes, { key, value });
      else work.keys = appended(work.keys, key);
    }
    if (spans !== undefined && spanChanges !== this.#spanChanges)
      for (const span of spans.values())
        for (const range of router.covering(span)) {
          const { work } = parts.of(range);
          work.spans = appended(work.spans, { ...span, ...intersectSpans(span, range) });
        }
    if (!fences.hasBumps) return;
    for (const fence of fences.bumps()) {
      if (this.#bumped?.get(fence.tableId) === fence.version) continue;
      for (const range of router.covering(tableSpan(fence.tableId))) {
        const { work } = parts.of(range);
        work.fenceWrites = appended(work.fenceWrites, fence);
      }
    }
  }

  #addDeferred({ deferred }: SealedFootprint, parts: Parts): void {
    for (const { key, increment } of deferred.list) {
      if (increment !== undefined && this.#incremented?.has(increment) === true) continue;
      const { work } = parts.at(key);
      if (increment === undefined) work.keys = appended(work.keys, key);
      else work.increments = appended(work.increments, increment);
    }
  }

  /** A schema change commits in all ranges of its table, so a claim in any one of them stops it. */
  #addTables({ reads, fences }: SealedFootprint, parts: readonly SealPart[]): void {
    const tables = this.#tables;
    const read = reads.tables.filter((id) => !tables.has(id) && reads.pastTables?.has(id) !== true);
    const whole = reads.wholeRows()?.filter((id) => tables.get(id) !== 2) ?? NONE;
    const planned = filtered(
      fences.planned(),
      (each) => this.#planned.get(each.tableId) !== each.version,
    );
    for (const { range, work } of parts) {
      const hasAll = spanCovers(range, TABLES_SPAN);
      work.fences = hasAll || read.length === 0 ? read : read.filter((id) => hasTable(range, id));
      work.wholeRows =
        hasAll || whole.length === 0 ? whole : whole.filter((id) => hasTable(range, id));
      work.planned =
        hasAll || planned.length === 0
          ? planned
          : planned.filter(({ tableId }) => hasTable(range, tableId));
    }
  }

  /** Call this when all parts have been granted. */
  add({ reads, writes }: SealedFootprint, parts: readonly SealPart[]): void {
    reads.noteSealed();
    const log = writes.startLog();
    this.writeCount = log.listed.length;
    this.#spanChanges = log.spanChanges;
    for (const { work } of parts) {
      for (const id of work.fences) if (!this.#tables.has(id)) this.#tables.set(id, 1);
      for (const id of work.wholeRows) this.#tables.set(id, 2);
      for (const { tableId, version } of work.planned) this.#planned.set(tableId, version);
      for (const { tableId, version } of work.fenceWrites)
        (this.#bumped ??= new Map()).set(tableId, version);
      for (const increment of work.increments) (this.#incremented ??= new Set()).add(increment);
    }
  }

  forgetTables(): void {
    this.#tables.clear();
  }

  /** Keeps only the first `writeCount` entries of the write log. */
  forgetIntents(writeCount: number): void {
    this.writeCount = writeCount;
    this.#spanChanges = 0;
    this.#planned.clear();
    this.#bumped = this.#incremented = undefined;
  }
}

class Parts {
  list: SealPart[] = NONE;
  readonly #router: RangeRouter;
  /** All parts but the first, which is usually the only one. */
  #others: Map<RangeDescriptor, SealPart> | undefined;

  constructor(router: RangeRouter) {
    this.#router = router;
  }

  at(key: Key): SealPart {
    return this.of(this.#router.find(key));
  }

  of(range: RangeDescriptor): SealPart {
    const known = this.list[0]?.range === range ? this.list[0] : this.#others?.get(range);
    if (known !== undefined) return known;
    const work = {
      reads: NONE,
      fences: NONE,
      wholeRows: NONE,
      planned: NONE,
      writes: NONE,
      keys: NONE,
      spans: NONE,
      increments: NONE,
      fenceWrites: NONE,
    };
    const part = { range, locks: NONE, work };
    if (this.list.length > 0) (this.#others ??= new Map()).set(range, part);
    this.list = appended(this.list, part);
    return part;
  }

  /** The read is copied, because the read set may change it while a leader on this node keeps it. */
  readonly addRead: Parameters<typeof placeSpan>[2] = (range, { start, end, filter }) => {
    const { work } = this.of(range);
    work.reads = appended(work.reads, { start, end, filter });
  };
}

function hasTable(range: Span, tableId: number): boolean {
  return spansOverlap(tableSpan(tableId), range);
}

function byStart(a: SealPart, b: SealPart): number {
  return a.range.start < b.range.start ? -1 : 1;
}
