/**
 * Converts values between the two column types of a foreign key, such as `integer` referencing `bigint`, or `text`
 * referencing `varchar`. As in PostgreSQL, the types are compatible if there is an implicit cast, or if both are
 * integers or both are floats.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { findCast } from './casts.ts';
import type { Datum } from '../datum.ts';
import type { ReadContext } from '../format-context.ts';
import type { SqlType } from '../sql-type.ts';
import { isIntegerType, withModifier } from '../sql-type.ts';
import { equalityName, ownCollation } from '../text/collation.ts';

export interface KeyConversion {
  /** Returns the equal value of the other type, or undefined if that type has no such value. Never called with null. */
  readonly apply: (value: Datum, ctx: ReadContext) => Datum | undefined;
  /** True if distinct values stay distinct and the conversion can be reversed. */
  readonly isExact: boolean;
}

const SAME: KeyConversion = { apply: (value) => value, isExact: true };

export function keyConversion(from: SqlType, to: SqlType): KeyConversion | undefined {
  const conversion = typeConversion(from, to);
  const hasSameEquality = equalityName(ownCollation(from)) === equalityName(ownCollation(to));
  return hasSameEquality ? conversion : conversion && { ...conversion, isExact: false };
}

function typeConversion(from: SqlType, to: SqlType): KeyConversion | undefined {
  if (from.oid === to.oid) return SAME;
  const bare = withModifier(to, -1);
  const areIntegers = isIntegerType(from) && isIntegerType(to);
  if (areIntegers) {
    const cast = findCast(from, bare, 'assignment');
    if (cast === undefined) return undefined;
    return { apply: (value, ctx) => inRange(() => cast.apply(value, ctx)), isExact: true };
  }
  if (from.name === 'float8' && to.name === 'float4') {
    const apply = (value: Datum): Datum | undefined =>
      Object.is(Math.fround(value as number), value) ? value : undefined;
    return { apply, isExact: false };
  }
  const cast = findCast(from, bare, 'implicit');
  if (cast === undefined) return undefined;
  const areTexts = [from, to].every(({ name }) => name === 'text' || name === 'varchar');
  return { apply: (value, ctx) => cast.apply(value, ctx), isExact: areTexts };
}

function inRange(convert: () => Datum): Datum | undefined {
  try {
    return convert();
  } catch (error) {
    const isOut =
      error instanceof SqlError && error.sqlState === SQLSTATE.NUMERIC_VALUE_OUT_OF_RANGE;
    if (isOut) return undefined;
    throw error;
  }
}
