/**
 * Executes MERGE. Its source reads the tables as they were before the statement. Rows are processed in source order.
 * Inserts are batched as long as no update or delete between them could interfere.
 */
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import { txnOf } from '../frame.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { evaluating } from '../../exec/evaluation-wait.ts';
import type { Operator } from '../../exec/operator.ts';
import { Yielder, ROWS_PER_WRITE } from '../../exec/operator.ts';
import { lockRowsAt } from '../../exec/operators/lock-operators.ts';
import type { RowWriter } from '../../exec/tables/table-writer.ts';
import type { Row, Datum } from '../../types/datum.ts';
import type { Changed, TargetSlots } from './change-rows.ts';
import type { InsertWork } from './insert-rows.ts';
import { Returned, assigned, changerOf, columnsOf, replaced } from './change-rows.ts';
import { rowOfValues } from './insert-rows.ts';
import type { CompiledPolicy } from './policy-checks.ts';
import { enforcePolicies } from './policy-checks.ts';
import type { CodecAt } from '../../exec/operators/lock-operators.ts';
import type { RowChanger } from '../../exec/triggers/row-changer.ts';
import { withBufferedInserts } from '../../exec/triggers/trigger-host.ts';
import { BatchMeter, WRITE_BATCH } from '../../exec/batch-meter.ts';
import { isTableOfView } from '../../catalog/tables/triggered-views.ts';
import type { MergeMatch } from '../../parser/ast/ast-change.ts';
import { withOutcome, type OldSlots, type RowAction } from './row-outcome.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import { isExclusion } from '../../catalog/tables/exclusion.ts';
import { isReferredTo } from '../../exec/constraints/referential-work.ts';
import type { LockOptions } from '../../../base/kv/kv-txn.ts';
import type { Claim } from '../../exec/tables/upcoming-keys.ts';
import { claimOfInsert, claimOfUpdate } from '../../exec/tables/upcoming-keys.ts';
import { keepsUniqueColumns, uniqueKeysOf } from '../../exec/tables/row-entries.ts';
import type { SetWork } from './later-rows.ts';
import {
  NO_RUNAHEAD,
  guessAssigned,
  guessValues,
  newKeysOf,
  passesPolicies,
  rowRunahead,
} from './later-rows.ts';
import { must } from '../../../base/assert.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { threshold } from '../../../base/thresholds.ts';

export interface MergeWork {
  /** The slots of the target row. The key is NULL in source rows that have no match. */
  readonly target: TargetSlots;
  readonly cases: readonly CaseWork[];
  /** The slot that is NULL in target rows that have no match, if the source returns such rows. */
  readonly sourceSlot: number | undefined;
  readonly revisionSlot: number | undefined;
  readonly uncommittedRevision: Datum;
  readonly returning: readonly Compiled[] | undefined;
  readonly oldSlots: OldSlots;
  /** True if RETURNING uses the key of the written row, for `ctid` or `tableoid`. */
  readonly returnsKey: boolean;
  readonly hasSubqueries: boolean;
  readonly hasAfterTriggers: boolean;
  /** True if each row must be written before the conditions of the next one are evaluated. */
  readonly isRowByRow: boolean;
}

export interface CaseWork {
  readonly match: MergeMatch;
  readonly condition: Compiled | undefined;
  readonly step: CaseStep;
  /** Row security policies for the existing row and for the row that is written. */
  readonly ofTarget: readonly CompiledPolicy[];
  readonly ofNew: readonly CompiledPolicy[];
}

export type CaseStep =
  | { readonly kind: 'nothing' | 'delete' }
  /** `isMoving` is true if the update may change the primary key or an index entry. */
  | { readonly kind: 'update'; readonly set: readonly SetWork[]; readonly isMoving: boolean }
  | { readonly kind: 'insert'; readonly values: InsertWork['values'] };

/** Number of source rows whose targets are locked in one batch. */
const BATCH_ROWS = threshold('merge-rows.BATCH_ROWS', 500, 1);

