/** The syntax tree of row security policies. The conventions are those of `ast.ts`. */
import type { Expr, Identifier, QualifiedName } from './ast.ts';
import type { RoleSpec } from './ast-roles.ts';

export type PolicyCommand = 'all' | 'select' | 'insert' | 'update' | 'delete';

interface PolicyParts {
  readonly name: Identifier;
  readonly table: QualifiedName;
  /** Undefined if there is no TO clause. */
  readonly roles: readonly RoleSpec[] | undefined;
  readonly using: Expr | undefined;
  readonly check: Expr | undefined;
  readonly position: number;
}
export interface CreatePolicy extends PolicyParts {
  readonly kind: 'create policy';
  readonly isPermissive: boolean;
  readonly command: PolicyCommand;
}
export interface AlterPolicy extends PolicyParts {
  readonly kind: 'alter policy';
  /** Set by RENAME TO, which cannot be combined with other changes. */
  readonly newName: Identifier | undefined;
}
export interface DropPolicy {
  readonly kind: 'drop policy';
  readonly name: Identifier;
  readonly table: QualifiedName;
  readonly ifExists: boolean;
  readonly position: number;
}

export type PolicyStatement = CreatePolicy | AlterPolicy | DropPolicy;
