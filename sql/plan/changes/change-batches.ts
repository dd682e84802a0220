/**
 * Executes a large UPDATE or DELETE in batches, which saves several generator calls for each row.
 *
 * - A change is *batched* if nothing can observe when each row is written: no trigger, foreign key, policy check,
 *   routine or subquery. Errors are still reported for the first row that fails.
 * - A batched change is also *streamed* if its source is one scan of the primary index and it moves no row. All its
 *   writes then lie behind the scan or in other indexes, so the scan need not end before the first write. The
 *   statement keeps neither the rows nor their keys.
 */
import { must } from '../../../base/assert.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import { reached } from '../../../base/sim-hooks/probe.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { DeleteChange, UpdateChange } from '../../algebra/change.ts';
import {
  isVolatile,
  isVolatileRel,
  mayWait,
  relSeesOwnWrites,
  relsIn,
  someInRel,
} from '../../algebra/walk.ts';
import { conjunctsOf } from '../../optimize/conditions.ts';
import { checksOf } from '../../compile/table-checks.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { BatchMeter, WRITE_BATCH } from '../../exec/batch-meter.ts';
import { evaluatingWhile } from '../../exec/evaluation-wait.ts';
import type { Batch, Operator } from '../../exec/operator.ts';
import { ROWS_PER_WRITE, Yielder } from '../../exec/operator.ts';
import { LockOperator } from '../../exec/operators/lock-operators.ts';
import type { RowStore } from '../../exec/spill/row-store.ts';
import type { RowUpdate } from '../../exec/tables/batch-update.ts';
import { codecOf } from '../../exec/tables/table-codec.ts';
import type { RowWriter } from '../../exec/tables/table-writer.ts';
import { TableWriter } from '../../exec/tables/table-writer.ts';
import type { Row } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import type { PlanNode } from '../plan-node.ts';
import type { Changed, TargetSlots } from './change-rows.ts';
import type { DeleteWork } from './delete-rows.ts';
import type { UpdateWork } from './update-rows.ts';
import { Returned, assigned, columnsOf, replaced, targetRows } from './change-rows.ts';
import { deleteRows } from './delete-rows.ts';
import { updateEach, updateRows } from './update-rows.ts';
import { withOutcome } from './row-outcome.ts';
import { computedOrFetching } from '../../exec/tables/unfetched-values.ts';
import { txnOf } from '../frame.ts';
import { changeAsFound } from './row-by-row.ts';

/** A `dense` change is streamed, and changes every row of one span. row-by-row.ts describes `as found`. */
type Batching = 'as found' | 'none' | 'batched' | 'streamed' | 'dense';

export function batchingOf(change: UpdateChange | DeleteChange, source: PlanNode): Batching {
  const { table, tree, guard } = change.scan;
  const returned = (change.returning ?? []).map(({ expr }) => expr);
  const set = change.kind === 'update' ? change.set : [];
  const values = set.map(({ expr }) => expr);
  if (relSeesOwnWrites(change.source)) return 'as found';
  if (tree !== undefined) return 'none';
  if ([...values, ...returned].some(mayWait) || returned.some(isVolatile)) return 'none';
  if (change.kind === 'update') {
    if (change.policyChecks.length + change.viewChecks.length > 0) return 'none';
    if (checksOf(table).some(({ needsSession }) => needsSession === true)) return 'none';
  }
  const mayMove = codecOf(table).primaryOrdinals.some(
    (ordinal) =>
      set.some((each) => each.ordinal === ordinal) ||
      table.columns[ordinal]?.generatedSql !== undefined,
  );
  // A restart or a replay must find the values of volatile functions drawn in the same order, whatever the batches.
  const mayDraw = values.some(isVolatile) || isVolatileRel(change.source);
  const mayRead = someInRel(change.source, mayWait) || conjunctsOf(guard).some(mayWait);
  const isOneScan = relsIn(change.source).every((rel) =>
    rel.kind === 'scan' ? rel.table.id === table.id : rel.kind === 'filter' || rel.kind === 'lock',
  );
  if (!isOneScan || source.primaryScan === undefined || mayMove || mayDraw || mayRead)
    return 'batched';
  return source.primaryScan === 'unfiltered' ? 'dense' : 'streamed';
}

/** What runs a change: its open source, and where the rows go. */
interface Run {
  readonly source: Operator;
  readonly batching: Batching;
  readonly writer: RowWriter;
  readonly frame: Frame;
}

export function* runUpdate(run: Run, work: UpdateWork): Steps<Changed> {
  const { source, writer, frame } = run;
  if (run.batching === 'as found') {
    const returned = new Returned(work.returning, frame);
    return yield* changeAsFound(source, work.target, frame, (found) =>
      updateEach(found, work, writer, frame, returned),
    );
  }
  const plain = plainWriterOf(run);
  const rows = yield* targetRows(source, work.target, frame, plain && streamedFrom(run));
  if (plain === undefined || rows.count < bulkSizes.batchedRows.value)
    return yield* updateRows(rows, work, writer, frame);
  const updater = new BatchUpdater(work, plain, frame);
  const count = yield* eachBatch(run, rows, (batch) => updater.update(batch));
  return { count, rows: updater.returned.rows };
}

export function* runDelete(run: Run, work: DeleteWork): Steps<Changed> {
  const { source, writer, frame } = run;
  const { target } = work;
  if (run.batching === 'as found') {
    const returned = new Returned(work.returning, frame);
    return yield* changeAsFound(source, target, frame, (found) =>
      deleteRows(found, work, writer, frame, returned),
    );
  }
  const plain = plainWriterOf(run);
  const rows = yield* targetRows(source, target, frame, plain && streamedFrom(run));
  if (plain === undefined || rows.count < bulkSizes.batchedRows.value)
    return yield* deleteRows(rows, work, writer, frame);
  const returned = new Returned(work.returning, frame);
  const yielder = new Yielder(frame.execution, ROWS_PER_WRITE);
  const remover = { target, writer: plain, returned, yielder };
  const count = yield* eachBatch(run, rows, (batch) => removeBatch(batch, remover));
  return { count, rows: returned.rows };
}

