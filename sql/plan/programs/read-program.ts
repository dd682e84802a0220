/**
 * The row program of a query that returns at most one row. It runs as plain function calls, without operators, and
 * creates a promise only when it has to wait. It always runs at the gateway.
 */
import { must } from '../../../base/assert.ts';
import type { KvRow, LockedRow, UpcomingLock } from '../../../base/kv/kv-txn.ts';
import { thenMaybe, type MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key } from '../../../base/span.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import { compileScalar } from '../../compile/compile-scalar.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { RowReader } from '../../exec/tables/table-codec.ts';
import { BY_SLOT, SlotExpressions } from '../../programs/slot-expressions.ts';
import type { Row } from '../../types/datum.ts';
import { rowCounts } from '../build/row-sources.ts';
import type { ScanFilters } from '../filters/scan-filter.ts';
import type { Frame } from '../frame.ts';
import { readRevision } from '../row-revision.ts';
import { RowLookup, bySlot } from './row-lookup.ts';
import type { RowSource } from './row-source.ts';
import { contentUsesOf } from '../../algebra/content-uses.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';

export class ReadProgram {
  readonly kind = 'read';
  /** Undefined for a query without a table. */
  readonly lookup: RowLookup | undefined;
  readonly readsRevision: boolean;
  readonly #filters: ScanFilters | undefined;
  readonly #read: RowReader | undefined;
  readonly #conditions: SlotExpressions;
  readonly #outputs: SlotExpressions;
  readonly #limit: Parameters<typeof rowCounts>[0] | undefined;

  /** `used` are the columns that the conditions and outputs need. */
  constructor(source: RowSource, used: ReadonlySet<ColumnId>) {
    const { lookup, limit } = source;
    const columns = lookup?.scan.columns ?? [];
    const ordinals = columns.flatMap(({ id }, ordinal) => (used.has(id) ? ordinal : []));
    const slots = new Map(ordinals.map((ordinal, slot) => [must(columns[ordinal]).id, slot]));
    const revision = lookup?.scan.revisionColumn?.id;
    this.readsRevision = revision !== undefined && used.has(revision);
    if (revision !== undefined) slots.set(revision, ordinals.length);
    const compile = (scalars: readonly Scalar[]): SlotExpressions =>
      new SlotExpressions(scalars.map((each) => bySlot(each, slots)));
    const read = isRewriteOn('unfetched large values')
      ? contentUsesOf([...source.conditions, ...source.outputs])
      : used;
    const needed = ordinals.filter((ordinal) => read.has(must(columns[ordinal]).id));
    this.lookup = lookup && new RowLookup(source, needed);
    this.#filters = lookup?.node.byKey?.filters;
    this.#read = this.lookup?.codec.narrowReaderOf(ordinals);
    this.#conditions = compile(lookup ? source.conditions : source.preconditions);
    this.#outputs = compile(source.outputs);
    this.#limit = limit && {
      limit: limit.limit && compileScalar(limit.limit, BY_SLOT),
      offset: limit.offset && compileScalar(limit.offset, BY_SLOT),
    };
  }

  tag(count: number): string {
    return count === 0 ? 'SELECT 0' : 'SELECT 1';
  }

  /** Returns the row, if there is one. Without a transaction, it performs a latest read. */
  run(frame: Frame): MaybePromise<Row | undefined> {
    const { lookup } = this;
    if (lookup === undefined)
      return this.#isEmpty(frame) ? undefined : this.#result(undefined, NO_ROW, frame);
    const key = this.keyOf(frame);
    if (key === undefined) return undefined;
    const { txn, reads = txn, kv, signal } = frame.execution;
    if (lookup.lock !== undefined) {
      const locked = lookup.lockRow(key, frame, this.#matcher(frame));
      return locked instanceof Promise
        ? locked.then(this.#resultOfLocked.bind(this, key, frame))
        : this.resultOf(key, locked?.value, frame);
    }
    const { fence } = lookup;
    const value =
      reads === undefined
        ? kv.latestGet(key, fence, signal)
        : reads.get(key, fence, this.#filters?.ofLookups(frame));
    return value instanceof Promise
      ? value.then(this.#resultOfRead.bind(this, key, frame))
      : this.resultOf(key, value, frame);
  }

  #resultOfLocked(
    key: Key,
    frame: Frame,
    row: LockedRow | undefined,
  ): MaybePromise<Row | undefined> {
    return this.resultOf(key, row?.value, frame);
  }

  #resultOfRead(
    key: Key,
    frame: Frame,
    value: Uint8Array | undefined,
  ): MaybePromise<Row | undefined> {
    return this.resultOf(key, value, frame);
  }

  /** The first step of `run` for a query with a table. Returns undefined if the result is empty. */
  keyOf(frame: Frame): Key | undefined {
    return this.#limit && this.#isEmpty(frame) ? undefined : this.lookup?.keyOf(frame);
  }

  /** The last step of `run`, once the key has been read. */
  resultOf(key: Key, value: Uint8Array | undefined, frame: Frame): MaybePromise<Row | undefined> {
    if (value === undefined) return undefined;
    const { tally, related } = frame.execution;
    if (this.lookup !== undefined) related.countReads(this.lookup.codec.table.id, 'fetch', 1);
    if (tally !== undefined) tally.rows++;
    const row = must(this.#read)({ key, value });
    if (!this.readsRevision) return this.#result(key, row, frame);
    return this.#withRevision(key, row, frame);
  }

  #withRevision(key: Key, row: Row, frame: Frame): MaybePromise<Row | undefined> {
    const revision = readRevision(frame, key, must(this.lookup).codec.keyFence);
    return thenMaybe(revision, (found) => this.#result(key, [...row, found], frame));
  }

  upcomingLock(frame: Frame): UpcomingLock | undefined {
    return this.#isEmpty(frame) ? undefined : this.lookup?.upcomingLock(frame);
  }

  #isEmpty(frame: Frame): boolean {
    return this.#limit !== undefined && rowCounts(this.#limit, frame, undefined).limit === 0;
  }

  #result(key: Key | undefined, row: Row, frame: Frame): MaybePromise<Row | undefined> {
    const holds = this.#conditions.isEmpty || this.#conditions.holdFor(row, frame);
    return holds instanceof Promise
      ? holds.then(this.#output.bind(this, key, row, frame))
      : this.#output(key, row, frame, holds);
  }

  #output(
    key: Key | undefined,
    row: Row,
    frame: Frame,
    holds: boolean,
  ): MaybePromise<Row | undefined> {
    if (!holds) return undefined;
    if (this.lookup?.lock !== undefined && this.lookup.isTentative)
      frame.execution.txn?.spareLocks.keep([must(key)]);
    const values = this.#outputs.valuesOf(row, frame);
    const isSkipped = this.#limit && rowCounts(this.#limit, frame, undefined).offset > 0;
    return isSkipped ? thenMaybe(values, () => undefined) : values;
  }

  #matcher(frame: Frame): ((row: KvRow) => boolean) | undefined {
    if (this.#conditions.isEmpty || this.readsRevision) return undefined;
    return (row) => this.#conditions.test(must(this.#read)(row), frame);
  }
}
