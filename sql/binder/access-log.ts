/**
 * The relations that a statement names, each with the role whose privileges apply: the user, or within a view its owner.
 * The binder records them as it resolves names. access-control.ts decides what the statement needs on each.
 */
import type { RelColumn, ScanRel } from '../algebra/rel.ts';
import type { ColumnId } from '../algebra/scalar.ts';
import type { RelationDescriptor } from '../catalog/descriptors.ts';
import type { Rights } from '../catalog/roles/rights.ts';
import type { TablePolicies } from './row-security.ts';

/** The rights that roles have now; whoever keeps a plan that was made by them has to see that they stay so. */
export interface RightsPort {
  /** Of the user; undefined: he may do everything. */
  readonly user: Rights | undefined;
  /** Off: who does not see all rows of a table is to have an error. */
  readonly isRowSecurityOn: boolean;
  rightsOf(role: number): Rights;
}

/** One mention of a relation. */
export interface RelationAccess {
  readonly relation: RelationDescriptor;
  /** Undefined for a superuser. */
  readonly rights: Rights | undefined;
  /**
   * The columns that the surrounding text names; a view has its own set. As in PostgreSQL, a name needs its privilege
   * even if the binder leaves it out of the tree, as in `pg_typeof(a)`.
   */
  readonly named: ReadonlySet<ColumnId>;
  /** The relation is there to be changed, so SELECT is needed only if the statement reads it. */
  readonly isTarget: boolean;
  /** The view that leads to the relation. */
  readonly through: RelationAccess | undefined;
  /** With `tableoid`, where the statement may name it. */
  columns: readonly { readonly name: string; readonly column: RelColumn }[];
  /** Set for a table, and for a view that INSTEAD OF triggers change. */
  scan?: ScanRel;
  /** Set if row security applies to the role. */
  policies?: TablePolicies | undefined;
}
