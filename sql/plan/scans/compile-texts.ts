/**
 * Vectorized conditions on a text column with many distinct values (texts.ts): comparisons in code point order, IN
 * lists, LIKE and ILIKE. The other operands must be the same for all rows. A result is always identical to that of
 * compile-scalar.ts.
 */
import type { BinaryScalar, InScalar, Scalar } from '../../algebra/scalar.ts';
import { columnsIn, isVolatile, mayWait } from '../../algebra/walk.ts';
import type { Compiled } from '../../compile/frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import type { Selection } from '../../exec/vectors/selection.ts';
import type { ColumnTexts } from '../../exec/vectors/texts.ts';
import { compareTextAt, hashBytes, isPlainText, textAt } from '../../exec/vectors/texts.ts';
import { matchesLike } from '../../functions/text/like.ts';
import { bufferMatcherOf } from '../../functions/text/like-bytes.ts';
import type { Datum } from '../../types/datum.ts';
import type { Frame } from '../frame.ts';
import { COMPARISONS, EQUAL, GREATER, LESS } from './compile-numbers.ts';
import { isNondeterministic } from '../../types/text/collation.ts';
import { threshold } from '../../../base/thresholds.ts';

/**
 * Prepares a condition for one execution. The resulting function removes the rows for which the condition is not true.
 * It returns false, and leaves the selection unchanged, if these rows cannot be vectorized.
 */
export type CompiledTextCondition = (frame: Frame) => (selection: Selection) => boolean;

/** Tests a row that is not NULL. */
type TextTest = (row: number) => boolean;
/** Creates the test for each page from the values of the other operands. Undefined if they are not supported. */
type Prepare = (values: readonly string[]) => ((texts: ColumnTexts) => TextTest) | undefined;

/** Longer operands are left to row-by-row evaluation, which can check the heap and offload the call. */
const OPERAND_UNITS_MAX = threshold('compile-texts.OPERAND_UNITS_MAX', 256, 1);
const NOT_ASCII = /[\x80-\xff]/;
const LIKE = /^(!?)~~(\*?)$/;

/** Returns the slot if the expression is a `text` or `varchar` column, ignoring casts that keep its value. */
export function textSlotOf(scalar: Scalar, env: RowEnv): number | undefined {
  if (!isPlainText(scalar.type)) return undefined;
  if (scalar.kind === 'column') return env.slotOf(scalar.id);
  const keepsValue = scalar.kind === 'collate' || (scalar.kind === 'cast' && scalar.cast.isRelabel);
  return keepsValue ? textSlotOf(scalar.operand, env) : undefined;
}

/** Returns undefined if the condition cannot be vectorized. */
export function compileTextCondition(
  scalar: Scalar,
  env: RowEnv,
): CompiledTextCondition | undefined {
  if (scalar.kind === 'binary') return compileBinary(scalar, env);
  return scalar.kind === 'in' ? compileIn(scalar, env) : undefined;
}

function compileBinary(
  { operator, left, right }: BinaryScalar,
  env: RowEnv,
): CompiledTextCondition | undefined {
  const { symbol, leftType, rightType, impl, builtInImpl } = operator;
  // The binder replaces the implementation of a comparison that has a language collation.
  if (impl !== builtInImpl || !isPlainText(leftType) || !isPlainText(rightType)) return undefined;
  const like = LIKE.exec(symbol);
  if (like !== null) return conditionOf(left, [right], env, likeTest(!!like[1], !!like[2]));
  const orders = COMPARISONS.get(symbol);
  if (orders === undefined) return undefined;
  return (
    conditionOf(left, [right], env, comparisonTest(orders, 1)) ??
    conditionOf(right, [left], env, comparisonTest(orders, -1))
  );
}

