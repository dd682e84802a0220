/**
 * Keeps the sequence numbers and clock readings of a transaction in order with the rows that it reads (TXN-27).
 *
 * Such a value is *drawn* at one moment, but the snapshot can be taken or moved later. It may then contain rows with
 * later values, which no serial execution would show. A transaction can notice that if it scans a column in which it
 * also stores the value, as in a ledger that reads its newest entry. Those scans must be unchanged since the value was
 * drawn.
 */
import { isBroken } from '../../../base/sim-hooks/mutant.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { SessionTxn } from '../../../base/kv/kv-client.ts';
import { ReadConflict } from '../../../base/kv/kv-errors.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { TS_MAX, minTimestamp, unixMsOf } from '../../../base/timestamp.ts';
import type { ColumnDescriptor, SequenceDescriptor } from '../../catalog/descriptors.ts';
import type { ColumnUse } from '../../plan/column-uses.ts';
import { isClockType, isNumberType } from '../../plan/column-uses.ts';
import { microsOf } from '../../exec/session-env.ts';
import type { Moment } from '../state/message-time.ts';

/** A conflict that only new values can resolve. */
export class OutdatedDraws extends ReadConflict {}

/** When the transaction first drew from each source. `TS_MAX` means never. */
export interface Draws {
  /** The value of `now()`. It may still advance until it is first used. */
  readonly start: Moment;
  readonly nowTs: Timestamp;
  readonly clockTs: Timestamp;
  readonly sequences: readonly { readonly sequence: SequenceDescriptor; readonly ts: Timestamp }[];
  /** The earliest of these timestamps. */
  readonly firstTs: Timestamp;
}

const NO_SEQUENCES: Draws['sequences'] = [];

export function noDraws(start: Moment): Draws {
  return { start, nowTs: TS_MAX, clockTs: TS_MAX, sequences: NO_SEQUENCES, firstTs: TS_MAX };
}

export class DrawOrder {
  /** It is immutable, so it also serves as a mark. A rerun that draws new values replaces it. */
  draws: Draws;
  #uses: Map<string, ColumnUse> | undefined;
  #hasReads = false;
  #now: { readonly start: Moment; readonly micros: bigint } | undefined;

  constructor(start: Moment) {
    this.draws = noDraws(start);
  }

  get hasDrawn(): boolean {
    return this.draws.firstTs !== TS_MAX;
  }

  /**
   * Returns `now()`. Its first use fixes it at the start of the transaction, or at the snapshot if an earlier statement
   * has taken one since. `statement` is the arrival of the running statement.
   */
  now(snapshotTs: Timestamp | undefined, statement: Moment): bigint {
    if (this.draws.nowTs === TS_MAX) this.#fixNow(snapshotTs, statement);
    const { start } = this.draws;
    if (this.#now?.start !== start) this.#now = { start, micros: microsOf(start.ms) };
    return this.#now.micros;
  }

  #fixNow(snapshotTs: Timestamp | undefined, statement: Moment): void {
    const { clockTs, sequences, firstTs } = this.draws;
    let { start } = this.draws;
    if (snapshotTs !== undefined && snapshotTs > start.ts && snapshotTs <= statement.ts) {
      // A commit's timestamp has only the millisecond of its clock readings, so round up.
      const ms = Math.min(Math.floor(unixMsOf(snapshotTs)) + 1, statement.ms);
      start = { ms: Math.max(ms, start.ms), ts: snapshotTs };
    }
    const nowTs = start.ts;
    this.draws = { start, nowTs, clockTs, sequences, firstTs: minTimestamp(firstTs, nowTs) };
  }

  noteClock(ts: Timestamp): void {
    const { draws } = this;
    if (ts >= draws.clockTs) return;
    this.draws = { ...draws, clockTs: ts, firstTs: minTimestamp(draws.firstTs, ts) };
  }

