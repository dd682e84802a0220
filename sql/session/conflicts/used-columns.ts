/**
 * The columns that a transaction has scanned and written. They decide which scans could notice that a drawn value is out
 * of order (TXN-27):
 *
 * - If a plan stores the value in a column, every scan counts that uses the column for more than equality tests.
 * - The value can also reach a column on a path that no plan shows. A scan that orders by a written column therefore
 *   counts if the column contains the value, if a routine computes the column, or if no plan stores the value anywhere.
 */
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import type { Steps } from '../../../base/steps.ts';
import { TS_MAX, type Timestamp, minTimestamp, unixMsOf } from '../../../base/timestamp.ts';
import type { ColumnDescriptor, SequenceDescriptor } from '../../catalog/descriptors.ts';
import { storageIdOf } from '../../catalog/descriptors.ts';
import type {
  ColumnReads,
  ColumnUse,
  ColumnWrites,
  WrittenColumn,
} from '../../plan/column-uses.ts';
import { isTemporalType } from '../../plan/draw-uses.ts';
import { type SqlType, isIntegerType } from '../../types/sql-type.ts';
import { BlockStatement } from './block-statement.ts';
import { hasNumber, hasTime, writtenTexts } from './copied-draws.ts';
import type { Draws, SequenceDraws } from './draws.ts';
import type { ReadSelection } from '../../../base/kv/selected-reads.ts';

/** A column that the transaction both writes and scans. */
interface Overlap extends WrittenColumn {
  readonly write: ColumnWrites;
  readonly reads: readonly ColumnReads[];
}

export class UsedColumns {
  #reads: Map<string, ColumnReads> | undefined;
  #writes: Map<string, ColumnWrites> | undefined;
  /** The keys of the reads that any statement may have made. */
  #unattributed: Set<string> | undefined;

  get hasReads(): boolean {
    return this.#reads !== undefined;
  }

