/**
 * Compiles PL/pgSQL assignments. Values are immutable, with one exception: an array that is filled by `a[i] := x`, `a
 * := a || x` or `array_append` is modified in place as long as it is not shared. This avoids copying the array in each
 * iteration of a loop.
 */
import type { Scalar } from '../algebra/scalar.ts';
import { isVolatile } from '../algebra/walk.ts';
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
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Expr } from '../parser/ast/ast.ts';
import type { Command, Target } from '../parser/plpgsql/ast-plpgsql.ts';
import { checkCount, listArray } from '../types/arrays/array.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { INT4 } from '../types/sql-type.ts';
import type { Activation } from './activation.ts';
import type { Compiler } from './compiler.ts';
import { convert } from './conversions.ts';
import type { Closure } from './expression.ts';
import { closureOf } from './expression.ts';
import { Site, noField } from './site.ts';
import { assign, requireSameShape } from './targets.ts';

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
      const element = appended?.get(activation);
      if (element && isList(activation, slot)) append(activation, slot, element);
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
    return { type, changed, index: compileSingleSubscript(binder, assignment, whole.type) };
  });
  code.emit((activation) => {
    const { type, changed, index } = site.get(activation);
    const typed = expression.typed(activation);
    requireSameShape(typed, type);
    const given = convert(typed.value, typed.type, type, activation.host.evalContext);
    const at = index !== undefined && isList(activation, slot) ? index.evaluate(activation) : null;
    if (at !== null && trySet(activation, slot, at as number, given)) return;
    activation.values[spare] = given;
    assign(activation, target, { type: changed.type, value: changed.evaluate(activation) });
  });
}

function isPlainArray({ name, domain }: SqlType): boolean {
  return name === 'array' && domain === undefined;
}

/** Returns true if the expression is syntactically `||` or `array_append`, and the target is a whole variable. */
function mayAppend(expr: Expr | undefined, { fields }: Target): expr is Expr {
  if (fields.length > 0) return false;
  if (expr?.kind === 'function call') return expr.name === 'array_append';
  return expr?.kind === 'binary' && expr.operator === '||';
}

/** Returns the compiled element if `expr` appends one element to the array in `slot`, and null otherwise. */
function appendedBy(ctx: BindContext, expr: Expr, slot: number): Closure | null {
  try {
    const [array, element] = operandsOfAppend(new ExpressionBinder(ctx, new Scope()).bind(expr));
    const isOwn = array?.kind === 'parameter' && array.index === slot && isPlainArray(array.type);
    return isOwn && element !== undefined && element.type.name !== 'array'
      ? closureOf(element)
      : null;
  } catch (error) {
    if (error instanceof SqlError) return null;
    throw error;
  }
}

function operandsOfAppend(scalar: Scalar): readonly Scalar[] {
  if (scalar.kind === 'binary') return [scalar.left, scalar.right];
  return scalar.kind === 'call' && scalar.fn.name === 'array_append' ? scalar.args : [];
}

/**
 * Compiles the subscript of an assignment to `a[index]`. Returns undefined for other targets, and for a volatile
 * subscript, because it may be evaluated twice.
 */
function compileSingleSubscript(
  binder: ExpressionBinder,
  { target, part }: Assignment,
  type: SqlType,
): Closure | undefined {
  const [first, second] = part?.column.subscripts ?? [];
  const isOnly =
    second === undefined && part?.column.field === undefined && target.fields.length === 0;
  if (!isOnly || !isPlainArray(type) || first?.upper === undefined || first.isSlice)
    return undefined;
  const index = tryCoerce(binder.ctx, binder.placed(first.upper), INT4, 'assignment');
  return index === undefined || isVolatile(index) ? undefined : closureOf(index);
}

function isList({ values }: Activation, slot: number): boolean {
  return (values[slot] as ArrayValue | null)?.lengths.length === 1;
}

function append(activation: Activation, slot: number, { type, evaluate }: Closure): void {
  const wanted = activation.declaredTypes[slot]?.element ?? type;
  const element = convert(evaluate(activation), type, wanted, activation.host.evalContext);
  const { lowerBounds, elements } = activation.values[slot] as ArrayValue;
  const at = (lowerBounds[0] ?? 1) + elements.length;
  if (trySet(activation, slot, at, element)) return;
  throw new SqlError(SQLSTATE.NUMERIC_VALUE_OUT_OF_RANGE, 'integer out of range');
}

/**
 * Sets or appends an element of a one-dimensional array in place. Returns false if `index` is neither inside the array
 * nor directly after its end.
 */
function trySet(activation: Activation, slot: number, index: number, element: Datum): boolean {
  const { lowerBounds, elements } = activation.values[slot] as ArrayValue;
  const [lowerBound = 1] = lowerBounds;
  const at = index - lowerBound;
  if (at < 0 || at > elements.length || index >= INDEX_END) return false;
  checkCount(at + 1);
  const own = activation.ownElements(slot, elements);
  activation.countElement(element, own[at]);
  own[at] = element;
  // Store a new array object, because other code caches information by the identity of a value.
  activation.values[slot] = listArray(own, lowerBound);
  return true;
}

const INDEX_END = 2 ** 31 - 1;
