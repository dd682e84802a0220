/**
 * Compiles a `LANGUAGE sql` routine into a program. Its statements run in order, and the last one provides the result.
 */
import type { Steps } from '../../base/steps.ts';
import { statementsOf } from '../binder/calls/inlining.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { isInput } from '../catalog/routines/routines.ts';
import { namesInBody } from '../catalog/stored-names.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { EvalContext } from '../functions/eval-context.ts';
import type { Sql } from '../parser/plpgsql/ast-plpgsql.ts';
import type { Datum, Row } from '../types/datum.ts';
import type { RecordField, SqlType } from '../types/sql-type.ts';
import { displayName } from '../types/type-registry.ts';
import type { Activation } from './activation.ts';
import type { Program } from './code.ts';
import { Code } from './code.ts';
import { castOf, convert, convertRow, isAnyRecord } from './conversions.ts';
import { closureSite } from './expression.ts';
import { parameterNames } from './initial-variables.ts';
import { StaticStatement, outcomeOf, withStatement } from './statement.ts';
import { checkerOf } from '../compile/row-expressions.ts';
import type { RoutineHost } from './host.ts';
import { TrackedVariables } from './site.ts';
import { plannedOf } from '../parser/planned-statement.ts';

/** A column name takes precedence over a parameter with the same name. */
const CONFLICT = 'use_column';

/** Returns the body's statements with the input parameters in scope. Only input parameters have slots. */
function bodyOf(routine: RoutineDescriptor): readonly Sql[] {
  const names = parameterNames(routine, routine.parameters.filter(isInput));
  return statementsOf(routine).map((statement) => ({ ...statement, names }));
}

export function compileSqlFunction(routine: RoutineDescriptor): Program {
  const code = new Code();
  const body = bodyOf(routine);
  body.forEach((sql, i) => {
    code.place = `statement ${i + 1}`;
    const isResult = i === body.length - 1 && routine.result.name !== 'void';
    const firstRows = isResult && !routine.returnsSet ? 1 : undefined;
    const statement = new StaticStatement({ ...sql, firstRows }, CONFLICT);
    const closures = isResult && !routine.returnsSet ? closureSite(sql, CONFLICT) : undefined;
    code.emit((activation) => {
      const { host, resultType } = activation;
      const closure = closures?.get(activation) ?? null;
      if (closure !== null) {
        const columns = columnsOf(closure);
        const value = closure.evaluate(activation);
        activation.result = resultMaker(columns, resultType)([value], host.evalContext);
        return;
      }
      const steps = (): Steps<unknown> =>
        isResult
          ? takeResult(activation, statement, routine.returnsSet)
          : outcomeOf(statement.in(activation), Infinity);
      host.once(() => withErrorPositionIn(sql, steps()));
    });
  });
  const slotCount = routine.parameters.length;
  const title = `SQL function "${routine.name}"`;
  return { instructions: code.finish(), slotCount, title, namesIn: namesInBody(routine) };
}

const columnsByClosure = new WeakMap<object, readonly RecordField[]>();

function columnsOf(closure: { readonly type: SqlType }): readonly RecordField[] {
  let columns = columnsByClosure.get(closure);
  if (columns === undefined) {
    columnsByClosure.set(closure, (columns = [{ name: '', type: closure.type }]));
  }
  return columns;
}

function* withErrorPositionIn<T>({ text }: Sql, steps: Steps<T>): Steps<T> {
  try {
    return yield* steps;
  } catch (error) {
    const isPlaced = error instanceof SqlError && error.position !== undefined;
    throw isPlaced ? withStatement(error, text) : error;
  }
}

function* takeResult(activation: Activation, last: StaticStatement, isSet: boolean): Steps<void> {
  const { host, resultType } = activation;
  const rows = yield* last.in(activation).open(false);
  try {
    const make = resultMaker(rows.columns, resultType);
    for (let row = yield* rows.next(); row !== undefined; row = yield* rows.next()) {
      const given = row;
      yield* host.repeat(() => {
        const value = make(given, host.evalContext);
        if (isSet) activation.addRow(value);
        else activation.result = value;
        return false;
      });
      if (!isSet) return;
    }
  } finally {
    rows.close();
  }
}

/**
 * Validates a SQL function by planning its statements without running them. Throws if a statement is invalid or the
 * result does not match the declared type.
 */
export function* checkSqlFunction(
  routine: RoutineDescriptor,
  activation: Activation,
  plan: RoutineHost['plan'],
): Steps<void> {
  let columns: readonly RecordField[] | undefined;
  let isKnown = true;
  for (const sql of bodyOf(routine)) {
    isKnown = plannedOf(sql.parsed.statement) !== undefined;
    const variables = new TrackedVariables(activation, sql.names, CONFLICT);
    if (isKnown) ({ columns } = (yield* plan(sql, variables)).value);
  }
  const { resultType } = activation;
  if (resultType.name === 'void' || isAnyRecord(resultType)) return;
  resultMaker(isKnown ? columns : undefined, resultType);
}

type ResultMaker = (row: Row, ctx: EvalContext) => Datum;

const makers = new WeakMap<readonly RecordField[], WeakMap<SqlType, ResultMaker>>();

/**
 * Returns a function that converts a row of the final statement to the result type. Throws 42P13 if the columns do not
 * match that type.
 */
function resultMaker(columns: readonly RecordField[] | undefined, type: SqlType): ResultMaker {
  if (columns === undefined) {
    throw mismatch(
      type,
      "Function's final statement must be SELECT or INSERT/UPDATE/DELETE RETURNING.",
    );
  }
  const known = makers.get(columns) ?? new WeakMap<SqlType, ResultMaker>();
  let maker = known.get(type);
  if (maker === undefined) {
    maker = newMaker(columns, type);
    makers.set(columns, known.set(type, maker));
  }
  return maker;
}

function newMaker(columns: readonly RecordField[], type: SqlType): ResultMaker {
  const [only, other] = columns;
  const { fields } = type;
  const isOne = only !== undefined && other === undefined;
  const fits = (from: SqlType, to: SqlType): boolean =>
    castOf(from, to, 'assignment') !== undefined;
  const isWhole = only?.type.fields !== undefined && fields?.[0]?.type.oid !== only.type.oid;
  if (fields === undefined || (isOne && isWhole)) {
    if (!isOne) throw mismatch(type, 'Final statement must return exactly one column.');
    if (!fits(only.type, type)) {
      throw mismatch(type, `Actual return type is ${displayName(only.type)}.`);
    }
    return ([value = null], ctx) => convert(value, only.type, type, ctx);
  }
  columns.forEach(({ type: given }, i) => {
    const wanted = fields[i]?.type;
    if (wanted === undefined) throw mismatch(type, 'Final statement returns too many columns.');
    if (fits(given, wanted)) return;
    const [has, needs] = [given, wanted].map(displayName);
    throw mismatch(type, `Final statement returns ${has} instead of ${needs} at column ${i + 1}.`);
  });
  if (columns.length < fields.length) {
    throw mismatch(type, 'Final statement returns too few columns.');
  }
  const check = type.domain === undefined ? undefined : checkerOf(type);
  return (row, ctx) => {
    const value = convertRow(row, columns, fields, ctx);
    check?.run(value, ctx);
    return value;
  };
}

function mismatch(type: SqlType, detail: string): SqlError {
  const message = `return type mismatch in function declared to return ${displayName(type)}`;
  return new SqlError(SQLSTATE.INVALID_FUNCTION_DEFINITION, message, { detail });
}
