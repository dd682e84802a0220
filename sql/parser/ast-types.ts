/** The syntax trees of domains and composite types. The conventions are those of `ast.ts`. */
import type { CheckConstraint, ColumnConstraint } from './ast-schema.ts';
import type { Expr, QualifiedName, TypeName } from './ast.ts';
import type { ColumnOptions } from './ast-partition.ts';

/** What CREATE TYPE or CREATE DOMAIN says behind the name. */
export type TypeDefinition =
  | { readonly kind: 'enum'; readonly labels: readonly string[] }
  | { readonly kind: 'composite'; readonly attributes: readonly AttributeDefinition[] }
  | { readonly kind: 'range'; readonly options: readonly RangeOption[] }
  | WrittenDomain;

export interface RangeOption {
  readonly name: string;
  /** Also where it is the name of a function or collation. */
  readonly value: TypeName;
}

export interface CollatedTypeName {
  readonly type: TypeName;
  readonly collation: QualifiedName | undefined;
}

export interface AttributeDefinition extends CollatedTypeName {
  readonly name: string;
}

export interface WrittenDomain extends CollatedTypeName {
  readonly kind: 'domain';
  /** As of a column: not all of them are possible. */
  readonly constraints: readonly ColumnConstraint[];
}

/** `cascade`: tables that are OF the type change with it. */
export type AttributeChange = { readonly cascade: boolean } & (
  | ({ readonly kind: 'add' | 'set type' } & AttributeDefinition)
  | { readonly kind: 'drop'; readonly name: string; readonly ifExists: boolean }
  | { readonly kind: 'rename'; readonly name: string; readonly to: string }
);

/** `CREATE TABLE t OF type (...)` */
export interface OfType {
  readonly type: QualifiedName;
  readonly columns: readonly ColumnOptions[];
}

export type DomainChange =
  | { readonly kind: 'set default'; readonly expr: Expr | undefined }
  | { readonly kind: 'set not null'; readonly notNull: boolean }
  | { readonly kind: 'add constraint'; readonly check: CheckConstraint }
  | { readonly kind: 'drop constraint'; readonly name: string; readonly ifExists: boolean }
  | { readonly kind: 'rename constraint'; readonly name: string; readonly to: string }
  | { readonly kind: 'validate constraint'; readonly name: string };
