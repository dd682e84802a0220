/**
 * Checks row feeds by maintaining a copy of the tables from them, as a subscriber would. Every change must fit the
 * copy, and the copy must equal the tables at each resolved timestamp.
 */
import { inspect, isDeepStrictEqual } from 'node:util';
import { isRewrittenOnline, type TableDescriptor } from '../../../../sql/catalog/descriptors.ts';
import { FIRST_KEYS, idOfDescriptorKey } from '../../../../sql/catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../../../../sql/catalog/store/descriptor-codec.ts';
import { codecOf } from '../../../../sql/exec/tables/table-codec.ts';
import type { RowChange } from '../../../../sql/feed/row-change.ts';
import { RowFeed } from '../../../../sql/feed/row-feed.ts';
import { FIRST_DATABASE } from '../../../../sql/functions/system/databases.ts';
import type { Row } from '../../../../sql/types/datum.ts';
import { must } from '../../../../base/assert.ts';
import { tableSpan } from '../../../../base/kv/keyspace.ts';
import type { Key, Span } from '../../../../base/span.ts';
import { TS_MAX, type Timestamp } from '../../../../base/timestamp.ts';
import { MemoryScratch } from '../memory-scratch.ts';
import { Violation } from '../workload.ts';
import type { CommitLog } from './commit-log.ts';
import type { Consumer, Delivery } from './consumer.ts';
import type { NodeVisit } from './node-visit.ts';

/** A row with the descriptor that it was written under. */
interface Copied {
  readonly table: TableDescriptor;
  readonly row: Row;
}

const KINDS: readonly RowChange['kind'][] = ['truncate', 'delete', 'update', 'insert'];

/** Returns the row as it reads under a later descriptor, which may have more or fewer columns. */
function rowUnder(later: TableDescriptor, { table, row }: Copied): Row {
  return later.columns.map(({ id, missing }) => {
    const ordinal = table.columns.findIndex((column) => column.id === id);
    return ordinal < 0 ? missing : (row[ordinal] ?? null);
  });
}

function requireEqual(found: unknown, expected: unknown, what: string): void {
  if (isDeepStrictEqual(found, expected)) return;
  throw new Violation(`row feed: ${what} is ${inspect(found)}, but must be ${inspect(expected)}`);
}

export class RowConsumer implements Consumer {
  readonly spans: readonly Span[];
  readonly #log: CommitLog;
  readonly #tableIds: readonly number[];
  /** The rows of each table by key. Filled when the first feed has advanced, for only then is its start applied. */
  #copies: Map<number, Map<Key, Copied>> | undefined;

  /** Follows the tables that exist now. */
  constructor(log: CommitLog) {
    this.#log = log;
    this.#tableIds = log
      .rowsAt(FIRST_KEYS.span('descriptors'), TS_MAX)
      .flatMap(({ key, value }) =>
        decodeDescriptor(value).kind === 'table' ? idOfDescriptorKey(key) : [],
      );
    this.spans = this.#tableIds.map(tableSpan);
  }

