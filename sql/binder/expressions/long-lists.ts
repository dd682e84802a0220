/**
 * Binds long lists without blocking the event loop. The binder is recursive and cannot yield. When it meets a long list
 * of literals, it throws `LongListFound`. The planner binds that list incrementally and restarts the binder, which then
 * uses the result. Since that result comes from an abandoned attempt, it is kept only if it consists of constants,
 * which depend on no binder state.
 */
import type { Work } from '../../../base/work.ts';
import type { Scalar } from '../../algebra/scalar.ts';
import { operandsOf } from '../../algebra/walk.ts';
import type { Expr } from '../../parser/ast/ast.ts';
import type { BindContext } from '../bind-context.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Minimum number of VALUES rows or IN items in a long list. */
export const LONG_LIST_LENGTH = threshold('long-lists.LONG_LIST_LENGTH', 512, 2);

/** Limit on the lists that are bound ahead, because each one costs another attempt at binding the whole statement. */
const LISTS_AHEAD_MAX = threshold('long-lists.LISTS_AHEAD_MAX', 16, 1);

export class LongListFound extends Error {
  override readonly name = 'LongListFound';
  readonly list: object;
  readonly work: Work<unknown>;

  constructor(list: object, work: Work<unknown>) {
    super('a long list must be bound before binding can continue');
    this.list = list;
    this.work = work;
  }
}

/**
 * Returns the result of `bind` for a long list, throwing `LongListFound` first if it is not computed yet. Returns
 * undefined if the caller must bind the list itself.
 */
export function boundAhead<T>(
  ctx: BindContext,
  list: readonly unknown[],
  bind: () => Work<T | undefined>,
): T | undefined {
  const { longLists } = ctx;
  // Lists under AS OF SYSTEM TIME are not bound ahead. The historical catalog is no longer in effect once the exception
  // leaves the clause.
  if (longLists === undefined || list.length < LONG_LIST_LENGTH.value || ctx.asOf !== undefined) {
    return undefined;
  }
  if (!longLists.has(list) && longLists.size < LISTS_AHEAD_MAX.value) {
    throw new LongListFound(list, bind());
  }
  return longLists.get(list) as T | undefined;
}

export function isLiteral(expr: Expr): boolean {
  switch (expr.kind) {
    case 'number':
    case 'string':
    case 'boolean':
    case 'null':
      return true;
    case 'unary':
    case 'cast':
      return isLiteral(expr.operand);
    default:
      return false;
  }
}

/** Returns true for a constant, possibly under built-in casts that depend on settings. */
export function isBoundLiteral(scalar: Scalar): boolean {
  return scalar.kind === 'cast' ? isBoundLiteral(scalar.operand) : scalar.kind === 'constant';
}

/**
 * Computes `ValuesRel.samples`: one expression for each shape in the list. Returns undefined for a short list, and for
 * one with columns, subqueries or unusual expressions.
 */
export function* samplesOf(rows: readonly (readonly Scalar[])[]): Work<Scalar[] | undefined> {
  if (rows.length < LONG_LIST_LENGTH.value) return undefined;
  const byShape = new Map<string, Scalar>();
  for (const row of rows) {
    for (const value of row) {
      const shape = value.kind === 'constant' ? '' : shapeOf(value);
      if (shape === undefined) return undefined;
      byShape.set(shape, value);
    }
    yield 1;
  }
  return [...byShape.values()];
}

/** Returns a key that is equal for expressions that differ only in their constants and parameters. */
function shapeOf(scalar: Scalar): string | undefined {
  const head = headOf(scalar);
  const operands = operandsOf(scalar).map(shapeOf);
  if (head === undefined || operands.includes(undefined)) return undefined;
  return `${scalar.kind} ${head}:${scalar.type.oid}(${operands.join()})`;
}

function headOf(scalar: Scalar): string | undefined {
  switch (scalar.kind) {
    case 'constant':
    case 'parameter':
    case 'collate':
    case 'coalesce':
      return '';
    case 'cast':
      return String(scalar.cast.isImmutable);
    case 'unary':
    case 'binary':
      return `${scalar.operator.symbol} ${scalar.operator.volatility}`;
    case 'call': {
      const { name, volatility, routine, asksForNames } = scalar.fn;
      if (routine !== undefined || scalar.body !== undefined) return undefined;
      return `${name} ${volatility} ${asksForNames}`;
    }
    default:
      return undefined;
  }
}
