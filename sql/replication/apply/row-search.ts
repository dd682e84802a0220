/**
 * Finds the rows of updates and deletes in a table that has no key within the replica identity, as is usual with
 * REPLICA IDENTITY FULL. One scan serves all changes of a segment, and stops when it has a row for each.
 *
 * Rows are compared by identity and not by equality, so NULLs and types such as `json` need no special case. A scan
 * begins where the last one found its last row, because a publisher usually changes rows in the order of their loading.
 */
import type { KvRow, KvTxn } from '../../../base/kv/kv-txn.ts';
import type { Key, Span } from '../../../base/span.ts';
import { spanContains } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { rowAt } from '../../catalog/partitions/inheritance-tree.ts';
import { isWrittenAsExclude } from '../../catalog/tables/exclusion.ts';
import type { Yielder } from '../../exec/operator.ts';
import { IndexCodec, indexSpan, keyColumnsOf, ordinalsOf } from '../../exec/tables/table-codec.ts';
import type { Row } from '../../types/datum.ts';
import type { IdentityKey } from '../../types/identity.ts';
import { identityKey } from '../../types/identity.ts';
import type { Leaf, TargetTable } from './target-table.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Scanning this many rows costs about as much as one lookup in an index. */
const ROWS_PER_LOOKUP = threshold('row-search.ROWS_PER_LOOKUP', 50, 1);

interface Wanted {
  /** A row of the target with the wanted replica identity. */
  readonly row: Row;
  /** The number of changes that need such a row, and have none yet. */
  needed: number;
  /** The rows that have this identity, and are not yet taken. */
  readonly keys: Set<Key>;
  /** Iterates over `keys`. Removing the first element with a new iterator each time would take quadratic time. */
  unread?: Iterator<Key, undefined> | undefined;
}

export interface SearchPorts {
  readonly txn: KvTxn;
  readonly yielder: Yielder;
  /** For each table id, the key at which the next scan begins. It outlives the search. */
  readonly scanStarts: Map<number, Key>;
}

export class RowSearch {
  readonly #target: TargetTable;
  readonly #ports: SearchPorts;
  readonly #wanted = new Map<IdentityKey, Wanted>();
  readonly #byLeaf = new Map<Leaf, Wanted[]>();
  /** The number of rows that are still needed from the leaf that is being searched. */
  #remaining = 0;

  constructor(target: TargetTable, ports: SearchPorts) {
    this.#target = target;
    this.#ports = ports;
  }

  /** Asks `run` for one more row with the replica identity of `row`. */
  want(row: Row): void {
    const identity = this.identityOf(row);
    const known = this.#wanted.get(identity);
    if (known !== undefined) {
      known.needed++;
      return;
    }
    const wanted = { row, needed: 1, keys: new Set<Key>() };
    this.#wanted.set(identity, wanted);
    for (const leaf of this.#target.leavesFor(row)) {
      const list = this.#byLeaf.get(leaf) ?? [];
      this.#byLeaf.set(leaf, list);
      list.push(wanted);
    }
  }

  *run(): Steps<void> {
    for (const [leaf, list] of this.#byLeaf) {
      this.#remaining = list.reduce((sum, { needed }) => sum + needed, 0);
      const index = bestIndex(leaf);
      yield* this.#scan(leaf, index === undefined ? Infinity : list.length * ROWS_PER_LOOKUP.value);
      if (index !== undefined) yield* this.#lookUp(leaf, index, list);
    }
    this.#byLeaf.clear();
  }

