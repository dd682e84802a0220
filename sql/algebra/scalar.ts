/**
 * Bound expressions: immutable tagged values whose types, casts and operators are resolved. Column ids are unique
 * within a statement, so an expression can move between relations without being rewritten. A column that the current
 * relation does not produce is an outer reference, from a correlated subquery or a lateral join.
 */
import type {
  BinaryOperator,
  ResolvedFunction,
  UnaryOperator,
} from '../functions/function-types.ts';
import type { Cast } from '../types/casts/casts.ts';
import type { Datum } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { Rel } from './rel.ts';

export type ColumnId = number;

export type Scalar =
  | ConstantScalar
  | ParameterScalar
  | ColumnScalar
  | CastScalar
  | CollateScalar
  | UnaryScalar
  | BinaryScalar
  | ChainScalar
  | CallScalar
  | LogicalScalar
  | NotScalar
  | IsNullScalar
  | IsBooleanScalar
  | IsDistinctScalar
  | CaseScalar
  | TestedScalar
  | CoalesceScalar
  | MinMaxScalar
  | NullIfScalar
  | InScalar
  | QuantifiedScalar
  | SubqueryScalar;

export interface ConstantScalar {
  readonly kind: 'constant';
  readonly type: SqlType;
  readonly value: Datum;
}
/** A statement parameter. `index` is 0 for `$1`. Its type is `unknown` until it is declared or inferred. */
export interface ParameterScalar {
  readonly kind: 'parameter';
  readonly type: SqlType;
  readonly index: number;
}
export interface ColumnScalar {
  readonly kind: 'column';
  readonly type: SqlType;
  readonly id: ColumnId;
  /** Used only for messages and EXPLAIN. */
  readonly name: string;
  /** Offset of the reference in the statement text, or -1 if it was generated. */
  readonly position: number;
}
export interface CastScalar {
  readonly kind: 'cast';
  readonly type: SqlType;
  readonly operand: Scalar;
  readonly cast: Cast;
}
/** A COLLATE expression. The value is unchanged, and `type` carries the collation. */
export interface CollateScalar {
  readonly kind: 'collate';
  readonly type: SqlType;
  readonly operand: Scalar;
}
export interface UnaryScalar {
  readonly kind: 'unary';
  readonly type: SqlType;
  readonly operator: UnaryOperator;
  readonly operand: Scalar;
}
/** A binary operator call. The operands are already coerced to the operator's argument types. */
export interface BinaryScalar {
  readonly kind: 'binary';
  readonly type: SqlType;
  readonly operator: BinaryOperator;
  readonly left: Scalar;
  readonly right: Scalar;
  /** For a comparison of rows: the operators that hold between their leading fields whenever it is true. */
  readonly fieldOperators?: readonly BinaryOperator[];
}
/**
 * A left-associative operator chain such as `a + b + c`. It is stored flat, because a tree would be as deep as the
 * chain is long.
 */
export interface ChainScalar {
  readonly kind: 'chain';
  readonly type: SqlType;
  readonly first: Scalar;
  readonly steps: readonly ChainStep[];
}
export interface ChainStep {
  readonly operator: BinaryOperator;
  /** Cast applied to the left operand, which is the result of the chain so far. */
  readonly cast: Cast | undefined;
  readonly right: Scalar;
}
export interface CallScalar {
  readonly kind: 'call';
  readonly type: SqlType;
  readonly fn: ResolvedFunction;
  readonly args: readonly Scalar[];
  /**
   * The body of a user-defined function that is a single expression, evaluated instead of `fn.impl`. Its parameters
   * refer to `args`.
   */
  readonly body?: Scalar | undefined;
}
export interface LogicalScalar {
  readonly kind: 'and' | 'or';
  readonly type: SqlType;
  readonly operands: readonly Scalar[];
}
export interface NotScalar {
  readonly kind: 'not';
  readonly type: SqlType;
  readonly operand: Scalar;
}
export interface IsNullScalar {
  readonly kind: 'is null';
  readonly type: SqlType;
  readonly operand: Scalar;
  readonly negated: boolean;
}
/** IS [NOT] TRUE or IS [NOT] FALSE. IS UNKNOWN is represented as `IsNullScalar`. */
export interface IsBooleanScalar {
  readonly kind: 'is boolean';
  readonly type: SqlType;
  readonly operand: Scalar;
  readonly value: boolean;
  readonly negated: boolean;
}
export interface IsDistinctScalar {
  readonly kind: 'is distinct';
  readonly type: SqlType;
  /** The `=` operator for the two operands. */
  readonly operator: BinaryOperator;
  readonly left: Scalar;
  readonly right: Scalar;
  readonly negated: boolean;
}
export interface CaseScalar {
  readonly kind: 'case';
  readonly type: SqlType;
  /** The operand of a simple CASE. It is evaluated once, and the conditions refer to it through `TestedScalar`. */
  readonly operand: Scalar | undefined;
  readonly branches: readonly { readonly when: Scalar; readonly then: Scalar }[];
  readonly otherwise: Scalar;
}
/** A placeholder for the operand of the innermost enclosing simple CASE. */
export interface TestedScalar {
  readonly kind: 'tested';
  readonly type: SqlType;
}
export interface CoalesceScalar {
  readonly kind: 'coalesce';
  readonly type: SqlType;
  readonly operands: readonly Scalar[];
}
export interface MinMaxScalar {
  readonly kind: 'greatest' | 'least';
  readonly type: SqlType;
  readonly operands: readonly Scalar[];
}
/** NULLIF: NULL if `left` equals `right`, and otherwise `left`. */
export interface NullIfScalar {
  readonly kind: 'nullif';
  readonly type: SqlType;
  readonly operator: BinaryOperator;
  readonly left: Scalar;
  readonly right: Scalar;
}
/** An IN list. The operand and all items have the same type. */
export interface InScalar {
  readonly kind: 'in';
  readonly type: SqlType;
  readonly operand: Scalar;
  readonly items: readonly Scalar[];
  /** True for a long list of constants. Walks and rewrites skip its items. */
  readonly isLong?: boolean;
  readonly negated: boolean;
}
/** Compares `left` with ANY or ALL elements of the array `right`. */
export interface QuantifiedScalar {
  readonly kind: 'quantified';
  readonly type: SqlType;
  readonly operator: BinaryOperator;
  readonly quantifier: 'any' | 'all';
  readonly left: Scalar;
  readonly right: Scalar;
}
/**
 * A subquery expression. Mode `'scalar'` returns the value of at most one row, `'exists'` tests for any row, and
 * `'any'` compares operands with each row.
 */
export interface SubqueryScalar {
  readonly kind: 'subquery';
  readonly mode: 'scalar' | 'exists' | 'any';
  readonly type: SqlType;
  readonly query: Rel;
  /** Subqueries with the same number are identical. When they are evaluated together, the query runs only once. */
  readonly sharedAs?: number;
  /** The result column. Set only in mode `'scalar'`. */
  readonly column: ColumnScalar | undefined;
  /**
   * The comparisons of mode `'any'`, all of which must hold for one row. Left operands belong to the outer query, and
   * right operands use the subquery's columns.
   */
  readonly comparisons: readonly BinaryScalar[];
}
