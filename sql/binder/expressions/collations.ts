/**
 * Derives the collation of an expression (PostgreSQL manual, section 24.2.2). Where text is ordered, the expression is
 * wrapped in a `collate` node whose type specifies how values compare. Everything else, including indexes, orders text
 * by code point.
 */
import type { CollateScalar, Scalar } from '../../algebra/scalar.ts';
import { operandsOf } from '../../algebra/walk.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { BinaryOperator, ResolvedFunction } from '../../functions/function-types.ts';
import type { TypeCollation } from '../../types/text/collation.ts';
import { comparatorFor } from '../../types/compare.ts';
import type { Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { categoryOf } from '../../types/type-registry.ts';
import type { BindContext } from '../bind-context.ts';
import { languageTag } from '../../types/text/collation.ts';
import { COMPARISONS } from '../../types/comparisons.ts';

/**
 * Collation derivations, from weakest to strongest. Two different explicit collations are an error. Two different
 * implicit ones are a `conflict`, which is an error only where a collation is needed.
 */
type Strength = 'none' | 'implicit' | 'conflict' | 'explicit';
const STRENGTHS: readonly Strength[] = ['none', 'implicit', 'conflict', 'explicit'];

interface DerivedCollation {
  readonly strength: Strength;
  readonly collation: TypeCollation | undefined;
  /** Position in the statement text that the collation comes from, or -1. */
  readonly position: number;
  /** For a conflict, the collation that was found first. */
  readonly other?: TypeCollation | undefined;
}

const NONE: DerivedCollation = { strength: 'none', collation: undefined, position: -1 };

function derive(ctx: BindContext, scalar: Scalar): DerivedCollation {
  if (!isCollatable(scalar.type)) return NONE;
  const { collation } = scalar.type;
  if (collation?.isExplicit === true) {
    return { strength: 'explicit', collation, position: collation.position ?? -1 };
  }
  if (collation !== undefined) {
    const position = scalar.kind === 'column' ? scalar.position : -1;
    return { strength: 'implicit', collation, position };
  }
  if (scalar.kind !== 'case') return merge(ctx, operandsOf(scalar));
  return merge(ctx, [...scalar.branches.map(({ then }) => then), scalar.otherwise]);
}

function merge(ctx: BindContext, scalars: readonly Scalar[]): DerivedCollation {
  let result = NONE;
  for (const scalar of scalars) {
    const next = derive(ctx, scalar);
    const order = STRENGTHS.indexOf(next.strength) - STRENGTHS.indexOf(result.strength);
    if (order > 0) result = next;
    if (order !== 0 || next.collation?.oid === result.collation?.oid) continue;
    if (next.strength === 'explicit') {
      throw mismatch(ctx, 'explicit', [result.collation, next.collation], next.position);
    }
    result = { ...next, strength: 'conflict', other: result.other ?? result.collation };
  }
  return result;
}

function mismatch(
  ctx: BindContext,
  kind: 'explicit' | 'implicit',
  collations: readonly (TypeCollation | undefined)[],
  position: number,
): SqlError {
  const names = collations.map((each) => `"${each?.name}"`).join(' and ');
  const message = `collation mismatch between ${kind} collations ${names}`;
  const hint =
    'You can choose the collation by applying the COLLATE clause to one or both expressions.';
  const fields = kind === 'implicit' ? { hint } : {};
  return ctx.error(SQLSTATE.COLLATION_MISMATCH, message, position, fields);
}

export function isCollatable(type: SqlType): boolean {
  return categoryOf(type.element ?? type) === 'S' || type.name === 'unknown';
}

/**
 * Returns the collation with which the values are compared, or undefined for code point order. Throws if their
 * collations conflict.
 */
export function sharedCollation(
  ctx: BindContext,
  scalars: readonly Scalar[],
): TypeCollation | undefined {
  const { strength, collation } = merge(ctx, scalars);
  if (strength === 'conflict') {
    const message = 'could not determine which collation to use for string comparison';
    const hint = 'Use the COLLATE clause to set the collation explicitly.';
    throw new SqlError(SQLSTATE.INDETERMINATE_COLLATION, message, { hint });
  }
  return collation?.locale === undefined ? undefined : collation;
}

/**
 * Wraps an expression so that it compares according to `collation`. Returns it unchanged if `collation` is undefined.
 */
export function withCollation(scalar: Scalar, collation: TypeCollation | undefined): Scalar {
  if (collation === undefined) return scalar;
  const operand = scalar.kind === 'collate' ? scalar.operand : scalar;
  return { kind: 'collate', type: orderedType(scalar.type, collation), operand };
}

/** Strips `collate` nodes, so that the expression compares by code point. */
export function withoutCollation(scalar: Scalar): Scalar {
  return scalar.kind === 'collate' ? withoutCollation(scalar.operand) : scalar;
}

/** Returns the sort key for an expression, with its derived collation applied. */
export function sortedBy(ctx: BindContext, scalar: Scalar): Scalar {
  const { strength, collation, other, position } = derive(ctx, scalar);
  if (strength === 'conflict') throw mismatch(ctx, 'implicit', [other, collation], position);
  return withCollation(scalar, collation?.locale === undefined ? undefined : collation);
}

export function orderedType(type: SqlType, collation: TypeCollation): SqlType {
  return { ...type, collation: { ...collation, isOrder: true } };
}

/**
 * Returns true for a `collate` node that the binder added for ordering. Such a node is ignored when expressions are
 * matched.
 */
export function isImplicitCollate(scalar: Scalar): scalar is CollateScalar {
  return scalar.kind === 'collate' && scalar.type.collation?.isExplicit !== true;
}

/**
 * Returns the type for a column that holds the expression's result. The derived collation becomes the column's implicit
 * collation.
 */
export function columnType(ctx: BindContext, scalar: Scalar): SqlType {
  return withCollationOf(ctx, scalar.type, [scalar]);
}

export function withCollationOf(
  ctx: BindContext,
  type: SqlType,
  scalars: readonly Scalar[],
): SqlType {
  if (!isCollatable(type)) return type;
  const { strength, collation } = merge(ctx, scalars);
  if (collation === undefined || strength === 'conflict') return type;
  const { oid, schema, name, locale } = collation;
  return { ...type, collation: { oid, schema, name, locale } };
}

/** Applies the operands' common collation to `<`, `<=`, `>` or `>=`. Other operators are returned unchanged. */
export function collatedOperator(
  ctx: BindContext,
  operator: BinaryOperator,
  operands: readonly [Scalar, Scalar],
): { readonly operator: BinaryOperator; readonly operands: readonly [Scalar, Scalar] } {
  const holds = COMPARISONS.get(operator.symbol);
  const isEquality = operator.symbol === '=' || operator.symbol === '<>';
  const isOfTexts = isCollatable(operator.leftType) && isCollatable(operator.rightType);
  const collation = holds !== undefined && isOfTexts ? sharedCollation(ctx, operands) : undefined;
  if (holds === undefined || isEquality || collation === undefined) return { operator, operands };
  const [left, right] = operands;
  const compare = comparatorFor(orderedType(operator.leftType, collation));
  const impl = (a: Datum, b: Datum): boolean => holds(compare(a, b));
  return {
    operator: { ...operator, impl },
    operands: [withCollation(left, collation), withCollation(right, collation)],
  };
}

interface CaseFunction {
  readonly inLocale: (text: string, locale: string) => string;
  /** The conversion for the `C` collation, which changes only ASCII letters. */
  readonly inAscii: (text: string) => string;
}

const CASE_FUNCTIONS: ReadonlyMap<string, CaseFunction> = new Map([
  [
    'lower',
    {
      inLocale: (text, locale) => text.toLocaleLowerCase(locale),
      inAscii: (text) => text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase()),
    },
  ],
  [
    'upper',
    {
      inLocale: (text, locale) => text.toLocaleUpperCase(locale),
      inAscii: (text) => text.replace(/[a-z]+/g, (letters) => letters.toUpperCase()),
    },
  ],
  [
    'initcap',
    {
      inLocale: capitalized,
      inAscii: (text) =>
        text.replace(/[0-9A-Za-z]+/g, (word) => {
          return word.charAt(0).toUpperCase() + word.slice(1).toLowerCase();
        }),
    },
  ],
]);

