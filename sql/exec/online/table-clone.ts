/** Copies the rows and index entries of a table unchanged to another storage id. */
import { indexPrefix, tablePrefix } from '../../../base/kv/keyspace.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import { rowsOfPart } from '../../../base/packed-rows.ts';
import { keyAfter, prefixSpan, type Key, type Span } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { Yielder } from '../operator.ts';
import { withPrefix } from '../tables/load-batches.ts';
import { eachPart } from '../tables/packed-parts.ts';
import type { Copy, CopyPorts, Fill, FillPlace, RoundReads } from './copy-ports.ts';

export class TableClone implements Copy {
  readonly oid: number;
  readonly sources: readonly Span[];
  readonly #ports: CopyPorts;
  readonly #rows: Key;
  readonly #from: Key;
  readonly #to: Key;

  constructor(ports: CopyPorts, table: TableDescriptor, tableId: number) {
    const ids = [table.primary, ...table.indexes].map(({ id }) => id).sort((a, b) => a - b);
    this.sources = ids.map((id) => prefixSpan(indexPrefix(storageIdOf(table), id)));
    this.oid = table.id;
    this.#ports = ports;
    this.#rows = indexPrefix(storageIdOf(table), table.primary.id);
    this.#from = tablePrefix(storageIdOf(table));
    this.#to = tablePrefix(tableId);
  }

  *fill(fill: Fill, place: FillPlace): Steps<void> {
    const [from, to] = [this.#from, this.#to];
    const yielder = new Yielder(this.#ports);
    let [rowCount, indexCount] = [place.rowCount, 0];
    for (const [stage, { start, end }] of this.sources.entries()) {
      const hasRows = start === this.#rows;
      if (!hasRows) indexCount++;
      if (stage < place.stage) continue;
      const span = { start: stage === place.stage ? (place.next ?? start) : start, end };
      fill.report({ phase: hasRows ? 'scanning' : 'indexing' });
      yield* eachPart(fill.source.scan(span, undefined), function* (part): Steps<void> {
        yield* fill.write(withPrefix(rowsOfPart(part), from.length, to));
        if (hasRows) rowCount += part.to - part.from;
        fill.report({ rowCount, writtenCount: rowCount });
        yield* fill.checkpoint({ stage, next: keyAfter(part.rows.key(part.to - 1)), rowCount });
        yield* yielder.after(part.to - part.from);
      });
      fill.report({ indexCount });
    }
  }

  *remove(txn: KvTxn, keys: readonly Key[]): Steps<void> {
    for (const key of keys) yield* wait(txn.delete(this.#copyOf(key), undefined));
  }

  *add(txn: KvTxn, keys: readonly Key[], { after }: RoundReads): Steps<void> {
    const values = yield* wait(after.getMany(keys, undefined));
    for (const [i, key] of keys.entries()) {
      const value = values[i];
      if (value !== undefined) yield* wait(txn.put(this.#copyOf(key), value, undefined));
    }
  }

  #copyOf(key: Key): Key {
    return (this.#to + key.slice(this.#from.length)) as Key;
  }
}
