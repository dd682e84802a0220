/**
 * What the leaders of all nodes, this one included, have said to be closed (TXN-19): of each node one time, and the entries
 * behind which its ranges are closed at it. A replica is told when it is asked about, or before what was said of it is taken
 * back; so that the time moves on costs nothing for a range.
 */
import type { NodeId, RangeId } from '../../src/base/ids.ts';
import type { Timestamp } from '../../src/base/timestamp.ts';
import { TS_ZERO } from '../../src/base/timestamp.ts';
import type { Replica } from '../replica/replica.ts';

export type Position = readonly [id: RangeId, index: number, term: number];

/** What a node tells the others. */
export interface Announcement {
  readonly number: number;
  readonly ts: Timestamp;
  /** `closed` are all that there are; else those that were not, or behind another entry, the last time. */
  readonly isWhole: boolean;
  readonly closed: readonly Position[];
  /** No longer among them. */
  readonly open: readonly RangeId[];
}

/** Of one node. */
interface Page {
  /** Of the announcement that goes on with it. Undefined: one was missed, and its time stands still. */
  next: number | undefined;
  ts: Timestamp;
  readonly indexes: Map<RangeId, number>;
}

export class ClosedBook {
  readonly #replicaOf: (range: RangeId) => Replica | undefined;
  readonly #pages = new Map<NodeId, Page>();

  constructor(replicaOf: (range: RangeId) => Replica | undefined) {
    this.#replicaOf = replicaOf;
  }

  /** False: one before it was missed, and nothing is taken of that node until it says everything again. */
  take(from: NodeId, { number, ts, isWhole, closed, open }: Announcement): boolean {
    const page: Page = this.#pages.get(from) ?? { next: undefined, ts, indexes: new Map() };
    this.#pages.set(from, page);
    if (!isWhole && page.next !== number) {
      page.next = undefined;
      return false;
    }
    for (const range of isWhole ? page.indexes.keys() : open) {
      this.#tell(range, page);
      page.indexes.delete(range);
    }
    for (const [range, index] of closed) {
      this.#tell(range, page);
      page.indexes.set(range, index);
    }
    page.next = number + 1;
    page.ts = ts;
    return true;
  }

  /** Up to where the range can be read here; 0: it is not known, or not here. */
  closedTs(range: RangeId): Timestamp {
    for (const page of this.#pages.values()) this.#tell(range, page);
    return this.#replicaOf(range)?.closedTs ?? TS_ZERO;
  }

  #tell(range: RangeId, { ts, indexes }: Page): void {
    const index = indexes.get(range);
    if (index === undefined) return;
    const replica = this.#replicaOf(range);
    if (replica !== undefined && ts > replica.closedTs) replica.state.closed.note(ts, index);
  }
}
