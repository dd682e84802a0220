/** Catalog lookups for built-in functions. The layers that own the catalog implement these interfaces. */
import type { Span } from '../../base/span.ts';
import type { ObjectNames, FormatContext } from '../types/format-context.ts';
import type { Configuration, Dictionary } from './search/configurations.ts';
import type { PartitionHooks } from './system/partition-functions.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { RoutineHooks } from './system/routine-functions.ts';
import type { PublicationHooks } from './system/publication-functions.ts';

/** The key spans that store a relation: those of its own rows, and those of its secondary indexes. */
export interface StoredSpans {
  readonly own: readonly Span[];
  readonly indexes: readonly Span[];
}

/**
 * Privilege inquiry functions. Roles and objects are given by name or OID. A null result means that the object does not
 * exist.
 */
export interface PrivilegeHooks {
  /**
   * Whether `role` (the current user if undefined) has any of the privileges in `list`. `what` is the object kind, such
   * as `table`.
   */
  has(
    what: string,
    role: string | number | undefined,
    object: string | number,
    list: string,
  ): boolean | null;
  hasColumn(
    role: string | number | undefined,
    table: string | number,
    column: string | number,
    list: string,
  ): boolean | null;
  /** Whether the row security policies of the table apply to the current user. */
  isRowSecurityActive(table: string | number): boolean;
  hasRole(member: string | number | undefined, role: string | number, list: string): boolean;
  defaultAcl(kind: string, owner: number): readonly string[];
  makeItem(grantee: number, grantor: number, privilege: string, isGrantable: boolean): string;
  /** Expands an ACL item into rows of grantor, grantee, privilege and grant option. */
  explode(item: string): readonly (readonly [number, number, string, boolean])[];
}

/** Identifies a database object in the same way as `pg_depend`. */
export interface ObjectAddress {
  readonly catalog: number;
  readonly object: number;
  /** The column number, or 0 for the object itself. */
  readonly column: number;
}

export interface ObjectIdentity {
  /** The object type, such as `table column`. */
  readonly kind: string;
  readonly schema: string | undefined;
  /** The object's name. Set only if, together with the schema, it identifies the object uniquely. */
  readonly name: string | undefined;
  /** The fully qualified and quoted identity, such as `public.t.a`. */
  readonly identity: string;
  /** `names` and `args` identify the object in the form that `addressOf` accepts. */
  readonly names: readonly string[];
  readonly args: readonly string[];
  /** The description used in messages, such as `column a of table t`. */
  readonly description: string;
}

/** Catalog lookups for functions, as of the current statement. A null result means that the object does not exist. */
export interface CatalogLookups extends ObjectNames {
  /** Looks up an OID by name like `oidOf`, but returns undefined instead of throwing if there is no such object. */
  find(type: number, name: string): number | undefined;
  /** Returns names that are qualified as for an empty search path. */
  withoutSearchPath(): ObjectNames;
  /** Whether the search path finds the relation by its unqualified name. */
  isVisible(relation: number): boolean | null;
  /** Resolves a type name with its modifier, such as `varchar(10)[]`. */
  typeOfText(text: string): SqlType | undefined;
  typeWithOid(oid: number): SqlType | undefined;
  isTypeVisible(type: number): boolean | null;
  isCollationVisible(collation: number): boolean | null;
  /** Also accepts the OID of an operator family. */
  isOperatorClassVisible(operatorClass: number): boolean | null;
  isOperatorVisible(operator: number): boolean | null;
  /** Returns a bit mask of the commands that can modify rows through the relation, or 0 if it does not exist. */
  updatableEvents(relation: number, byTriggers: boolean): number;
  isUpdatableColumn(relation: number, column: number, byTriggers: boolean): boolean;
  /** Rewrites SQL text stored in the catalog, dropping the schema from names that the search path finds without it. */
  unqualifiedSql(sql: string): string;
  /** Deparses a stored expression, or a comma-separated list of them, over the columns of `relation`. */
  expressionText(sql: string, relation: number, style: DeparseStyle): string;
  /**
   * Returns the CREATE INDEX statement if `column` is 0, and otherwise the definition of that index column (numbered
   * from 1).
   */
  indexDefinition(index: number, column: number, style: DeparseStyle): string | null;
  indexColumnHas(index: number, column: number, property: string): boolean | null;
  /** Returns `pg_class.relfilenode`, or null for a relation without storage. */
  fileNodeOf(relation: number): number | null;
  spansOf(relation: number): StoredSpans | null;
  viewDefinition(view: number): string | null;
  ruleDefinition(rule: number, isPretty: boolean): string | null;
  /** Returns an opaque text that changes with every schema change that the session sees. */
  schemaVersion(): string;
  isStatisticsVisible(statistics: number): boolean | null;
  /** Returns the CREATE STATISTICS statement, or only its column list if `isWhole` is false. */
  statisticsDefinition(statistics: number, isWhole: boolean): string | null;
  constraintDefinition(constraint: number, style: DeparseStyle): string | null;
  identify(address: ObjectAddress): ObjectIdentity | undefined;
  /** The inverse of `identify`. Throws an error such as 42704 if the object does not exist. */
  addressOf(kind: string, names: readonly string[], args: readonly string[]): ObjectAddress;
  /**
   * Returns the comment on an object, or on one of its columns if `column` is not 0. If `catalog` is undefined, all
   * catalogs are searched.
   */
  comment(catalog: string | undefined, object: number, column: number): string | null;
  readonly privileges: PrivilegeHooks;
  readonly partitions: PartitionHooks;
  readonly publications: PublicationHooks;
  readonly routines: RoutineHooks;
  readonly search: SearchHooks;
}

/** Looks up user-defined text search objects by OID. */
interface SearchHooks {
  configuration(oid: number): Configuration | undefined;
  dictionary(oid: number): Dictionary | undefined;
  isVisible(oid: number): boolean;
}

export interface DeparseStyle {
  readonly isPretty: boolean;
  /** The session's settings, in which constants are shown. */
  readonly format: FormatContext;
}