/** Returns the writer if the change may be batched in this execution. */
function plainWriterOf({ batching, writer, frame }: Run): TableWriter | undefined {
  const { together, isInterleaved } = frame.execution;
  if (batching === 'none' || isInterleaved || (together ?? frame.reader) !== undefined)
    return undefined;
  return writer instanceof TableWriter && !writer.isWatched ? writer : undefined;
}

/** Returns the number of rows after which the source is streamed, or undefined if it is read to the end. */
function streamedFrom({ batching }: Run): number | undefined {
  return batching === 'batched' ? undefined : bulkSizes.batchedRows.value;
}

/** Writes the rows that have been read, and then the rest of a streamed source. Returns the number of rows. */
function* eachBatch(run: Run, read: RowStore, write: (batch: Batch) => Steps<void>): Steps<number> {
  const { source, batching, frame } = run;
  const { isInBlock, isOneOfMany } = frame.execution;
  // Span locks would also replace the row locks of later statements, and cover the rows between theirs.
  const mayEscalate = batching === 'dense' && !isInBlock && !isOneOfMany;
  let count = 0;
  reached('bulk: rows were changed in batches');
  try {
    for (const input of batching === 'batched' ? [read.reader()] : [read.reader(), source]) {
      for (let batch = yield* input.next(); batch !== undefined; batch = yield* input.next()) {
        yield* write(batch);
        count += batch.length;
        if (mayEscalate && count >= bulkSizes.denseRowLocks.value && source instanceof LockOperator)
          source.useSpanLocks();
      }
      read.close();
    }
  } finally {
    source.close();
  }
  return count;
}

class BatchUpdater {
  readonly returned: Returned;
  readonly #work: UpdateWork;
  readonly #writer: TableWriter;
  readonly #frame: Frame;
  readonly #yielder: Yielder;
  /** Limits the new rows of one write, which may be much wider than the old ones. */
  readonly #meter = new BatchMeter({}, WRITE_BATCH);

  constructor(work: UpdateWork, writer: TableWriter, frame: Frame) {
    this.returned = new Returned(work.returning, frame);
    this.#work = work;
    this.#writer = writer;
    this.#frame = frame;
    this.#yielder = new Yielder(frame.execution, ROWS_PER_WRITE);
  }

  *update(batch: Batch): Steps<void> {
    for (let from = 0; from < batch.length;) {
      const updates: RowUpdate[] = [];
      // An error waits until the earlier rows are written, because a duplicate key among them takes precedence.
      let failure = yield* failureOf(this.#evaluate(batch, from, updates));
      if (this.#work.returning !== undefined)
        failure = (yield* failureOf(this.#return(batch, from, updates))) ?? failure;
      yield* this.#writer.updateAll(updates, this.#yielder);
      if (failure !== undefined) throw failure;
      from += updates.length;
    }
  }

  /** Computes and checks new rows from index `from` on, until there are enough for one write. */
  #evaluate(batch: Batch, from: number, updates: RowUpdate[]): Steps<void> {
    const { target, set } = this.#work;
    const writer = this.#writer;
    this.#meter.reset();
    const [txn, { columns }] = [txnOf(this.#frame), writer.table];
    /** The old and the assigned row. They outlive a wait, which fetches values into them. */
    let rows: readonly [Row, Row] | undefined;
    const checked = (): Row => {
      const [before, given] = must(rows);
      const after = writer.completed(given, before);
      writer.checkRow(after, 'update', before);
      return after;
    };
    return evaluatingWhile(() => {
      const row = must(batch[from + updates.length]);
      const before = rows?.[0] ?? columnsOf(row, target);
      rows ??= [before, assigned(before, set, row, this.#frame)];
      const after = computedOrFetching({ txn, columns, rows }, checked);
      rows = undefined;
      updates.push({ key: row[target.key] as Key, before, after: this.#meter.add(after) });
      return from + updates.length < batch.length && !this.#meter.isFull;
    }, this.#yielder);
  }

  /** Evaluates RETURNING. If that fails for a row, the updates after that row are dropped. */
  *#return(batch: Batch, from: number, updates: RowUpdate[]): Steps<void> {
    const { target, returnsCtid, oldSlots } = this.#work;
    let at = 0;
    try {
      for (const { after } of updates) {
        const row = must(batch[from + at++]);
        const seen = replaced(row, target, after);
        if (returnsCtid) seen[target.key] = this.#writer.keyOf(after);
        yield* this.returned.add(withOutcome(oldSlots, 'UPDATE', row, seen));
        if (this.#yielder.isDue()) yield* this.#yielder.yieldNow();
      }
    } finally {
      updates.length = at;
    }
  }
}

function* failureOf(steps: Steps<void>): Steps<SqlError | undefined> {
  try {
    yield* steps;
    return undefined;
  } catch (error) {
    if (error instanceof SqlError) return error;
    throw error;
  }
}

interface Remover {
  readonly target: TargetSlots;
  readonly writer: TableWriter;
  readonly returned: Returned;
  readonly yielder: Yielder;
}

function* removeBatch(batch: Batch, { target, writer, returned, yielder }: Remover): Steps<void> {
  for (const row of batch) {
    const removing = writer.remove(row[target.key] as Key, columnsOf(row, target));
    if (removing !== undefined) yield* wait(removing);
    if (returned.isWanted) yield* returned.add(row);
    if (yielder.isDue()) yield* yielder.yieldNow();
  }
}