function compileIn(
  { operand, items, negated }: InScalar,
  env: RowEnv,
): CompiledTextCondition | undefined {
  if (isNondeterministic(operand.type)) return undefined;
  return conditionOf(operand, items, env, (values) => {
    const byHash = new Map<number, Buffer[]>();
    for (const item of values.map((value) => Buffer.from(value))) {
      const hash = hashBytes(item, 0, item.length);
      byHash.getOrInsert(hash, []).push(item);
    }
    return (texts) => (row) => {
      const { bytes, starts } = texts;
      const similar = byHash.get(hashBytes(bytes, starts[row] ?? 0, starts[row + 1] ?? 0));
      return (similar !== undefined && isAmong(texts, row, similar)) !== negated;
    };
  });
}

function isAmong(texts: ColumnTexts, row: number, items: readonly Buffer[]): boolean {
  return items.some((item) => compareTextAt(texts, row, item, 0, item.length) === 0);
}

/** `sign` is -1 if the column is the right operand. */
function comparisonTest(orders: number, sign: number): Prepare {
  return ([value = '']) => {
    const other = Buffer.from(value);
    return (texts) => (row) => {
      const order = sign * compareTextAt(texts, row, other, 0, other.length);
      return ((order < 0 ? LESS : order > 0 ? GREATER : EQUAL) & orders) !== 0;
    };
  };
}

function likeTest(isNegated: boolean, isFolded: boolean): Prepare {
  return ([pattern = '']) => {
    const matcherIn = bufferMatcherOf(pattern, isFolded);
    if (matcherIn === undefined) return undefined;
    return (texts) => {
      const { bytes, starts } = texts;
      if (isFolded && NOT_ASCII.test(bytes.latin1Slice())) {
        return (row) => matchesLike(textAt(texts, row) ?? '', pattern, true) !== isNegated;
      }
      const matches = matcherIn(bytes);
      return (row) => matches(starts[row] ?? 0, starts[row + 1] ?? 0) !== isNegated;
    };
  };
}

/** A longer IN list is looked up in a set by the row-by-row code, which builds that set only once per plan. */
const OPERANDS_MAX = threshold('compile-texts.OPERANDS_MAX', 1000, 1);

function conditionOf(
  column: Scalar,
  others: readonly Scalar[],
  env: RowEnv,
  prepare: Prepare,
): CompiledTextCondition | undefined {
  const slot = textSlotOf(column, env);
  if (slot === undefined || others.length > OPERANDS_MAX.value) return undefined;
  if (!others.every((other) => isSameForAllRows(other, env))) return undefined;
  const operands: readonly Compiled[] = others.map((other) => env.compile(other));
  return (frame) => {
    let testOf: ReturnType<Prepare> | null | undefined;
    let page: { readonly texts: ColumnTexts; readonly test: TextTest } | undefined;
    return (selection) => {
      const texts = testOf === null ? undefined : selection.vector(slot)?.texts;
      if (texts === undefined) return false;
      if (testOf === undefined) {
        const values = operands.map((operand) => operand(NO_ROW, frame));
        testOf = (values.every(isShortText) ? prepare(values) : undefined) ?? null;
      }
      if (testOf === null) return false;
      if (page?.texts !== texts) page = { texts, test: testOf(texts) };
      keepWhere(selection, texts, page.test);
      return true;
    };
  };
}

function isSameForAllRows(scalar: Scalar, env: RowEnv): boolean {
  if (mayWait(scalar) || isVolatile(scalar)) return false;
  return [...columnsIn(scalar)].every((id) => env.slotOf(id) === undefined);
}

function isShortText(value: Datum): value is string {
  return typeof value === 'string' && value.length <= OPERAND_UNITS_MAX.value;
}

function keepWhere(selection: Selection, { nulls }: ColumnTexts, test: TextTest): void {
  const { places, count } = selection;
  let kept = 0;
  for (let i = 0; i < count; i++) {
    const place = places[i] ?? 0;
    if (nulls?.[place] !== 1 && test(place)) places[kept++] = place;
  }
  selection.count = kept;
}
