/** A reference that reaches code for its value must cause an error, and never a result. */
import { describe, expect, it } from 'vitest';
import { must } from '../../../../base/assert.ts';
import { LargeValue } from '../../../../base/kv/value-references.ts';
import type { Key } from '../../../../base/span.ts';
import type { Timestamp } from '../../../../base/timestamp.ts';
import { FOLD_CONTEXT } from '../../../../sql/compile/fold-context.ts';
import { frameOf } from '../../../../sql/compile/frame.ts';
import { bindDomainCondition, compileIn } from '../../../../sql/compile/row-expressions.ts';
import { parseExpression } from '../../../../sql/parser/parse.ts';
import { encodeKeyPiece } from '../../../../sql/rowcodec/row-key.ts';
import { mayBeLarge } from '../../../../sql/rowcodec/row-value-read.ts';
import { compileRowEncoder } from '../../../../sql/rowcodec/row-value.ts';
import { encodeBinary } from '../../../../sql/types/binary-format.ts';
import { comparatorFor, groupKeyFor, isComparable } from '../../../../sql/types/compare.ts';
import type { Datum } from '../../../../sql/types/datum.ts';
import { unfetchedDatum } from '../../../../sql/types/datum.ts';
import { DEFAULT_FORMAT } from '../../../../sql/types/format-context.ts';
import { MODULES } from '../../../../sql/types/modules/all-modules.ts';
import type { SqlType } from '../../../../sql/types/sql-type.ts';
import { BYTEA, INT4, JSONB, NUMERIC, TEXT } from '../../../../sql/types/sql-type.ts';
import { encodeText } from '../../../../sql/types/text-format.ts';
import { NeedsLargeValues } from '../../../../sql/types/unfetched-value.ts';
import { ByteWriter } from '../../../../base/bytes.ts';
import { arrayOf } from '../../../../sql/types/type-registry.ts';

const unfetched = (ts = 1): Datum =>
  unfetchedDatum(new LargeValue('k' as Key, 2, 6, 3000, ts as Timestamp));

function isRefused(use: () => unknown): boolean {
  try {
    use();
    return false;
  } catch (error) {
    return error instanceof NeedsLargeValues;
  }
}

it('is refused by the comparison, hashing, encoding and output of every type', () => {
  const types = [...MODULES.map(({ type }): SqlType => type), must(arrayOf(INT4))].filter(
    (type) => mayBeLarge(type) && type.name !== 'void',
  );
  const accepted = types.flatMap((type) => {
    const uses = {
      row: () => compileRowEncoder([{ id: 1, type }], [0])([unfetched()]),
      text: () => encodeText(type, unfetched(), DEFAULT_FORMAT),
      binary: () => encodeBinary(type, unfetched(), new ByteWriter(16)),
      ...(isComparable(type) && {
        compare: () => comparatorFor(type)(unfetched(), unfetched(2)),
        hash: () => groupKeyFor(type)(unfetched()),
        key: () => encodeKeyPiece({ type, isDescending: false, isNullsFirst: false }, unfetched()),
      }),
    };
    return Object.entries(uses).flatMap(([name, use]) =>
      isRefused(use) ? [] : `${type.name} ${name}`,
    );
  });
  expect(types.length).toBeGreaterThan(10);
  expect(accepted).toEqual([]);
});

describe('an expression', () => {
  function evaluate(type: SqlType, sql: string): Datum {
    const { scalar, value } = bindDomainCondition(type, parseExpression(sql), sql);
    return compileIn(scalar, [value])([unfetched()], frameOf(FOLD_CONTEXT));
  }

  it.each([
    ["value = 'a'", TEXT],
    ["value IN ('a', 'b')", TEXT],
    ['value IS DISTINCT FROM value', TEXT],
    ["coalesce(value, '') IS NULL", TEXT],
    ['value > 0', NUMERIC],
    ["value ? 'k'", JSONB],
    ['value[1] = 1', must(arrayOf(INT4))],
  ])('refuses it in %s', (sql, type) => {
    expect(isRefused(() => evaluate(type, sql))).toBe(true);
  });

  it.each([
    ['value IS NOT NULL', JSONB],
    ['octet_length(value) = 3000', TEXT],
    ['length(value) = 3000', BYTEA],
  ])('answers %s from the reference', (sql, type) => {
    expect(evaluate(type, sql)).toBe(true);
  });
});
