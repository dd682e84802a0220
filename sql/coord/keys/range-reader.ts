/**
 * Evaluates a Range request. It counts all keys of the range, but decodes only those that can be in the result, and
 * keeps at most about twice the limit in memory.
 */
import type { KvCursor, KvRow } from '../../../base/kv/kv-txn.ts';
import { spanContains, type Key, type Span } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import type { KeyValue, RangeRequest, RangeResponse } from './key-requests.ts';
import { copyOf, NO_BYTES } from './key-tables.ts';
import type { KeyView } from './key-view.ts';
import type { ResponseSize } from './response-memory.ts';

/** The earlier writes of the transaction that a range is part of. A put hides a deletion. */
export interface OwnWrites {
  readonly puts: Map<Key, KeyValue>;
  readonly deleted: Span[];
}

type Order = (a: KeyValue, b: KeyValue) => number;

const ORDERS: Readonly<Record<RangeRequest['sortTarget'], Order>> = {
  KEY: (a, b) => Buffer.compare(a.key, b.key),
  VERSION: (a, b) => a.version - b.version,
  CREATE: (a, b) => a.createRevision - b.createRevision,
  MOD: (a, b) => a.modRevision - b.modRevision,
  VALUE: (a, b) => Buffer.compare(a.value, b.value),
};

export function* readRange(
  view: KeyView,
  result: RangeResult,
  own: OwnWrites | undefined,
): Steps<void> {
  const span = view.tables.spanOf(result.request);
  const isVisible = ({ key }: { key: Key }): boolean =>
    own === undefined ||
    !(own.puts.has(key) || own.deleted.some((deleted) => spanContains(deleted, key)));
  if (result.request.rangeEnd.length === 0) {
    if (isVisible({ key: span.start })) result.addOne(yield* view.get(span.start));
  } else if (span.start < span.end) {
    const cursor = view.scan(span, result.isDescendingByKey);
    try {
      while (yield* readBatch(view, cursor, result, own && isVisible));
    } finally {
      view.close(cursor);
    }
  }
  for (const [key, kv] of own?.puts ?? []) if (spanContains(span, key)) result.addOne(kv);
}

/** Returns false at the end of the scan. */
function* readBatch(
  view: KeyView,
  cursor: KvCursor,
  result: RangeResult,
  isVisible: ((row: KvRow) => boolean) | undefined,
): Steps<boolean> {
  const rows = yield* view.nextBatch(cursor);
  if (rows === undefined) return false;
  const visible = isVisible === undefined ? rows : rows.filter(isVisible);
  result.count += visible.length;
  for (const kv of yield* view.decode(visible.slice(0, result.rowsWanted))) result.add(kv);
  return true;
}

export class RangeResult {
  readonly request: RangeRequest;
  /** The number of keys in the range. As in etcd, the filters do not reduce it. */
  count = 0;
  readonly #size: ResponseSize;
  readonly #kvs: KeyValue[] = [];
  /** One more than the limit, which tells whether there are more. */
  readonly #keptMax: number;
  readonly #hasFilters: boolean;
  /** Whether the limit selects in key order. Without a sort order or filter, etcd limits first and sorts afterwards. */
  readonly #selectsByKey: boolean;

  constructor(request: RangeRequest, size: ResponseSize) {
    const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
    this.request = request;
    this.#size = size;
    this.#keptMax = request.limit > 0 ? request.limit + 1 : Infinity;
    this.#hasFilters =
      (minModRevision || maxModRevision || minCreateRevision || maxCreateRevision) !== 0;
    this.#selectsByKey =
      request.sortTarget === 'KEY' || (request.sortOrder === 'NONE' && !this.#hasFilters);
  }

  get isDescendingByKey(): boolean {
    return this.request.sortTarget === 'KEY' && this.request.sortOrder === 'DESCEND';
  }

  /** How many of the next rows of the scan can be part of the result. */
  get rowsWanted(): number {
    if (this.request.countOnly) return 0;
    if (!this.#selectsByKey) return Infinity;
    const missing = Math.max(0, this.#keptMax - this.#kvs.length);
    return missing > 0 && this.#hasFilters ? Infinity : missing;
  }

  addOne(kv: KeyValue | undefined): void {
    if (kv === undefined) return;
    this.count++;
    if (!this.request.countOnly) this.add(kv);
  }

  add(kv: KeyValue): void {
    if (this.#hasFilters && !this.#passesFilters(kv)) return;
    const { keysOnly, sortTarget } = this.request;
    const kept = keysOnly && sortTarget !== 'VALUE' ? withoutValue(kv) : kv;
    this.#size.add(kept);
    const isSparse = this.#hasFilters || (!this.#selectsByKey && this.#keptMax < Infinity);
    if (this.#kvs.push(isSparse ? detached(kept) : kept) >= 2 * this.#keptMax) this.#trim();
  }

  clear(): void {
    this.count = 0;
    for (const kv of this.#kvs.splice(0)) this.#size.remove(kv);
  }

  response(revision: number): RangeResponse {
    const { keysOnly, sortTarget } = this.request;
    const kvs = this.#kvs;
    if (kvs.length > 1) {
      this.#trim();
      if (this.#selectsByKey && sortTarget !== 'KEY') kvs.sort(this.#orderBy(sortTarget));
    }
    const more = kvs.length === this.#keptMax;
    if (more) kvs.pop();
    const shown = keysOnly && sortTarget === 'VALUE' ? kvs.map(withoutValue) : kvs;
    return { header: { revision }, kvs: shown, more, count: this.count };
  }

  #trim(): void {
    this.#kvs.sort(this.#orderBy(this.#selectsByKey ? 'KEY' : this.request.sortTarget));
    for (const kv of this.#kvs.splice(this.#keptMax)) this.#size.remove(kv);
  }

  #orderBy(target: RangeRequest['sortTarget']): Order {
    const sign = this.request.sortOrder === 'DESCEND' ? -1 : 1;
    const order = ORDERS[target];
    return (a, b) => sign * order(a, b) || ORDERS.KEY(a, b);
  }

  #passesFilters({ modRevision, createRevision }: KeyValue): boolean {
    const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = this.request;
    return (
      modRevision >= minModRevision &&
      createRevision >= minCreateRevision &&
      (maxModRevision === 0 || modRevision <= maxModRevision) &&
      (maxCreateRevision === 0 || createRevision <= maxCreateRevision)
    );
  }
}

/** A decoded key is a view of a larger buffer, which it keeps alive even if the other keys are dropped. */
function detached(kv: KeyValue): KeyValue {
  return { ...kv, key: copyOf(kv.key), value: copyOf(kv.value) };
}

export function withoutValue(kv: KeyValue): KeyValue {
  return { ...kv, value: NO_BYTES };
}
