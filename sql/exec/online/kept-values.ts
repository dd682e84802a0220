/**
 * Lets the copy of a changed row keep the large values that have not changed. The copy was derived from the row at the
 * earlier snapshot, and a column that keeps its id keeps its values. So if the row has the same reference at both
 * snapshots, the copy's own reference in that column has the same content.
 */
import { must } from '../../../base/assert.ts';
import type { KvRow, KvTxn } from '../../../base/kv/kv-txn.ts';
import type { LargeValue } from '../../../base/kv/value-references.ts';
import { referencesOf, wholeSize, withContents } from '../../../base/kv/value-references.ts';
import type { Key } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import { unfetchedDatum, type Row } from '../../types/datum.ts';
import { UnfetchedValue } from '../../types/unfetched-value.ts';
import type { CheckReads } from '../tables/table-checks.ts';
import type { TableCodec } from '../tables/table-codec.ts';

interface Sources {
  /** Reads the copies, without their large values. */
  readonly txn: KvTxn;
  readonly before: CheckReads;
  readonly reader: TableCodec;
  readonly writer: TableCodec;
  /** The ids of the columns whose contents are needed anyway. */
  readonly used: readonly number[];
}

interface KeptRow extends KvRow {
  readonly copyKey: Key;
  /** The references of the copy that take the place of the row's remaining ones. */
  readonly kept: readonly LargeValue[];
}

export class KeptValues {
  /** The rows with all their large values, except those that the copies keep. */
  readonly rows: readonly KeptRow[];
  readonly #writer: TableCodec;

  static *of(
    stored: readonly KvRow[],
    { txn, before, reader, writer, used }: Sources,
  ): Steps<KeptValues> {
    const keys = stored.map(({ key }) => key);
    const copyKeys = keys.map((key) => writer.keyOfPieces(reader.piecesOfKey(key)));
    const earlier = yield* wait(before.getMany(keys, reader.keyFence));
    const copies = yield* wait(txn.getMany(copyKeys, undefined));
    const rows: KeptRow[] = [];
    for (const [i, { key, value }] of stored.entries()) {
      const copyKey = must(copyKeys[i]);
      const [references, old] = [referencesOf(key, value), referencesOf(key, earlier[i])];
      const isUnchanged = (id: number): boolean =>
        references.some((each) => each.columnId === id && old.some((other) => other.isSame(each)));
      const kept = referencesOf(copyKey, copies[i]).filter(
        ({ columnId }) => isUnchanged(columnId) && !used.includes(columnId),
      );
      const needed = references.filter(
        (each) => !kept.some(({ columnId }) => columnId === each.columnId),
      );
      const contents = needed.length === 0 ? [] : yield* wait(txn.largeValues(needed));
      rows.push({ key, value: withContents(value, needed, contents), copyKey, kept });
    }
    return new KeptValues(rows, writer);
  }

  private constructor(rows: readonly KeptRow[], writer: TableCodec) {
    this.rows = rows;
    this.#writer = writer;
  }

  /** Encodes the conversion of `rows[at]`. Throws `NeedsLargeValues` if a kept value has moved to another column. */
  encode(row: Row, at: number): Uint8Array {
    const { key, value, copyKey, kept } = must(this.rows[at]);
    const own = row.map((datum) => {
      if (!(datum instanceof UnfetchedValue)) return datum;
      return unfetchedDatum(
        must(kept.find(({ columnId }) => columnId === datum.reference.columnId)),
      );
    });
    return this.#writer.encodeUpdated(copyKey, own, wholeSize(key, value));
  }
}
