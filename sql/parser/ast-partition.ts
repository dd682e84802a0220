/** The syntax tree of what makes tables partitions and children of others. The conventions are those of `ast.ts`. */
import type { IndexElement } from './ast-change.ts';
import type { ColumnConstraint, TableConstraint } from './ast-schema.ts';
import type { Expr, Identifier, QualifiedName } from './ast.ts';

/** `PARTITION BY RANGE (a, lower(b))` */
export interface PartitionBy {
  readonly strategy: Identifier;
  readonly elements: readonly IndexElement[];
}

/** `PARTITION OF parent (a DEFAULT 0, CHECK (...)) FOR VALUES ...` */
export interface PartitionOf {
  readonly parent: QualifiedName;
  readonly columns: readonly ColumnOptions[];
  readonly constraints: readonly TableConstraint[];
  readonly bound: BoundSpec;
}

/** What a table says of a column that it has from another. */
export interface ColumnOptions extends Identifier {
  readonly constraints: readonly ColumnConstraint[];
}

/** MINVALUE and MAXVALUE are column references. */
export type BoundSpec = { readonly position: number } & (
  | { readonly kind: 'default' }
  | { readonly kind: 'list'; readonly values: readonly Expr[] }
  | { readonly kind: 'range'; readonly from: readonly Expr[]; readonly to: readonly Expr[] }
  | { readonly kind: 'hash'; readonly modulus: number; readonly remainder: number }
);

/** An action of ALTER TABLE or ALTER INDEX that is about `other` as well. */
export interface FamilyAction {
  readonly kind: 'family';
  readonly change: 'attach' | 'detach' | 'inherit' | 'no inherit';
  readonly other: QualifiedName;
  /** Of a table that is attached. */
  readonly bound: BoundSpec | undefined;
  readonly concurrently: boolean;
  readonly position: number;
}
