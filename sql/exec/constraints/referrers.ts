/**
 * Finds the rows that reference a given row through a foreign key, by index or by scanning the referencing table.
 *
 * One search serves many events: it also finds the referencing rows for later events in the queue, and caches them.
 * Each answer is still exact at the time it is used:
 *
 * - A cached row that the transaction has written is read again.
 * - Rows that referential actions write are added to the cache (`noteWritten`).
 * - The cache is dropped when a routine writes to the table.
 */
import { isPromise } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvRow, ScanOptions } from '../../../base/kv/kv-txn.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import { columnIdIn, isPartitioned, membersOf } from '../../catalog/partitions/inheritance-tree.ts';
import type { Row } from '../../types/datum.ts';
import { ForeignKeyLink } from './foreign-key-link.ts';
import { KeyMap } from '../key-map.ts';
import { MemoryBudget, datumBytes, rowBytes } from '../memory-budget.ts';
import type { EventContext } from './referential-work.ts';
import { codecOf } from '../tables/table-codec.ts';
import { must } from '../../../base/assert.ts';
import { partitionFor } from '../tables/partition-routes.ts';
import type { SpanRead } from '../operators/prefetch-span.ts';
import { prefetchSpan } from '../operators/prefetch-span.ts';
import { Runahead, prefetcherOf } from '../runahead.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { constraintFence } from '../tables/needed-values.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A table that holds referencing rows: the table of the foreign key, or one of its partitions. */
interface ReferencingTable {
  readonly link: ForeignKeyLink;
  /** Set if the table is a partition. */
  readonly member: Member | undefined;
  /** The table's place in the order of the tree. */
  readonly position: number;
}

export interface Referrer {
  readonly holder: ReferencingTable;
  readonly key: Key;
  /** The referencing row, in the column layout of `holder`. */
  readonly row: Row;
}

/** Receives a referencing row and the key that it references. Returns false to end the search. */
type Visit = (referrer: Referrer, referenced: Key) => boolean;

interface SpanSearch extends SpanRead {
  readonly holder: ReferencingTable;
  readonly span: Span;
  /** The index or table whose scan is counted. */
  readonly oid: number;
}

/** What all spans of one search share. */
interface Wanted {
  readonly isWanted: (referenced: Key) => boolean;
  readonly visit: Visit;
  readonly first: ReferencingTable | undefined;
  readonly isBulk: boolean;
  /** The scanned rows or index entries that have not been visited yet. */
  readonly entries: KvRow[];
}

/** Passes the referenced rows of the current and later events to `visit`, until it returns false. */
export type UpcomingRows = (visit: (row: Row) => boolean) => Steps<void>;

/** One search looks up at most this many referenced rows in the index. A search for more scans the table. */
const SEARCHES_MAX = threshold('referrers.SEARCHES_MAX', 1000, 1);
/** The rows of several spans are fetched together, once there are this many. */
const GATHERED_ROWS = threshold('referrers.GATHERED_ROWS', 128, 1);
/** The most cached rows that are checked without yielding. */
const UNYIELDING_ROWS_MAX = threshold('referrers.UNYIELDING_ROWS_MAX', 200, 0);
/** The number of scanned rows that cost as much as one lookup. */
const ROWS_PER_LOOKUP = 10;

export class Referrers {
  readonly #context: EventContext;
  readonly #link: ForeignKeyLink;
  readonly #referencingTables: ReadonlyMap<number, ReferencingTable>;
  readonly #tree: Member | undefined;
  readonly #upcoming: UpcomingRows;
  readonly #budget: MemoryBudget;
  /** The referencing rows of each referenced key. A list may contain duplicates, and rows that have changed since. */
  readonly #cache = new KeyMap<Referrer[]>();
  /** The referenced keys whose lists `noteWritten` has appended to, and which must be sorted again before use. */
  readonly #unordered = new Set<Key>();
  /** The trigger host's `writeCount` when the cache was last known to be complete. */
  #writeCount = 0;
  /** How many referenced rows the next search covers. It shrinks when a cache was useless or too large. */
  #window = Infinity;
  #windowMax = Infinity;
  readonly #isWritten = ({ key }: Referrer): boolean => this.#context.ports.txn.wrote(key);

  /** `tree` is the partition tree of the referencing table, if that is partitioned. */
  constructor(
    context: EventContext,
    link: ForeignKeyLink,
    tree: Member | undefined,
    upcoming: UpcomingRows,
  ) {
    this.#context = context;
    this.#link = link;
    this.#referencingTables = referencingTablesOf(link, tree);
    this.#tree = tree;
    this.#upcoming = upcoming;
    this.#budget = MemoryBudget.forUnspillable('foreign key check', context.ports);
  }

