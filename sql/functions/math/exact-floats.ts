/**
 * Exact representation of SQL values as 64-bit floats, so that vectorized loops can compare and add them without
 * allocating.
 */
import type { Datum } from '../../types/datum.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import { makeDecimal } from '../../types/numeric/decimal.ts';
import type { SqlType, TypeName } from '../../types/sql-type.ts';

/** How the datums of a type are represented in JavaScript. */
export type NumberForm = 'integer' | 'float' | 'bigint' | 'decimal';

const FORMS: Readonly<Partial<Record<TypeName, NumberForm>>> = {
  int2: 'integer',
  int4: 'integer',
  date: 'integer',
  float4: 'float',
  float8: 'float',
  int8: 'bigint',
  time: 'bigint',
  timestamp: 'bigint',
  timestamptz: 'bigint',
  numeric: 'decimal',
};

export function formOf({ name }: SqlType): NumberForm | undefined {
  return FORMS[name];
}

/**
 * Converts a datum to a float: NULL becomes NaN, and a decimal becomes its unscaled integer. Returns undefined if no
 * float represents the datum exactly.
 */
export function numberOf(form: NumberForm, datum: Datum): number | undefined {
  if (datum === null) return NaN;
  if (typeof datum === 'number') return Number.isNaN(datum) ? undefined : datum;
  if (form === 'decimal' && (datum as Decimal).kind !== 'finite') return undefined;
  const number = Number(form === 'decimal' ? (datum as Decimal).unscaled : datum);
  return Number.isSafeInteger(number) ? number : undefined;
}

export function scaleOf(form: NumberForm, datum: Datum): number {
  return form === 'decimal' && datum !== null ? (datum as Decimal).scale : 0;
}

export function datumOf(form: NumberForm, number: number, scale: number): Datum {
  if (Number.isNaN(number)) return null;
  if (form === 'decimal') return makeDecimal(BigInt(number), scale);
  return form === 'bigint' ? BigInt(number) : number;
}