  /** `statement` is given if the plan makes all its reads while that statement of the client runs. */
  add(uses: readonly ColumnUse[], statement?: BlockStatement): void {
    const own = statement && (statement.columnUses ??= uses);
    for (let i = 0; i < uses.length; i++) {
      const use = uses[i] as ColumnUse;
      if (use.how !== 'read') (this.#writes ??= new Map()).set(use.key, use);
      else {
        (this.#reads ??= new Map()).set(use.key, use);
        if (own !== uses && (own === undefined || !hasUse(own, use.key)))
          (this.#unattributed ??= new Set()).add(use.key);
      }
    }
  }

  /** Returns the scans to check, each with the timestamp since which it must be unchanged. */
  *scansToCheck(draws: Draws, txn: SessionTxn): Steps<(readonly [Timestamp, ReadSelection])[]> {
    const overlaps = this.#overlaps();
    if (overlaps.length === 0) return [];
    const byDraw = new Map<Timestamp, Set<ColumnReads>>();
    const withLookups = new Set<ColumnReads>();
    const note = (ts: Timestamp, reads: readonly ColumnReads[]): void => {
      if (ts === TS_MAX) return;
      for (const read of reads) byDraw.set(ts, (byDraw.get(ts) ?? new Set()).add(read));
    };
    for (const overlap of overlaps) {
      const ts = plannedAt(overlap, draws);
      note(ts, overlap.reads);
      const ordering = overlap.reads.filter(
        ({ columns }) => columns.get(overlap.column.name) !== 'value',
      );
      // An update need not change the entries of the scanned index, so the fetched rows must be checked too.
      const { write, origins } = overlap;
      if (write.how === 'update' && (origins.has('sequence') || origins.has('clock')))
        for (const read of ordering) withLookups.add(read);
      if (ordering.length > 0 && ts > draws.firstTs)
        note(yield* this.#copiedAt(overlap, draws, txn), ordering);
    }
    return Array.from(byDraw, ([ts, reads]) => [
      ts,
      { includes: this.#selectorOf([...reads], withLookups) },
    ]);
  }

  #overlaps(): Overlap[] {
    const overlaps: Overlap[] = [];
    if (this.#reads === undefined || this.#writes === undefined) return overlaps;
    const byTable = new Map<number, ColumnReads[]>();
    for (const read of this.#reads.values()) {
      for (const id of read.tableIds)
        if (byTable.get(id)?.push(read) === undefined) byTable.set(id, [read]);
    }
    for (const write of this.#writes.values()) {
      let ofTables: Set<ColumnReads> | undefined;
      for (const table of write.tables) {
        for (const read of byTable.get(storageIdOf(table)) ?? [])
          (ofTables ??= new Set()).add(read);
      }
      if (ofTables === undefined) continue;
      for (const { column, origins } of write.columns) {
        const reads = [...ofTables].filter(({ columns }) => columns.has(column.name));
        if (reads.length > 0) overlaps.push({ write, column, origins, reads });
      }
    }
    return overlaps;
  }

  #selectorOf(
    reads: readonly ColumnReads[],
    withLookups: ReadonlySet<ColumnReads>,
  ): ReadSelection['includes'] {
    return (tableId, isScan, { statement }) => {
      const own = statement instanceof BlockStatement ? statement.columnUses : undefined;
      const isOfStatement = (key: string): boolean =>
        this.#unattributed?.has(key) === true || own === undefined || hasUse(own, key);
      return reads.some(
        (read) =>
          (isScan || withLookups.has(read)) &&
          read.tableIds.has(tableId) &&
          isOfStatement(read.key),
      );
    };
  }

  /** Returns when the transaction first drew a value that may have reached the column outside the plan. */
  *#copiedAt(overlap: Overlap, draws: Draws, txn: SessionTxn): Steps<Timestamp> {
    const { write, column, origins, reads } = overlap;
    const { type, name } = column;
    if (origins.has('sequence') && hasSequenceDefault(column)) return TS_MAX;
    const texts = yield* writtenTexts(txn, write.tables, name);
    if (texts?.length === 0) return TS_MAX;
    const contains = (test: (text: string) => boolean): boolean => texts?.some(test) ?? true;
    // A position such as `max(position) + 1` often equals a serial key by chance.
    const isPosition =
      (isNumberType(type) || isFloatType(type)) &&
      reads.some(({ columns }) => columns.get(name) === 'extreme');
    const mayDerive = (isStored: (each: WrittenColumn) => boolean): boolean =>
      !isPosition && (origins.has('routine') || !this.#someWritten(isStored));
    const mayCopyNumber = !isPosition && !isFloatType(type) && !isTemporalType(type);
    const sequences = draws.sequences.filter(
      (drawn) =>
        (!isTemporalType(type) && mayDerive((each) => takesDefault(each, drawn.sequence))) ||
        (mayCopyNumber && contains((text) => hasNumber(text, drawn))),
    );
    const untilMs = unixMsOf(txn.snapshotTs ?? draws.start.ts) + draws.start.dateOffsetMs;
    const isTime =
      origins.has('now') ||
      (origins.has('routine') && !isPosition) ||
      contains((text) => hasTime(text, draws.start.ms, untilMs));
    const derivedTs = mayDerive((each) => each.origins.has('clock')) ? draws.clockTs : TS_MAX;
    return earliest(sequences, isTime ? timeDrawnAt(write, draws) : derivedTs);
  }

  #someWritten(test: (column: WrittenColumn) => boolean): boolean {
    return [...(this.#writes?.values() ?? [])].some(({ columns }) => columns.some(test));
  }
}

function hasUse(uses: readonly ColumnUse[], key: string): boolean {
  return uses.some((use) => use.key === key);
}

/** Returns when the transaction first drew a value that belongs in the column, by the plan or the column's definition. */
function plannedAt({ write, column, origins }: Overlap, draws: Draws): Timestamp {
  if (origins.has('trigger')) return TS_MAX;
  const { type } = column;
  const sequences = draws.sequences.filter(({ sequence }) => {
    if (isDefaultOf(sequence, column)) return true;
    if (origins.has('sequence') && !hasSequenceDefault(column)) return true;
    // The client or a trigger may store the numbers of a free-standing sequence anywhere.
    const isFree =
      sequence.ownedBy === undefined &&
      !write.table.columns.some((each) => isDefaultOf(sequence, each));
    return isFree && isNumberType(type);
  });
  // Concurrent transactions nearly always get the same date, so only a scan that orders by it counts.
  const isTime = type.name.startsWith('timestamp') || (origins.has('now') && type.name !== 'date');
  const clockTs = origins.has('clock') ? draws.clockTs : TS_MAX;
  return earliest(sequences, isTime ? timeDrawnAt(write, draws) : clockTs);
}

/** Updates with `now()` are exempt. Most set a modification time, in rows that they have waited for. */
function timeDrawnAt({ how }: ColumnWrites, { nowTs, clockTs }: Draws): Timestamp {
  return how === 'insert' ? minTimestamp(nowTs, clockTs) : clockTs;
}

function earliest(sequences: readonly SequenceDraws[], other: Timestamp): Timestamp {
  return sequences.reduce((first, { ts }) => minTimestamp(first, ts), other);
}

function isDefaultOf({ id, name }: SequenceDescriptor, column: ColumnDescriptor): boolean {
  return column.ownedSequenceId === id || column.defaultSql?.includes(name) === true;
}

function takesDefault({ column, origins }: WrittenColumn, sequence: SequenceDescriptor): boolean {
  return !origins.has('trigger') && isDefaultOf(sequence, column);
}

function hasSequenceDefault({ identity, defaultSql }: ColumnDescriptor): boolean {
  return identity !== undefined || defaultSql?.includes('nextval') === true;
}

function isNumberType(type: SqlType): boolean {
  return isIntegerType(type) || type.name === 'numeric';
}

function isFloatType({ name }: SqlType): boolean {
  return name === 'float4' || name === 'float8';
}
