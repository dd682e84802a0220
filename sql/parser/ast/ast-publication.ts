/** The syntax tree of publications. The conventions are those of `ast.ts`. */
import type { RoleSpec } from './ast-roles.ts';
import type { StorageParameter } from './ast-schema.ts';
import type { Expr, Identifier, QualifiedName } from './ast.ts';

export interface PublicationTableSpec {
  readonly table: QualifiedName;
  /** ONLY: the table's inheritance children are not included. */
  readonly only: boolean;
  readonly columns: readonly Identifier[] | undefined;
  readonly where: Expr | undefined;
}

export interface PublicationObjects {
  readonly tables: readonly PublicationTableSpec[];
  /** Undefined stands for CURRENT_SCHEMA. */
  readonly schemas: readonly (string | undefined)[];
}

export interface CreatePublication extends PublicationObjects {
  readonly kind: 'create publication';
  readonly name: Identifier;
  readonly isForAllTables: boolean;
  readonly options: readonly StorageParameter[];
  readonly position: number;
}

export interface ObjectsChange extends PublicationObjects {
  readonly kind: 'add' | 'set' | 'drop';
}

export type PublicationChange =
  | ObjectsChange
  | { readonly kind: 'options'; readonly options: readonly StorageParameter[] }
  | { readonly kind: 'rename'; readonly name: Identifier }
  | { readonly kind: 'owner to'; readonly name: RoleSpec };

export interface AlterPublication {
  readonly kind: 'alter publication';
  readonly name: Identifier;
  readonly change: PublicationChange;
  readonly position: number;
}

export type PublicationStatement = CreatePublication | AlterPublication;
