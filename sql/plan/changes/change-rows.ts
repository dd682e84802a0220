/**
 * The parts that insert-rows.ts, update-rows.ts, delete-rows.ts and merge-rows.ts share: target rows and RETURNING.
 *
 * UPDATE and DELETE read their target rows before they write any, so no row is visited twice (the Halloween problem).
 * The exceptions are in change-batches.ts and row-by-row.ts.
 * All other reads go through the statement's view (statement-view.ts), so the loops here write each row as it comes.
 * RETURNING rows are buffered until the change is complete. If a statement has several changes, a row that one has
 * written is skipped by the others.
 */
import type { Key } from '../../../base/span.ts';
import { must } from '../../../base/assert.ts';
import { type Steps, NO_STEPS } from '../../../base/steps.ts';
import type { KvTxn } from '../../../base/kv/kv-txn.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import { MemoryBudget } from '../../exec/memory-budget.ts';
import type { Operator } from '../../exec/operator.ts';
import { Yielder } from '../../exec/operator.ts';
import type { RowWriter } from '../../exec/tables/table-writer.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import { RowStore } from '../../exec/spill/row-store.ts';
import { RowKeySet } from '../../exec/spill/row-key-set.ts';
import { RowChanger } from '../../exec/triggers/row-changer.ts';
import type { SetWork } from './later-rows.ts';
import { guessValues } from './later-rows.ts';

export interface Changed {
  readonly count: number;
  /** The parts of `count` that an upsert or a MERGE has not inserted. */
  readonly updated?: number;
  readonly deleted?: number;
  /** The RETURNING rows, or undefined if there are none. */
  readonly rows: RowStore | undefined;
}

/** Creates a row buffer for rows that are kept until the statement ends. */
export function createRowBuffer(what: string, { execution }: Frame): RowStore {
  return new RowStore(new MemoryBudget(what, execution), execution);
}

/** Evaluates the RETURNING clause and buffers its rows. */
export class Returned {
  rows: RowStore | undefined;
  readonly #items: readonly Compiled[] | undefined;
  readonly #frame: Frame;

  constructor(items: readonly Compiled[] | undefined, frame: Frame) {
    this.#items = items;
    this.#frame = frame;
  }

  get isWanted(): boolean {
    return this.#items !== undefined;
  }

  /** Evaluates the clause in a runahead task. */
  guess(row: Row, copy: Frame): Row {
    return guessValues(this.#items ?? [], row, copy);
  }

  *add(row: Row): Steps<void> {
    const items = this.#items;
    if (items === undefined) return;
    const out = yield* evaluating(() => items.map((item) => item(row, this.#frame)));
    this.rows ??= createRowBuffer('RETURNING', this.#frame);
    this.rows.add(out);
  }

  /** True if the change is in a WITH whose reader must consume each row before the next one is changed. */
  get suspendsPerRow(): boolean {
    return this.#items !== undefined && this.#frame.reader?.suspendsPerRow === true;
  }

  *suspendForReader(): Steps<void> {
    if (this.rows !== undefined) yield* must(this.#frame.reader).suspendUntilRead(this.rows);
  }
}

export function assigned(before: Row, set: readonly SetWork[], seen: Row, frame: Frame): Row {
  const after = before.slice();
  for (let i = 0; i < set.length; i++) {
    const { ordinal, value } = set[i] as SetWork;
    after[ordinal] = value(seen, frame);
  }
  return after;
}

/** The slots of the target table's columns and key in the source rows. */
export interface TargetSlots {
  readonly columns: readonly number[];
  readonly key: number;
  /** False if the source returns each target row at most once. */
  readonly mayRepeat: boolean;
}

/** Returns a source row with the new values of the target table's columns. */
export function replaced(row: Row, target: TargetSlots, after: Row): Datum[] {
  const out: Datum[] = [...row];
  target.columns.forEach((slot, ordinal) => {
    out[slot] = after[ordinal] ?? null;
  });
  return out;
}

/**
 * Reads the rows to change. If a join returns a target row several times, only the first occurrence is kept. Once it has
 * `enough` rows, it returns and leaves the source open.
 */
export function* targetRows(
  source: Operator,
  target: TargetSlots,
  frame: Frame,
  enough = Infinity,
): Steps<RowStore> {
  const { execution } = frame;
  const yielder = new Yielder(execution);
  const rows = createRowBuffer('UPDATE or DELETE', frame);
  const keys = target.mayRepeat ? new RowKeySet(transactionOf(frame)) : undefined;
  let isLeftOpen = false;
  try {
    for (let batch = yield* source.next(); batch !== undefined; batch = yield* source.next()) {
      for (let i = 0; i < batch.length; i++) {
        const row = batch[i] as Row;
        const key = must(row[target.key], 'the row has no key') as Key;
        if (keys?.has(key) === true) continue;
        keys?.add(key);
        rows.add(row);
      }
      const yielding = yielder.after(batch.length);
      if (yielding !== NO_STEPS) yield* yielding;
      isLeftOpen = rows.count >= enough;
      if (isLeftOpen) break;
    }
  } finally {
    if (!isLeftOpen) source.close();
    keys?.close();
  }
  return rows;
}

export function changerOf(writer: RowWriter, frame: Frame): RowChanger {
  const { related, firstWriteCount } = frame.execution;
  return new RowChanger(writer, transactionOf(frame), related.triggers, firstWriteCount);
}

export function transactionOf({ execution }: Frame): KvTxn {
  return must(execution.txn, 'cannot modify rows without a transaction');
}

/** Returns the target's row within a row of the source. A column that the source does not read has a negative slot. */
export function columnsOf(row: Row, { columns }: TargetSlots): Datum[] {
  const values = new Array<Datum>(columns.length);
  for (let i = 0; i < columns.length; i++) {
    const slot = columns[i] as number;
    // V8 treats a negative index as a slow property lookup.
    values[i] = slot < 0 ? null : (row[slot] ?? null);
  }
  return values;
}
