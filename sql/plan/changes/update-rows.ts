/** Executes UPDATE row by row. change-batches.ts has a faster way for large changes. */
import type { Key } from '../../../base/span.ts';
import { type Steps, NO_STEPS } from '../../../base/steps.ts';
import { Suspended, evaluatedNow, evaluating } from '../../exec/evaluation-wait.ts';
import { Yielder, ROWS_PER_WRITE } from '../../exec/operator.ts';
import type { RowWriter } from '../../exec/tables/table-writer.ts';
import type { Row } from '../../types/datum.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { Frame } from '../frame.ts';
import type { CompiledPolicy } from './policy-checks.ts';
import { enforcePolicies } from './policy-checks.ts';
import type { RowStore } from '../../exec/spill/row-store.ts';
import { withOutcome, type OldSlots } from './row-outcome.ts';
import { claimOfUpdate } from '../../exec/tables/upcoming-keys.ts';
import type { NewKeys, RowRunahead, SetWork } from './later-rows.ts';
import {
  NO_RUNAHEAD,
  guessAssigned,
  guessValues,
  newKeysOf,
  passesPolicies,
  subqueriesAhead,
} from './later-rows.ts';
import type { Changed, TargetSlots } from './change-rows.ts';
import {
  Returned,
  assigned,
  changerOf,
  columnsOf,
  createRowBuffer,
  replaced,
} from './change-rows.ts';

export interface UpdateWork {
  readonly target: TargetSlots;
  readonly policies: readonly CompiledPolicy[];
  /** True if an expression outside the source has a subquery. */
  readonly hasSubqueries: boolean;
  /** The assignments that compute an indexed column by a subquery, and that have no side effects. */
  readonly keysBySubquery: readonly SetWork[];
  readonly set: readonly SetWork[];
  /** RETURNING expressions. They see the source row with the new values in place of the old ones. */
  readonly returning: readonly Compiled[] | undefined;
  readonly oldSlots: OldSlots;
  /** True if RETURNING uses `ctid`. It then also sees the new key. */
  readonly returnsCtid: boolean;
}

export function updateRows(
  found: RowStore,
  planned: UpdateWork,
  writer: RowWriter,
  frame: Frame,
): Steps<Changed> {
  const { together, isInterleaved } = frame.execution;
  const mayComputeKeys =
    planned.keysBySubquery.length > 0 && found.count > 1 && !isInterleaved && !together;
  return mayComputeKeys
    ? updateWithKeys(found, planned, writer, frame)
    : updateEach(found, planned, writer, frame);
}

function* updateWithKeys(
  found: RowStore,
  planned: UpdateWork,
  writer: RowWriter,
  frame: Frame,
): Steps<Changed> {
  const [rows, work] = yield* withKeys(found, planned, frame);
  return yield* updateEach(rows, work, writer, frame);
}

