/**
 * The log of relations that a statement names, each with the role whose privileges apply: the current user or, inside a
 * view, the view's owner. The binder fills the log as it resolves names. access-control.ts then decides which
 * privileges the statement needs on each relation.
 */
import type { RelColumn, ScanRel } from '../../algebra/rel.ts';
import type { PolicyCheck } from '../../algebra/change.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import type { RelationDescriptor } from '../../catalog/descriptors.ts';
import type { RolePrivileges } from '../../catalog/roles/role-privileges.ts';
import type { PolicyCommand } from '../../parser/ast/ast-policy.ts';

/**
 * Provides the current privileges of roles. A caller that caches a plan must invalidate it when these privileges
 * change.
 */
export interface PrivilegesPort {
  /** Privileges of the current user, or undefined for a superuser. */
  readonly user: RolePrivileges | undefined;
  /** The `row_security` setting. When it is off, a statement that a policy would filter fails instead. */
  readonly isRowSecurityOn: boolean;
  privilegesOf(role: number): RolePrivileges;
}

/** One reference to a relation in a statement. */
export interface RelationAccess {
  readonly relation: RelationDescriptor;
  /** The privileges that apply to this reference. Undefined for a superuser. */
  readonly privileges: RolePrivileges | undefined;
  /**
   * The columns that the enclosing text names. Each view has its own set. As in PostgreSQL, a named column needs its
   * privilege even if the binder drops it from the tree, as in `pg_typeof(a)`.
   */
  readonly named: ReadonlySet<ColumnId>;
  /** Whether the relation is the target of a change. A target needs SELECT only if the statement also reads it. */
  readonly isTarget: boolean;
  /** The access to the view through which this relation is reached, if any. */
  readonly through: RelationAccess | undefined;
  /** The relation's columns, including `tableoid` and `ctid` if the statement may name them. */
  columns: readonly { readonly name: string; readonly column: RelColumn }[];
  /** Set for a table, and for a view that is changed through INSTEAD OF triggers. */
  scan?: ScanRel;
  /** Set if row security applies to the role. */
  policies?: TablePolicies | undefined;
}

export type Command = Exclude<PolicyCommand, 'all'>;

/** The row security policies that apply to one reference to a table (row-security.ts). */
export interface TablePolicies {
  /** Returns the condition that a row must satisfy to be visible to all of `commands`. */
  visibleTo(commands: readonly Command[]): Scalar;
  /** Returns the checks for new rows. With `isReading`, the rows must also pass the SELECT policies. */
  checksOf(command: 'insert' | 'update', isReading: boolean): readonly PolicyCheck[];
  /**
   * The checks for the existing row that ON CONFLICT DO UPDATE would change. An invisible row raises an error instead
   * of being skipped.
   */
  readonly checksOfOld: readonly PolicyCheck[];
  /** Returns the checks for an existing row that MERGE would update or delete. */
  checksOfTarget(command: 'update' | 'delete'): readonly PolicyCheck[];
}
