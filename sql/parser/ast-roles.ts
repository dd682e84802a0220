/** The syntax tree of roles and privileges. The conventions are those of `ast.ts`. */
import type { Identifier, QualifiedName } from './ast.ts';
import type { CommentTarget, ResetVariable, SetVariable } from './ast-statement.ts';

/** A role where it is mentioned; `public` is everybody, where that is possible. */
export interface RoleSpec extends Identifier {
  /** CURRENT_USER or CURRENT_ROLE, SESSION_USER: `name` says nothing. */
  readonly who?: 'current' | 'session' | undefined;
}

export interface RoleOption {
  /** `superuser`, `connection limit`, `in role`, ... in lower case. */
  readonly name: string;
  /** False: `NOSUPERUSER`. */
  readonly isOn: boolean;
  /** Undefined: NULL, or there is none. */
  readonly value: string | undefined;
  readonly roles: readonly RoleSpec[];
  readonly position: number;
}
export interface CreateRole {
  readonly kind: 'create role';
  readonly word: 'role' | 'user' | 'group';
  readonly role: RoleSpec;
  readonly options: readonly RoleOption[];
  readonly position: number;
}
export interface AlterRole {
  readonly kind: 'alter role';
  /** Undefined: ALL. */
  readonly role: RoleSpec | undefined;
  readonly change:
    | { readonly kind: 'options'; readonly options: readonly RoleOption[] }
    | { readonly kind: 'rename'; readonly name: RoleSpec }
    | {
        readonly kind: 'setting';
        readonly database: string | undefined;
        readonly setting: SetVariable | ResetVariable;
      };
  readonly position: number;
}
export interface DropRole {
  readonly kind: 'drop role';
  readonly roles: readonly RoleSpec[];
  readonly ifExists: boolean;
  readonly position: number;
}
/** GRANT and REVOKE of membership; ALTER GROUP ... ADD USER is one too. */
export interface GrantRole {
  readonly kind: 'grant role';
  readonly isGrant: boolean;
  readonly isAlterGroup: boolean;
  readonly roles: readonly RoleSpec[];
  readonly members: readonly RoleSpec[];
  /** WITH ADMIN OPTION, or ADMIN OPTION FOR. */
  readonly isAdmin: boolean;
  readonly grantedBy: RoleSpec | undefined;
  readonly cascade: boolean;
  readonly position: number;
}
export interface Privilege {
  /** In lower case; `all` for all. */
  readonly name: string;
  readonly columns: readonly Identifier[];
  readonly position: number;
}
export interface FunctionName {
  readonly name: QualifiedName;
  /** Undefined: the name is enough. */
  readonly args: CommentTarget['args'];
}
export interface GrantTarget {
  /** `table`, `sequence`, `database`, `schema`, `type`, `domain`, `function`, ... in lower case. */
  readonly kind: string;
  /** ALL ... IN SCHEMA: `names` are those of schemas. */
  readonly isInSchema: boolean;
  readonly names: readonly QualifiedName[];
  readonly functions: readonly FunctionName[];
}
export interface GrantChange {
  readonly isGrant: boolean;
  readonly privileges: readonly Privilege[];
  readonly grantees: readonly RoleSpec[];
  /** WITH GRANT OPTION, or GRANT OPTION FOR. */
  readonly isOption: boolean;
  readonly cascade: boolean;
}
export interface Grant extends GrantChange {
  readonly kind: 'grant';
  readonly target: GrantTarget;
  readonly grantedBy: RoleSpec | undefined;
  readonly position: number;
}
export interface AlterDefaultPrivileges extends GrantChange {
  readonly kind: 'alter default privileges';
  /** Empty: the current one. */
  readonly roles: readonly RoleSpec[];
  /** Empty: any. */
  readonly schemas: readonly Identifier[];
  /** `table`, `sequence`, `function`, `type` or `schema` */
  readonly target: string;
  readonly position: number;
}
/** `to` undefined: DROP OWNED. */
export interface OwnedObjects {
  readonly kind: 'reassign owned' | 'drop owned';
  readonly roles: readonly RoleSpec[];
  readonly to: RoleSpec | undefined;
  readonly cascade: boolean;
  readonly position: number;
}

export type RoleStatement =
  CreateRole | AlterRole | DropRole | GrantRole | Grant | AlterDefaultPrivileges | OwnedObjects;
