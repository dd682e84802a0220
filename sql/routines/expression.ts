/**
 * Evaluates expressions in routines. A simple expression is compiled to a closure over the routine's variables. Any
 * other runs as the query `SELECT expr`, which must return at most one value.
 */
import type { Scalar } from '../algebra/scalar.ts';
import { mayWait, someScalar } from '../algebra/walk.ts';
import type { BindContext } from '../binder/bind-context.ts';
import { resolveUnknownAsText } from '../binder/expressions/coerce.ts';
import { ExpressionBinder } from '../binder/expressions/expression-binder.ts';
import { onlyExpression, onlyItem } from '../binder/calls/inlining.ts';
import { Scope } from '../binder/scope.ts';
import { areRepeatable } from '../compile/costly-calls.ts';
import { NO_ROW, frameOf } from '../compile/frame.ts';
import { compileOffloading } from '../compile/row-expressions.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Expr, SelectItem } from '../parser/ast/ast.ts';
import type { Sql } from '../parser/plpgsql/ast-plpgsql.ts';
import { SELECT } from '../parser/plpgsql/body-reader.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { BOOL, TEXT } from '../types/sql-type.ts';
import type { Activation } from './activation.ts';
import { convert, textOf } from './conversions.ts';
import type { Conflict } from './site.ts';
import { Site } from './site.ts';
import type { Outcome } from './host.ts';
import type { Typed } from './statement.ts';
import { StaticStatement, outcomeOf } from './statement.ts';
import { ArrayUses } from './array-uses.ts';

export interface Closure {
  readonly type: SqlType;
  readonly evaluate: (activation: Activation) => Datum;
}

export function closureOf(scalar: Scalar): Closure {
  const compiled = compileOffloading(scalar);
  // An IN list caches its values by the identity of the parameter array. The variables change in place, so it gets a
  // copy of them.
  const compute: Closure['evaluate'] = someScalar(scalar, ({ kind }) => kind === 'in')
    ? ({ host, values }) => compiled(NO_ROW, frameOf(host.evalContext, values.slice()))
    : (activation) => compiled(NO_ROW, activation.frame);
  // A statement such as RAISE evaluates all of its expressions again after one of them has waited. An expression with
  // side effects must then reuse its first result.
  const evaluate: Closure['evaluate'] =
    areRepeatable([scalar]) || mayWait(scalar)
      ? compute
      : (activation) => activation.host.firstResult(() => compute(activation));
  const { type } = scalar;
  if (type.element === undefined && type.fields === undefined && !mayWait(scalar))
    return { type, evaluate };
  // The result may be or contain a variable's array.
  const uses = new ArrayUses();
  uses.add(scalar);
  const slots = [...uses.whole];
  return {
    type,
    evaluate(activation): Datum {
      activation.share(slots);
      return evaluate(activation);
    },
  };
}

/**
 * Returns a site that compiles `sql` to a closure, or undefined unless `sql` is a single expression without subqueries
 * or other clauses. The site gives null if binding fails. The expression then runs as a query, which supports
 * aggregates and set-returning functions and reports real errors.
 */
export function closureSite(sql: Sql, conflict: Conflict): Site<Closure | null> | undefined {
  const expr = onlyExpression(sql.parsed.statement);
  return expr && Site.of(sql, conflict, (ctx) => tryClosure(ctx, expr));
}

function tryClosure(ctx: BindContext, expr: Expr): Closure | null {
  try {
    return closureOf(
      resolveUnknownAsText(ctx, new ExpressionBinder(ctx, new Scope()).placed(expr)),
    );
  } catch (error) {
    if (error instanceof SqlError) return null;
    throw error;
  }
}

/** The query of an expression that consists only of `[NOT] EXISTS`. */
interface ExistenceTest {
  readonly query: StaticStatement;
  readonly isNegated: boolean;
}

/**
 * Returns the test if its query can run as a statement, which needs no subplan and may have a row program. Unlike
 * EXISTS, a statement evaluates its select list, so that must have only numbers.
 */
function existenceTestOf(sql: Sql, conflict: Conflict): ExistenceTest | undefined {
  const whole = onlyItem(sql.parsed.statement);
  const test = whole?.kind === 'not' ? whole.operand : whole;
  if (test?.kind !== 'exists') return undefined;
  const { query } = test;
  const { body, orderBy, locking } = query;
  if (body.kind !== 'select' || (query.with ?? body.into ?? body.asOf) !== undefined)
    return undefined;
  const isNumber = (item: SelectItem): boolean =>
    item.kind === 'select expr' && item.expr.kind === 'number';
  if (orderBy.length + locking.length > 0 || !body.items.every(isNumber)) return undefined;
  const own = { ...sql, parsed: { ...sql.parsed, statement: query }, firstRows: 1 };
  return { query: new StaticStatement(own, conflict), isNegated: test !== whole };
}

export class Expression {
  readonly #closures: Site<Closure | null> | undefined;
  readonly #query: StaticStatement;
  readonly #existence: ExistenceTest | undefined;

  constructor(sql: Sql, conflict: Conflict) {
    this.#closures = closureSite(sql, conflict);
    this.#query = new StaticStatement(sql, conflict);
    this.#existence = existenceTestOf(sql, conflict);
  }

  typed(activation: Activation): Typed {
    const closure = this.#closures?.get(activation) ?? null;
    if (closure === null) return this.#queried(activation);
    return { type: closure.type, value: closure.evaluate(activation) };
  }

  as(activation: Activation, type: SqlType): Datum {
    const given = this.typed(activation);
    if (given.type === type) return given.value;
    return convert(given.value, given.type, type, activation.host.evalContext);
  }

  /** Evaluates the expression as a condition. NULL counts as false. */
  isTrue(activation: Activation): boolean {
    return this.as(activation, BOOL) === true;
  }

  text(activation: Activation): string | null {
    const { type, value } = this.typed(activation);
    return textOf(value, type, activation.host.evalContext);
  }

  #queried(activation: Activation): Typed {
    const test = this.#existence;
    if (test !== undefined && activation.host.runsExistsAsQuery === true) {
      const isFound = fetchRows(activation, test.query, 1).count > 0;
      return { type: BOOL, value: isFound !== test.isNegated };
    }
    const { columns, first, count } = fetchRows(activation, this.#query, 2);
    if (columns !== undefined && columns.length !== 1) {
      throw new SqlError(SQLSTATE.SYNTAX_ERROR, `query returned ${columns.length} columns`);
    }
    if (count > 1) {
      throw new SqlError(SQLSTATE.CARDINALITY_VIOLATION, 'query returned more than one row');
    }
    return { type: columns?.[0]?.type ?? TEXT, value: first?.[0] ?? null };
  }
}

function fetchRows(activation: Activation, statement: StaticStatement, limit: number): Outcome {
  return activation.host.once(() => outcomeOf(statement.in(activation), limit, SELECT.length));
}