/**
 * Makes `lower`, `upper` and `initcap` follow the collation's locale. For example, the Turkish capital of `i` is `İ`.
 */
export function collatedFunction(
  ctx: BindContext,
  fn: ResolvedFunction,
  args: readonly Scalar[],
): ResolvedFunction {
  const change = CASE_FUNCTIONS.get(fn.name);
  if (change === undefined || !fn.argTypes.every(isCollatable)) return fn;
  const { collation } = merge(ctx, args);
  if (collation === undefined || collation.name === 'default') return fn;
  const locale = collation.locale === undefined ? undefined : languageTag(collation.locale);
  const impl = (text: string): string => {
    return locale === undefined ? change.inAscii(text) : change.inLocale(text, locale);
  };
  return { ...fn, impl: ([text]) => impl(text as string) };
}

/** Implements `initcap`, using the locale's word boundaries. */
function capitalized(text: string, locale: string): string {
  const words = new Intl.Segmenter(locale, { granularity: 'word' }).segment(text);
  return [...words].map(({ segment }) => capitalizedWord(segment, locale)).join('');
}

function capitalizedWord(word: string, locale: string): string {
  const [, before = '', first = '', rest = ''] =
    /^([^\p{L}\p{N}\p{S}\p{Co}]*)(.?)(.*)$/su.exec(word) ?? [];
  const [capital = '', ...more] = first.toLocaleUpperCase(locale);
  return before + capital + (more.join('') + rest).toLocaleLowerCase(locale);
}
