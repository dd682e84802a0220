/** The syntax tree of roles and privileges. The conventions are those of `ast.ts`. */
import type { Identifier, QualifiedName } from './ast.ts';
import type { CommentTarget, ResetVariable, SetVariable } from './ast-statement.ts';

/** A reference to a role. Where the statement allows it, the name `public` stands for all roles. */
export interface RoleSpec extends Identifier {
  /** 'current' for CURRENT_USER or CURRENT_ROLE, and 'session' for SESSION_USER. If set, `name` is not used. */
  readonly who?: 'current' | 'session' | undefined;
}

export interface RoleOption {
  /** The option name in lower case, such as `superuser`, `connection limit` or `in role`. */
  readonly name: string;
  /** False for a negated option such as `NOSUPERUSER`. */
  readonly isOn: boolean;
  /** Undefined if the value is NULL or the option takes no value. */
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
  /** Undefined for ALTER ROLE ALL. */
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
export type MembershipOptions = Readonly<Partial<Record<'admin' | 'inherit' | 'set', boolean>>>;
/** GRANT or REVOKE of role membership. ALTER GROUP ... ADD USER also produces this node. */
export interface GrantRole {
  readonly kind: 'grant role';
  readonly isGrant: boolean;
  readonly isAlterGroup: boolean;
  readonly roles: readonly RoleSpec[];
  readonly members: readonly RoleSpec[];
  /** The options of GRANT ... WITH. REVOKE ... OPTION FOR has its option as false. */
  readonly options: MembershipOptions;
  readonly grantedBy: RoleSpec | undefined;
  readonly cascade: boolean;
  readonly position: number;
}
export interface Privilege {
  /** The privilege in lower case. ALL PRIVILEGES is `all`. */
  readonly name: string;
  readonly columns: readonly Identifier[];
  readonly position: number;
}
export interface FunctionName {
  readonly name: QualifiedName;
  /** Undefined if no argument list was written, so that the name alone must identify the function. */
  readonly args: CommentTarget['args'];
}
export interface GrantTarget {
  /**
   * The object type in lower case, such as `table`, `sequence`, `database`, `schema`, `type`, `domain` or `function`.
   */
  readonly kind: string;
  /** True for ALL ... IN SCHEMA. `names` then lists schemas. */
  readonly isInSchema: boolean;
  readonly names: readonly QualifiedName[];
  readonly functions: readonly FunctionName[];
}
export interface GrantChange {
  readonly isGrant: boolean;
  readonly privileges: readonly Privilege[];
  readonly grantees: readonly RoleSpec[];
  /** True for WITH GRANT OPTION in GRANT, and for GRANT OPTION FOR in REVOKE. */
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
  /** The roles of FOR ROLE. An empty list means the current role. */
  readonly roles: readonly RoleSpec[];
  /** The schemas of IN SCHEMA. An empty list means all schemas. */
  readonly schemas: readonly Identifier[];
  /** The object type: `table`, `sequence`, `function`, `type`, `schema` or `large object`. */
  readonly target: string;
  readonly position: number;
}
export interface AlterLargeObject {
  readonly kind: 'alter large object';
  /** The number as it was written. */
  readonly oid: string;
  readonly owner: RoleSpec;
  readonly position: number;
}
/** REASSIGN OWNED or DROP OWNED. `to` is undefined for DROP OWNED. */
export interface OwnedObjects {
  readonly kind: 'reassign owned' | 'drop owned';
  readonly roles: readonly RoleSpec[];
  readonly to: RoleSpec | undefined;
  readonly cascade: boolean;
  readonly position: number;
}

export type RoleStatement =
  | CreateRole
  | AlterRole
  | DropRole
  | GrantRole
  | Grant
  | AlterDefaultPrivileges
  | AlterLargeObject
  | OwnedObjects;
