/** Syntax trees of CREATE, ALTER and DROP DATABASE. */
import type { RoleSpec } from './ast-roles.ts';
import type { ResetVariable, SetVariable } from './ast-statement.ts';

export interface DatabaseOption {
  /** The option name in lower case. CONNECTION LIMIT is `connection_limit`. */
  readonly name: string;
  /** Undefined for DEFAULT. */
  readonly value: string | undefined;
  readonly isNumber: boolean;
  readonly position: number;
}

export interface CreateDatabase {
  readonly kind: 'create database';
  readonly name: string;
  readonly options: readonly DatabaseOption[];
  readonly position: number;
}

/**
 * An action of ALTER DATABASE. A `setting` is a session default for all roles, equivalent to ALTER ROLE ALL IN
 * DATABASE.
 */
export type DatabaseChange =
  | { readonly kind: 'options'; readonly options: readonly DatabaseOption[] }
  | { readonly kind: 'rename'; readonly to: string }
  | { readonly kind: 'owner'; readonly owner: RoleSpec }
  | { readonly kind: 'setting'; readonly setting: SetVariable | ResetVariable }
  | { readonly kind: 'refresh' };

export interface AlterDatabase {
  readonly kind: 'alter database';
  readonly name: string;
  readonly change: DatabaseChange;
  readonly position: number;
}

export interface DropDatabase {
  readonly kind: 'drop database';
  readonly name: string;
  readonly ifExists: boolean;
  readonly isForced: boolean;
  readonly position: number;
}

export type DatabaseStatement = CreateDatabase | AlterDatabase | DropDatabase;
