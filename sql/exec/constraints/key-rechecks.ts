/**
 * Rechecks deferrable unique keys and exclusion constraints. Their indexes accept conflicting entries. Each written row
 * is queued as an event, which later checks whether the conflict still exists. That check joins the read set, so a
 * concurrent transaction that adds a conflicting row causes a serialization conflict. Writers of the same unique key
 * wait for each other instead, unless the constraint is deferred.
 */
import { must } from '../../../base/assert.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvReads } from '../../../base/kv/kv-txn.ts';
import { isExclusion } from '../../catalog/tables/exclusion.ts';
import { uniqueViolation } from '../../errors/sql-error.ts';
import type { Row } from '../../types/datum.ts';
import { isIdentical } from '../../types/identity.ts';
import { keyDetail } from './constraint-details.ts';
import type { Deferral } from './deferred-constraints.ts';
import { exclusionViolation } from './exclusion-errors.ts';
import { exclusionOf } from './exclusion.ts';
import { requireNonEmptyPeriod } from './periods.ts';
import type { EventContext } from './referential-work.ts';
import type { RelatedTables } from './referential-ports.ts';
import type { IndexCodec } from '../tables/table-codec.ts';
import { codecOf, indexSpan } from '../tables/table-codec.ts';
import type { EventHandler } from '../triggers/event-queue.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { Runahead } from '../runahead.ts';
import { threshold } from '../../../base/thresholds.ts';

/** The most queued rows that are examined to choose the row that an exclusion violation reports. */
const BLAMED_ROWS_MAX = 5000;

/** The set of keys that are known to be unique is cleared when their length adds up to this many bytes. */
const UNIQUE_BYTES_MAX = threshold('key-rechecks.UNIQUE_BYTES_MAX', 64 << 10, 8);

export class KeyRecheck implements EventHandler {
  readonly deferral: Deferral;
  /** PostgreSQL checks a constraint that is not deferrable when the row is written, before any AFTER trigger. */
  readonly firesFirst: boolean;
  readonly selectsAtOnce: boolean;
  readonly #context: EventContext;
  readonly #index: IndexCodec;
  readonly #isExclusion: boolean;
  readonly #schemaEpoch: number;
  /**
   * Keys that belonged to at most one row at their last check. Many events may name a key that all rows but one have
   * given up, and without this cache each lookup would step over all the deleted entries. A duplicate that another
   * statement adds has its own event.
   */
  readonly #unique = new Set<Key>();
  #uniqueBytes = 0;
  /**
   * For the key of each event that awaits `select`, the rows that have taken it since, minus those that have given it
   * up. The event's own row counts. This lets one batch of reads tell which keys were duplicates when they were written.
   */
  readonly #growth = new Map<Key, number>();

  constructor(context: EventContext, index: IndexCodec) {
    const { constraintOid: oid, timing } = index.index;
    this.#context = context;
    this.#index = index;
    this.#schemaEpoch = context.ports.tables.triggers.schemaEpoch;
    this.#isExclusion = isExclusion(index.index);
    this.deferral = { kind: 'key', constraint: { oid, timing }, table: index.table.id };
    this.firesFirst = timing === undefined;
    this.selectsAtOnce = !this.#isExclusion && !isRewriteOn('batched key checks');
  }

