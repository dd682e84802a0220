/** The descriptors of one database at one timestamp, and the tables among them that a feed follows. */
import { must } from '../../base/assert.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import { tableIdOf } from '../../base/kv/keyspace.ts';
import type { Span, Key } from '../../base/span.ts';
import type { Descriptor, TableDescriptor } from '../catalog/descriptors.ts';
import { storageIdOf } from '../catalog/descriptors.ts';
import { isPartitioned } from '../catalog/partitions/inheritance-tree.ts';
import { idOfDescriptorKey } from '../catalog/store/catalog-keys.ts';
import { decodeDescriptor } from '../catalog/store/descriptor-codec.ts';
import { codecOf } from '../exec/tables/table-codec.ts';
import { threshold } from '../../base/thresholds.ts';

export type Descriptors = ReadonlyMap<number, Descriptor>;

/**
 * Chooses the tables to follow. The inner function returns what the consumer needs to know about a table, or undefined
 * to leave it out. Its result may depend only on the table, its ancestors and the publications.
 */
export type TableSelector<Route> = (
  descriptors: Descriptors,
) => (table: TableDescriptor) => Route | undefined;

export interface FollowedTable<Route> {
  readonly table: TableDescriptor;
  readonly route: Route;
}

/** The new value of a descriptor's key. */
export type DescriptorWrite = Pick<KvRow, 'key'> & { readonly value: Uint8Array | undefined };

/** Every pull of a feed lists its spans. Beyond this many, neighbouring spans are joined. */
const SPANS_MAX = threshold('followed-tables.SPANS_MAX', 128, 1);

export class FollowedTables<Route> {
  readonly #selector: TableSelector<Route>;
  readonly #descriptors: Map<number, Descriptor>;
  readonly #followed: Map<number, FollowedTable<Route>>;
  /** The OIDs of the tables that have moved, by storage id. */
  readonly #oids: Map<number, number>;
  #select: ReturnType<TableSelector<Route>>;

  /** Without `copied`, the database starts empty. */
  constructor(selector: TableSelector<Route>, copied?: FollowedTables<Route>) {
    this.#selector = selector;
    this.#descriptors = new Map(copied && copied.#descriptors);
    this.#followed = new Map(copied && copied.#followed);
    this.#oids = new Map(copied && copied.#oids);
    this.#select = selector(this.#descriptors);
  }

  get descriptors(): Descriptors {
    return this.#descriptors;
  }

  copy(): FollowedTables<Route> {
    return new FollowedTables(this.#selector, this);
  }

  get(tableId: number): FollowedTable<Route> | undefined {
    return this.#followed.get(tableId);
  }

  /** Returns the followed table that a key belongs to. */
  at(key: Key): FollowedTable<Route> | undefined {
    const storageId = must(tableIdOf(key));
    return this.#followed.get(this.#oids.get(storageId) ?? storageId);
  }

  /** Applies the writes of one transaction. Returns the ids of the objects that may be followed differently now. */
  apply(writes: readonly DescriptorWrite[]): Iterable<number> {
    const ids = new Set<number>();
    let affectsOthers = false;
    for (const { key, value } of writes) {
      const id = idOfDescriptorKey(key);
      const descriptor = value && decodeDescriptor(value);
      const old = this.#descriptors.get(id);
      affectsOthers ||= isShared(descriptor) || isShared(old);
      if (old !== undefined) this.#oids.delete(storageIdOf(old));
      if (descriptor !== undefined && storageIdOf(descriptor) !== id)
        this.#oids.set(storageIdOf(descriptor), id);
      if (descriptor === undefined) this.#descriptors.delete(id);
      else this.#descriptors.set(id, descriptor);
      ids.add(id);
    }
    if (affectsOthers) {
      this.#select = this.#selector(this.#descriptors);
      for (const id of this.#descriptors.keys()) ids.add(id);
    }
    for (const id of ids) {
      const table = this.#descriptors.get(id);
      const route = table?.kind === 'table' ? this.#select(table) : undefined;
      if (table?.kind === 'table' && route !== undefined) this.#followed.set(id, { table, route });
      else this.#followed.delete(id);
    }
    return ids;
  }

  /** Returns the primary indexes of those of the tables that are followed and have rows. */
  spansOf(ids: Iterable<number> = this.#followed.keys()): Span[] {
    return Array.from(ids).flatMap((id) => {
      const table = this.#followed.get(id)?.table;
      return table === undefined || isPartitioned(table) ? [] : codecOf(table).span;
    });
  }
}

function isShared(descriptor: Descriptor | undefined): boolean {
  if (descriptor?.kind === 'table') return isPartitioned(descriptor);
  return descriptor?.kind === 'publication';
}

/** Returns at most `SPANS_MAX` spans in key order that cover the given index spans. The smallest gaps are closed. */
export function coverSpans(indexes: readonly Span[]): Span[] {
  const sorted = [...new Map(indexes.map((span) => [span.start, span])).values()].sort((a, b) =>
    a.start < b.start ? -1 : 1,
  );
  const idAt = (i: number): number => must(tableIdOf(must(sorted[i]).start));
  const gaps = sorted.slice(1).map((_, i) => ({ next: i + 1, size: idAt(i + 1) - idAt(i) }));
  const closed = gaps.sort((a, b) => b.size - a.size).slice(SPANS_MAX.value - 1);
  const joined = new Set(closed.map(({ next }) => next));
  const spans: Span[] = [];
  for (const [i, span] of sorted.entries())
    spans.push(joined.has(i) ? { start: must(spans.pop()).start, end: span.end } : span);
  return spans;
}
