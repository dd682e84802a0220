/**
 * The aggregates `json_agg`, `json_object_agg`, `jsonb_agg` and `jsonb_object_agg`, and their strict and unique forms.
 * They collect the input datums and convert them to JSON in the final step.
 */
import { must } from '../../../base/assert.ts';
import type { Work } from '../../../base/work.ts';
import { runToCompletion, inParts } from '../../../base/work.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum } from '../../types/datum.ts';
import { JsonbWriter } from '../../types/json/jsonb-writer.ts';
import { memberFilter, nullKey } from './json-members.ts';
import type { ToJson, ToJsonb } from './json-encode.ts';
import type { MemberRules } from './json-members.ts';
import { aggregate } from '../aggregates/aggregate-steps.ts';
import { isArrayType, JSONB, JSON_TYPE } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { AggregateSteps, AggregateEntry } from '../aggregates/aggregate-steps.ts';
import { toJsonFor, toJsonbFor, toKeyFor } from './json-encode.ts';
import type { FormatContext } from '../../types/format-context.ts';

type Pair = readonly [Datum, Datum];

interface PairWriters {
  /** The type of the values. */
  readonly type: SqlType;
  readonly key: ToJson;
  readonly json: ToJson;
  readonly jsonb: ToJsonb;
}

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

function arraySteps(
  { isJsonb, skipsNulls }: MemberRules,
  type: SqlType,
): AggregateSteps<Datum[], Datum, string | Uint8Array | null> {
  const [json, jsonb] = [toJsonFor(type), toJsonbFor(type)];
  // As in PostgreSQL, each array or row after the first starts on a new line.
  const indent = isArrayType(type) || type.name === 'record' ? '\n ' : '';
  return collecting<Datum, string | Uint8Array>(
    (value) => value,
    (all, ctx) => {
      const values = skipsNulls ? all.filter((value) => value !== null) : all;
      if (isJsonb) return JsonbWriter.makeArray(values, (value) => jsonb(value, ctx));
      const line = (value: Datum, i: number): string =>
        (i > 0 && value !== null ? indent : '') + json(value, ctx);
      return joined(values, line, ['[', ', ', ']']);
    },
  );
}

function* objectOf(
  rules: MemberRules,
  { type, key, json, jsonb }: PairWriters,
  all: readonly Pair[],
  ctx: FormatContext,
): Work<string | Uint8Array> {
  let pairs = all;
  if (rules.skipsNulls || rules.isUnique) {
    const keeps = memberFilter(rules);
    const kept: Pair[] = [];
    yield* inParts(all.length, (from, to) => {
      for (const pair of all.slice(from, to))
        if (keeps(key(pair[0], ctx), pair[1], type)) kept.push(pair);
    });
    pairs = kept;
  }
  if (rules.isJsonb)
    return yield* JsonbWriter.makeObject(
      pairs,
      ([each]) => key(each, ctx),
      ([, value]) => jsonb(value, ctx),
    );
  const member = ([each, value]: Pair): string =>
    `${JSON.stringify(key(each, ctx))} : ${json(value, ctx)}`;
  return yield* joined(pairs, member, ['{ ', ', ', ' }']);
}

function objectSteps(
  rules: MemberRules,
  keyType: SqlType,
  type: SqlType,
): AggregateSteps<Pair[], Datum, string | Uint8Array | null> {
  const writers = { type, key: toKeyFor(keyType), json: toJsonFor(type), jsonb: toJsonbFor(type) };
  const named = (name: Datum, value: Datum): Pair => {
    if (name !== null) return [name, value];
    // The aggregates of PostgreSQL 15 keep the error of that version.
    throw rules.isJsonb || !(rules.skipsNulls || rules.isUnique)
      ? new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, 'field name must not be null')
      : nullKey();
  };
  return collecting(named, (pairs, ctx) => objectOf(rules, writers, pairs, ctx));
}

export function jsonAggregates(): AggregateEntry[] {
  const options = { isStrict: false } as const;
  return [JSON_TYPE, JSONB].flatMap((type: SqlType) =>
    ['', '_strict', '_unique', '_unique_strict'].flatMap((suffix) => {
      const rules = {
        isJsonb: type === JSONB,
        skipsNulls: suffix.endsWith('strict'),
        isUnique: suffix.includes('unique'),
      };
      const object = aggregate(
        `${type.name}_object_agg${suffix}`,
        ['any', 'any'],
        type,
        ([key, value]) => objectSteps(rules, key, must(value)),
        options,
      );
      if (rules.isUnique) return object;
      return [
        aggregate(
          `${type.name}_agg${suffix}`,
          ['anyelement'],
          type,
          ([element]) => arraySteps(rules, element),
          options,
        ),
        object,
      ];
    }),
  );
}
