/** Validates the constraints that relate the rows of a whole table to each other, or to those of another table. */
import { ROW_END, tableSpan } from '../../../base/kv/keyspace.ts';
import type { KvReads, KvTxn } from '../../../base/kv/kv-txn.ts';
import { unpacked } from '../../../base/packed-rows.ts';
import { prefixSpan, type Key } from '../../../base/span.ts';
import { wait, type Steps } from '../../../base/steps.ts';
import type { IndexDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import { isExclusion } from '../../catalog/tables/exclusion.ts';
import type { Row } from '../../types/datum.ts';
import type { ReadContext } from '../../types/format-context.ts';
import { uniqueIndexBuildFailure, type DetailContext } from '../constraints/constraint-details.ts';
import { exclusionViolation } from '../constraints/exclusion-errors.ts';
import { exclusionOf } from '../constraints/exclusion.ts';
import { linkOf } from '../constraints/foreign-key-link.ts';
import { requireNonEmptyPeriod } from '../constraints/periods.ts';
import { ROWS_PER_WRITE, Yielder, type ExecPorts } from '../operator.ts';
import { eachPart } from './packed-parts.ts';
import type { ForeignKeyCheck } from './schema-rows.ts';
import { IndexCodec, codecOf } from './table-codec.ts';

export interface CheckPorts extends ExecPorts {
  readonly format: ReadContext & DetailContext;
}

/** Reads that have no read set need neither `readCount` nor `forgetReads`. */
export type CheckReads = KvReads &
  Pick<KvTxn, 'haveRows'> &
  Partial<Pick<KvTxn, 'readCount' | 'forgetReads'>>;

/** Whether the index enforces a constraint that its keys alone do not guarantee. */
export function needsVerification(index: IndexDescriptor): boolean {
  return isExclusion(index) || index.timing !== undefined;
}

/** Checks the new index of an exclusion constraint or of a deferrable unique constraint. */
export function* verifyIndex(ports: CheckPorts, reads: KvReads, index: IndexCodec): Steps<void> {
  if (!needsVerification(index.index)) return;
  if (!isExclusion(index.index)) return yield* verifyDeferrable(ports, reads, index);
  if (index.index.isTemporal) yield* verifyPeriods(ports, reads, index);
  const found = yield* exclusionOf(index).anyConflict(reads, new Yielder(ports));
  if (found === undefined) return;
  throw yield* exclusionViolation(reads, index, found, { format: ports.format, isNew: true });
}

function* verifyPeriods(ports: CheckPorts, reads: KvReads, index: IndexCodec): Steps<void> {
  const codec = codecOf(index.table);
  const read = codec.readerOf(index.ordinals);
  const yielder = new Yielder(ports);
  yield* eachPart(
    reads.scan(codec.span, codec.fenceFor(index.ordinals)),
    function* (part): Steps<void> {
      for (const row of unpacked(part)) requireNonEmptyPeriod(index, read(row));
      yield* yielder.after(part.to - part.from);
    },
  );
}

/** Duplicates are adjacent in key order. */
function* verifyDeferrable(ports: CheckPorts, reads: KvReads, index: IndexCodec): Steps<void> {
  const codec = codecOf(index.table);
  const yielder = new Yielder(ports);
  let last: string | undefined;
  yield* eachPart(reads.scan(prefixSpan(index.prefix), codec.fence), function* (part): Steps<void> {
    for (const entry of unpacked(part)) {
      const pieces = IndexCodec.primaryPieces(entry);
      const key = entry.key.slice(0, -(pieces.length + ROW_END.length));
      const isSame = key === last;
      last = key;
      if (!isSame) continue;
      const rowKey = codec.keyOfPieces(pieces);
      const value = yield* wait(reads.get(rowKey, codec.fence));
      const row = value === undefined ? [] : codec.readRow({ key: rowKey, value });
      if (index.mayRepeat(row)) continue;
      throw uniqueIndexBuildFailure(index.table, index.index, row, ports.format);
    }
    yield* yielder.after(part.to - part.from);
  });
}

/**
 * Checks a foreign key against all rows. No other transaction can write to either table until a schema change ends, so
 * the referenced rows are dropped from its read set. Rows of referenced partitions and leases stay in it, because it
 * may not have locked their tables yet.
 */
export function* verifyForeignKey(
  ports: CheckPorts,
  reads: CheckReads,
  { table, key, referenced, tree }: ForeignKeyCheck,
): Steps<void> {
  const { format } = ports;
  const codec = codecOf(table);
  const link = linkOf(table, key, referenced, tree);
  const read = codec.readerOf(link.fromOrdinals);
  const yielder = new Yielder(ports, ROWS_PER_WRITE);
  const cursor = reads.scan(codec.span, codec.fenceFor(link.fromOrdinals));
  yield* eachPart(cursor, function* (part): Steps<void> {
    const wanted = new Map<Key, Row>();
    for (const kvRow of unpacked(part)) {
      const row = read(kvRow);
      const to = link.referenceOf(row, format);
      if (to === 'nothing') continue;
      if (typeof to !== 'object') throw link.notPresent(row, format);
      wanted.set(to.key, row);
    }
    const { readCount = 0 } = reads;
    const found = yield* link.haveRows(reads, [...wanted.keys()], yielder);
    const missing = [...wanted.values()].find((_, i) => found[i] !== true);
    if (missing !== undefined) throw link.notPresent(missing, format);
    if (tree === undefined && referenced.extensionOid === undefined)
      reads.forgetReads?.({ readCount }, tableSpan(storageIdOf(referenced)));
    yield* yielder.after(part.to - part.from);
  });
}
