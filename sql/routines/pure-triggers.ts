/**
 * Recognizes *pure* triggers, which only compute or reject their row, as in `NEW.updated_at := now()`. Such a trigger
 * cannot tell whether the statement's earlier rows have been written, or its later rows computed.
 *
 * The test binds every expression, because an operator, a cast, a domain or the name of a built-in function can hide a
 * user's routine. It therefore needs the settings with which the function runs, and a fixed type for each variable.
 */
import type { Scalar } from '../algebra/scalar.ts';
import { someScalar, waitsItself } from '../algebra/walk.ts';
import type { BindContext } from '../binder/bind-context.ts';
import { onlyExpression } from '../binder/calls/inlining.ts';
import { bindVariableType } from '../binder/declared-types.ts';
import { resolveUnknownAsText } from '../binder/expressions/coerce.ts';
import { ExpressionBinder } from '../binder/expressions/expression-binder.ts';
import { Scope } from '../binder/scope.ts';
import type { RoutineDescriptor } from '../catalog/routines/routines.ts';
import { checkerOf } from '../compile/row-expressions.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { Branch, Declaration, PlStatement, Sql } from '../parser/plpgsql/ast-plpgsql.ts';
import type { SqlType } from '../types/sql-type.ts';
import { BOOL } from '../types/sql-type.ts';
import { bodyOf } from './compile-plpgsql.ts';
import { isAnyRecord } from './conversions.ts';
import { TrackedVariables } from './site.ts';

/** `types` are those of `TRIGGER_VARIABLES`. */
export function isPureFunction(
  ctx: BindContext,
  routine: RoutineDescriptor,
  types: readonly SqlType[],
): boolean {
  const [row] = types;
  if (routine.language !== 'plpgsql' || row === undefined || !isPureType(row)) return false;
  try {
    // FOUND and `$0` follow the trigger's variables.
    return new PurityCheck(ctx, [...types, BOOL, row]).all([bodyOf(routine).block]);
  } catch (error) {
    if (error instanceof SqlError) return false;
    throw error;
  }
}

export function isPureExpression(scalar: Scalar): boolean {
  return !someScalar(scalar, (part) => {
    if (waitsItself(part) || !isPureType(part.type)) return true;
    return (
      part.kind === 'call' &&
      part.fn.volatility === 'volatile' &&
      part.fn.name !== 'clock_timestamp'
    );
  });
}

/** An assignment checks domains, and so does a function such as `jsonb_populate_record`. */
function isPureType(type: SqlType): boolean {
  const check = checkerOf(type);
  return check === undefined || (check.isImmutable && check.routine === undefined);
}

class PurityCheck {
  readonly #ctx: BindContext;
  /** The types of the variables that have been declared so far, by slot. */
  readonly #types: SqlType[];

  constructor(ctx: BindContext, types: SqlType[]) {
    this.#ctx = ctx;
    this.#types = types;
  }

  all(statements: readonly PlStatement[] = []): boolean {
    return statements.every((each) => this.#statement(each));
  }

  #statement(statement: PlStatement): boolean {
    switch (statement.kind) {
      case 'block':
        return (
          statement.exceptions === undefined &&
          statement.declarations.every((each) => this.#declaration(each)) &&
          this.all(statement.statements)
        );
      case 'case': {
        const { operand, branches, otherwise } = statement;
        if (operand && !this.#declare(operand.variable.slot, this.#pureTypeOf(operand.value)))
          return false;
        return this.#branches(branches) && this.all(otherwise);
      }
      case 'if':
        return this.#branches(statement.branches) && this.all(statement.otherwise);
      case 'assignment':
        return statement.part === undefined && this.#expressions(statement.value);
      case 'return':
        return this.#expressions(statement.value);
      case 'assert':
        return this.#expressions(statement.condition, statement.message);
      case 'raise': {
        const { level, values, options } = statement;
        return (
          level === 'exception' &&
          this.#expressions(...values, ...options.map(({ value }) => value))
        );
      }
      default:
        return statement.kind === 'null';
    }
  }

  #branches(branches: readonly Branch[]): boolean {
    return branches.every((each) => this.#expressions(each.condition) && this.all(each.statements));
  }

  #declaration({ variable, type, value }: Declaration): boolean {
    if (type.kind === 'variable' || type.kind === 'array of') return false;
    const written = type.kind === 'column' ? type.column : type.name;
    const bound = bindVariableType(this.#ctx, variable.name, written, type.kind === 'row of');
    return this.#declare(variable.slot, bound) && this.#expressions(value);
  }

  #declare(slot: number, type: SqlType | undefined): boolean {
    if (type === undefined || isAnyRecord(type)) return false;
    this.#types[slot] = type;
    return isPureType(type);
  }

  #expressions(...all: readonly (Sql | undefined)[]): boolean {
    return all.every((sql) => sql === undefined || this.#pureTypeOf(sql) !== undefined);
  }

  /** Returns undefined if the expression is not pure. */
  #pureTypeOf({ text, parsed, names }: Sql): SqlType | undefined {
    const expr = onlyExpression(parsed.statement);
    if (expr === undefined) return undefined;
    const declared = { types: this.#types, tables: undefined, namesIn: undefined };
    const ctx = this.#ctx.withVariables(text, new TrackedVariables(declared, names, 'error'));
    const scalar = resolveUnknownAsText(ctx, new ExpressionBinder(ctx, new Scope()).placed(expr));
    return isPureExpression(scalar) ? scalar.type : undefined;
  }
}
