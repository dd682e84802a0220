/**
 * Remembers what the user wrote where the binder substitutes something else. Clauses such as GROUP BY identify an
 * expression by what is written. In a function with `GROUP BY ROLLUP (p, q)`, the two parameters are two keys, even
 * if the function is inlined with the same argument for both.
 *
 * The result of each substitution therefore carries a `WrittenForm`, and **the clauses of a query compare expressions
 * by `writtenKey`**. Equal values count only where the query would otherwise be refused (value-keys.ts). Later passes
 * ignore the form. They may substitute freely, because each grouping key is a column of its own by then.
 */
import { must } from '../../base/assert.ts';
import type { WrittenForm, WrittenScalar } from '../algebra/scalar-key.ts';
import { scalarKey, writtenKey } from '../algebra/scalar-key.ts';
import type { Scalar } from '../algebra/scalar.ts';
import { isImmutable, operandsOf } from '../algebra/walk.ts';
import { type SqlType, typeOid } from '../types/sql-type.ts';
import type { ExprBinder } from './expressions/expr-binder.ts';

/** Repeats a substitution for other operands. It must not capture a binder, which a cached plan would then retain. */
export type Rebind = (binder: ExprBinder, operands: readonly Scalar[]) => Scalar;

interface Form extends WrittenForm {
  readonly rebind: Rebind | undefined;
  readonly isParameter?: boolean;
}

function formOf(scalar: WrittenScalar): Form | undefined {
  return scalar.written as Form | undefined;
}

export function isSubstituted(scalar: Scalar): boolean {
  return formOf(scalar) !== undefined;
}

/** Returns the substituted expression, as if the user had written it. */
export function withoutForm(scalar: WrittenScalar): Scalar {
  const { written: _, ...value } = scalar;
  return value;
}

/** Records that `value` stands for an operation on `operands`, such as a call. `head` identifies the operation. */
export function writtenAs(
  value: Scalar,
  head: string,
  operands: readonly Scalar[],
  rebind?: Rebind,
): WrittenScalar {
  const written: Form = { head, operands, rebind };
  return { ...value, written };
}

/** Records that `value` stands for a name, such as a column of a view. No part of it matches a grouping key. */
export function writtenAsName(value: Scalar, name: string): Scalar {
  return writtenAs(value, name, [value]);
}

/** Like `writtenAsName`, for a parameter or variable of an inlined function. */
export function writtenAsParameter(value: Scalar, name: string): WrittenScalar {
  const written: Form = { head: name, operands: [value], rebind: undefined, isParameter: true };
  return { ...value, written };
}

/** Returns true for an immutable expression that is written with constants and parameters only. */
export function isWrittenConstant(scalar: Scalar): boolean {
  const form = formOf(scalar);
  if (form?.isParameter === true) return true;
  if (form === undefined && ['column', 'subquery'].includes(scalar.kind)) return false;
  return (form?.operands ?? operandsOf(scalar)).every(isWrittenConstant) && isImmutable(scalar);
}

/**
 * Records a cast or COLLATE clause that has only changed the type of its operand, and so has left no node. Any other
 * `value` is returned as it is.
 */
export function writtenAsRelabel(value: Scalar, operand: Scalar): Scalar {
  const { type } = value;
  const isCopy = writtenKey({ ...value, type: operand.type }) === writtenKey(operand);
  if (!isCopy || labelOf(type) === labelOf(operand.type) || isWrittenConstant(operand))
    return value;
  return writtenAs(value, RELABEL + labelOf(type), [operand], (_, [other]) => must(other));
}

const RELABEL = 'relabel ';

function labelOf(type: SqlType): string {
  return `${typeOid(type)} ${type.modifier} ${type.collation?.oid}`;
}

/** Returns the form that an implicit cast gives to the same expression, which records no relabeling. */
export function withoutRelabel(scalar: Scalar): Scalar {
  const form = formOf(scalar);
  if (form?.head.startsWith(RELABEL) !== true) return scalar;
  return { ...must(form.operands[0]), type: scalar.type };
}

/**
 * Rewrites the operands that the user wrote, instead of those of the substituted expression. Returns undefined if the
 * expression is not substituted.
 */
export function rewriteWritten(
  binder: ExprBinder,
  scalar: Scalar,
  rewrite: (operand: Scalar) => Scalar,
): Scalar | undefined {
  const form = formOf(scalar);
  if (form === undefined) return undefined;
  if (form.rebind === undefined) return scalar;
  const operands = form.operands.map(rewrite);
  const keysOf = (scalars: readonly Scalar[]): string => scalars.map(scalarKey).join();
  if (keysOf(operands) === keysOf(form.operands)) return scalar;
  return { ...form.rebind(binder, operands), type: scalar.type };
}
