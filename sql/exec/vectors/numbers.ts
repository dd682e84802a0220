/** Values as floats that say them exactly, so that a loop compares or adds them without making anything. */
import type { Datum } from '../../types/datum.ts';
import type { Decimal } from '../../types/decimal.ts';
import { makeDecimal } from '../../types/decimal.ts';
import type { SqlType, TypeName } from '../../types/sql-type.ts';

/** What the datums of a type are. */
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

/** NULL is NaN, and a decimal its digits without the point. Undefined: no float says it. */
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
