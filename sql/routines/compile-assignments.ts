/**
 * Compiles PL/pgSQL assignments. Values are immutable, with one exception: an array that is filled by `a[i] := x`,
 * `a := a || x`, `array_append` or `array_cat` is modified in place as long as it is not shared. This avoids copying
 * the array in each iteration of a loop.
 */
import type { Scalar } from '../algebra/scalar.ts';
import type { BindContext } from '../binder/bind-context.ts';
import { tryCoerce } from '../binder/expressions/coerce.ts';
import { ExpressionBinder } from '../binder/expressions/expression-binder.ts';
import { onlyExpression } from '../binder/calls/inlining.ts';
import { fieldNamed } from '../binder/expressions/rows.ts';
import { Scope } from '../binder/scope.ts';
import {
  checkedIfDomain,
  withPartWritten,
  writtenPartType,
} from '../binder/changes/written-parts.ts';
import { SqlError } from '../errors/sql-error.ts';
import type { Expr } from '../parser/ast/ast.ts';
import type { Command, Target } from '../parser/plpgsql/ast-plpgsql.ts';
import type { ArrayValue } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { INT4 } from '../types/sql-type.ts';
import type { Activation } from './activation.ts';
import type { Compiler } from './compiler.ts';
import { convert } from './conversions.ts';
import type { Closure } from './expression.ts';
import { closureOf } from './expression.ts';
import { Site, noField } from './site.ts';
import { assign, requireSameShape } from './targets.ts';
import { requireNonNullBounds } from '../binder/expressions/arrays.ts';
import { appendArray, appendElement, setElement } from './array-writes.ts';

type Assignment = Extract<Command, { kind: 'assignment' }>;

/** Emits an assignment. `spare` is a scratch slot for the value that is assigned to an element or field. */
export function compileAssignment(compiler: Compiler, assignment: Assignment, spare: number): void {
  const { target, part, value } = assignment;
  const expression = compiler.expression(value);
  const { code, conflict } = compiler;
  const { slot } = target.variable;
  if (part === undefined) {
    const expr = onlyExpression(value.parsed.statement);
    const appended = mayAppend(expr, target)
      ? Site.of(value, conflict, (ctx) => appendedBy(ctx, expr, slot))
      : undefined;
    code.emit((activation) => {
      const tails = appended?.get(activation);
      if (tails) append(activation, slot, tails);
      else assign(activation, target, expression.typed(activation));
    });
    return;
  }
  const site = Site.of(part, conflict, (ctx, variables) => {
    const whole = target.fields.reduce((row, name) => {
      const field = fieldNamed(row, name);
      if (field === undefined) throw noField(target.variable.name, row.type, name);
      return field;
    }, variables.slot(slot));
    const type = writtenPartType(ctx, whole.type, part.column);
    const binder = new ExpressionBinder(ctx, new Scope());
    const given = { kind: 'parameter', index: spare, type } as const;
    const written = withPartWritten(binder, whole, part.column, given);
    const changed = closureOf(checkedIfDomain(ctx, written, whole.type));
    return { type, changed, subscripts: compileSubscripts(binder, assignment, whole.type) };
  });
  code.emit((activation) => {
    const { type, changed, subscripts } = site.get(activation);
    const typed = expression.typed(activation);
    requireSameShape(typed, type);
    const given = convert(typed.value, typed.type, type, activation.host.evalContext);
    const indexes = subscripts?.map((each) => each.evaluate(activation));
    if (indexes !== undefined) {
      setElement(activation, slot, requireNonNullBounds(indexes), given);
      return;
    }
    activation.values[spare] = given;
    assign(activation, target, { type: changed.type, value: changed.evaluate(activation) });
  });
}

function isPlainArray({ name, domain }: SqlType): boolean {
  return name === 'array' && domain === undefined;
}

const APPENDING: ReadonlySet<string> = new Set(['array_append', 'array_cat']);

/** Returns true if the expression is syntactically a concatenation, and the target is a whole variable. */
function mayAppend(expr: Expr | undefined, { fields }: Target): expr is Expr {
  if (fields.length > 0) return false;
  if (expr?.kind === 'function call') return APPENDING.has(expr.name);
  return expr?.kind === 'binary' && expr.operator === '||';
}

/** Compiles what `expr` appends to the array in `slot`: one array, or some elements. Returns null for other forms. */
function appendedBy(ctx: BindContext, expr: Expr, slot: number): readonly Closure[] | null {
  try {
    const [array, ...tails] = concatenated(new ExpressionBinder(ctx, new Scope()).bind(expr));
    const isOwn = array?.kind === 'parameter' && array.index === slot && isPlainArray(array.type);
    if (!isOwn || array.type.element?.name === 'array') return null;
    // An array can have the wrong dimensions, and a failed assignment must not have appended anything.
    return tails.length === 1 || tails.every(({ type }) => type.name !== 'array')
      ? tails.map(closureOf)
      : null;
  } catch (error) {
    if (error instanceof SqlError) return null;
    throw error;
  }
}

/** Returns the operands of built-in concatenations that are nested on the left, such as `a || x || y`. */
function concatenated(scalar: Scalar): readonly Scalar[] {
  if (scalar.kind === 'binary' && scalar.operator.symbol === '||')
    return [...concatenated(scalar.left), scalar.right];
  if (scalar.kind !== 'call' || scalar.fn.routine !== undefined || !APPENDING.has(scalar.fn.name))
    return [scalar];
  return scalar.args.flatMap((arg, i) => (i === 0 ? concatenated(arg) : arg));
}

/** Compiles the subscripts of an assignment to `a[i]` or `a[i][j]`. Returns undefined for other targets. */
function compileSubscripts(
  binder: ExpressionBinder,
  { target, part }: Assignment,
  type: SqlType,
): readonly Closure[] | undefined {
  if (part?.column.field !== undefined || target.fields.length > 0 || !isPlainArray(type))
    return undefined;
  const indexes = part?.column.subscripts.map(({ upper, isSlice }) =>
    upper === undefined || isSlice
      ? undefined
      : tryCoerce(binder.ctx, binder.placed(upper), INT4, 'assignment'),
  );
  return indexes?.every((index) => index !== undefined) === true
    ? indexes.map(closureOf)
    : undefined;
}

function append(activation: Activation, slot: number, tails: readonly Closure[]): void {
  const declared = activation.declaredTypes[slot];
  const isArray = tails[0]?.type.name === 'array';
  const wanted = isArray ? declared : declared?.element;
  const values = tails.map(({ type, evaluate }) =>
    convert(evaluate(activation), type, wanted ?? type, activation.host.evalContext),
  );
  if (isArray) appendArray(activation, slot, values[0] as ArrayValue | null);
  else for (const value of values) appendElement(activation, slot, value);
}
