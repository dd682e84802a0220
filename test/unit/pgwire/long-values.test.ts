/**
 * Checks that values with very many elements are built and sent incrementally, and equal those that are built in one
 * step.
 */
import { describe, expect, it } from 'vitest';
import type { Work } from '../../../base/work.ts';
import { BackendEncoder } from '../../../src/app/pgwire/backend-encoder.ts';
import { RowEncoder } from '../../../src/app/pgwire/row-encoder.ts';
import { FOLD_CONTEXT } from '../../../sql/compile/fold-context.ts';
import { resolveAggregate } from '../../../sql/functions/aggregates/aggregates.ts';
import { listArray } from '../../../sql/types/arrays/array.ts';
import type { Datum } from '../../../sql/types/datum.ts';
import { DEFAULT_FORMAT } from '../../../sql/types/format-context.ts';
import { parseJsonb } from '../../../sql/types/json/jsonb-writer.ts';
import { INT4, JSONB, TEXT } from '../../../sql/types/sql-type.ts';
import { arrayOf } from '../../../sql/types/type-registry.ts';

const TEXTS = Array.from({ length: 10_000 }, (_, i) => (i % 7 === 0 ? null : `ä "${i % 9001}`));
const PAIRS = TEXTS.map((text, i) => [text ?? '', i] as const);

function inSteps<T>(work: Work<T>): T {
  for (let steps = 0; ; steps++) {
    const step = work.next();
    if (step.done !== true) continue;
    expect(steps).toBeGreaterThan(20);
    return step.value;
  }
}

it.each<[string, readonly (readonly Datum[])[], Datum]>([
  ['string_agg', TEXTS.map((text) => [text, '+']), TEXTS.filter((text) => text !== null).join('+')],
  ['json_agg', TEXTS.map((text) => [text]), JSON.stringify(TEXTS).replaceAll(',', ', ')],
  ['jsonb_agg', TEXTS.map((text) => [text]), parseJsonb(JSON.stringify(TEXTS))],
  ['jsonb_object_agg', PAIRS, parseJsonb(JSON.stringify(Object.fromEntries(PAIRS)))],
])('%s', (name, rows, result) => {
  const types = rows[1]!.map((value) => (typeof value === 'number' ? INT4 : TEXT));
  const aggregate = resolveAggregate(name, types);
  const state = rows.reduce((before, row) => aggregate.step(before, row), aggregate.init());
  const made = inSteps(aggregate.finish!(state, FOLD_CONTEXT));
  expect(Buffer.from(made as string).equals(Buffer.from(result as string))).toBe(true);
});

describe.each([0, 1])('in format %d', (format) => {
  const nested = { a: TEXTS, b: [1, Object.fromEntries(PAIRS), []], c: null };
  it.each([
    ['a text', TEXT, 'ab😀'.repeat(100_000) + 'c😀'.repeat(200_000)],
    ['an array', arrayOf(TEXT)!, listArray(TEXTS)],
    ['jsonb', JSONB, parseJsonb(JSON.stringify(nested))],
  ])('%s', (_name, type, value) => {
    const rows = RowEncoder.of([{ type }, { type: INT4 }, { type }], [format], DEFAULT_FORMAT);
    const row = [value, 7, null];
    const [whole, parted] = [new BackendEncoder(), new BackendEncoder()];
    rows.write(whole, row);
    expect([rows.hasLong(row), rows.hasLong([null, 7, null])]).toEqual([true, false]);
    rows.write(parted, row, inSteps(rows.encodeLong(row, parted.encoding)));
    expect(parted.take().equals(whole.take())).toBe(true);
  });
});