  async open(
    visit: NodeVisit,
    after: Timestamp,
    isPrompt: boolean,
  ): Promise<() => Promise<Delivery>> {
    const { kv, signal } = visit;
    const tables = { database: FIRST_DATABASE, tableIds: this.#tableIds };
    const options = { ...tables, after, isPrompt, signal, scratch: new MemoryScratch() };
    const feed = await visit.call(() => RowFeed.open(kv, options));
    let unfinished: RowChange[] = [];
    let applied = after;
    return async () => {
      const { changes, resolved } = await visit.call(() => feed.next());
      const copies = (this.#copies ??= new Map(
        this.#tableIds.map((id) => [id, this.#rowsAt(id, after)]),
      ));
      const all = [...unfinished, ...changes];
      const whole = all.filter(({ ts }) => ts <= resolved);
      unfinished = all.slice(whole.length);
      const rewrites = this.#onlineRewritesIn(applied, resolved);
      // An online rewrite is not a change, so its rows are read from the table.
      const reloadUpTo = (ts: Timestamp): void => {
        for (; rewrites[0] !== undefined && rewrites[0].ts <= ts; rewrites.shift())
          copies.set(rewrites[0].id, this.#rowsAt(rewrites[0].id, rewrites[0].ts));
      };
      for (const [i, change] of whole.entries()) {
        checkOrder(whole[i - 1], change, applied);
        reloadUpTo(change.ts);
        this.#apply(must(copies.get(change.table.id)), change);
      }
      reloadUpTo(resolved);
      for (const [id, copy] of copies) {
        const wasWritten = this.#log.changesIn([tableSpan(id)], applied, resolved).length > 0;
        if (wasWritten || whole.some(({ table }) => table.id === id))
          this.#compare(id, copy, resolved);
      }
      applied = resolved;
      return { resolved, newest: changes.at(-1)?.ts };
    };
  }

  #onlineRewritesIn(after: Timestamp, upTo: Timestamp): { id: number; ts: Timestamp }[] {
    return this.#log
      .changesIn([FIRST_KEYS.span('descriptors')], after, upTo)
      .flatMap(({ key, ts }) => {
        const id = idOfDescriptorKey(key);
        if (!this.#tableIds.includes(id)) return [];
        const [before, now] = [this.#tableAt(id, ts - 1), this.#tableAt(id, ts)];
        return before && now && isRewrittenOnline(before, now) ? { id, ts } : [];
      });
  }

  #tableAt(id: number, ts: number): TableDescriptor | undefined {
    const value = this.#log.valueAt(FIRST_KEYS.descriptor(id), ts);
    return value && (decodeDescriptor(value) as TableDescriptor);
  }

  #rowsAt(id: number, ts: Timestamp): Map<Key, Copied> {
    const table = this.#tableAt(id, ts);
    if (table === undefined) return new Map();
    const { span, readRow } = codecOf(table);
    return new Map(
      this.#log.rowsAt(span, ts).map((each) => [each.key, { table, row: readRow(each) }]),
    );
  }

  #apply(copy: Map<Key, Copied>, { kind, ts, table, row, oldTable, old }: RowChange): void {
    const where = `of the ${kind} in ${table.name} at ${ts}`;
    requireEqual(
      table.version,
      this.#tableAt(table.id, ts)?.version,
      `the schema version ${where}`,
    );
    if (kind === 'truncate') copy.clear();
    if (old !== undefined) {
      const key = codecOf(oldTable).primaryKey(old);
      const copied = copy.get(key);
      requireEqual(old, copied && rowUnder(oldTable, copied), `the old row ${where}`);
      copy.delete(key);
    }
    if (row !== undefined) {
      const key = codecOf(table).primaryKey(row);
      requireEqual(copy.get(key)?.row, undefined, `the row that has the key ${where}`);
      copy.set(key, { table, row });
    }
  }

  #compare(id: number, copy: ReadonlyMap<Key, Copied>, ts: Timestamp): void {
    const rows = this.#rowsAt(id, ts);
    if (this.#tableAt(id, ts) === undefined) return;
    requireEqual(copy.size, rows.size, `the number of rows in the copy of table ${id} at ${ts}`);
    for (const [key, { table, row }] of rows) {
      const copied = copy.get(key);
      requireEqual(
        copied && rowUnder(table, copied),
        row,
        `a copied row of ${table.name} at ${ts}`,
      );
    }
  }
}

function checkOrder(
  previous: RowChange | undefined,
  { ts, kind }: RowChange,
  after: Timestamp,
): void {
  const isInOrder =
    previous?.ts === ts
      ? KINDS.indexOf(previous.kind) <= KINDS.indexOf(kind)
      : (previous?.ts ?? after) < ts;
  if (!isInOrder) throw new Violation(`row feed: the ${kind} at ${ts} is out of order`);
}
