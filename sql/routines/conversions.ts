/**
 * Type conversion in PL/pgSQL. A value is converted by an assignment cast if one exists, and otherwise through its text
 * representation.
 */
import { must } from '../../base/assert.ts';
import { tryCoerce } from '../binder/expressions/coerce.ts';
import { NO_ROW, frameOf } from '../compile/frame.ts';
import { compileIn, contextOf } from '../compile/row-expressions.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import { listArray } from '../types/arrays/array.ts';
import type { CastContext } from '../types/casts/casts.ts';
import type { ArrayValue, Datum, Row } from '../types/datum.ts';
import type { RecordField, SqlType } from '../types/sql-type.ts';
import { RECORD, TEXT, containsObjectNames, recordOf } from '../types/sql-type.ts';
import { encodeText } from '../types/text-format.ts';
import { byVariant } from '../types/records/mixed-records.ts';
import { notSupported } from '../errors/sql-error.ts';

type Conversion = (value: Datum, ctx: EvalContext) => Datum;

const conversions = new WeakMap<SqlType, WeakMap<SqlType, Conversion>>();

export function convert(value: Datum, from: SqlType, to: SqlType, ctx: EvalContext): Datum {
  if (from === to) return value;
  let known = conversions.get(from);
  if (known === undefined) conversions.set(from, (known = new WeakMap()));
  let conversion = known.get(to);
  if (conversion === undefined) known.set(to, (conversion = conversionOf(from, to)));
  return conversion(value, ctx);
}

function conversionOf(from: SqlType, to: SqlType): Conversion {
  if (from.variants !== undefined && !isAlike(from, to)) {
    const convertVariant = byVariant(from.variants, (each) => conversionOf(each, to));
    return (value, ctx) =>
      value === null ? convert(null, TEXT, to, ctx) : convertVariant(value, ctx);
  }
  const [given, wanted] = [from.fields, to.fields];
  if (given !== undefined && wanted !== undefined && to.domain === undefined) {
    if (isAlike(from, to)) return (value) => value;
    if (isAnyRecord(to) && given.length > 0) return rejectUntypedRecord;
    return (value, ctx) =>
      value === null ? null : convertRow((value as ArrayValue).elements, given, wanted, ctx);
  }
  const cast = castOf(from, to, 'assignment');
  if (cast !== undefined) return cast;
  const read = must(castOf(TEXT, to, 'explicit'), 'the type has no cast from text');
  return (value, ctx) => read(textOf(value, from, ctx), ctx);
}

/**
 * Rejects a non-null row that is converted to plain `record`. Its fields would be lost, because a value can only be
 * interpreted through its static type.
 */
function rejectUntypedRecord(value: Datum): Datum {
  if (value === null) return null;
  throw notSupported(
    'a result column of type record is not supported',
    'Declare it with a composite type.',
  );
}

export function castOf(from: SqlType, to: SqlType, context: CastContext): Conversion | undefined {
  const given = { scalar: { kind: 'parameter', type: from, index: 0 }, position: 0 } as const;
  const scalar = tryCoerce(contextOf('', [to], [from]), given, to, context);
  if (scalar === undefined) return undefined;
  if (scalar === given.scalar) return (value) => value;
  const compiled = compileIn(scalar, []);
  return (value, ctx) => compiled(NO_ROW, frameOf(ctx, [value]));
}

/** Converts a row field by field, by position. Extra fields are dropped, and missing fields become NULL. */
export function convertRow(
  row: Row,
  given: readonly RecordField[],
  wanted: readonly RecordField[],
  ctx: EvalContext,
): ArrayValue {
  return listArray(
    wanted.map(({ type }, i) => convert(row[i] ?? null, given[i]?.type ?? TEXT, type, ctx)),
  );
}

/** Returns the value's text representation as a client would receive it, or null for NULL. */
export function textOf(value: Datum, type: SqlType, ctx: EvalContext): string | null {
  if (value === null) return null;
  return containsObjectNames(type)
    ? (convert(value, type, TEXT, ctx) as string)
    : encodeText(type, value, ctx);
}

/** Returns true for the pseudo-type `record` with unknown fields. */
export function isAnyRecord({ oid, fields }: SqlType): boolean {
  return oid === RECORD.oid && (fields === undefined || fields.length === 0);
}

const rowTypes = new WeakMap<readonly RecordField[], SqlType>();

/** Returns the record type with these columns. The same `columns` array always gives the same type object. */
export function typeOfRows(columns: readonly RecordField[]): SqlType {
  let type = rowTypes.get(columns);
  if (type === undefined) {
    type = recordOf(columns.map(({ name, type: each }) => ({ name, type: each })));
    rowTypes.set(columns, type);
  }
  return type;
}

/** Returns true if an expression bound for a value of type `a` is also valid for a value of type `b`. */
export function isAlike(a: SqlType | undefined, b: SqlType | undefined): boolean {
  if (a === b) return true;
  if (a === undefined || b === undefined) return false;
  const { fields = [] } = a;
  const { fields: others = [] } = b;
  return (
    a.oid === b.oid &&
    a.modifier === b.modifier &&
    a.enumeration === b.enumeration &&
    a.domain === b.domain &&
    a.variants === b.variants &&
    a.collation?.oid === b.collation?.oid &&
    isAlike(a.element, b.element) &&
    fields.length === others.length &&
    fields.every(({ name, type }, i) => name === others[i]?.name && isAlike(type, others[i].type))
  );
}
