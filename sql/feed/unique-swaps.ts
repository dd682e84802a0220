/**
 * Replaces updates that could fail on a consumer. A transaction can swap the unique keys of two rows, and then no order
 * of its two net updates is valid. So if it changes a unique column in several rows of a table, each of those updates
 * becomes a delete and an insert. A single such update is safe, because deletes precede it and inserts follow it.
 */
import { must } from '../../base/assert.ts';
import { RANK, type FeedChange } from '../../base/kv/kv-feed.ts';
import type { Timestamp } from '../../base/timestamp.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import { isExclusion } from '../catalog/tables/exclusion.ts';
import { codecOf } from '../exec/tables/table-codec.ts';
import { compileRawDecoder } from '../rowcodec/row-value.ts';
import type { RowOrder } from './row-order.ts';

type ChangeTest = (change: FeedChange) => boolean;

const tests = new WeakMap<TableDescriptor, ChangeTest>();

/** Returns whether an update may have changed a column on which a unique or exclusion index depends. */
function changesUniqueKey(table: TableDescriptor, change: FeedChange): boolean {
  let test = tests.get(table);
  if (test === undefined) tests.set(table, (test = compileTest(table)));
  return test(change);
}

function compileTest(table: TableDescriptor): ChangeTest {
  const ids = codecOf(table)
    .indexes.filter(
      ({ index }) => index.isUnique || index.timing !== undefined || isExclusion(index),
    )
    .flatMap(({ ordinals }) => ordinals.map((ordinal) => must(table.columns[ordinal]).id));
  if (ids.length === 0) return () => false;
  const storedForms = compileRawDecoder([...new Set(ids)].sort((a, b) => a - b));
  return ({ value, old }) => {
    if (value === undefined || old === undefined) return false;
    const before = storedForms(old);
    return storedForms(value).some((each, i) => each !== before[i]);
  };
}

interface SplitRanks {
  readonly delete: number;
  readonly insert: number;
}

/** For a feed that sends deletes before it has seen the updates: the delete keeps its place, and the insert is last. */
export const SPLIT_IN_PLACE: SplitRanks = { delete: RANK.update, insert: RANK.insert + 1 };

export class UniqueSwaps {
  readonly #order: RowOrder;
  readonly #ranks: SplitRanks;
  /** The transaction and table of the last update of a unique key. `first` is held back while it is the only one. */
  #current: { ts: Timestamp; tableId: number; first: FeedChange | undefined } | undefined;

  constructor(order: RowOrder, ranks: SplitRanks = RANK) {
    this.#ranks = ranks;
    this.#order = order;
  }

  /** Passes on the change, or its replacement. Changes must arrive in order of timestamp and key. */
  add(table: TableDescriptor, change: FeedChange): void {
    if (!changesUniqueKey(table, change)) {
      this.#order.push(change);
      return;
    }
    const current = this.#current;
    if (current?.ts !== change.ts || current.tableId !== table.id) {
      this.finishUpTo(change.ts);
      this.#current = { ts: change.ts, tableId: table.id, first: change };
      this.#order.cut();
      return;
    }
    if (current.first !== undefined) this.#pushLate(current.first, true);
    current.first = undefined;
    this.#pushSplit(change);
  }

  /** Whether a transaction that is not finished has updated a unique key, so that its order is not final. */
  get isPending(): boolean {
    return this.#current !== undefined;
  }

  /** Passes on the update that was held back, if its commit is at or below `ts`. */
  finishUpTo(ts: Timestamp): void {
    if (this.#current === undefined || this.#current.ts > ts) return;
    if (this.#current.first !== undefined) this.#pushLate(this.#current.first, false);
    this.#current = undefined;
  }

  #pushLate(update: FeedChange, isSplit: boolean): void {
    this.#order.cut();
    if (isSplit) this.#pushSplit(update);
    else this.#order.push(update);
    this.#order.cut();
  }

  #pushSplit(update: FeedChange): void {
    this.#order.push({ ...update, value: undefined }, this.#ranks.delete);
    this.#order.push({ ...update, old: undefined }, this.#ranks.insert);
  }
}
