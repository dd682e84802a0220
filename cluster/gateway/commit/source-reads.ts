/** Takes the sources of copies out of a transaction's read set, as far as its footprint allows (TXN-48). */
import { CATALOG_SPAN, FIRST_USER_ID, tableSpan } from '../../../base/kv/keyspace.ts';
import type { KvSources } from '../../../base/kv/kv-txn.ts';
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { KEY_MAX, KEY_MIN } from '../../../base/span.ts';
import type { Footprint } from '../footprint.ts';

type Parts = Pick<Footprint, 'deferred' | 'grants' | 'keysWrittenIn' | 'reads' | 'writes'>;

export class SourceReads implements KvSources {
  readonly #footprint: Parts;

  constructor(footprint: Parts) {
    this.#footprint = footprint;
  }

  readPast(isOn: boolean): void {
    this.#footprint.reads.isReadingPast = isOn;
  }

  forgetPast(): void {
    const { reads } = this.#footprint;
    const ids = [...(reads.pastTables ?? [])];
    reads.pastTables = undefined;
    // A function of the query may have written a table, and must not lose an update there.
    reads.dropTables(new Set(ids.filter((id) => this.#isOnlyRead(id))));
  }

  forgetAll(newIds: ReadonlySet<number>): void {
    const { reads } = this.#footprint;
    const olderIds = reads.tables.filter((id) => id >= FIRST_USER_ID && !newIds.has(id));
    const isAtSnapshot =
      writesOnly(this.#footprint, newIds) && olderIds.every((id) => this.#isOnlyRead(id));
    // A fencing check (COORD-3) must hold at the commit, and only a participant verifies it.
    if (reads.hasKeptChecks || reads.skippingScans !== undefined) return;
    if (isAtSnapshot || isBroken('TXN-48')) reads.dropTables(new Set(olderIds));
  }

  /** A lock must hold at the commit too (TXN-6). */
  #isOnlyRead(tableId: number): boolean {
    const span = tableSpan(tableId);
    const [written] = this.#footprint.keysWrittenIn(span);
    return written === undefined && this.#footprint.grants.of(span).length === 0;
  }
}

/** Returns whether all writes lie in the catalog and in these tables. */
function writesOnly({ writes, deferred }: Parts, tableIds: ReadonlySet<number>): boolean {
  let start = KEY_MIN;
  for (const allowed of [CATALOG_SPAN, ...[...tableIds].sort((a, b) => a - b).map(tableSpan)]) {
    if (start < allowed.start && writes.touches({ start, end: allowed.start })) return false;
    start = allowed.end;
  }
  return deferred.isEmpty && !writes.touches({ start, end: KEY_MAX });
}
