/**
 * Anonymous records whose field types differ from value to value, as in `VALUES (ROW(1)), (ROW('a', 2))`.
 *
 * The static type of a datum decides how it is read, so such a column has a *mixed record type*: a `record` without
 * fields that lists the possible row types in `variants`. Its datum is a pair of the variant's index and the row.
 */
import { must } from '../../../base/assert.ts';
import { listArray } from '../arrays/array.ts';
import type { ArrayValue, Datum } from '../datum.ts';
import type { SqlType } from '../sql-type.ts';
import { RECORD } from '../sql-type.ts';
import { arrayOf } from '../type-registry.ts';

/** Returns whether the type is `record` or `record[]`, as opposed to a named composite type. */
export function isAnonymous(type: SqlType): boolean {
  return (type.element ?? type).oid === RECORD.oid;
}

/** Two types have the same shape exactly if their datums are read in the same way. Names and modifiers do not count. */
export function shapeOf(type: SqlType): string {
  if (!isAnonymous(type)) return String(type.oid);
  if (type.element !== undefined) return `${shapeOf(type.element)}[]`;
  if (type.variants !== undefined) return `<${type.variants.map(shapeOf).join()}>`;
  return `(${(type.fields ?? []).map((field) => shapeOf(field.type)).join()})`;
}

export function isSameShape(a: SqlType, b: SqlType): boolean {
  return a.oid === b.oid && (!isAnonymous(a) || shapeOf(a) === shapeOf(b));
}

/**
 * Returns a mixed type that can hold the values of `a` and `b`. Both must be `record`, or both `record[]`, with
 * different shapes.
 */
export function mixedType(a: SqlType, b: SqlType): SqlType {
  if (a.element !== undefined) return must(arrayOf(mixedType(a.element, must(b.element))));
  const all = [...(a.variants ?? [a]), ...(b.variants ?? [b])];
  return { ...RECORD, variants: [...new Map(all.map((each) => [shapeOf(each), each])).values()] };
}

/** Unwraps a non-null mixed record into its row and that row's type. Any other datum is returned unchanged. */
export function unmixed(
  type: SqlType,
  datum: Datum,
): { readonly type: SqlType; readonly value: Datum } {
  if (type.variants === undefined) return { type, value: datum };
  const [index, value = null] = (datum as ArrayValue).elements;
  return { type: must(type.variants[index as number]), value };
}

/** Builds a function over mixed datums from one function for each variant. */
export function byVariant<Rest extends unknown[], Result>(
  variants: readonly SqlType[],
  functionFor: (variant: SqlType) => (row: Datum, ...rest: Rest) => Result,
): (datum: Datum, ...rest: Rest) => Result {
  const functions = variants.map(functionFor);
  return (datum, ...rest) => {
    const [index, row = null] = (datum as ArrayValue).elements;
    return must(functions[index as number])(row, ...rest);
  };
}

/** Converts records of `from` to a mixed type whose `variants` include all shapes of `from`. */
export function castToMixed(from: SqlType, variants: readonly SqlType[]): (datum: Datum) => Datum {
  if (from.variants !== undefined)
    return byVariant(from.variants, (each) => castToMixed(each, variants));
  const index = variants.findIndex((variant) => isSameShape(variant, from));
  return (row) => listArray([index, row]);
}

/** Whether `to`, or its element type, is a mixed type that can hold every value of `from`. */
export function fitsMixed(from: SqlType, to: SqlType): boolean {
  const [given, { variants }] = [from.element ?? from, to.element ?? to];
  if (variants === undefined || from.oid !== to.oid) return false;
  return (given.variants ?? [given]).every((each) =>
    variants.some((variant) => isSameShape(variant, each)),
  );
}
