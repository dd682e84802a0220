/**
 * The aggregates `json_agg`, `json_object_agg`, `jsonb_agg` and `jsonb_object_agg`. They collect the input datums and
 * convert them to JSON in the final step.
 */
import { must } from '../../../base/assert.ts';
import type { Work } from '../../../base/work.ts';
import { runToCompletion, inParts } from '../../../base/work.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum } from '../../types/datum.ts';
import { JsonbWriter } from '../../types/json/jsonb-writer.ts';
import { isArrayType } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { AggregateSteps } from '../aggregates/aggregate-steps.ts';
import { toJsonFor, toJsonbFor, toKeyFor } from './json-encode.ts';
import type { FormatContext } from '../../types/format-context.ts';

type Pair = readonly [Datum, Datum];

/**
 * Builds an aggregate that collects its inputs in a list and passes the list to `finish`. The result is NULL if there
 * are no rows.
 */
function collecting<T, Result>(
  keep: (value: Datum, second: Datum) => T,
  finish: (values: readonly T[], ctx: FormatContext) => Work<Result>,
): AggregateSteps<T[], Datum, Result | null> {
  return {
    init: () => [],
    step: (values, value, second) => {
      values.push(keep(value, second));
      return values;
    },
    merge: (values, others) => {
      for (const other of others) values.push(other);
      return values;
    },
    final: (values, ctx) => (values.length === 0 ? null : runToCompletion(finish(values, ctx))),
    finish: (values, ctx) => (values.length === 0 ? nothing() : finish(values, ctx)),
  };
}

function* nothing(): Work<null> {
  yield 0;
  return null;
}

function* joined<T>(
  members: readonly T[],
  write: (member: T, index: number) => string,
  [open, between, close]: readonly [string, string, string],
): Work<string> {
  const parts = [open];
  yield* inParts(members.length, (from, to) => {
    if (from > 0) parts.push(between);
    const texts = members.slice(from, to).map((member, i) => write(member, from + i));
    parts.push(texts.join(between));
  });
  parts.push(close);
  return parts.join('');
}

/** Implements `json_agg`. As in PostgreSQL, each array or row after the first starts on a new line. */
export function arrayAggregate([type]: readonly SqlType[]): AggregateSteps<
  Datum[],
  Datum,
  string | null
> {
  const of = must(type);
  const write = toJsonFor(of);
  const indent = isArrayType(of) || of.name === 'record' ? '\n ' : '';
  return collecting(
    (value) => value,
    (values, ctx) => {
      const line = (value: Datum, i: number): string =>
        (i > 0 && value !== null ? indent : '') + write(value, ctx);
      return joined(values, line, ['[', ', ', ']']);
    },
  );
}

export function arrayAggregateb([type]: readonly SqlType[]): AggregateSteps<
  Datum[],
  Datum,
  Uint8Array | null
> {
  const write = toJsonbFor(must(type));
  return collecting(
    (value) => value,
    (values, ctx) => JsonbWriter.makeArray(values, (value) => write(value, ctx)),
  );
}

function named(name: Datum, value: Datum): Pair {
  if (name !== null) return [name, value];
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, 'field name must not be null');
}

export function objectAggregate([name, type]: readonly SqlType[]): AggregateSteps<
  Pair[],
  Datum,
  string | null
> {
  const key = toKeyFor(must(name));
  const write = toJsonFor(must(type));
  return collecting(named, (pairs, ctx) => {
    const member = ([each, value]: Pair): string =>
      `${JSON.stringify(key(each, ctx))} : ${write(value, ctx)}`;
    return joined(pairs, member, ['{ ', ', ', ' }']);
  });
}
export function objectAggregateb([name, type]: readonly SqlType[]): AggregateSteps<
  Pair[],
  Datum,
  Uint8Array | null
> {
  const key = toKeyFor(must(name));
  const write = toJsonbFor(must(type));
  return collecting(named, (pairs, ctx) => {
    return JsonbWriter.makeObject(
      pairs,
      ([each]) => key(each, ctx),
      ([, value]) => write(value, ctx),
    );
  });
}
