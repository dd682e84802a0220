/** The syntax tree of statements that change rows. The conventions are those of `ast.ts`. */
import type {
  Expr,
  FromItem,
  Identifier,
  QualifiedName,
  Query,
  SelectItem,
  Subscript,
  TableRef,
  WithClause,
} from './ast.ts';
import type { StorageParameter } from './ast-schema.ts';

export interface ReturningClause {
  /** Empty if the statement has no RETURNING. */
  readonly returning: readonly SelectItem[];
  /** The options of `RETURNING WITH (OLD AS o, NEW AS n)`. */
  readonly returningAliases?: readonly ReturningAlias[] | undefined;
}
export interface ReturningAlias extends Identifier {
  readonly version: 'old' | 'new';
}

export interface Insert extends ReturningClause {
  readonly kind: 'insert';
  readonly with: WithClause | undefined;
  readonly table: QualifiedName;
  readonly alias: string | undefined;
  /** An empty list means all columns, in table order. */
  readonly columns: readonly TargetColumn[];
  readonly overriding: 'system' | 'user' | undefined;
  /** Undefined for DEFAULT VALUES. The rows of a `Values` body may contain `DefaultMarker` as a direct item. */
  readonly source: Query | undefined;
  readonly onConflict: OnConflict | undefined;
  readonly position: number;
}
/** A column to write, or a part of it: `a[1]`, `a[2:3]`, `a.b`. */
export interface TargetColumn extends Identifier {
  readonly subscripts: readonly Subscript[];
  /** The field selected after the subscripts, with any subscripts and fields that follow it. */
  readonly field?: TargetColumn;
}
export interface OnConflict {
  readonly target: ConflictColumns | ConflictConstraint | undefined;
  readonly action: 'nothing' | 'update';
  readonly set: readonly SetItem[];
  readonly where: Expr | undefined;
  readonly position: number;
}
export interface ConflictColumns {
  readonly kind: 'conflict columns';
  readonly columns: readonly IndexElement[];
  readonly where: Expr | undefined;
}
export interface ConflictConstraint {
  readonly kind: 'conflict constraint';
  readonly name: string;
  readonly position: number;
}

export type SetItem = SetColumn | SetColumns;
/** `column = value`; value may be a `DefaultMarker`. */
export interface SetColumn {
  readonly kind: 'set column';
  readonly column: TargetColumn;
  readonly value: Expr;
}
/** `(a, b) = (x, y)`, `(a, b) = ROW(x, y)` or `(a, b) = (SELECT ...)`. The value is a row or a scalar subquery node. */
export interface SetColumns {
  readonly kind: 'set columns';
  readonly columns: readonly TargetColumn[];
  readonly value: Expr;
}

export interface Update extends ReturningClause {
  readonly kind: 'update';
  readonly with: WithClause | undefined;
  readonly table: TableRef;
  readonly set: readonly SetItem[];
  readonly from: readonly FromItem[];
  readonly where: Expr | undefined;
  readonly whereCurrentOf: string | undefined;
  readonly position: number;
}
export interface Delete extends ReturningClause {
  readonly kind: 'delete';
  readonly with: WithClause | undefined;
  readonly table: TableRef;
  readonly using: readonly FromItem[];
  readonly where: Expr | undefined;
  readonly whereCurrentOf: string | undefined;
  readonly position: number;
}
export interface Merge extends ReturningClause {
  readonly kind: 'merge';
  readonly with: WithClause | undefined;
  readonly table: TableRef;
  readonly source: FromItem;
  readonly on: Expr;
  /** The WHEN clauses; there is at least one. The first clause that applies to a row is executed. */
  readonly cases: readonly MergeCase[];
  readonly position: number;
}
/** `not matched` is short for NOT MATCHED BY TARGET. */
export type MergeMatch = 'matched' | 'not matched' | 'not matched by source';
/** `WHEN [NOT] MATCHED [BY SOURCE] [AND condition] THEN action` */
export interface MergeCase {
  readonly match: MergeMatch;
  readonly condition: Expr | undefined;
  readonly action: MergeAction;
}
export type MergeAction =
  | { readonly kind: 'nothing' }
  | { readonly kind: 'delete' }
  | { readonly kind: 'update'; readonly set: readonly SetItem[] }
  | (Pick<Insert, 'columns' | 'overriding' | 'source' | 'position'> & { readonly kind: 'insert' });

export type RowStatement = Insert | Update | Delete | Merge;

export interface Truncate {
  readonly kind: 'truncate';
  readonly tables: readonly (QualifiedName & { readonly only?: boolean })[];
  readonly restartIdentity: boolean;
  readonly cascade: boolean;
  readonly position: number;
}

/**
 * A column or expression in an index definition or an ON CONFLICT target. Exactly one of `column` and `expr` is set.
 */
export interface IndexElement {
  readonly column: string | undefined;
  readonly expr: Expr | undefined;
  readonly collation: QualifiedName | undefined;
  readonly operatorClass: QualifiedName | undefined;
  readonly classParameters?: readonly StorageParameter[] | undefined;
  readonly descending: boolean;
  readonly nullsFirst: boolean | undefined;
  readonly position: number;
}
