/** The batched lookups (batch.ts) of nodes with one input. A node has none if its input has none. */
import { must } from '../../../base/assert.ts';
import { mergeSort } from '../../../base/collections/merge-sort.ts';
import type { Steps } from '../../../base/steps.ts';
import type { SortKeyRel } from '../../algebra/rel.ts';
import { mayWait } from '../../algebra/walk.ts';
import type { Compiled } from '../../compile/frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { compareKeys } from '../../exec/key-order.ts';
import type { Operator } from '../../exec/operator.ts';
import { RowsOperator } from '../../exec/operators/row-operators.ts';
import { sortOrderFor } from '../../types/compare.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import type { Answer, LookUpBatch, LookUps } from './batch.ts';
import { NO_ROWS } from './batch.ts';
import type { Subqueries } from './subquery-look-ups.ts';
import { prepareSubqueries } from './subquery-look-ups.ts';

/** Computes a node's answers from those of its input. */
export type Stage = (
  frames: readonly Frame[],
  answers: Answer[],
  batch: LookUpBatch,
  most: number,
) => Steps<Answer[]>;

/** `keepsRows` is true if the stage returns at least one row for each input row, in the same order. */
export function staged(input: LookUps, stage: Stage, keepsRows = false): LookUps {
  return (frames, batch, most) =>
    runStage(input(frames, batch, keepsRows ? most : Infinity), stage, frames, batch, most);
}

function* runStage(
  input: Steps<Answer[]>,
  stage: Stage,
  frames: readonly Frame[],
  batch: LookUpBatch,
  most: number,
): Steps<Answer[]> {
  return yield* stage(frames, yield* input, batch, most);
}

function withSubqueries(input: LookUps, subqueries: Subqueries): LookUps {
  if (subqueries.uses.length === 0) return input;
  const stage: Stage = (frames, answers, batch, most) => {
    const needed = most === Infinity ? answers : answers.map((rows) => rows?.slice(0, most));
    return prepareSubqueries(subqueries, frames, needed, batch);
  };
  return staged(input, stage, true);
}

export function evaluateAll(expressions: readonly Compiled[], row: Row, frame: Frame): Datum[] {
  const values = new Array<Datum>(expressions.length);
  for (let i = 0; i < values.length; i++) values[i] = must(expressions[i])(row, frame);
  return values;
}

export function projectLookUps(
  input: LookUps | undefined,
  items: readonly Compiled[],
  subqueries: Subqueries,
): LookUps | undefined {
  if (input === undefined || !subqueries.isComplete) return undefined;
  const stage: Stage = (frames, answers, batch, most) =>
    batch.map(frames, answers, (row, frame) => batch.keep(evaluateAll(items, row, frame)), most);
  return staged(withSubqueries(input, subqueries), stage, true);
}

export function passing(condition: Compiled): (row: Row, frame: Frame) => Row | undefined {
  return (row, frame) => (condition(row, frame) === true ? row : undefined);
}

export function filterLookUps(
  input: LookUps | undefined,
  condition: Compiled,
  subqueries: Subqueries,
): LookUps | undefined {
  if (input === undefined || !subqueries.isComplete) return undefined;
  return staged(withSubqueries(input, subqueries), (frames, answers, batch, most) =>
    batch.map(frames, answers, passing(condition), most),
  );
}

/** Looks up only the frames that satisfy a condition on their outer values. */
export function* lookUpIf(
  condition: Compiled,
  input: LookUps,
  ...[frames, batch, most]: Parameters<LookUps>
): Steps<Answer[]> {
  const single = frames.map(() => [NO_ROW]);
  const passed = yield* batch.map(frames, single, passing(condition));
  const asked = frames.filter((_, i) => passed[i]?.length === 1);
  const answers = yield* input(asked, batch, most);
  let at = 0;
  return passed.map((rows) => (rows?.length === 1 ? answers[at++] : NO_ROWS));
}

export function* lookUpPage(
  countsOf: (frame: Frame) => { readonly limit: number; readonly offset: number },
  input: LookUps,
  frames: readonly Frame[],
  batch: LookUpBatch,
): Steps<Answer[]> {
  const counts = frames.map(countsOf);
  const most = counts.reduce((max, { limit, offset }) => Math.max(max, limit + offset), 0);
  if (most === 0) return frames.map(() => NO_ROWS);
  const answers = yield* input(frames, batch, most);
  return counts.map(({ limit, offset }, i) => answers[i]?.slice(offset, offset + limit));
}

export function sortLookUps(
  input: LookUps | undefined,
  keys: readonly SortKeyRel[],
  env: RowEnv,
): LookUps | undefined {
  if (input === undefined || keys.some(({ expr }) => mayWait(expr))) return undefined;
  return staged(input, sortStage(keys, env));
}

/** Returns a stable sort of each frame's rows. */
export function sortStage(keys: readonly SortKeyRel[], env: RowEnv): Stage {
  const order = keys.map(({ expr, isDescending, isNullsFirst }) => {
    const { keyOf, compare } = sortOrderFor(expr.type);
    const compiled = env.compileOffloading(expr);
    const value: Compiled = (row, frame) => keyOf(compiled(row, frame));
    return { compare, isDescending, isNullsFirst, value };
  });
  const values = order.map(({ value }) => value);
  const compare = (a: KeyedRow, b: KeyedRow): number => compareKeys(order, a.keys, b.keys);
  return (frames, answers, batch) => sortEach(values, compare, frames, answers, batch);
}

interface KeyedRow {
  readonly keys: Row;
  readonly row: Row;
}

function* sortEach(
  values: readonly Compiled[],
  compare: (a: KeyedRow, b: KeyedRow) => number,
  frames: readonly Frame[],
  answers: readonly Answer[],
  batch: LookUpBatch,
): Steps<Answer[]> {
  const lists = yield* batch.map(frames, answers, (row, frame) => ({
    keys: batch.keep(evaluateAll(values, row, frame)),
    row,
  }));
  for (const list of lists) {
    if (list === undefined || list.length < 2) continue;
    yield* batch.yielder.through(mergeSort(list, compare));
    if (batch.yielder.isDue(list.length)) yield* batch.yielder.yieldNow();
  }
  return lists.map((list) => list?.map(({ row }) => row));
}

type OpenAbove = (input: Operator, frame: Frame) => Operator;

/** Batches only the input of a node, and opens the node's operator over the rows of each frame. */
export function operatorLookUps(input: LookUps | undefined, open: OpenAbove): LookUps | undefined {
  return input && staged(input, (frames, answers, batch) => openEach(open, frames, answers, batch));
}

function* openEach(
  open: OpenAbove,
  frames: readonly Frame[],
  answers: Answer[],
  batch: LookUpBatch,
): Steps<Answer[]> {
  for (const [i, input] of answers.entries()) {
    if (input === undefined) continue;
    const operator = open(new RowsOperator(input), must(frames[i]));
    const rows: Row[] = [];
    try {
      for (let some = yield* operator.next(); some !== undefined; some = yield* operator.next())
        for (const row of some) rows.push(batch.keep(row));
    } finally {
      operator.close();
    }
    answers[i] = rows;
    yield* batch.yielder.after(1 + input.length);
  }
  return answers;
}
