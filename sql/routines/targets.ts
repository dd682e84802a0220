/** Assigns values to PL/pgSQL variables and to their fields. */
import { must } from '../../base/assert.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Target } from '../parser/plpgsql/ast-plpgsql.ts';
import { listArray } from '../types/arrays/array.ts';
import type { ArrayValue, Datum, Row } from '../types/datum.ts';
import type { RecordField, SqlType } from '../types/sql-type.ts';
import { TEXT, fieldsOf } from '../types/sql-type.ts';
import type { Activation } from './activation.ts';
import { convert, isAnyRecord, typeOfRows } from './conversions.ts';
import { noField } from './site.ts';
import type { Typed } from './statement.ts';
import { reportExtraCheck } from './language-options.ts';
import { checkerOf } from '../compile/row-expressions.ts';
import { isAnonymous, isSameShape, unmixed } from '../types/records/mixed-records.ts';

export function typeOfTarget({ types }: Pick<Activation, 'types'>, target: Target): SqlType {
  let type = must(types[target.variable.slot]);
  for (const name of target.fields)
    type = must(type.fields?.[fieldIndexOf(target, type, name)]).type;
  return type;
}

function fieldIndexOf({ variable }: Target, type: SqlType, name: string): number {
  const { fields = [] } = type;
  for (let at = 0; at < fields.length; at++) if (fields[at]?.name === name) return at;
  throw noField(variable.name, type, name);
}

export function assign(activation: Activation, target: Target, given: Typed): void {
  put(activation, target, convertForTarget(activation, target, given));
}

/** Assigns to all targets atomically: every value is converted before any target changes. */
export function assignAll(
  activation: Activation,
  targets: readonly Target[],
  given: (index: number) => Typed,
): void {
  const values = targets.map((target, i) => convertForTarget(activation, target, given(i)));
  targets.forEach((target, i) => put(activation, target, must(values[i])));
}

/** Assigns a row to a single record variable, or its columns to a list of targets. An undefined `row` assigns NULLs. */
export function assignRow(
  activation: Activation,
  targets: readonly Target[],
  columns: readonly RecordField[],
  row: Row | undefined,
): void {
  const only = targets.length === 1 ? targets[0] : undefined;
  const isWhole = only?.fields.length === 0 && typeOfTarget(activation, only).name === 'record';
  if (row !== undefined && activation.host.options.extraChecks.has('strict_multi_assignment')) {
    const declared = isWhole ? activation.declaredTypes[only.variable.slot]?.fields : targets;
    if (declared !== undefined && declared.length !== columns.length)
      reportCountMismatch(activation);
  }
  if (isWhole) {
    const values = row?.length === columns.length ? row : resized(row, columns.length);
    assign(activation, only, { type: typeOfRows(columns), value: listArray(values) });
  } else if (only !== undefined) assign(activation, only, columnOf(columns, row, 0));
  else assignAll(activation, targets, columnOf.bind(undefined, columns, row));
}

function resized(row: Row | undefined, length: number): Row {
  const values = new Array<Datum>(length);
  for (let i = 0; i < length; i++) values[i] = row?.[i] ?? null;
  return values;
}

/** A missing row gives NULLs of type text, so that the conversion still runs the target's domain checks. */
function columnOf(columns: readonly RecordField[], row: Row | undefined, index: number): Typed {
  return { type: (row && columns[index]?.type) ?? TEXT, value: row?.[index] ?? null };
}

function reportCountMismatch({ host }: Activation): void {
  const check = 'strict_multi_assignment';
  const message = 'number of source and target fields in assignment does not match';
  const error = new SqlError(SQLSTATE.DATATYPE_MISMATCH, message, {
    detail: `${check} check of extra_${host.options.extraChecks.get(check)}s is active.`,
    hint: 'Make sure the query returns the exact list of columns.',
  });
  reportExtraCheck(host, check, error);
}

/**
 * Converts a value to the target's type. It changes no variable, because the conversion may wait and the instruction
 * then runs again.
 */
