/** The syntax trees of domains and composite types. The conventions are those of `ast.ts`. */
import type { CheckConstraint, ColumnConstraint } from './ast-schema.ts';
import type { Expr, QualifiedName, TypeName } from './ast.ts';
import type { ColumnOptions } from './ast-partition.ts';

/** The part of CREATE TYPE or CREATE DOMAIN that follows the name. */
export type TypeDefinition =
  | { readonly kind: 'enum'; readonly labels: readonly string[] }
  | { readonly kind: 'composite'; readonly attributes: readonly AttributeDefinition[] }
  | { readonly kind: 'range'; readonly options: readonly RangeOption[] }
  | WrittenDomain;

export interface RangeOption {
  readonly name: string;
  /** The value is parsed as a type name even if it names a function or a collation. */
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
  /** Parsed as column constraints, although a domain does not allow all of them. */
  readonly constraints: readonly ColumnConstraint[];
}

/** A change to an attribute of a composite type. With `cascade`, typed tables (`CREATE TABLE ... OF`) change too. */
export type AttributeChange = { readonly cascade: boolean } & (
  | ({ readonly kind: 'add' | 'set type' } & AttributeDefinition)
  | { readonly kind: 'drop'; readonly name: string; readonly ifExists: boolean }
  | { readonly kind: 'rename'; readonly name: string; readonly to: string }
);

/** `CREATE TABLE t OF type (...)` */
export interface TypedTableClause {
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