export function* updateEach(
  rows: RowStore,
  work: UpdateWork,
  writer: RowWriter,
  frame: Frame,
  returned = new Returned(work.returning, frame),
): Steps<Changed> {
  const { together } = frame.execution;
  const { target } = work;
  const changer = changerOf(writer, frame);
  const yielder = new Yielder(frame.execution, ROWS_PER_WRITE);
  const newKeys = rows.count > 1 ? yield* assignedKeys(rows, work, writer, frame) : undefined;
  const ahead = work.hasSubqueries ? updatesAhead(rows, work, returned, frame) : NO_RUNAHEAD;
  const assign = (before: Row, row: Row): Row => assigned(before, work.set, row, frame);
  const rowCount = rows.count;
  const checksWritten = work.policies.some(({ isAfterWrite }) => isAfterWrite);
  let count = 0;
  for (let i = 0; i < rowCount; i++) {
    const row = rows.peek(i) ?? (yield* rows.get(i));
    const before = columnsOf(row, target);
    if (newKeys !== undefined) yield* newKeys.before(i);
    // The runahead must see the reads of a subquery from their start.
    let given = work.hasSubqueries
      ? yield* ahead.during(evaluating(assign.bind(undefined, before, row), rowCount - i), i)
      : evaluatedNow(assign, before, row, rowCount - i);
    if (given instanceof Suspended) given = yield* given.steps;
    // Evaluating the expressions may have run a data-modifying WITH query that wrote this row.
    const key = row[target.key] as Key;
    if (together?.written.has(key) === true) continue;
    const after =
      changer.peekUpdated(before, given) ?? (yield* changer.updated({ key, row: before }, given));
    if (after === undefined) continue;
    count++;
    if (work.policies.length > 0) {
      yield* ahead.during(enforcePolicies(work.policies, after, frame), i);
      yield* changer.confirm({ key, row: before }, 'updated');
    }
    const writing = writer.update(key, before, after, newKeys?.locks);
    if (writing !== NO_STEPS) yield* writing;
    if (checksWritten) yield* enforcePolicies(work.policies, after, frame, true);
    if (work.returning !== undefined) {
      const seen = replaced(row, target, after);
      if (work.returnsCtid) seen[target.key] = writer.writtenKey(after, 0);
      yield* ahead.during(returned.add(withOutcome(work.oldSlots, 'UPDATE', row, seen)), i);
    }
    if (returned.suspendsPerRow) yield* returned.suspendForReader();
    const yielding = yielder.after(1);
    if (yielding !== NO_STEPS) yield* yielding;
  }
  ahead.close();
  // Release the buffer now, because cascades and triggers run next and need the memory.
  rows.close();
  return { count, rows: returned.rows };
}

/**
 * Appends the values of `keysBySubquery` to the rows, and returns the work that reads them from there. `assignedKeys`
 * cannot run a subquery, so each new key would otherwise cost a round trip.
 */
function* withKeys(rows: RowStore, work: UpdateWork, frame: Frame): Steps<[RowStore, UpdateWork]> {
  const values = work.keysBySubquery.map(({ value }) => value);
  const extended = createRowBuffer('UPDATE', frame);
  const yielder = new Yielder(frame.execution, ROWS_PER_WRITE);
  const ahead = subqueriesAhead(frame, rows, (row, copy) => guessValues(values, row, copy));
  for (let i = 0; i < rows.count; i++) {
    const row = rows.peek(i) ?? (yield* rows.get(i));
    const computing = evaluating(() => values.map((value) => value(row, frame)));
    extended.add([...row, ...(yield* ahead.during(computing, i))]);
    yield* yielder.after(1);
  }
  ahead.close();
  rows.close();
  const set = work.set.map((each): SetWork => {
    const at = work.keysBySubquery.indexOf(each);
    const value: Compiled = (row) => row.at(at - values.length) ?? null;
    return at < 0 ? each : { ordinal: each.ordinal, value, hasSubquery: false };
  });
  return [extended, { ...work, set }];
}

function assignedKeys(
  rows: RowStore,
  { set, target, policies }: UpdateWork,
  writer: RowWriter,
  frame: Frame,
): Steps<NewKeys | undefined> {
  return newKeysOf(writer, frame, {
    rowCount: rows.count,
    hasPolicies: policies.length > 0,
    claimAt: (at, copy) => {
      const row = rows.peek(at);
      if (row === undefined) return undefined;
      const before = columnsOf(row, target);
      const after = writer.completed(guessAssigned(before, set, row, copy), before);
      return claimOfUpdate(writer, row[target.key] as Key, before, after);
    },
  });
}

function updatesAhead(
  rows: RowStore,
  { set, target, policies, oldSlots }: UpdateWork,
  returned: Returned,
  frame: Frame,
): RowRunahead {
  return subqueriesAhead(frame, rows, (row, copy) => {
    const after = guessAssigned(columnsOf(row, target), set, row, copy);
    if (passesPolicies(policies, after, copy))
      returned.guess(withOutcome(oldSlots, 'UPDATE', row, replaced(row, target, after)), copy);
  });
}