export function mergeRows(
  source: Operator,
  work: MergeWork,
  writer: RowWriter,
  frame: Frame,
): Steps<Changed> {
  const merger = new Merger(work, writer, frame);
  return withBufferedInserts(
    frame.execution.related.triggers,
    { table: undefined, flush: () => merger.flush() },
    mergeAll(source, merger, frame, work.isRowByRow ? 1 : BATCH_ROWS.value),
  );
}

function* mergeAll(
  source: Operator,
  merger: Merger,
  frame: Frame,
  batchRows: number,
): Steps<Changed> {
  const yielder = new Yielder(frame.execution, ROWS_PER_WRITE);
  try {
    for (let batch = yield* source.next(); batch !== undefined; batch = yield* source.next()) {
      for (let at = 0; at < batch.length; at += batchRows) {
        const rows = batch.slice(at, at + batchRows);
        yield* merger.add(rows);
        yield* yielder.after(rows.length);
      }
    }
    yield* merger.flush();
  } finally {
    source.close();
  }
  const { count, updated, deleted, returned } = merger;
  return { count, updated, deleted, rows: returned.rows };
}

interface Chosen {
  readonly row: Row;
  readonly rule: CaseWork;
}

class Merger {
  readonly #work: MergeWork;
  readonly #writer: RowWriter;
  readonly #frame: Frame;
  readonly #changer: RowChanger;
  readonly #meter: BatchMeter;
  readonly returned: Returned;
  #inserted: Row[] = [];
  /** The unique keys of the first `#claimedRows` rows of `#inserted`. */
  readonly #claims = new Set<Key>();
  #claimedRows = 0;
  #areTriggersPure: boolean | undefined;
  count = 0;
  updated = 0;
  deleted = 0;

  constructor(work: MergeWork, writer: RowWriter, frame: Frame) {
    this.#work = work;
    this.#writer = writer;
    this.#frame = frame;
    this.#meter = new BatchMeter(frame.execution, WRITE_BATCH);
    this.returned = new Returned(work.returning, frame);
    this.#changer = changerOf(writer, frame);
  }

