/**
 * Decides whether a sealed block may defer an update that commutes (TXN-63). It runs at COMMIT, after any number of
 * other such updates, and must not fail there. So nothing may test its columns, and they must be far from overflow.
 *
 * A counter above half of its type's limit takes ordinary locks, which wait for the deferred updates. Those that are
 * still open then cannot use up the other half, because there are fewer than `STEPS` of them.
 */
import type { Scalar } from '../algebra/scalar.ts';
import { operandsOf, someScalar } from '../algebra/walk.ts';
import { checksOf } from '../compile/table-checks.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { Datum, Row } from '../types/datum.ts';
import {
  type Decimal,
  decimalToNumber,
  numericPrecision,
  numericScale,
} from '../types/numeric/decimal.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { RowChange } from './row-change.ts';

const STEPS = 2 ** 14;

/** For each assignment, the magnitude that its column can hold. It is Infinity for a time, and 0 if it is not known. */
export type CounterLimits = readonly number[];

/** Returns undefined if another update could make the change fail, whatever the values are. */
export function counterLimitsOf(
  table: TableDescriptor,
  { conditions, set }: RowChange,
): CounterLimits | undefined {
  const ordinals = set.map(({ ordinal }) => ordinal);
  const isChecked = checksOf(table).some(
    (check) => check.ordinals?.some((ordinal) => ordinals.includes(ordinal)) !== false,
  );
  const hasGenerated = table.columns.some(({ generatedSql }) => generatedSql !== undefined);
  if (conditions.length > 0 || isChecked || hasGenerated) return undefined;
  return set.map(({ ordinal, expr }) => {
    const type = table.columns[ordinal]?.type;
    if (type === undefined || type.domain !== undefined) return 0;
    return usesColumn(expr, ordinal)
      ? Math.min(limitOfType(type), limitOf(expr, ordinal))
      : Infinity;
  });
}

function usesColumn(expr: Scalar, ordinal: number): boolean {
  return someScalar(expr, (part) => part.kind === 'column' && part.id === ordinal);
}

/** The counter's value may pass through a narrower type than its column's. */
function limitOf(expr: Scalar, ordinal: number): number {
  if (!usesColumn(expr, ordinal)) return Infinity;
  return Math.min(
    limitOfType(expr.type),
    ...operandsOf(expr).map((each) => limitOf(each, ordinal)),
  );
}

function limitOfType({ name, modifier, domain }: SqlType): number {
  if (domain !== undefined) return 0;
  if (name === 'numeric')
    return modifier < 0
      ? Number.MAX_VALUE
      : 10 ** (numericPrecision(modifier) - numericScale(modifier));
  return LIMITS[name] ?? 0;
}

const LIMITS: Partial<Record<SqlType['name'], number>> = {
  int2: 2 ** 15,
  int4: 2 ** 31,
  int8: 2 ** 63,
  float4: 2 ** 127,
  float8: Number.MAX_VALUE,
};

/** `before` and `after` are the row in one trial run of the change. */
export function isFarFromOverflow(
  { set }: RowChange,
  limits: CounterLimits,
  before: Row,
  after: Row,
): boolean {
  return set.every(({ ordinal }, i) => {
    const limit = limits[i] ?? 0;
    if (limit === 0 || limit === Infinity) return limit > 0;
    const [old, value] = [numberOf(before[ordinal] ?? null), numberOf(after[ordinal] ?? null)];
    // A NULL counter hides the size of the step.
    if (after[ordinal] === null) return false;
    return Math.abs(value) < limit / 2 && Math.abs(value - old) <= limit / 2 / STEPS;
  });
}

function numberOf(datum: Datum): number {
  return typeof datum === 'object' && datum !== null
    ? decimalToNumber(datum as Decimal)
    : Number(datum);
}