  /** `ts` is the node's clock before it asks for the values. Any later value is then committed above `ts`. */
  noteSequence(sequence: SequenceDescriptor, ts: Timestamp): void {
    const { start, nowTs, clockTs, sequences: known, firstTs } = this.draws;
    if (known.some((each) => each.sequence.id === sequence.id)) return;
    const sequences = [...known, { sequence, ts }];
    this.draws = { start, nowTs, clockTs, sequences, firstTs: minTimestamp(firstTs, ts) };
  }

  noteUses(uses: readonly ColumnUse[]): void {
    for (const use of uses) {
      (this.#uses ??= new Map()).set(use.key, use);
      if (use.how === 'read') this.#hasReads = true;
    }
  }

  /** True if the transaction scans a column in which it stores a drawn value. */
  get checksScans(): boolean {
    return this.#hasReads && this.#tablesByDraw().size > 0;
  }

  /** Returns false if `check` has nothing to do, which is the common case. */
  mayBeOutdated({ snapshotTs }: Pick<SessionTxn, 'snapshotTs'>): boolean {
    return this.#hasReads && snapshotTs !== undefined && snapshotTs > this.draws.firstTs;
  }

  /**
   * Throws `OutdatedDraws` if the transaction has scanned rows that are newer than the values that it stores beside
   * them.
   */
  *check(txn: Pick<SessionTxn, 'snapshotTs' | 'findChangedScan'>): Steps<void> {
    if (!this.mayBeOutdated(txn) || isBroken('TXN-27')) return;
    for (const [ts, tableIds] of this.#tablesByDraw()) {
      const conflict = yield* wait(txn.findChangedScan(tableIds, ts));
      if (conflict === undefined) continue;
      reached('draws: a scan was newer than a drawn value');
      throw new OutdatedDraws(conflict.key, conflict.statement, conflict.read, conflict.tableIds);
    }
  }

  /** Groups the tables whose scans must be checked by the timestamp since which they must be unchanged. */
  #tablesByDraw(): Map<Timestamp, Set<number>> {
    const readsByTable = new Map<number, ColumnUse[]>();
    const writes: ColumnUse[] = [];
    for (const use of this.#uses?.values() ?? []) {
      if (use.how !== 'read') writes.push(use);
      else
        for (const id of use.tableIds) readsByTable.set(id, [...(readsByTable.get(id) ?? []), use]);
    }
    const tables = new Map<Timestamp, Set<number>>();
    for (const write of writes) {
      for (const column of write.columns) {
        const ts = this.#drawnAt(write, column);
        if (ts === TS_MAX) continue;
        // The tables of an inheritance tree number their columns differently.
        const isRead = ({ columns }: ColumnUse): boolean =>
          columns.some(({ name }) => name === column.name);
        for (const id of write.tableIds) {
          if (readsByTable.get(id)?.some(isRead) === true)
            tables.set(ts, (tables.get(ts) ?? new Set()).add(id));
        }
      }
    }
    return tables;
  }

  /** Returns when the transaction first drew a value that the write may store in the column. */
  #drawnAt({ how, table }: ColumnUse, column: ColumnDescriptor): Timestamp {
    const { nowTs, clockTs, sequences } = this.draws;
    // Updates with `now()` are exempt. Most set a modification time, in rows that they have waited for.
    if (isClockType(column.type)) return how === 'insert' ? minTimestamp(nowTs, clockTs) : clockTs;
    const mayStore = ({ sequence }: Draws['sequences'][number]): boolean => {
      if (isDefaultOf(sequence, column)) return true;
      // The client or a trigger may store the numbers of a free-standing sequence anywhere.
      const isFree =
        sequence.ownedBy === undefined &&
        !table.columns.some((each) => isDefaultOf(sequence, each));
      return isFree && isNumberType(column.type);
    };
    return sequences.filter(mayStore).reduce((first, { ts }) => minTimestamp(first, ts), TS_MAX);
  }
}

function isDefaultOf({ id, name }: SequenceDescriptor, column: ColumnDescriptor): boolean {
  return column.ownedSequenceId === id || column.defaultSql?.includes(name) === true;
}
