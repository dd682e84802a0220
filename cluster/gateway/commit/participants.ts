/** Builds the prepare requests of one commit attempt: one for each range that the footprint touches. */
import type { FilteredRead } from '../../../base/kv/read-filter.ts';
import type { Write } from '../../protocol/requests.ts';
import { TABLES_SPAN, isConstraintLockKey, tableSpan } from '../../../base/kv/keyspace.ts';
import type { Key, Span } from '../../../base/span.ts';
import {
  KEY_MAX,
  KEY_MIN,
  existenceCheckOf,
  spanContains,
  spansOverlap,
} from '../../../base/span.ts';
import { type Timestamp, TS_MAX, TS_ZERO, minTimestamp } from '../../../base/timestamp.ts';
import { appended, filtered } from '../../../base/short-list.ts';
import type { RangeDescriptor } from '../../protocol/range-descriptor.ts';
import type { PrepareRequest, RowLock, Unrouted } from '../../protocol/requests.ts';
import { placeSpan } from '../routing/by-range.ts';
import type { TxnContext, SnapshotView } from '../txn.ts';
import type { ReadSet } from '../reads/read-set.ts';
import type { WriteBuffer } from '../writes/write-buffer.ts';
import type { TxnFences } from '../txn-fences.ts';
import { holderOf } from '../locks/advisory-lock-holder.ts';
import type { Grants } from '../locks/grants.ts';

export type PreparingTxn = TxnContext<'router' | 'commits' | 'readLeases'> & {
  readonly snapshot: SnapshotView;
  readonly footprint: {
    readonly reads: ReadSet;
    readonly writes: WriteBuffer;
    readonly fences: TxnFences;
    readonly grants: Grants;
    readonly assumptions: readonly { addTo(participants: Participants): void }[];
  };
};

/** The lists of a prepare that grow item by item. */
type Growing = 'reads' | 'lockedKeys' | 'fenceWrites' | 'deferred';

export interface Participant {
  readonly range: RangeDescriptor;
  /** It is completed in place until it is sent. */
  readonly prepare: {
    -readonly [F in keyof Unrouted<PrepareRequest>]: F extends Growing
      ? PrepareRequest[F][number][]
      : PrepareRequest[F];
  };
}

/** What the commit loop chooses for each attempt. */
export interface AttemptPlan extends Pick<PrepareRequest, 'attemptId'> {
  /** The result of `Footprint.unwrittenLocks`. */
  readonly lockedKeys: readonly Key[];
  readonly mayUseLeases: boolean;
  readonly passesSeals: boolean;
}

export class Participants {
  /** In key order. A span whose range the router does not know is listed with the id of a neighboring range. */
  list: Participant[] = [];
  readonly #txn: PreparingTxn;
  readonly #plan: AttemptPlan;
  /** All participants but the first, which is usually the only one. */
  #others: Map<RangeDescriptor, Participant> | undefined;

  constructor(txn: PreparingTxn, plan: AttemptPlan) {
    this.#txn = txn;
    this.#plan = plan;
    const { router } = txn.services;
    const { writes, reads, fences, assumptions } = txn.footprint;
    if (writes.isLarge) {
      for (const range of router.covering({ start: KEY_MIN, end: KEY_MAX }))
        if (writes.touches(range)) this.#of(range);
    } else this.#addWrites(writes.list());
    this.#addReads(reads.spans());
    const holder = holderOf(txn.options.group);
    // ADVISORY-4: the session must still own its advisory locks.
    if (holder !== undefined) for (const key of holder.proofs) this.#addRead(existenceCheckOf(key));
    for (let i = 0; i < plan.lockedKeys.length; i++) {
      const key = plan.lockedKeys[i] as Key;
      this.at(key).lockedKeys.push(key);
    }
    if (fences.hasBumps)
      for (const fence of fences.bumps())
        for (const range of router.covering(tableSpan(fence.tableId)))
          this.#of(range).fenceWrites.push(fence);
    for (let i = 0; i < assumptions.length; i++) {
      const each = assumptions[i] as (typeof assumptions)[number];
      each.addTo(this);
    }
    if (this.list.length === 1) return;
    // The writes come in key order, so only reads and locks can have added a range out of order.
    if (this.list.some(isBeforePrevious))
      this.list.sort((a, b) => (a.range.start < b.range.start ? -1 : 1));
    // A fencing check (COORD-3) and a schema change rely on the order of commits, so they keep every vote.
    if (plan.mayUseLeases && !reads.hasKeptChecks && !fences.hasBumps && !writes.isLarge)
      this.#useLeases();
  }

  /** Returns the prepare for the range of a key, which becomes a participant. */
  at(key: Key): Participant['prepare'] {
    const last = this.list.at(-1);
    if (last !== undefined && last.range.start <= key && key < last.range.end) return last.prepare;
    return this.#of(this.#txn.services.router.find(key));
  }