  inserted(row: Row): void {
    if (this.#index.index.isTemporal) requireNonEmptyPeriod(this.#index, row);
    this.#forgetUnique();
    if (!this.#isChecked(row)) return;
    this.#context.queue.add(this, [...row]);
    if (this.#isExclusion) return;
    const key = this.#keyOf(row);
    this.#growth.set(key, (this.#growth.get(key) ?? 0) + 1);
  }

  removed(row: Row): void {
    if (this.#growth.size === 0 || !this.#isChecked(row)) return;
    const key = this.#keyOf(row);
    const growth = this.#growth.get(key);
    if (growth !== undefined) this.#growth.set(key, growth - 1);
  }

  #isChecked(row: Row): boolean {
    return this.#index.has(row) && !this.#index.mayRepeat(row);
  }

  #keyOf(row: Row): Key {
    return must(this.#index.entryKey(row, ''));
  }

  updated(before: Row, after: Row): void {
    const { ordinals } = this.#index;
    const isSame = ordinals.every((i) => isIdentical(before[i] ?? null, after[i] ?? null));
    if (isSame) return;
    this.removed(before);
    this.inserted(after);
  }

  /**
   * Selects the rows that conflict with an earlier row. A conflict with a later row is found by that later row's event.
   */
  *select(rows: readonly Row[]): Steps<readonly boolean[]> {
    const { ports, queue } = this.#context;
    if (this.#isExclusion) {
      const found = yield* exclusionOf(this.#index).conflict(ports, rows, queue.yielder);
      return rows.map(() => found !== undefined);
    }
    const keys = rows.map((row) => this.#keyOf(row));
    const lock = this.#context.constraintLock(this.deferral.constraint, 'update');
    const { fence } = codecOf(this.#index.table);
    if (!lock.isDeferred) yield* wait(ports.txn.lockConstraintKeys(keys, fence, lock));
    const runahead = new Runahead<Row>(ports.txn, ports, (row, { prefetch }) =>
      countWithKey(prefetch.reads, this.#index, row, 2),
    );
    const selected: boolean[] = [];
    const seen = new Set<Key>();
    for (const [i, key] of keys.entries()) {
      if (seen.has(key)) {
        selected.push(true);
        continue;
      }
      seen.add(key);
      // The first row with a key was a duplicate if more rows have the key than have been added since.
      const growth = this.#growth.get(key) ?? 1;
      // The key is read in any case, so that `fire` finds the result in `#unique`.
      const counting = this.#hasMoreThan(Math.max(1, growth), this.#index, must(rows[i]), key);
      selected.push((yield* runahead.during(counting, rows, i)) || growth < 1);
      yield* queue.yielder.after(1);
    }
    runahead.close();
    this.#growth.clear();
    return selected;
  }

  *fire(row: Row): Steps<void> {
    const { ports, queue } = this.#context;
    const { txn, tables, ctx: format } = ports;
    const isCurrent = tables.triggers.schemaEpoch === this.#schemaEpoch;
    const { table, constraint } = this.deferral;
    const index = isCurrent ? this.#index : yield* currentIndex(tables, table, constraint.oid);
    if (index === undefined) return;
    if (!this.#isExclusion) {
      if (!(yield* this.#hasMoreThan(1, index, row, must(index.entry(row, '')).key))) return;
      const detail = keyDetail(index.table, index.index, row, format);
      throw uniqueViolation(index.table, index.index.name, detail);
    }
    const exclusion = exclusionOf(index);
    const own = yield* exclusion.conflict(ports, [row], queue.yielder);
    if (own === undefined) return;
    // If two new rows conflict, the error names the later one first.
    const rows: Row[] = [];
    yield* queue.readAhead(this, (event) => rows.push(event) < BLAMED_ROWS_MAX);
    const found = (yield* exclusion.conflict(ports, rows.reverse(), queue.yielder)) ?? own;
    throw yield* exclusionViolation(txn, index, found, { format, isNew: false });
  }

  /** Whether more than `count` rows have the same index key as `row`. `count` must be at least 1. */
  *#hasMoreThan(count: number, index: IndexCodec, row: Row, key: Key): Steps<boolean> {
    if (this.#unique.has(key)) return false;
    const found = yield* countWithKey(this.#context.ports.txn, index, row, count + 1);
    if (found > 1) return found > count;
    if (this.#uniqueBytes > UNIQUE_BYTES_MAX.value) this.#forgetUnique();
    this.#unique.add(key);
    this.#uniqueBytes += key.length;
    return false;
  }

  #forgetUnique(): void {
    if (this.#uniqueBytes > 0) this.#unique.clear();
    this.#uniqueBytes = 0;
  }
}

/**
 * Returns the current version of a constraint's index, or undefined if the constraint or its table has been dropped.
 */
export function* currentIndex(
  tables: RelatedTables,
  tableId: number,
  oid: number | undefined,
): Steps<IndexCodec | undefined> {
  const table = yield* tables.byId(tableId);
  return table && codecOf(table).indexes.find(({ index }) => index.constraintOid === oid);
}

/** Counts the rows that have the key of `row`, and stops at `limit`. */
function* countWithKey(txn: KvReads, index: IndexCodec, row: Row, limit: number): Steps<number> {
  const bound = { values: index.values(row), isInclusive: true };
  const span = indexSpan(index.prefix, index.columns, bound, bound);
  const cursor = txn.scan(span, codecOf(index.table).fence, { limit });
  let count = 0;
  while (count < limit) {
    const rows = yield* wait(cursor.next());
    if (rows === undefined) break;
    count += rows.length;
  }
  cursor.close();
  return count;
}