function convertForTarget(activation: Activation, target: Target, given: Typed): Typed {
  const { variable, fields } = target;
  const declared = activation.declaredTypes[variable.slot] as SqlType;
  if (given.value === null && variable.isNotNull === true && fields.length === 0) {
    const message = `null value cannot be assigned to variable "${variable.name}" declared NOT NULL`;
    throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, message);
  }
  const type = fields.length === 0 ? declared : typeOfTarget(activation, target);
  if (given.type === type) return given;
  if (fields.length > 0 && isReshaping(given, type)) {
    const { type: own, value } = unmixed(given.type, given.value);
    return { type: isAnonymous(own) ? own : typeOfRows(fieldsOf(own)), value };
  }
  if (!isAnyRecord(type)) {
    if (fields.length > 0) requireSameShape(given, type);
    return { type, value: convert(given.value, given.type, type, activation.host.evalContext) };
  }
  if (given.type.name === 'record')
    return given.value === null || given.type.variants === undefined
      ? given
      : unmixed(given.type, given.value);
  if (given.value === null) return { type: typeOfTarget(activation, target), value: null };
  const message = 'cannot assign non-composite value to a record variable';
  throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
}

/**
 * Returns true if the assignment replaces an anonymous row inside a record variable, or an array of such rows, with a
 * value that has different fields.
 */
function isReshaping({ type, value }: Typed, wanted: SqlType): boolean {
  const areRows = type.name === wanted.name && (type.name === 'record' || isAnonymous(type));
  return value !== null && areRows && isAnonymous(wanted) && !isSameShape(type, wanted);
}

/** Returns the type of a record variable after one of its fields, at any depth, is assigned a value of another type. */
function withFieldType(row: SqlType, [name, ...rest]: readonly string[], type: SqlType): SqlType {
  if (name === undefined) return type;
  const fields = fieldsOf(row);
  const at = fields.findIndex((field) => field.name === name);
  return typeOfRows(
    fields.with(at, { name, type: withFieldType(must(fields[at]).type, rest, type) }),
  );
}

/**
 * Throws 0A000 if the value's fields differ from those of the anonymous row type `wanted`. All rows of an array inside
 * a record variable must have the same fields.
 */
export function requireSameShape({ type, value }: Typed, wanted: SqlType): void {
  if (value === null || !isAnonymous(wanted) || isSameShape(type, wanted)) return;
  const [given, fields] = [type.fields ?? [], wanted.fields];
  // The type of a NULL field does not matter.
  const fits = (field: RecordField, i: number): boolean =>
    (value as ArrayValue).elements[i] === null || isSameShape(field.type, must(fields?.[i]).type);
  if (given.length > 0 && given.length === fields?.length && given.every(fits)) return;
  throw notSupported(
    'cannot assign a value of a different type to a row nested in a record variable',
    'Cast the fields to the types of the old row, or assign the whole variable.',
  );
}

function put(activation: Activation, target: Target, given: Typed): void {
  if (target.fields.length === 0) activation.store(target.variable.slot, given.type, given.value);
  else putField(activation, target, given);
}

function putField(activation: Activation, target: Target, { type, value }: Typed): void {
  const { slot } = target.variable;
  const withField = (rowType: SqlType, row: Datum, depth: number): Datum => {
    const name = target.fields[depth];
    if (name === undefined) return value;
    const at = fieldIndexOf(target, rowType, name);
    const fields = fieldsOf(rowType);
    const values = (row as ArrayValue | null)?.elements.slice() ?? fields.map(() => null);
    values[at] = withField(must(fields[at]).type, values[at] ?? null, depth + 1);
    const changed = listArray(values);
    if (rowType.domain !== undefined) checkerOf(rowType)?.run(changed, activation.host.evalContext);
    return changed;
  };
  const whole = must(activation.types[slot]);
  const isKept = isSameShape(type, typeOfTarget(activation, target));
  activation.store(
    slot,
    isKept ? whole : withFieldType(whole, target.fields, type),
    withField(whole, activation.values[slot] ?? null, 0),
  );
}
