/** Executes INSERT, including ON CONFLICT. */
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Key } from '../../../base/span.ts';
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { KvTxn, LockOptions } from '../../../base/kv/kv-txn.ts';
import { SqlError, internalError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { evaluating, startEvaluatingWhile } from '../../exec/evaluation-wait.ts';
import type { Operator } from '../../exec/operator.ts';
import { Yielder, ROWS_PER_WRITE } from '../../exec/operator.ts';
import type { RowConflict } from '../../exec/tables/row-entries.ts';
import type { RowWriter } from '../../exec/tables/table-writer.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Compiled } from '../../compile/frame.ts';
import { routineReadsOf } from '../execution.ts';
import type { Frame } from '../frame.ts';
import type { CompiledPolicy } from './policy-checks.ts';
import { enforcePolicies } from './policy-checks.ts';
import { readRevision } from '../row-revision.ts';
import { RowKeySet } from '../../exec/spill/row-key-set.ts';
import { RowChanger } from '../../exec/triggers/row-changer.ts';
import { type InsertBuffer, withBufferedInserts } from '../../exec/triggers/trigger-host.ts';
import { BatchMeter, WRITE_BATCH } from '../../exec/batch-meter.ts';
import { withOutcome, type OldSlots } from './row-outcome.ts';
import type { RevisionFormat } from '../../exec/operators/revision-operator.ts';
import { isExclusion } from '../../catalog/tables/exclusion.ts';
import { excludedBy } from '../../exec/tables/table-writer.ts';
import { conflictAmong, uniqueKeysOf } from '../../exec/tables/row-entries.ts';
import { UpcomingKeys, claimOfInsert } from '../../exec/tables/upcoming-keys.ts';
import type { RowRunahead, SetWork } from './later-rows.ts';
import {
  NO_RUNAHEAD,
  guessAssigned,
  guessValues,
  passesPolicies,
  rowRunahead,
  subqueriesAhead,
} from './later-rows.ts';
import type { Changed } from './change-rows.ts';
import { Returned, assigned, transactionOf } from './change-rows.ts';
import { type LargeSlot, fetchInto } from '../../exec/tables/unfetched-values.ts';
import { hasUnfetched } from '../../types/unfetched-value.ts';

export interface InsertWork {
  /** The value of each column. Undefined for the hidden row id, which is generated. */
  readonly values: readonly (Compiled | undefined)[];
  /** Row security policies that each new row must pass. */
  readonly policies: readonly CompiledPolicy[];
  readonly conflict: ConflictWork | undefined;
  readonly returning: readonly Compiled[] | undefined;
  /** Positions in the conflicting row, which is followed by its key and its revision. */
  readonly oldSlots: OldSlots;
  /** True if RETURNING uses `ctid`. It then sees the row followed by its key. */
  readonly returnsCtid: boolean;
  /** True if the expressions allow computing several rows before their conflicts are resolved. */
  readonly mayBatchUpserts: boolean;
  /** True if the rows must be written before the source is asked for more. */
  readonly flushesEachBatch: boolean;
  /** True if each row must be written before the next one is computed. */
  readonly isRowByRow: boolean;
  /** True if an expression outside the source has a subquery. */
  readonly hasSubqueries: boolean;
  /** See `InsertBuffer.table`. */
  readonly bufferedTable: InsertBuffer['table'];
}

export interface ConflictWork {
  readonly arbiters: ReadonlySet<number> | undefined;
  /** True for DO NOTHING if the user may not read all rows. The keys are then locked only if they seem to be free. */
  readonly looksFirst: boolean;
  /** The check options of views. Unlike a policy, they apply to a proposed row only if it is inserted. */
  readonly ofInserted: readonly CompiledPolicy[];
  /**
   * The DO UPDATE action, or undefined for DO NOTHING. Its expressions see the existing row followed by the proposed
   * row.
   */
  readonly update:
    | {
        /** True if the expressions also see the revision of the existing row, after both rows. */
        /** The columns of the stored row whose large values the statement needs. */
        readonly fetched: readonly LargeSlot[];
        readonly readsRevision: boolean;
        readonly revisionFormat: RevisionFormat;
        readonly set: readonly SetWork[];
        readonly where: Compiled | undefined;
        /** Row security policies for the existing row and for the updated row. */
        readonly ofOld: readonly CompiledPolicy[];
        readonly ofNew: readonly CompiledPolicy[];
        /** The check options of views, which come after the table's constraints. */
        readonly ofWritten: readonly CompiledPolicy[];
      }
    | undefined;
}

export function insertRows(
  source: Operator,
  work: InsertWork,
  writer: RowWriter,
  frame: Frame,
): Steps<Changed> {
  const inserter = new Inserter(work, writer, frame);
  const { triggers } = frame.execution.related;
  return withBufferedInserts(triggers, inserter, insertAll(source, work, inserter, frame));
}

function* insertAll(
  source: Operator,
  work: InsertWork,
  inserter: Inserter,
  frame: Frame,
): Steps<Changed> {
  const { execution } = frame;
  const yielder = new Yielder(execution, ROWS_PER_WRITE);
  let batches = 0;
  try {
    for (let batch = yield* source.next(); batch !== undefined; batch = yield* source.next()) {
      const isTrickling = batches++ > 0 && batch.length === 1;
      if (batch.length >= bulkSizes.batchedInserts.value && !isTrickling && inserter.isPlain) {
        yield* inserter.addAll(batch, yielder);
        continue;
      }
      const ahead = inserter.policiesAhead(batch);
      for (let i = 0; i < batch.length; i++) {
        const left = isTrickling ? undefined : batch.length - i;
        const row = yield* ahead.during(inserter.rowOf(must(batch[i]), left), i);
        if (row === undefined) continue;
        yield* inserter.add(row);
        if (inserter.returned.suspendsPerRow) {
          yield* inserter.flush();
          yield* inserter.returned.suspendForReader();
        }
        if (yielder.isDue()) yield* yielder.yieldNow();
      }
      ahead.close();
      // Reading the source may run another change of the statement, which must find these rows written.
      const mayRunChange = work.conflict !== undefined && execution.together !== undefined;
      if (mayRunChange || work.flushesEachBatch) yield* inserter.flush();
    }
    yield* inserter.flush();
  } finally {
    source.close();
    inserter.close();
  }
  return inserter.result();
}

class Inserter implements InsertBuffer {
  readonly #work: InsertWork;
  readonly #writer: RowWriter;
  readonly #frame: Frame;
  readonly #txn: KvTxn;
  readonly returned: Returned;
  readonly #meter: BatchMeter;
  /**
   * Rows waiting to be written as a batch. A single-row insert locks its key, so that it waits for a concurrent insert
   * of that key.
   */
  #batch: Row[] = [];
  #count = 0;
  #updated = 0;
  #batchesUpserts: boolean | undefined;
  #ownTouched: RowKeySet | undefined;

  constructor(work: InsertWork, writer: RowWriter, frame: Frame) {
    this.#work = work;
    this.#writer = writer;
    this.#frame = frame;
    this.#meter = new BatchMeter(frame.execution, WRITE_BATCH);
    this.#txn = transactionOf(frame);
    this.returned = new Returned(work.returning, frame);
  }

  get table(): InsertBuffer['table'] {
    return this.#work.bufferedTable;
  }

  /** Rows that this statement has inserted or updated: ON CONFLICT DO UPDATE must not meet them again. */
  get #touched(): RowKeySet {
    return (
      this.#frame.execution.together?.written ?? (this.#ownTouched ??= new RowKeySet(this.#txn))
    );
  }

  /**
   * Computes the row to insert, or returns undefined if a BEFORE trigger skips it. `left` is the number of rows that
   * are certain to be evaluated, including this one (see `EvaluationWait.resolve`).
   */
  *rowOf(given: Row, left: number | undefined): Steps<Row | undefined> {
    const evaluate = (): Row => rowOfValues(this.#work.values, given, this.#frame);
    const { approver } = this.#writer;
    const made = yield* evaluating(evaluate, this.#frame.execution.isOneOfMany ? undefined : left);
    const approved = approver === undefined ? made : yield* approver.insert(made);
    if (approved === undefined) return undefined;
    const row = this.#writer.completed(approved);
    if (this.#work.policies.length > 0)
      yield* enforcePolicies(this.#work.policies, row, this.#frame);
    return row;
  }

  /** Returns the runahead for calls of `rowOf`. */
  policiesAhead(given: readonly Row[]): RowRunahead {
    const { values, policies, hasSubqueries } = this.#work;
    if (!hasSubqueries || policies.length === 0) return NO_RUNAHEAD;
    return subqueriesAhead(this.#frame, given, (row, copy) =>
      passesPolicies(policies, guessValues(values, row, copy), copy),
    );
  }

  /** True if nothing happens between the evaluation of a row and its entry into the batch. */
  get isPlain(): boolean {
    const { conflict, policies, isRowByRow } = this.#work;
    const hasHooks =
      (conflict ?? this.#writer.approver) !== undefined || policies.length > 0 || isRowByRow;
    return !hasHooks && !this.returned.suspendsPerRow && !this.#frame.execution.isOneOfMany;
  }

  /** Like `rowOf` and `add` for each row, without their generators. The insert must be plain. */
  *addAll(given: readonly Row[], yielder: Yielder): Steps<void> {
    let at = 0;
    const addNext = (): boolean => {
      const row = rowOfValues(this.#work.values, given[at] as Row, this.#frame);
      const completed = this.#meter.add(this.#writer.completed(row));
      this.#batch.push(completed);
      return ++at < given.length && !this.#meter.isFull;
    };
    while (at < given.length) {
      yield* startEvaluatingWhile(addNext, yielder, () => given.length - at);
      if (this.#meter.isFull) yield* this.flush();
      yield* yielder.after(1);
    }
  }

  *add(row: Row): Steps<void> {
    if (
      this.#work.conflict !== undefined &&
      !(this.#batchesUpserts ??= yield* this.#mayBatchUpserts())
    ) {
      yield* this.#insertOr(row, this.#work.conflict);
      return;
    }
    this.#batch.push(this.#meter.add(row));
    if (this.#meter.isFull || this.#work.isRowByRow) yield* this.flush();
  }

  *flush(): Steps<void> {
    const rows = this.#batch;
    if (rows.length === 0) return;
    const { isFull } = this.#meter;
    this.#meter.reset();
    this.#batch = [];
    if (this.#work.conflict !== undefined) return yield* this.#upsertAll(rows, this.#work.conflict);
    const { isOneOfMany, hold } = this.#frame.execution;
    const isAlone = rows.length === 1 && this.#count === 0 && !isOneOfMany;
    if (hold !== undefined && !isFull && this.#count === 0) hold(this.#writer, rows);
    else yield* this.#writer.insert(rows, isAlone);
    this.#count += rows.length;
    if (this.#work.isRowByRow)
      yield* enforcePolicies(this.#work.policies, must(rows[0]), this.#frame, true);
    if (this.returned.isWanted) yield* this.#returnAll(rows);
  }

  *#returnAll(rows: readonly Row[]): Steps<void> {
    const ahead = this.#work.hasSubqueries
      ? subqueriesAhead(this.#frame, rows, (row, copy) => this.#guessReturned(row, copy))
      : NO_RUNAHEAD;
    for (let i = 0; i < rows.length; i++) yield* ahead.during(this.#return(must(rows[i]), i), i);
    ahead.close();
  }

  #guessReturned(row: Row, copy: Frame, old?: Row): Row {
    return this.returned.guess(
      withOutcome(this.#work.oldSlots, old ? 'UPDATE' : 'INSERT', old, row),
      copy,
    );
  }

  #return(row: Row, index = 0, old?: Row): Steps<void> {
    const { returnsCtid, oldSlots } = this.#work;
    const seen = returnsCtid ? [...row, this.#writer.writtenKey(row, index)] : row;
    return this.returned.add(withOutcome(oldSlots, old ? 'UPDATE' : 'INSERT', old, seen));
  }

  close(): void {
    this.#ownTouched?.close();
  }

  result(): Changed {
    return { count: this.#count, updated: this.#updated, rows: this.returned.rows };
  }

  /** Returns true if no expression or trigger can tell that rows are computed before the earlier ones are written. */
  *#mayBatchUpserts(): Steps<boolean> {
    const { approver } = this.#writer;
    return this.#work.mayBatchUpserts && (approver === undefined || (yield* approver.isPure()));
  }

  *#upsertAll(rows: readonly Row[], conflict: ConflictWork): Steps<void> {
    const { execution } = this.#frame;
    const writer = this.#writer;
    if (writer.expect !== undefined) yield* writer.expect(rows);
    const keys = new UpcomingKeys(this.#txn, {
      rowCount: rows.length,
      claimAt: (at) => claimOfInsert(writer, must(rows[at]), conflict.arbiters),
      strength: execution.lock.strength,
      onConflict: conflict.update ? 'keys and row' : conflict.looksFirst ? 'nothing' : 'keys',
    });
    const upcoming = rows.length === 1 ? undefined : keys.locks;
    const ahead =
      this.#work.hasSubqueries || writer.table.indexes.some(isExclusion)
        ? rowRunahead(this.#frame, rows, (row, copy) => this.#guessUpsert(row, conflict, copy))
        : NO_RUNAHEAD;
    const yielder = new Yielder(execution, ROWS_PER_WRITE);
    for (let i = 0; i < rows.length; i++) {
      yield* keys.before(i);
      yield* ahead.during(this.#insertOr(must(rows[i]), conflict, upcoming), i);
      yield* yielder.after(1);
    }
    ahead.close();
  }

  /** The runahead task of `#insertOr`. */
  *#guessUpsert(row: Row, { arbiters, update }: ConflictWork, copy: Frame): Steps<unknown> {
    const place = this.#writer.placeOf(row, arbiters);
    const reads = must(copy.execution.reads);
    if (place === undefined || (yield* excludedBy(reads, place)) !== undefined) return undefined;
    const { codec } = place;
    const keys = update === undefined ? [] : uniqueKeysOf(codec, place.row);
    const found = conflictAmong(
      codec,
      keys,
      yield* wait(reads.getMany(keys, codec.keyFence)),
      place.arbiters,
    );
    const value = found && (found.value ?? (yield* wait(reads.get(found.key, codec.keyFence))));
    const before = found && value && this.#writer.rowOf({ key: found.key, value });
    return yield* evaluating(() => {
      if (before === undefined || update === undefined) return this.#guessReturned(row, copy);
      const both = [...before, ...row];
      if (!passesPolicies(update.ofOld, before, copy) || update.where?.(both, copy) === false)
        return false;
      const after = guessAssigned(before, update.set, both, copy);
      return passesPolicies(update.ofNew, after, copy) && this.#guessReturned(after, copy, before);
    });
  }

  *#insertOr(row: Row, conflict: ConflictWork, upcoming?: LockOptions['upcoming']): Steps<void> {
    const writer = this.#writer;
    yield* evaluating(() => writer.checkRow(row));
    // DO NOTHING must not leave a lock on a row that is hidden from the user.
    if (
      conflict.looksFirst &&
      (yield* writer.conflictOf(row, conflict.arbiters, false)) !== undefined
    )
      return;
    const found = yield* writer.conflictOf(row, conflict.arbiters, true, upcoming);
    if (found === undefined) {
      if (conflict.ofInserted.length > 0)
        yield* enforcePolicies(conflict.ofInserted, row, this.#frame);
      yield* wait(writer.insertChecked(row));
      if (conflict.ofInserted.length > 0)
        yield* enforcePolicies(conflict.ofInserted, row, this.#frame, true);
      this.#touched.add(writer.keyOf(row));
      this.#count++;
      yield* this.#return(row);
      return;
    }
    if (conflict.update !== undefined) yield* this.#update(found, row, conflict.update, upcoming);
  }

  *#update(
    { key, value: known }: RowConflict,
    row: Row,
    update: NonNullable<ConflictWork['update']>,
    upcoming: LockOptions['upcoming'],
  ): Steps<void> {
    const frame = this.#frame;
    // A conflict on the primary key has already locked and read the row.
    const value = known ?? (yield* this.#lockedValue(key, upcoming));
    if (this.#touched.has(key) || (yield* this.#isWrittenByRoutine(key, value))) {
      throw new SqlError(
        SQLSTATE.CARDINALITY_VIOLATION,
        'ON CONFLICT DO UPDATE command cannot affect row a second time',
        {
          hint:
            'Ensure that no rows proposed for insertion within the same command have ' +
            'duplicate constrained values.',
        },
      );
    }
    const before = this.#writer.rowOf({ key, value });
    if (hasUnfetched(before)) yield* fetchInto(this.#txn, [before], update.fetched);
    const changer = new RowChanger(this.#writer, this.#txn, frame.execution.related.triggers);
    const both = [...before, ...row];
    const { oldSlots } = this.#work;
    if (update.readsRevision || oldSlots?.includes(before.length + 1) === true)
      both.push(
        yield* wait(
          readRevision(frame, key, this.#writer.codecAt(key).keyFence, update.revisionFormat),
        ),
      );
    const { where } = update;
    // Check the policies first, so that no expression is evaluated on a row that the user may not see.
    yield* enforcePolicies(update.ofOld, before, frame);
    if (where !== undefined && !(yield* evaluating(() => where(both, frame) === true))) return;
    const given = yield* evaluating(() => assigned(before, update.set, both, frame));
    // Evaluating the expressions may have run a data-modifying WITH query that wrote this row.
    if (this.#touched.has(key)) return;
    const after = yield* changer.updated({ key, row: before }, given);
    if (after === undefined) return;
    yield* enforcePolicies(update.ofNew, after, frame);
    yield* changer.confirm({ key, row: before }, 'updated');
    yield* this.#writer.update(key, before, after);
    if (update.ofWritten.length > 0) {
      yield* enforcePolicies(update.ofWritten, after, frame);
      yield* enforcePolicies(update.ofWritten, after, frame, true);
    }
    this.#touched.add(this.#writer.keyOf(after));
    this.#count++;
    this.#updated++;
    yield* this.#return(after, 0, oldSlots && [...before, key, both[2 * row.length] ?? null]);
  }

  /**
   * Checks whether a trigger or function of this statement has written the row, in a version that the statement cannot
   * see.
   */
  *#isWrittenByRoutine(key: Key, value: Uint8Array): Steps<boolean> {
    const reads = routineReadsOf(this.#frame.execution);
    if (reads === undefined || !this.#txn.wrote(key)) return false;
    const seen = yield* wait(reads.get(key, this.#writer.codecAt(key).keyFence));
    return seen === undefined || Buffer.compare(seen, value) !== 0;
  }

  *#lockedValue(key: Key, upcoming: LockOptions['upcoming']): Steps<Uint8Array> {
    const { execution } = this.#frame;
    const lock = upcoming === undefined ? execution.lock : { ...execution.lock, upcoming };
    const [locked] = yield* wait(this.#txn.lock([key], this.#writer.codecAt(key).keyFence, lock));
    if (locked?.value !== undefined) return locked.value;
    throw internalError('the conflicting row does not exist');
  }
}

/** Computes a new row. `seen` is the input row for the value expressions. */
export function rowOfValues(values: InsertWork['values'], seen: Row, frame: Frame): Row {
  const { kv } = frame.execution;
  const row = new Array<Datum>(values.length);
  for (let i = 0; i < values.length; i++) {
    const value = values[i];
    row[i] = value === undefined ? kv.uniqueInt() : value(seen, frame);
  }
  return row;
}
