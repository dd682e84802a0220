/**
 * An expression of a routine. One without queries is a closure over the variables; any other is the query that
 * `SELECT` makes of it, which gives one value at most.
 */
import type { Scalar } from '../algebra/scalar.ts';
import { mayWait, someScalar } from '../algebra/walk.ts';
import type { BindContext } from '../binder/bind-context.ts';
import { finishUnknown } from '../binder/coerce.ts';
import { ExpressionBinder } from '../binder/expression-binder.ts';
import { onlyExpression } from '../binder/inlining.ts';
import { Scope } from '../binder/scope.ts';
import { areRepeatable } from '../compile/costly-calls.ts';
import { NO_ROW } from '../compile/frame.ts';
import { compileOffloading, frameOf } from '../compile/row-expressions.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Expr } from '../parser/ast.ts';
import type { Sql } from '../parser/plpgsql/ast-plpgsql.ts';
import { SELECT } from '../parser/plpgsql/body-reader.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { BOOL, TEXT } from '../types/sql-type.ts';
import type { Activation } from './activation.ts';
import { convert, textOf } from './conversions.ts';
import type { Conflict } from './site.ts';
import { Site } from './site.ts';
import type { Typed } from './statement.ts';
import { StaticStatement, inStatement, outcomeOf } from './statement.ts';

export interface Closure {
  readonly type: SqlType;
  readonly evaluate: (activation: Activation) => Datum;
}

export function closureOf(scalar: Scalar): Closure {
  const compiled = compileOffloading(scalar);
  // NB: a list keeps its keys with the parameters, which are not to change then.
  const compute: Closure['evaluate'] = someScalar(scalar, ({ kind }) => kind === 'in')
    ? ({ host, values }) => compiled(NO_ROW, frameOf(host.evalContext, values.slice()))
    : (activation) => compiled(NO_ROW, activation.frame);
  // A statement such as RAISE evaluates all of its expressions again when one of them has waited.
  const evaluate: Closure['evaluate'] =
    areRepeatable([scalar]) || mayWait(scalar)
      ? compute
      : (activation) => activation.host.firstResult(() => compute(activation));
  const { type } = scalar;
  if (type.element === undefined && type.fields === undefined && !mayWait(scalar))
    return { type, evaluate };
  // It may be, or have within it, the very array of a variable.
  const slots: number[] = [];
  someScalar(scalar, (part) => {
    if (part.kind === 'parameter') slots.push(part.index);
    return false;
  });
  return {
    type,
    evaluate(activation): Datum {
      activation.share(slots);
      return evaluate(activation);
    },
  };
}

/** Gives null where it takes a query: for aggregates and sets, and to say what is wrong with it. */
export function closureSite(sql: Sql, conflict: Conflict): Site<Closure | null> | undefined {
  const expr = onlyExpression(sql.parsed.statement);
  return expr && Site.of(sql, conflict, (ctx) => tryClosure(ctx, expr));
}

function tryClosure(ctx: BindContext, expr: Expr): Closure | null {
  try {
    return closureOf(finishUnknown(ctx, new ExpressionBinder(ctx, new Scope()).placed(expr)));
  } catch (error) {
    if (error instanceof SqlError) return null;
    throw error;
  }
}

export class Expression {
  readonly #closures: Site<Closure | null> | undefined;
  readonly #query: StaticStatement;

  constructor(sql: Sql, conflict: Conflict) {
    this.#closures = closureSite(sql, conflict);
    this.#query = new StaticStatement(sql, conflict);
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

  /** NULL is no. */
  holds(activation: Activation): boolean {
    return this.as(activation, BOOL) === true;
  }

  text(activation: Activation): string | null {
    const { type, value } = this.typed(activation);
    return textOf(value, type, activation.host.evalContext);
  }

  #queried(activation: Activation): Typed {
    const { columns, first, count } = activation.host.once(() => {
      const query = this.#query.in(activation);
      return inStatement(outcomeOf(query.open(false), 2), query.text, SELECT.length);
    });
    if (columns !== undefined && columns.length !== 1) {
      throw new SqlError(SQLSTATE.SYNTAX_ERROR, `query returned ${columns.length} columns`);
    }
    if (count > 1) {
      throw new SqlError(SQLSTATE.CARDINALITY_VIOLATION, 'query returned more than one row');
    }
    return { type: columns?.[0]?.type ?? TEXT, value: first?.[0] ?? null };
  }
}