  /** The writes are in key order, so each range gets one slice of them. */
  #addWrites(writes: readonly Write[]): void {
    for (let from = 0, to = 1; from < writes.length; from = to++) {
      const prepare = this.at((writes[from] as Write).key);
      while (to < writes.length && (writes[to] as Write).key < prepare.span.end) to++;
      prepare.writes = to - from === writes.length ? writes : writes.slice(from, to);
    }
  }

  #addReads(reads: readonly FilteredRead[]): void {
    // All reads usually lie in the range of the writes.
    const only = this.list.length === 1 ? this.list[0]?.prepare : undefined;
    if (only !== undefined && areAllIn(only.span, reads)) only.reads = reads.slice();
    else for (const read of reads) this.#addRead(read);
  }

  #addRead(read: FilteredRead): void {
    const prepare = this.at(read.start);
    if (read.end <= prepare.span.end) prepare.reads = appended(prepare.reads, read);
    else this.#addDividedRead(read);
  }

  #addDividedRead(read: FilteredRead): void {
    placeSpan(
      this.#txn.services.router,
      read,
      (range, part) => void this.#of(range).reads.push(part),
    );
  }

  /** Makes each participant check the locks in its range. A lock alone adds no participant. */
  addLocks(locks: readonly RowLock[], freeSince?: Timestamp): void {
    for (let i = 0; i < this.list.length; i++) {
      const { range, prepare } = this.list[i] as Participant;
      const here = filtered(locks, ({ key }) => spanContains(range, key));
      prepare.optimisticLocks = prepare.optimisticLocks?.concat(here) ?? here;
      prepare.freeSince ??= freeSince;
    }
  }

  #of(range: RangeDescriptor): Participant['prepare'] {
    const known = this.list[0]?.range === range ? this.list[0] : this.#others?.get(range);
    if (known !== undefined) return known.prepare;
    const { txnId, snapshot, footprint, services } = this.#txn;
    const prepare: Required<Participant['prepare']> = {
      kind: 'prepare',
      attemptId: this.#plan.attemptId,
      txnId,
      span: { start: range.start, end: range.end },
      anchor: range.start,
      participants: undefined,
      onePhase: false,
      othersTs: undefined,
      acceptsEarlyReply: services.commits.acceptsEarlyReply(range),
      readTs: snapshot.ts ?? TS_ZERO,
      reads: [],
      fences: tablesIn(range, footprint.reads.tables.slice(), idOf),
      planned: tablesIn(range, footprint.fences.planned(), tableIdOf),
      writes: [],
      stagedParts: 0,
      fenceWrites: [],
      lockedKeys: [],
      grants: footprint.grants.of(range),
      mayBackdate: undefined,
      commitAt: undefined,
      optimisticLocks: undefined,
      presumed: undefined,
      deferred: [],
      notAfter: undefined,
      skipsNotice: false,
      ledIn: undefined,
      wholeRows: footprint.reads.wholeRows(),
      rightsTs: undefined,
      passesSeals: this.#plan.passesSeals || undefined,
      freeSince: undefined,
    };
    const participant = { range, prepare };
    if (this.list.length > 0) (this.#others ??= new Map()).set(range, participant);
    this.list = appended(this.list, participant);
    return prepare;
  }

  /** TXN-38: leaves out the ranges whose reads lie under read leases. The others refuse a timestamp after their end. */
  #useLeases(): void {
    if (!this.list.some(onlyReads) || this.list.every(onlyReads)) return;
    let notAfter = TS_MAX;
    this.list = this.list.filter((each) => {
      const until = onlyReads(each)
        ? this.#txn.services.readLeases.validUntil(each.range, each.prepare)
        : undefined;
      notAfter = minTimestamp(notAfter, until ?? TS_MAX);
      return until === undefined;
    });
    if (notAfter < TS_MAX) for (const { prepare } of this.list) prepare.notAfter = notAfter;
  }
}

function areAllIn(range: Span, reads: readonly Span[]): boolean {
  for (const { start, end } of reads)
    if (start < range.start || start >= range.end || end > range.end) return false;
  return true;
}

function tablesIn<T>(range: Span, tables: readonly T[], id: (table: T) => number): readonly T[] {
  const hasAll = range.start <= TABLES_SPAN.start && TABLES_SPAN.end <= range.end;
  return hasAll ? tables : overlapping(range, tables, id);
}

function overlapping<T>(range: Span, tables: readonly T[], id: (table: T) => number): readonly T[] {
  return filtered(tables, (table) => spansOverlap(tableSpan(id(table)), range));
}

const idOf = (tableId: number): number => tableId;
const tableIdOf = ({ tableId }: { readonly tableId: number }): number => tableId;

function isBeforePrevious(
  { range }: Participant,
  i: number,
  list: readonly Participant[],
): boolean {
  return i > 0 && range.start < (list[i - 1] as Participant).range.start;
}

function onlyReads({ prepare }: Participant): boolean {
  const { writes, deferred, lockedKeys, grants, presumed, optimisticLocks = [] } = prepare;
  // Nothing has read the keys of presumed checks, so only a vote verifies them (TXN-34).
  if (presumed !== undefined || optimisticLocks.some(({ key }) => !isConstraintLockKey(key)))
    return false;
  return writes.length + deferred.length + lockedKeys.length + grants.length === 0;
}
