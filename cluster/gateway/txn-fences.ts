/**
 * Tracks a transaction's schema versions: the new versions that it sets (*bumps* of a schema fence), and the versions
 * with which its writes were planned. The commit verifies the planned versions. Both kinds carry a write sequence
 * number, so that ROLLBACK TO can drop them.
 */
import type { NewFence, TableFence, FencedKey } from '../../base/kv/kv-txn.ts';
import type { Key } from '../../base/span.ts';
import { must } from '../../base/assert.ts';
import { appended } from '../../base/short-list.ts';

interface Numbered extends TableFence {
  readonly seq: number;
}

/** Shared empty lists that save allocations. They must never be modified. */
const NO_FENCES: readonly TableFence[] = [];
const NO_BUMPS: readonly NewFence[] = [];

function isLocking({ isUnused, skipsLock }: NewFence): boolean {
  return isUnused !== true && skipsLock !== true;
}

export class TxnFences {
  #bumps: { readonly fence: NewFence; readonly seq: number }[] = [];
  /** For each table in `#bumps`, whether one of its bumps has the table lock. Created by the first bump. */
  #isLocked: Map<number, boolean> | undefined;
  #planned: Numbered[] = [];

  get hasBumps(): boolean {
    return this.#bumps.length > 0;
  }

  bump(fence: NewFence, seq: number): void {
    this.#bumps.push({ fence, seq });
    this.#index(fence);
  }

  #index(fence: NewFence): void {
    const isLocked = (this.#isLocked ??= new Map<number, boolean>());
    isLocked.set(fence.tableId, isLocking(fence) || isLocked.get(fence.tableId) === true);
  }

  /**
   * Returns whether this bump must request the table lock. An earlier bump's lock lasts as long as that bump, and the
   * snapshot has included all writes to the table since it was granted. COMMIT verifies the grant (TXN-6). A new
   * table has no other users. Its lock only advances the snapshot, which the first bump has already done.
   */
  needsLock(fence: NewFence, mayReuse: boolean): boolean {
    if (!isLocking(fence)) return false;
    if (!mayReuse) return true;
    if (fence.isNew === true) return !this.hasBumps;
    return fence.reusesLock !== true || this.#isLocked?.get(fence.tableId) !== true;
  }

  /** Returns whether the transaction has changed the table under its table lock. */
  hasLocked(tableId: number): boolean {
    return this.#isLocked?.get(tableId) === true;
  }

  /** Returns the newest schema version that the transaction has set for each table. */
  bumps(): readonly NewFence[] {
    if (this.#bumps.length === 0) return NO_BUMPS;
    const newest = new Map<number, NewFence>();
    for (const { fence } of this.#bumps) {
      const { tableId, version, keepsReads } = fence;
      const before = newest.get(tableId);
      const merged = { tableId, version, keepsReads: keepsReads && before?.keepsReads !== false };
      const addsColumns = fence.addsColumns === true || before?.addsColumns === true;
      newest.set(tableId, merged.keepsReads && addsColumns ? { ...merged, addsColumns } : merged);
    }
    return [...newest.values()];
  }

  /** Returns the schema changes for which other nodes need a cache invalidation. */
  invalidations(): readonly NewFence[] {
    const used = new Set(
      this.#bumps
        .filter(({ fence }) => fence.isUnused !== true || fence.isAnnounced === true)
        .map(({ fence }) => fence.tableId),
    );
    return this.bumps().filter(({ tableId }) => used.has(tableId));
  }

  /**
   * Records the schema version with which the write after number `seq` was planned. Returns true if that version was
   * not recorded yet.
   */
  notePlanned({ tableId, version }: TableFence, seq: number): boolean {
    for (const known of this.#planned) {
      if (known.tableId === tableId && known.version === version) return false;
    }
    this.#planned = appended(this.#planned, { tableId, version, seq });
    return true;
  }

  /** Returns whether the transaction has written the table under another version, which it has not set itself. */
  wroteOtherVersion(table: TableFence): boolean {
    for (let i = 0; i < this.#planned.length; i++) {
      const { tableId, version } = this.#planned[i] as Numbered;
      if (tableId === table.tableId && version !== table.version)
        return this.fencesToCheck(table).length > 0;
    }
    return false;
  }

  /**
   * Returns the planned schema versions that the commit must verify. Only those that the transaction has set are exempt.
   * TXN-54: its own change may build on a newer version than its earlier writes, which then lack a new index's entries.
   */
  planned(): readonly TableFence[] {
    return this.#bumps.length === 0 ? this.#planned.slice() : this.#plannedBeforeBumps();
  }

  #plannedBeforeBumps(): readonly TableFence[] {
    const firstVersions = new Map(
      this.#bumps.toReversed().map(({ fence }) => [fence.tableId, fence.version]),
    );
    return this.#planned.filter(
      ({ tableId, version }) => version < (firstVersions.get(tableId) ?? Infinity),
    );
  }

  /**
   * Returns the fences that a request on this table must have checked. There are none if the transaction has altered
   * the table itself: the fence is in its read set, and it may use both the old and the new version.
   */
  fencesToCheck(table: TableFence | undefined): readonly TableFence[] {
    if (table === undefined) return NO_FENCES;
    return this.#isLocked?.has(table.tableId) === true ? NO_FENCES : [table];
  }

  rollbackTo(writeSeq: number): void {
    this.#bumps = this.#bumps.filter(({ seq }) => seq <= writeSeq);
    this.#isLocked = undefined;
    for (const { fence } of this.#bumps) this.#index(fence);
    this.#planned = this.#planned.filter(({ seq }) => seq < writeSeq);
  }
}

/** Groups keys by their table and its schema version. */
export function byTable<Item extends FencedKey>(
  items: readonly Item[],
): Iterable<{ keys: Key[]; first: Item }> {
  const groups = Map.groupBy(items, ({ table }) => `${table.tableId} ${table.version}`);
  return Array.from(groups.values(), (group) => ({
    keys: group.map(({ key }) => key),
    first: must(group[0]),
  }));
}