  identityOf(row: Row): IdentityKey {
    return identityKey(rowAt(row, this.#target.mapping.identity));
  }

  /** Removes and returns the key of a row that had the replica identity of `row` when it was found or written. */
  take(row: Row): Key | undefined {
    const wanted = this.#wanted.get(this.identityOf(row));
    if (wanted === undefined || wanted.keys.size === 0) return undefined;
    const key = (wanted.unread ??= wanted.keys.values()).next().value;
    if (key !== undefined) wanted.keys.delete(key);
    return key;
  }

  /** Reports a row that was inserted or updated, because a later change may need it. */
  noteWritten(row: Row, key: Key): void {
    this.#wanted.get(this.identityOf(row))?.keys.add(key);
  }

  /** Scans the table once around, or until about `rowsMax` rows have been read. */
  *#scan(leaf: Leaf, rowsMax: number): Steps<void> {
    const { span, table } = leaf.codec;
    const known = this.#ports.scanStarts.get(table.id);
    const from = known !== undefined && spanContains(span, known) ? known : span.start;
    let left = rowsMax;
    for (const part of [
      { start: from, end: span.end },
      { start: span.start, end: from },
    ]) {
      if (left <= 0) return;
      yield* this.#read(leaf, part, (rows) => {
        this.#match(leaf, rows);
        return wait((left -= rows.length) > 0);
      });
    }
  }

  *#lookUp(leaf: Leaf, index: PrefixIndex, list: readonly Wanted[]): Steps<void> {
    const { codec } = leaf;
    const seen = new Set<Key>();
    for (const wanted of list) {
      if (wanted.needed === 0) continue;
      const bound = { values: rowAt(leaf.rowOf(wanted.row), index.ordinals), isInclusive: true };
      const span = indexSpan(index.codec.prefix, index.columns, bound, bound);
      if (seen.has(span.start)) continue;
      seen.add(span.start);
      yield* this.#read(leaf, span, (entries) =>
        this.#matchEntries(leaf, entries, index.codec === codec),
      );
    }
  }

  *#matchEntries(leaf: Leaf, entries: readonly KvRow[], areRows: boolean): Steps<boolean> {
    if (areRows) this.#match(leaf, entries);
    else {
      const { codec } = leaf;
      const keys = entries.map((entry) => codec.keyOfEntry(entry));
      const values = yield* wait(this.#ports.txn.getMany(keys, codec.fence));
      this.#match(
        leaf,
        keys.flatMap((key, i) => (values[i] === undefined ? [] : { key, value: values[i] })),
      );
    }
    return true;
  }

  /** Passes the span's rows to `handle`, until it returns false or no more rows are needed. */
  *#read(leaf: Leaf, span: Span, handle: (rows: readonly KvRow[]) => Steps<boolean>): Steps<void> {
    if (this.#remaining === 0 || span.start >= span.end) return;
    const { txn, yielder } = this.#ports;
    const cursor = txn.scan(span, leaf.codec.fence, {
      expectedRows: this.#remaining + ROWS_PER_LOOKUP.value,
    });
    try {
      while (this.#remaining > 0) {
        const rows = yield* wait(cursor.next());
        if (rows === undefined || !(yield* handle(rows))) return;
        yield* yielder.after(rows.length);
      }
    } finally {
      cursor.close();
    }
  }

  #match({ codec, identity }: Leaf, rows: readonly KvRow[]): void {
    const read = codec.narrowReaderOf(identity);
    for (const row of rows) {
      const wanted = this.#wanted.get(identityKey(read(row)));
      if (wanted === undefined || wanted.needed === 0 || wanted.keys.has(row.key)) continue;
      wanted.keys.add(row.key);
      wanted.needed--;
      this.#remaining--;
      this.#ports.scanStarts.set(codec.table.id, row.key);
    }
  }
}

/** An index whose leading columns are in the replica identity. `ordinals` are those columns. */
interface PrefixIndex {
  readonly codec: { readonly prefix: Key };
  readonly columns: ReturnType<typeof keyColumnsOf>;
  readonly ordinals: readonly number[];
}

/** Returns the index with the most leading columns in the replica identity, if any index has one. */
function bestIndex({ codec, identity, readableIndexes }: Leaf): PrefixIndex | undefined {
  const { table } = codec;
  let best: PrefixIndex | undefined;
  for (const each of [codec, ...readableIndexes]) {
    const index = each instanceof IndexCodec ? each.index : table.primary;
    const all = isWrittenAsExclude(index) ? [] : ordinalsOf(table, index);
    const end = all.findIndex((ordinal) => !identity.includes(ordinal));
    const ordinals = end < 0 ? all : all.slice(0, end);
    if (ordinals.length <= (best?.ordinals.length ?? 0)) continue;
    best = { codec: each, columns: keyColumnsOf(table, index), ordinals };
  }
  return best;
}
