/**
 * Appends `row_revision` to rows that have been read with their keys. A scan returns no commit timestamps, so the rows
 * are read a second time, in batches. That read has no filter (TXN-20): any later write to a row is a conflict.
 */
import { must } from '../../../base/assert.ts';
import type { KvTxn, KvVersion } from '../../../base/kv/kv-txn.ts';
import type { Key } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Batch, Operator } from '../operator.ts';
import { keysPerRequest, noteFetchedRows } from './key-chunks.ts';
import { endOfTable, type CodecAt } from './lock-operators.ts';
import { holdsVersion, versionOf } from '../../algebra/row-version.ts';
import type { RelColumn } from '../../algebra/rel.ts';

export type RevisionFormat = (version: KvVersion | undefined) => Datum;

export interface RevisionSource {
  readonly reads: Pick<KvTxn, 'getVersions'>;
  readonly codecAt: CodecAt;
  /** The position of the row's key in the input rows. */
  readonly keySlot: number;
  readonly datumOf: RevisionFormat;
}

export class RevisionOperator implements Operator {
  readonly #input: Operator;
  readonly #source: RevisionSource;

  constructor(input: Operator, source: RevisionSource) {
    this.#input = input;
    this.#source = source;
  }

  *next(): Steps<Batch | undefined> {
    const batch = yield* this.#input.next();
    return batch && (yield* withRevisions(batch, this.#source));
  }

  close(): void {
    this.#input.close();
  }
}

export function* withRevisions(
  rows: readonly Row[],
  { reads, codecAt, keySlot, datumOf }: RevisionSource,
): Steps<Batch> {
  // Sorting groups the keys by partition and by range.
  const keys = [...new Set(rows.map((row) => row[keySlot] as Key))].sort();
  const revisions = new Map<Key, Datum>();
  for (let from = 0; from < keys.length;) {
    const codec = codecAt(must(keys[from]));
    const count = keysPerRequest(codec, keys.length - from);
    const some = keys.slice(from, from + count);
    some.length = endOfTable(some, codecAt, 0);
    const versions = yield* wait(reads.getVersions(some, codec.keyFence));
    some.forEach((key, i) => revisions.set(key, datumOf(versions[i])));
    noteFetchedRows(
      codec,
      versions.filter((version) => version !== undefined),
    );
    from += some.length;
  }
  return rows.map((row) => [...row, revisions.get(row[keySlot] as Key) ?? null]);
}

export function revisionOf(version: KvVersion | undefined): Datum {
  return version?.ts === undefined ? null : BigInt(version.ts);
}

export function revisionFormatOf(column: RelColumn | undefined): RevisionFormat {
  return holdsVersion(column) ? versionOf : revisionOf;
}
