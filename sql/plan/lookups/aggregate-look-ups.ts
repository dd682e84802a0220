/** The batched lookups (batch.ts) of an aggregation. The groups of a frame come in the order of their first rows. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { AggregateCallRel, AggregateRel } from '../../algebra/rel.ts';
import type { Compiled } from '../../compile/frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { datumBytes } from '../../exec/memory-budget.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import type { Answer, LookUpBatch, LookUps } from './batch.ts';
import type { Stage } from './row-look-ups.ts';
import { evaluateAll, passing, sortStage, staged } from './row-look-ups.ts';
import type { RowKey, RowKeyOf } from '../../exec/row-keys.ts';

interface Call extends Pick<AggregateCallRel, 'aggregate'> {
  readonly args: readonly Compiled[];
  readonly filter: Compiled | undefined;
  readonly sort: Stage | undefined;
}

/** Returns undefined if the aggregation needs its operator. */
export function aggregateLookUps(
  input: LookUps | undefined,
  rel: AggregateRel,
  env: RowEnv,
  keyOf: RowKeyOf,
): LookUps | undefined {
  if (input === undefined || rel.sets !== undefined) return undefined;
  if (rel.calls.some((call) => call.isDistinct || call.aggregate.ofSorted !== undefined))
    return undefined;
  const calls = rel.calls.map(({ aggregate, args, filter, orderBy }) => ({
    aggregate,
    args: env.compileAllOffloading(args),
    filter: filter && env.compileOffloading(filter),
    sort: orderBy.length === 0 ? undefined : sortStage(orderBy, env),
  }));
  const grouping = {
    calls,
    keyOf,
    values: rel.groupBy.map(({ expr }) => env.compileOffloading(expr)),
  };
  return staged(input, (frames, answers, batch) =>
    rel.groupBy.length === 0
      ? aggregateEach(calls, frames, answers, batch)
      : aggregateGroups(grouping, frames, answers, batch),
  );
}

interface Grouping {
  readonly calls: readonly Call[];
  readonly values: readonly Compiled[];
  readonly keyOf: RowKeyOf;
}

function* aggregateGroups(
  { calls, values, keyOf }: Grouping,
  frames: readonly Frame[],
  answers: Answer[],
  batch: LookUpBatch,
): Steps<Answer[]> {
  const keyed = yield* batch.map(frames, answers, (row, frame) => ({
    row,
    keys: batch.keep(evaluateAll(values, row, frame)),
  }));
  const groups: { at: number; keys: Row; rows: Row[] }[] = [];
  for (let at = 0; at < keyed.length; at++) {
    const known = new Map<RowKey, Row[]>();
    for (const { row, keys } of keyed[at] ?? []) {
      const key = keyOf(keys);
      let rows = known.get(key);
      if (rows === undefined) {
        known.set(key, (rows = []));
        groups.push({ at, keys, rows });
      }
      rows.push(row);
      if (batch.yielder.isDue()) yield* batch.yielder.yieldNow();
    }
  }
  const groupFrames = groups.map(({ at }) => must(frames[at]));
  const inputs = groups.map(({ rows }) => rows);
  const results = yield* aggregateEach(calls, groupFrames, inputs, batch);
  const output = answers.map((rows): Row[] | undefined => rows && []);
  yield* batch.yielder.each(groups, ({ at, keys }, i) =>
    must(output[at]).push([...keys, ...must(results[i]?.[0])]),
  );
  return output;
}

function* aggregateEach(
  calls: readonly Call[],
  frames: readonly Frame[],
  answers: Answer[],
  batch: LookUpBatch,
): Steps<Answer[]> {
  const { yielder } = batch;
  const results = answers.map((rows): Datum[] | undefined => rows && []);
  for (const call of calls) {
    const { aggregate } = call;
    const lists = yield* argumentsOf(call, frames, answers, batch);
    for (let i = 0; i < lists.length; i++) {
      const list = lists[i];
      if (list === undefined) continue;
      let state = aggregate.init();
      for (const args of list) {
        state = aggregate.step(state, args);
        if (yielder.isDue()) yield* yielder.yieldNow();
      }
      const { ctx } = must(frames[i]);
      const work = aggregate.finish?.(state, ctx);
      const value = work ? yield* yielder.through(work) : aggregate.final(state, ctx);
      batch.charge(datumBytes(value), 1);
      must(results[i]).push(value);
    }
  }
  return results.map((row) => row && [row]);
}

function* argumentsOf(
  { aggregate, args, filter, sort }: Call,
  frames: readonly Frame[],
  answers: Answer[],
  batch: LookUpBatch,
): Steps<Answer[]> {
  const kept = filter ? yield* batch.map(frames, answers, passing(filter)) : answers;
  const sorted = sort ? yield* sort(frames, kept, batch, Infinity) : kept;
  return yield* batch.map(frames, sorted, (row, frame): Row | undefined => {
    const values = evaluateAll(args, row, frame);
    return aggregate.isStrict && values.includes(null) ? undefined : batch.keep(values);
  });
}