  *add(rows: readonly Row[]): Steps<void> {
    const { approver } = this.#writer;
    const { hasSubqueries, cases } = this.#work;
    const frame = this.#frame;
    this.#areTriggersPure ??= approver === undefined || (yield* approver.isPure());
    const chosen = yield* this.#choose(rows);
    yield* this.#lock(chosen);
    const newKeys = yield* newKeysOf(this.#writer, frame, {
      rowCount: chosen.length,
      hasPolicies: cases.some(({ ofNew, ofTarget }) => ofNew.length + ofTarget.length > 0),
      claimAt: (at, copy) => this.#guessClaim(must(chosen[at]), copy),
    });
    const ahead = hasSubqueries
      ? rowRunahead(frame, chosen, (each, copy) => evaluating(() => this.#guess(each, copy)))
      : NO_RUNAHEAD;
    for (const [at, each] of chosen.entries()) {
      if (newKeys !== undefined) yield* newKeys.before(at);
      const changed = yield* ahead.during(this.#do(each, newKeys?.locks), at);
      if (changed === undefined) continue;
      if (this.#work.isRowByRow) yield* enforcePolicies(each.rule.ofNew, changed, frame, true);
      this.count++;
      if (this.returned.isWanted) yield* ahead.during(this.#return(each, changed), at);
    }
    ahead.close();
  }

  *#choose(rows: readonly Row[]): Steps<Chosen[]> {
    const frame = this.#frame;
    const ahead = this.#work.hasSubqueries
      ? rowRunahead(frame, rows, (row, copy) => this.#ruleFor(row, copy))
      : NO_RUNAHEAD;
    const chosen: Chosen[] = [];
    for (const [at, row] of rows.entries()) {
      const rule = yield* ahead.during(this.#ruleFor(row, frame), at);
      if (rule !== undefined && rule.step.kind !== 'nothing') chosen.push({ row, rule });
    }
    ahead.close();
    return chosen;
  }

  /** The runahead task of `#do` and `#return`. */
  #guess({ row, rule: { step, ofTarget, ofNew } }: Chosen, copy: Frame): void {
    const { target, oldSlots } = this.#work;
    let changed: Row = columnsOf(row, target);
    if (!passesPolicies(ofTarget, changed, copy)) return;
    if (step.kind === 'insert') changed = guessValues(step.values, row, copy);
    if (step.kind === 'update') changed = guessAssigned(changed, step.set, row, copy);
    if (!passesPolicies(ofNew, changed, copy)) return;
    const action = step.kind.toUpperCase() as RowAction;
    this.returned.guess(withOutcome(oldSlots, action, row, replaced(row, target, changed)), copy);
  }

  #guessClaim({ row, rule: { step } }: Chosen, copy: Frame): Claim | undefined {
    if (step.kind !== 'update' || !step.isMoving) return undefined;
    const before = columnsOf(row, this.#work.target);
    const after = this.#writer.completed(guessAssigned(before, step.set, row, copy), before);
    return claimOfUpdate(this.#writer, must(this.#keyOf(row)), before, after);
  }

  *#return({ row, rule }: Chosen, changed: Row): Steps<void> {
    const { target, returnsKey, revisionSlot, oldSlots } = this.#work;
    const { returned } = this;
    const action = rule.step.kind.toUpperCase() as RowAction;
    const seen = replaced(row, target, changed);
    if (returnsKey || returned.suspendsPerRow) yield* this.flush();
    if (action !== 'DELETE') {
      if (returnsKey) seen[target.key] = this.#writer.writtenKey(changed, 0);
      // A written row has no revision until it is committed.
      if (revisionSlot !== undefined) seen[revisionSlot] = this.#work.uncommittedRevision;
    }
    yield* returned.add(withOutcome(oldSlots, action, row, seen));
    if (returned.suspendsPerRow) yield* returned.suspendForReader();
  }

  *flush(): Steps<void> {
    const rows = this.#inserted;
    if (rows.length === 0) return;
    this.#inserted = [];
    this.#claims.clear();
    this.#claimedRows = 0;
    this.#meter.reset();
    yield* this.#writer.insert(rows, rows.length === 1 && this.count === 1);
  }

  /** Whether a trigger could tell in which order the rows are written. */
  get #isObserved(): boolean {
    return this.#work.hasAfterTriggers || this.#areTriggersPure !== true;
  }

  /** Checks whether it could matter that a row is updated, or else deleted, before the buffered inserts. */
  #mayInterfere(key: Key, before: Row, after?: Row): boolean {
    if (this.#inserted.length === 0) return false;
    if (this.#isObserved || !isRewriteOn('batched upserts')) return true;
    return attempt(() => this.#isIndependent(key, before, after)) !== true;
  }

  #isIndependent(key: Key, before: Row, after: Row | undefined): boolean {
    const writer = this.#writer;
    const codec = writer.codecAt(key);
    const { table } = codec;
    const [from, to] = [writer.placeOf(before), writer.placeOf(after ?? before)];
    if (from?.codec !== codec || to?.codec !== codec || table.indexes.some(isExclusion))
      return false;
    // A cascade must not reach a new row, or the row that it references, before its foreign keys are checked.
    const mayCascade =
      isReferredTo(table) && (after === undefined || !keepsUniqueColumns(codec, from.row, to.row));
    if (mayCascade && (table !== writer.table || table.foreignKeys.length > 0)) return false;
    for (const row of this.#inserted.slice(this.#claimedRows)) {
      const claim = claimOfInsert(writer, row);
      if (claim === undefined) return false;
      for (const each of claim.keys) this.#claims.add(each);
    }
    this.#claimedRows = this.#inserted.length;
    return ![from, to].some(({ row }) =>
      uniqueKeysOf(codec, row).some((each) => this.#claims.has(each)),
    );
  }

  *#ruleFor(row: Row, frame: Frame): Steps<CaseWork | undefined> {
    const match = this.#matchOf(row);
    for (const rule of this.#work.cases) {
      if (rule.match !== match) continue;
      const { condition } = rule;
      if (condition === undefined) return rule;
      if (yield* evaluating(() => condition(row, frame) === true)) return rule;
    }
    return undefined;
  }

  #matchOf(row: Row): MergeMatch {
    const { sourceSlot } = this.#work;
    if (this.#keyOf(row) === null) return 'not matched';
    return sourceSlot !== undefined && (row[sourceSlot] ?? null) === null
      ? 'not matched by source'
      : 'matched';
  }

  #keyOf(row: Row): Key | null {
    return (row[this.#work.target.key] ?? null) as Key | null;
  }

  /** Locks the matched rows. If one of them has changed since it was read, this throws and the statement restarts. */
  *#lock(chosen: readonly Chosen[]): Steps<void> {
    const keys = new Set(chosen.map(({ row }) => this.#keyOf(row)).filter((key) => key !== null));
    if (keys.size === 0 || isTableOfView(this.#writer.table)) return;
    const { lock } = this.#frame.execution;
    const codecAt: CodecAt = (key) => this.#writer.codecAt(key);
    yield* lockRowsAt(txnOf(this.#frame), [...keys].sort(), codecAt, lock);
  }

  /** Executes the chosen action and returns the written or deleted row, or undefined if a trigger skips it. */
  *#do({ row, rule }: Chosen, upcoming: LockOptions['upcoming']): Steps<Row | undefined> {
    const { step, ofTarget, ofNew } = rule;
    const frame = this.#frame;
    if (step.kind === 'insert') {
      const given = yield* evaluating(() => rowOfValues(step.values, row, frame));
      const { approver } = this.#writer;
      const approved = approver === undefined ? given : yield* approver.insert(given);
      if (approved === undefined) return undefined;
      const made = this.#writer.completed(approved);
      yield* enforcePolicies(ofNew, made, frame);
      this.#inserted.push(this.#meter.add(made));
      if (this.#meter.isFull || this.#work.isRowByRow) yield* this.flush();
      return made;
    }
    const key = row[this.#work.target.key] as Key;
    if (frame.execution.together?.written.has(key) === true) throw secondTime();
    const before = this.#work.target.columns.map((slot) => row[slot] ?? null);
    yield* enforcePolicies(ofTarget, before, frame);
    if (step.kind === 'update') {
      const given = yield* evaluating(() => assigned(before, step.set, row, frame));
      // The `approver` may delete a row whose key changes. Flush first, so that an earlier insert still conflicts with
      // that row.
      const mayErase = this.#writer.approver?.hasErased !== undefined || !this.#areTriggersPure;
      if (step.isMoving && mayErase) yield* this.flush();
      const after = yield* this.#changer.updated({ key, row: before }, given);
      if (after === undefined) return undefined;
      yield* enforcePolicies(ofNew, after, frame);
      yield* this.#changer.confirm({ key, row: before }, 'updated');
      const isOrdered = step.isMoving || this.#writer.table.triggers !== undefined;
      if (isOrdered && this.#mayInterfere(key, before, after)) yield* this.flush();
      yield* this.#writer.update(key, before, after, upcoming);
      this.updated++;
      return after;
    }
    if (this.#mayInterfere(key, before)) yield* this.flush();
    if (!(yield* this.#changer.mayRemove({ key, row: before }))) return undefined;
    yield* wait(this.#writer.remove(key, before));
    this.deleted++;
    return before;
  }
}

function secondTime(): SqlError {
  const message = 'MERGE command cannot affect row a second time';
  const hint = 'Ensure that not more than one source row matches any one target row.';
  return new SqlError(SQLSTATE.CARDINALITY_VIOLATION, message, { hint });
}