  /** Passes each row that currently references `key` to `visit`, which must not write. */
  *each(key: Key, referenced: Row, visit: Visit, limit?: 1): Steps<void> {
    if (this.#isOutdated()) this.#dropCache(1);
    if (this.#cache.get(key) === undefined) yield* this.#fillCache(limit && key);
    const cached = this.#cache.get(key);
    if (cached === undefined) {
      yield* this.#search([referenced], (each) => each === key, visit, limit);
      return;
    }
    const { queue } = this.#context;
    let previous: Key | undefined;
    if (this.#unordered.delete(key)) cached.sort(byKey);
    for (const listed of cached) {
      if (listed.key === previous) continue;
      previous = listed.key;
      const referrer = this.#isWritten(listed) ? yield* this.#readAgain(listed, key) : listed;
      if (referrer !== undefined && !visit(referrer, key)) return;
      if (queue.yielder.isDue()) yield* queue.yielder.yieldNow();
    }
  }

  /** Returns the rows that `each` would visit, if they are few and the cache has their current versions. */
  cached(key: Key): readonly Referrer[] | undefined {
    if (this.#isOutdated()) this.#dropCache(1);
    const cached = this.#cache.get(key);
    if (cached === undefined || cached.length > UNYIELDING_ROWS_MAX.value) return undefined;
    // This also excludes a list that `noteWritten` has appended to.
    return cached.some(this.#isWritten) ? undefined : cached;
  }

  /** Adds a row that a referential action has written to the cache, if it references a cached key. */
  noteWritten(tableId: number, key: Key, row: Row): void {
    const holder = this.#referencingTables.get(tableId);
    if (holder === undefined || this.#budget.isEmpty) return;
    const referenced = this.#referenceOf(holder, row);
    if (referenced === undefined || this.#cache.get(referenced) === undefined) return;
    this.#unordered.add(referenced);
    if (!this.#tryCache({ holder, key, row }, referenced)) this.#dropCache(this.#cache.size / 4);
  }

  close(): void {
    this.#dropCache(this.#window);
  }

  #isOutdated(): boolean {
    const host = this.#context.ports.tables.triggers;
    const since = this.#writeCount;
    this.#writeCount = host.writeCount;
    if (host.writeCount === since || this.#budget.isEmpty) return false;
    return [...this.#referencingTables.keys()].some((id) => host.hasWritten(id, since));
  }

  #dropCache(window: number): void {
    this.#cache.clear();
    this.#unordered.clear();
    this.#budget.reset();
    this.#window = window;
  }

  /**
   * Prefetches the referencing rows for the upcoming events. The cache stays empty if there is only one key to search
   * for, or no memory for more. The search also stops at the first row that references `forbidden`, because the
   * statement is then about to fail.
   */
  *#fillCache(forbidden: Key | undefined): Steps<void> {
    this.#dropCache(this.#window);
    while (this.#window >= 2) {
      const rows: Row[] = [];
      let count = 0;
      yield* this.#upcoming((row) => {
        const key = this.#link.keyOf(row);
        if (key === undefined || this.#cache.get(key) !== undefined) return true;
        if (!this.#budget.tryAdd(datumBytes(key))) return false;
        this.#cache.set(key, []);
        if (rows.length <= SEARCHES_MAX.value) rows.push(row);
        return ++count < this.#window;
      });
      if (count < 2) {
        this.#dropCache(this.#window);
        return;
      }
      if (count > SEARCHES_MAX.value && this.#areLookupsCheaper(count)) {
        this.#dropCache((this.#windowMax = SEARCHES_MAX.value));
        continue;
      }
      const isWanted = (key: Key): boolean => this.#cache.get(key) !== undefined;
      const seen = { isForbidden: false };
      const visit: Visit = (referrer, referenced) =>
        !(seen.isForbidden = referenced === forbidden) && this.#tryCache(referrer, referenced);
      if (yield* this.#search(rows, isWanted, visit)) break;
      if (seen.isForbidden) {
        this.#dropCache(this.#window);
        return;
      }
      this.#dropCache(count / 4);
    }
    this.#window = Math.min(Math.max(1, this.#window) * 2, this.#windowMax);
  }

  #areLookupsCheaper(count: number): boolean {
    const { tables } = this.#context.ports;
    let saved = 0;
    for (const { link } of this.#referencingTables.values()) {
      if (!link.isIndexed) return false;
      saved += (tables.estimatedRows(link.from) ?? 0) - count * ROWS_PER_LOOKUP;
    }
    return saved > 0;
  }

  #tryCache(referrer: Referrer, referenced: Key): boolean {
    const list = this.#cache.get(referenced);
    if (list === undefined) return true;
    list.push(referrer);
    return this.#budget.tryAdd(rowBytes(referrer.row) + datumBytes(referrer.key));
  }

  /** Reads a cached row again. Returns undefined if it has been deleted or now references another key. */
  *#readAgain({ holder, key }: Referrer, referenced: Key): Steps<Referrer | undefined> {
    const codec = codecOf(holder.link.from);
    const value = yield* wait(this.#context.ports.txn.get(key, constraintFence(codec.table)));
    if (value === undefined) return undefined;
    const row = codec.readRow({ key, value });
    return this.#referenceOf(holder, row) === referenced ? { holder, key, row } : undefined;
  }

  #referenceOf({ link }: ReferencingTable, row: Row): Key | undefined {
    const reference = link.referenceOf(row, this.#context.ports.ctx);
    return typeof reference === 'object' ? reference.key : undefined;
  }

  /**
   * Searches for the rows that reference `rows`, and returns false if `visit` stopped the search. With more than
   * `SEARCHES_MAX` rows it scans the table and relies on `isWanted`, so `rows` need not be complete.
   */
  *#search(
    rows: readonly Row[],
    isWanted: (referenced: Key) => boolean,
    visit: Visit,
    limit?: 1,
  ): Steps<boolean> {
    const { ports, queue } = this.#context;
    const pruned = this.#partitionsFor(rows);
    if (pruned === undefined) yield* this.#context.links.confirm(this.#tree);
    const holders = pruned ?? [...this.#referencingTables.values()];
    const runahead = new Runahead<SpanSearch>(ports.txn, ports, (each, { prefetch }) =>
      prefetchSpan(prefetch.reads, each.span, each),
    );
    const wanted = {
      isWanted,
      visit,
      first: holders[0],
      isBulk: rows.length > SEARCHES_MAX.value,
      entries: [],
    };
    // With runahead, the rows of each span are prefetched together with it.
    const mayGather = isRewriteOn('gathered row fetches') && prefetcherOf(ports.txn) === undefined;
    const tablesAtOnce = Math.ceil(SEARCHES_MAX.value / rows.length);
    try {
      for (let from = 0; from < holders.length; from += tablesAtOnce) {
        const searches = holders
          .slice(from, from + tablesAtOnce)
          .flatMap((holder) => this.#searchesIn(holder, rows, limit));
        for (const [at, search] of searches.entries()) {
          // The first span belongs to the current event, so one of its rows can end the search.
          const gathers =
            mayGather && at > 0 && search.fetchesRows && searches[at + 1]?.holder === search.holder;
          if (!(yield* runahead.during(this.#searchSpan(search, wanted, gathers), searches, at)))
            return false;
          yield* queue.yielder.after(1);
        }
      }
    } finally {
      runahead.close();
    }
    return true;
  }

  #searchesIn(holder: ReferencingTable, rows: readonly Row[], limit: 1 | undefined): SpanSearch[] {
    const { link } = holder;
    const { ctx } = this.#context.ports;
    const codec = codecOf(link.from);
    const usesIndex = link.isIndexed && rows.length <= SEARCHES_MAX.value;
    const spans = usesIndex ? rows.map((row) => link.spanFor(row, ctx)) : [codec.span];
    const fetchesRows = usesIndex && link.secondaryIndex !== undefined;
    const options = this.#scanOptions(link, rows, limit);
    const oid = (usesIndex ? link.indexOid : undefined) ?? link.from.id;
    return Array.from(distinct(spans), (span) => ({
      holder,
      span,
      oid,
      codec,
      fence: constraintFence(link.from),
      options,
      fetchesRows,
    }));
  }

  /** Returns false if `visit` has stopped the search. With `gathers`, it may leave entries to the table's next span. */
  *#searchSpan(search: SpanSearch, wanted: Wanted, gathers: boolean): Steps<boolean> {
    const { holder, span, oid, codec, options } = search;
    const { ports } = this.#context;
    const { entries } = wanted;
    ports.tables.countScans(holder.link.from, oid, 1);
    // All partitions count as one scan of the foreign key's table.
    ports.tally?.add(this.#link, holder === wanted.first ? 1 : 0, 0, 0);
    const cursor = ports.txn.scan(span, constraintFence(codec.table), options);
    try {
      while (cursor.isExhausted !== true) {
        const next = cursor.next();
        const batch = isPromise(next) ? yield* wait(next) : next;
        if (batch === undefined) break;
        for (const entry of batch) entries.push(entry);
        if (gathers && entries.length < GATHERED_ROWS.value) continue;
        if (!(yield* this.#visitEntries(search, wanted))) return false;
      }
    } finally {
      cursor.close();
    }
    return gathers || entries.length === 0 || (yield* this.#visitEntries(search, wanted));
  }

  *#visitEntries(
    { holder, codec, options, fetchesRows }: SpanSearch,
    { isWanted, visit, isBulk, entries }: Wanted,
  ): Steps<boolean> {
    const { ports, queue } = this.#context;
    const batch = entries.splice(0);
    const counts = { read: 0, found: 0 };
    try {
      for (const stored of fetchesRows ? yield* this.#rowsOf(holder.link, batch, options) : batch) {
        const row = codec.readRow(stored);
        const referenced = this.#referenceOf(holder, row);
        const isFound = referenced !== undefined && isWanted(referenced);
        counts.read++;
        if (isFound) counts.found++;
        if (isFound && !visit({ holder, key: stored.key, row }, referenced)) return false;
        if (queue.yielder.isDue()) yield* queue.yielder.yieldNow();
      }
    } finally {
      // An index would not replace a bulk scan.
      ports.tally?.add(this.#link, 0, counts.read, isBulk ? counts.read : counts.found);
    }
    return true;
  }

  /**
   * Returns the only partitions that can have rows which reference `rows`, in the order of the tree. Returns undefined
   * unless the foreign key determines a partition for each of them.
   */
  #partitionsFor(rows: readonly Row[]): readonly ReferencingTable[] | undefined {
    const tree = this.#tree;
    if (tree === undefined || rows.length > SEARCHES_MAX.value) return undefined;
    const { from, fromOrdinals } = this.#link;
    const isKnown = (member: Member): boolean =>
      must(member.table.family?.key).columns.every(({ columnId }) =>
        this.#link.key.columnIds.includes(columnIdIn(from, member.table, columnId)),
      );
    const found = new Set<Member>();
    for (const row of rows) {
      const values = this.#link.referencingValues([row], this.#context.ports.ctx);
      if (values?.every(({ length }) => length === 1) !== true) return undefined;
      const referencing = from.columns.map((_, i) => values[fromOrdinals.indexOf(i)]?.[0] ?? null);
      let member: Member | undefined = tree;
      while (member !== undefined && isPartitioned(member.table))
        member = isKnown(member) ? partitionFor(member, referencing) : undefined;
      if (member === undefined) return undefined;
      found.add(member);
    }
    const holders = Array.from(found, ({ table }) => must(this.#referencingTables.get(table.id)));
    return holders.length < 2 ? holders : holders.sort((a, b) => a.position - b.position);
  }

  /** Unless its span holds only referencing rows, a scan has a read filter, so that other rows cause no conflict. */
  #scanOptions(link: ForeignKeyLink, rows: readonly Row[], limit: 1 | undefined): ScanOptions {
    if (rows.length > SEARCHES_MAX.value) return {};
    if (link.isCovered) return limit === undefined ? {} : { limit };
    const { tables, ctx } = this.#context.ports;
    return { filter: tables.referrerFilter(link, rows, ctx) };
  }

  /** Fetches the rows that index entries point to. */
  *#rowsOf(
    { from }: ForeignKeyLink,
    entries: readonly KvRow[],
    { filter }: ScanOptions,
  ): Steps<KvRow[]> {
    const codec = codecOf(from);
    const keys = entries.map((entry) => codec.keyOfEntry(entry));
    const values = yield* wait(
      this.#context.ports.txn.getMany(keys, constraintFence(from), filter),
    );
    return keys
      .map((key, i) => ({ key, value: values[i] }))
      .filter((row): row is KvRow => row.value !== undefined);
  }
}

function byKey(a: Referrer, b: Referrer): number {
  return a.key < b.key ? -1 : Number(a.key > b.key);
}

/** Removes duplicate spans. Referenced rows can share a span if the index has only some columns of the foreign key. */
function distinct(spans: readonly (Span | undefined)[]): Iterable<Span> {
  const byStart = new Map<Key, Span>();
  for (const span of spans) if (span !== undefined) byStart.set(span.start, span);
  return byStart.values();
}

const referencingPartitions = new WeakMap<
  ForeignKeyLink,
  { readonly tree: Member; readonly holders: ReadonlyMap<number, ReferencingTable> }
>();

/** Returns the tables that store referencing rows, by table id. */
function referencingTablesOf(
  link: ForeignKeyLink,
  tree: Member | undefined,
): ReadonlyMap<number, ReferencingTable> {
  const { from, key, to } = link;
  if (tree === undefined) return new Map([[from.id, { link, member: undefined, position: 0 }]]);
  const known = referencingPartitions.get(link);
  if (known?.tree === tree) return known.holders;
  const holders = new Map<number, ReferencingTable>();
  for (const member of membersOf(tree)) {
    const { table } = member;
    if (isPartitioned(table)) continue;
    const columnIds = key.columnIds.map((id) => columnIdIn(table, from, id));
    const own = new ForeignKeyLink(table, { ...key, columnIds }, to, link.tree);
    holders.set(table.id, { link: own, member, position: holders.size });
  }
  referencingPartitions.set(link, { tree, holders });
  return holders;
}
