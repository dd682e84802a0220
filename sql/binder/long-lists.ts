/**
 * Binding of long lists. The binder is recursive and cannot yield. When it meets a long list of literals it throws
 * `LongListFound`; the planner binds that list in parts and starts again, and this time the binder takes the result.
 * The result comes from an abandoned attempt, so it is kept only if it consists of constants, which belong to no attempt.
 */
import type { Work } from '../../src/base/work.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { operandsOf } from '../algebra/walk.ts';
import type { Expr } from '../parser/ast.ts';
import type { BindContext } from './bind-context.ts';

/** Rows of VALUES, or items of IN, from which a list counts as long. */
export const LONG_LIST_LENGTH = 512;

/** Each list that is bound ahead costs one more attempt at the whole statement. */
const LISTS_AHEAD_MAX = 16;

export class LongListFound extends Error {
  override readonly name = 'LongListFound';
  readonly list: object;
  readonly work: Work<unknown>;

  constructor(list: object, work: Work<unknown>) {
    super('a long list has to be bound first');
    this.list = list;
    this.work = work;
  }
}

/** The result of `bind`. Undefined if that gave none, or if this context cannot yield: the caller binds the list itself. */
export function boundAhead<T>(
  ctx: BindContext,
  list: readonly unknown[],
  bind: () => Work<T | undefined>,
): T | undefined {
  const { longLists } = ctx;
  // The catalog of an earlier time is in force only until the exception leaves its clause.
  if (longLists === undefined || list.length < LONG_LIST_LENGTH || ctx.asOf !== undefined) {
    return undefined;
  }
  if (!longLists.has(list) && longLists.size < LISTS_AHEAD_MAX) {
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

/** A constant, possibly under built-in casts that depend on settings. */
export function isBoundLiteral(scalar: Scalar): boolean {
  return scalar.kind === 'cast' ? isBoundLiteral(scalar.operand) : scalar.kind === 'constant';
}

/** See `ValuesRel.samples`. Undefined for a short list, and for one with columns, subqueries or unusual expressions. */
export function* samplesOf(rows: readonly (readonly Scalar[])[]): Work<Scalar[] | undefined> {
  if (rows.length < LONG_LIST_LENGTH) return undefined;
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

/** Equal for expressions that differ only in their constants and parameters. */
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
