/** Syntax trees for partitioning and table inheritance. The conventions are those of `ast.ts`. */
import type { IndexElement } from './ast-change.ts';
import type { ColumnConstraint, WrittenConstraint } from './ast-schema.ts';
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
  readonly constraints: readonly WrittenConstraint[];
  readonly bound: BoundSpec;
}

/** Constraints that a table adds to a column that it gets from its parent or its composite type. */
export interface ColumnOptions extends Identifier {
  readonly constraints: readonly ColumnConstraint[];
}

/** A partition bound. MINVALUE and MAXVALUE are parsed as column references. */
export type BoundSpec = { readonly position: number } & (
  | { readonly kind: 'default' }
  | { readonly kind: 'list'; readonly values: readonly Expr[] }
  | { readonly kind: 'range'; readonly from: readonly Expr[]; readonly to: readonly Expr[] }
  | { readonly kind: 'hash'; readonly modulus: number; readonly remainder: number }
);

/**
 * ATTACH PARTITION, DETACH PARTITION, INHERIT or NO INHERIT. `other` is the partition or the parent that the action
 * names.
 */
export interface InheritanceAction {
  readonly kind: 'family';
  readonly change: 'attach' | 'detach' | 'inherit' | 'no inherit';
  readonly other: QualifiedName;
  /** The partition bound, when a table is attached. */
  readonly bound: BoundSpec | undefined;
  readonly concurrently: boolean;
  readonly position: number;
}
