/** json_agg, json_object_agg and their kin for jsonb: values are kept as they are, and become JSON at the end. */
import { must } from '../../../src/base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum } from '../../types/datum.ts';
import type { JsonbEntry } from '../../types/json/jsonb-writer.ts';
import { JsonbWriter } from '../../types/json/jsonb-writer.ts';
import { isArrayType } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { AggregateSteps } from '../aggregate-steps.ts';
import type { EvalContext } from '../eval-context.ts';
import { toJsonFor, toJsonbFor, toKeyFor } from './json-encode.ts';

type Pair = readonly [Datum, Datum];

/** NULL without rows. */
function gathering<T>(
  keep: (value: Datum, second: Datum) => T,
  finish: (values: readonly T[], ctx: EvalContext) => Datum,
): AggregateSteps<T[]> {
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
    final: (values, ctx) => (values.length === 0 ? null : finish(values, ctx)),
  };
}

/** Each array or row begins a line. */
export function arrayAggregate([type]: readonly SqlType[]): AggregateSteps<Datum[]> {
  const of = must(type);
  const write = toJsonFor(of);
  const indent = isArrayType(of) || of.name === 'record' ? '\n ' : '';
  return gathering(
    (value) => value,
    (values, ctx) => {
      const texts = values.map(
        (value, i) => (i > 0 && value !== null ? indent : '') + write(value, ctx),
      );
      return `[${texts.join(', ')}]`;
    },
  );
}

export function arrayAggregateb([type]: readonly SqlType[]): AggregateSteps<Datum[]> {
  const write = toJsonbFor(must(type));
  return gathering(
    (value) => value,
    (values, ctx) => JsonbWriter.make((out) => out.array(values.map((value) => write(value, ctx)))),
  );
}

function named(name: Datum, value: Datum): Pair {
  if (name !== null) return [name, value];
  throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, 'field name must not be null');
}

export function objectAggregate([name, type]: readonly SqlType[]): AggregateSteps<Pair[]> {
  const key = toKeyFor(must(name));
  const write = toJsonFor(must(type));
  return gathering(named, (pairs, ctx) => {
    const members = pairs.map(([each, value]) => {
      return `${JSON.stringify(key(each, ctx))} : ${write(value, ctx)}`;
    });
    return `{ ${members.join(', ')} }`;
  });
}

export function objectAggregateb([name, type]: readonly SqlType[]): AggregateSteps<Pair[]> {
  const key = toKeyFor(must(name));
  const write = toJsonbFor(must(type));
  return gathering(named, (pairs, ctx) => {
    const entries = pairs.map(([each, value]): JsonbEntry => [key(each, ctx), write(value, ctx)]);
    return JsonbWriter.make((out) => out.object(entries));
  });
}
