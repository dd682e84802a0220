/** Compiles the PL/pgSQL statements RETURN, RETURN NEXT and RETURN QUERY. */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { withNames } from '../binder/named-oids.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { toJsonFor } from '../functions/json/json-encode.ts';
import type { RowSource, Sql } from '../parser/plpgsql/ast-plpgsql.ts';
import { listArray } from '../types/arrays/array.ts';
import type { Datum } from '../types/datum.ts';
import {
  type RecordField,
  type SqlType,
  JSON_TYPE,
  containsObjectNames,
} from '../types/sql-type.ts';
import { fieldsOf } from '../types/sql-type.ts';
import { formatType } from '../types/type-registry.ts';
import type { Activation } from './activation.ts';
import { compileSource, noRows } from './compile-sql.ts';
import type { Compiler } from './compiler.ts';
import { convert, isAnyRecord } from './conversions.ts';
import { isTriggerFunction } from '../catalog/routines/routines.ts';
import type { Runnable, Typed } from './statement.ts';
import { inStatement } from './statement.ts';
import { unmixed } from '../types/records/mixed-records.ts';

export function compileReturn(compiler: Compiler, sql: Sql | undefined): void {
  const { code, end, routine } = compiler;
  const expression = sql && compiler.expression(sql);
  const mismatch = isTriggerFunction(routine)
    ? 'returned row structure does not match the structure of the triggering table'
    : 'returned record type does not match expected record type';
  code.emit((activation) => {
    if (expression !== undefined) {
      const given = expression.typed(activation);
      const wantsJson = activation.resultType === JSON_TYPE && isAnyRecord(routine.result);
      activation.result = wantsJson
        ? asJson(activation, given)
        : asResult(activation, given, mismatch);
    }
    activation.jump(end);
  });
}

function asJson({ host }: Activation, { type, value }: Typed): Datum {
  if (value === null) return null;
  if ((type.fields ?? type.variants) === undefined) throw notComposite();
  const { evalContext } = host;
  const row = containsObjectNames(type) ? withNames(type, value, evalContext.objectNames) : value;
  return toJsonFor(type)(row, evalContext);
}

function notComposite(): SqlError {
  const message = 'cannot return non-composite value from function returning composite type';
  return new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
}

function asResult({ resultType, host }: Activation, given: Typed, mismatch: string): Datum {
  const { type, value } = given.value === null ? given : unmixed(given.type, given.value);
  const wanted = resultType.fields;
  if (wanted !== undefined && value !== null && type !== resultType) {
    if (type.fields === undefined) throw notComposite();
    const detail = columnCountMismatch(type.fields, wanted);
    if (detail !== undefined) throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, mismatch, { detail });
  }
  return convert(value, type, resultType, host.evalContext);
}

/** Builds the routine's result from the current values of its output parameters. */
export function outputsOf(activation: Activation, { outputs, routine }: Compiler): Datum {
  const { values, types, declaredTypes, resultType } = activation;
  activation.share(outputs);
  const isRow = outputs.length > 1 || routine.word === 'procedure';
  const given = outputs.map((slot, i) => {
    const value = values[slot] ?? null;
    if (value === null || !isAnyRecord(must(declaredTypes[slot]))) return value;
    const wanted = isRow ? must(fieldsOf(resultType)[i]).type : resultType;
    return recordAs(activation, { type: must(types[slot]), value }, wanted);
  });
  return isRow ? listArray(given) : (given[0] ?? null);
}

/** Converts the value of a `record` output parameter to the row type that the caller expects. */
function recordAs({ host }: Activation, { type, value }: Typed, wanted: SqlType): Datum {
  const detail = isAnyRecord(wanted)
    ? undefined
    : columnCountMismatch(fieldsOf(type), fieldsOf(wanted));
  if (detail === undefined) return convert(value, type, wanted, host.evalContext);
  const message = 'returned record type does not match expected record type';
  throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, message, { detail });
}

export function compileReturnNext(compiler: Compiler, sql: Sql | undefined): void {
  const expression = sql && compiler.expression(sql);
  const mismatch = 'wrong record type supplied in RETURN NEXT';
  compiler.code.emit((activation) => {
    activation.addRow(
      expression === undefined
        ? outputsOf(activation, compiler)
        : asResult(activation, expression.typed(activation), mismatch),
    );
  });
}

export function compileReturnQuery(compiler: Compiler, source: RowSource): void {
  const statementIn = compileSource(compiler, source);
  compiler.code.emit((activation) => {
    const statement = statementIn(activation);
    const count = activation.host.once(() =>
      inStatement(returnRows(activation, statement), statement.text),
    );
    activation.rowCount = count;
    activation.values[compiler.found] = count > 0;
  });
}

function* returnRows(activation: Activation, statement: Runnable): Steps<number> {
  const { resultType } = activation;
  const rows = yield* statement.open(false);
  try {
    if (rows.columns === undefined) throw noRows(statement);
    const wanted = resultType.fields ?? [{ name: '', type: resultType }];
    const detail =
      columnCountMismatch(rows.columns, wanted) ?? columnTypeMismatch(rows.columns, wanted);
    if (detail !== undefined) {
      const message = 'structure of query does not match function result type';
      throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, message, { detail });
    }
    const before = activation.rows.length;
    for (let row; (row = rows.tryNext?.() ?? (yield* rows.next())) !== undefined;) {
      activation.addRow(resultType.fields === undefined ? (row[0] ?? null) : listArray(row));
    }
    return activation.rows.length - before;
  } finally {
    rows.close();
  }
}

type Fields = readonly RecordField[];

function columnCountMismatch(given: Fields, wanted: Fields): string | undefined {
  if (given.length === wanted.length) return undefined;
  return `Number of returned columns (${given.length}) does not match expected column count (${wanted.length}).`;
}

function columnTypeMismatch(given: Fields, wanted: Fields): string | undefined {
  const fits = (type: SqlType, to: SqlType): boolean =>
    type.oid === to.oid &&
    (to.modifier < 0 || type.modifier === to.modifier) &&
    (to.domain === undefined || to.domain.oid === type.domain?.oid);
  const at = wanted.findIndex(({ type }, i) => !fits(must(given[i]).type, type));
  if (at < 0) return undefined;
  const [type, to] = [given, wanted].map((fields) => formatType(must(fields[at]).type));
  return `Returned type ${type} does not match expected type ${to} in column ${at + 1}.`;
}
