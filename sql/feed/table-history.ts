/**
 * The descriptors that one table had during the commits that a row feed has not delivered yet. FEED-7: a row is decoded
 * by the descriptor as of its commit. The catalog cache cannot provide that, because it has only the current one.
 */
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import { TS_ZERO, type Timestamp } from '../../base/timestamp.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';

interface TableVersion {
  readonly ts: Timestamp;
  /** Undefined once the table is dropped. */
  readonly table: TableDescriptor | undefined;
}

export class TableHistory {
  /** Oldest first, and never empty. */
  readonly #versions: TableVersion[];

  constructor(first: TableDescriptor) {
    this.#versions = [{ ts: TS_ZERO, table: first }];
  }

  add(ts: Timestamp, table: TableDescriptor | undefined): void {
    this.#versions.push({ ts, table });
  }

  /** Returns the descriptor of the rows that the commit at `ts` writes. */
  after(ts: Timestamp): TableDescriptor | undefined {
    return this.#versions.findLast((each) => each.ts <= ts || isBroken('FEED-7'))?.table;
  }

  /** Returns the descriptor of the rows that the commit at `ts` replaces. */
  before(ts: Timestamp): TableDescriptor | undefined {
    return this.after((ts - 1) as Timestamp);
  }

  /** Forgets the descriptors that no commit above `resolved` needs. */
  trim(resolved: Timestamp): void {
    const current = this.#versions.findLastIndex(({ ts }) => ts <= resolved);
    this.#versions.splice(0, current);
  }
}
