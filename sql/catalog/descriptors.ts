/**
 * Descriptors are the catalog's definitions of tables, indexes, sequences and other objects. They are immutable. A
 * schema change replaces the whole descriptor and increments `version`, and the table's schema fence carries the same
 * version. Column and index ids are never reused within a table. Expressions are stored as SQL text (see
 * sql/parser/print/print.ts).
 *
 * Every object with its own row in the system catalogs has an OID. For tables and sequences it is the `id`. The parts
 * of a table have an `oid`, which is assigned when the table is written (part-oids.ts).
 */
import type { PolicyCommand } from '../parser/ast/ast-policy.ts';
import type { CheckOption } from '../parser/ast/ast-schema.ts';
import type { Collation, CollationDefinition } from '../types/text/collation.ts';
import type { Datum } from '../types/datum.ts';
import type { Enumeration } from '../types/enumeration.ts';
import type { DomainDefinition, Embedded, SqlType } from '../types/sql-type.ts';
import { typeOfCatalog } from '../types/sql-type.ts';
import type { EventTriggerDescriptor } from './event-triggers.ts';
import type { Acl } from './roles/acl.ts';
import type { Owned } from './roles/role-privileges.ts';
import type { RolesDescriptor } from './roles/roles-descriptor.ts';
import type { Analyses, TableStatistics } from './tables/statistics.ts';
import type { ExtensionMember } from './extension-member.ts';
import type { Inheritance } from './partitions/inheritance.ts';
import type { RangeDefinition } from '../types/user-types.ts';
import { domainType, userRangeType, namedRowType } from '../types/user-types.ts';
import type { ColumnGroup, ColumnTuning } from './tables/tuning.ts';
import type { IndexMethod } from './tables/operator-classes.ts';
import type {
  OverloadsDescriptor,
  RoutineDescriptor,
  TriggerDescriptor,
} from './routines/routines.ts';
import type { ConfigurationDescriptor, SearchDescriptor } from './types/search-objects.ts';
import type { PublicationDescriptor } from './publications.ts';
import type { WriteRefusals } from './tables/replica-identity.ts';
import { equalityName, definitionOfCollation, ownCollation } from '../types/text/collation.ts';

export interface ColumnDescriptor {
  readonly id: number;
  readonly name: string;
  readonly type: SqlType;
  readonly isNotNull: boolean;
  readonly notNull?: NotNullDetails | undefined;
  /** The default expression as SQL text. If undefined, the column has no default of its own. */
  readonly defaultSql: string | undefined;
  /** The GENERATED ALWAYS AS expression, as SQL text over the other columns of the row. */
  readonly generatedSql?: string | undefined;
  /** Set for a virtual generated column. Rows hold NULL in its place, and readers evaluate `generatedSql`. */
  readonly isVirtual?: true | undefined;
  /** The user-defined text search configurations that the generation expression names. */
  readonly configurations?: readonly ConfigurationDescriptor[] | undefined;
  /** OID of the default or generation expression. */
  readonly defaultOid?: number | undefined;
  readonly tuning?: ColumnTuning | undefined;
  /** The user-defined types and functions that the default expression names. */
  readonly defaultTypes?: readonly Embedded[] | undefined;
  /** The text set by COMMENT ON. */
  readonly comment?: string | undefined;
  /** Privileges on this column, in addition to those on the table. */
  readonly acl?: Acl | undefined;
  /** The column's value in rows that were written before the column was added. */
  readonly missing: Datum;
  /** True if the column is only inherited from a parent table and not also defined locally. */
  readonly isInherited?: boolean | undefined;
  /**
   * True for the row id of a table without a primary key. It is not included in `*` and cannot be referenced by name.
   */
  readonly isHidden: boolean;
  readonly identity: 'always' | 'by default' | undefined;
  /** The sequence that the column owns (SERIAL, identity or OWNED BY). */
  readonly ownedSequenceId: number | undefined;
  /** Further sequences that the column owns, if any. */
  readonly otherSequenceIds?: readonly number[] | undefined;
}

/** The properties that a column's NOT NULL has as a constraint (not-null.ts). */
export interface NotNullDetails {
  /** Absent if the name is derived from the table and the column. */
  readonly name?: string | undefined;
  readonly comment?: string | undefined;
  /** NOT VALID: new rows are checked, but older ones may hold NULL. The column's `isNotNull` is false. */
  readonly isNotValidated?: true | undefined;
}

export interface IndexColumn {
  /** The indexed column's id, or 0 for an expression. */
  readonly columnId: number;
  readonly isDescending: boolean;
  readonly isNullsFirst: boolean;
  readonly expression?: IndexExpression | undefined;
  /** The collation given with COLLATE, unless it is that of the value. */
  readonly collationId?: number | undefined;
  /** The collation in whose order the keys are stored. Absent for code point order (key-collations.ts). */
  readonly collation?: Collation | undefined;
  /** Absent if the column uses the default operator class of its type. */
  readonly operatorClass?: NamedClass | undefined;
  /**
   * Set in the index of an exclusion constraint (exclusion.ts): the column's operator and its zero-based position as
   * written.
   */
  readonly exclusion?: { readonly operator: string; readonly place: number } | undefined;
}

export interface NamedClass {
  /** The class name, or undefined for a default class that an extension provides. */
  readonly name: string | undefined;
  /** The schema of the extension that provides the class. */
  readonly schema: string | undefined;
  /** The class parameters, each as `name=value`. */
  readonly parameters: readonly string[] | undefined;
}

export interface IndexExpression {
  /** The user-defined text search configurations that the expression names. */
  readonly configurations?: readonly ConfigurationDescriptor[] | undefined;
  /** The expression as SQL text, with unqualified column names. */
  readonly sql: string;
  readonly type: SqlType;
  /** The user-defined types and functions that the expression names. */
  readonly types?: readonly Embedded[] | undefined;
}

/** The centroids of a vector index (sql/exec/nearest/centroids.ts), and the data that they were computed from. */
export interface VectorTraining {
  readonly width: number;
  /** In base64. */
  readonly centroids: string;
  readonly rows: number;
  /** The mean size of the list that a row was in. */
  readonly listRows: number;
}

export interface IndexDescriptor {
  readonly id: number;
  readonly name: string;
  readonly isUnique: boolean;
  readonly columns: readonly IndexColumn[];
  /** The access method given with USING. Absent for btree. */
  readonly method?: Exclude<IndexMethod, 'btree'> | undefined;
  /**
   * True for an inverted index, which has an entry for each key extracted from a row's values
   * (sql/exec/indexes/inverted-keys.ts).
   */
  readonly isInverted?: true | undefined;
  /** True if an ordered index also has entries for searches by overlap (sql/exec/indexes/interval-keys.ts). */
  readonly hasIntervalKeys?: true | undefined;
  /** A vector index counts as inverted. Its one key for a row is the nearest of these centroids. */
  readonly training?: VectorTraining | undefined;
  /** Set while this index is built to replace the vector index with that OID (vector-retraining.ts). */
  readonly replacesOid?: number | undefined;
  /** The storage parameters from WITH (...), each as `name=value`. They have no effect. */
  readonly parameters?: readonly string[] | undefined;
  /** The predicate of a partial index, as SQL text. Only rows that satisfy it have entries. */
  readonly where?: string | undefined;
  /** The user-defined types and functions that `where` names. */
  readonly whereTypes?: readonly Embedded[] | undefined;
  /** The ids of the INCLUDE columns, which are not part of the key. */
  readonly includedIds?: readonly number[] | undefined;
  /** NULLS NOT DISTINCT: the unique index treats NULLs as equal. */
  readonly areNullsEqual?: boolean | undefined;
  /** True if CLUSTER ON names this index. */
  readonly isClustered?: boolean | undefined;
  readonly isReplicaIdentity?: boolean | undefined;
  /** True if the index belongs to a constraint of the same name, and was not created by CREATE INDEX. */
  readonly isConstraint: boolean;
  /**
   * Set for a DEFERRABLE constraint, which is checked at the end of the statement or at COMMIT. Duplicate keys may
   * exist until then, so the index is stored like a non-unique one.
   */
  readonly timing?: ConstraintTiming | undefined;
  /** Set for a key with WITHOUT OVERLAPS. It is an exclusion constraint with `&&` on its last column. */
  readonly isTemporal?: true | undefined;
  /** True for the index of a DEFERRABLE or temporal primary key. The table's rows are then keyed by a hidden row id. */
  readonly isPrimaryKey?: boolean | undefined;
  /** True while the index is being backfilled (index-build.ts). Writes maintain it, but reads do not use it yet. */
  readonly isBuilding?: boolean | undefined;
  readonly oid?: number | undefined;
  readonly comment?: string | undefined;
  /** In a partition, the OID of the parent's index that this index is attached to. */
  readonly parentOid?: number | undefined;
  /** True for an index created ON ONLY a partitioned table, as long as some partition has no index attached to it. */
  readonly lacksParts?: boolean | undefined;
  /** OID of the constraint that the index belongs to. */
  readonly constraintOid?: number | undefined;
  readonly constraintComment?: string | undefined;
}

export interface CheckDescriptor {
  /** The user-defined types and functions that `sql` names. */
  readonly types?: readonly Embedded[] | undefined;
  /** True if the constraint is only inherited from a parent table and not also defined locally. */
  readonly isInherited?: boolean | undefined;
  /** NO INHERIT: child tables do not inherit the constraint. */
  readonly noInherit?: boolean | undefined;
  /** True if the constraint was added as NOT VALID, so older rows may violate it. */
  readonly isNotValidated?: boolean | undefined;
  /** NOT ENFORCED: no row is checked. It implies `isNotValidated`. */
  readonly isNotEnforced?: true | undefined;
  readonly oid?: number | undefined;
  readonly comment?: string | undefined;
  readonly name: string;
  readonly sql: string;
}

export interface ForeignKeyDescriptor {
  readonly oid?: number | undefined;
  readonly comment?: string | undefined;
  readonly name: string;
  readonly columnIds: readonly number[];
  readonly referencedTableId: number;
  /** The referenced columns, in the order of `columnIds`. A unique index exists on exactly these columns. */
  readonly referencedColumnIds: readonly number[];
  /** Set if the last column is a PERIOD. The referenced index is then a temporal key. */
  readonly hasPeriod?: true | undefined;
  readonly match: 'simple' | 'full';
  readonly onDelete: ReferentialAction;
  readonly onUpdate: ReferentialAction;
  /** The columns that ON DELETE SET NULL or SET DEFAULT changes. If absent, all of `columnIds`. */
  readonly setColumnIds?: readonly number[] | undefined;
  /** In a partition, the OID of the parent's foreign key that this one is inherited from. */
  readonly parentOid?: number | undefined;
  /** True if the foreign key was added as NOT VALID, so older rows may violate it. */
  readonly isNotValidated?: boolean | undefined;
  /** NOT ENFORCED: no row is checked. It implies `isNotValidated`. */
  readonly isNotEnforced?: true | undefined;
  readonly timing?: ConstraintTiming | undefined;
}

/** DEFERRABLE INITIALLY IMMEDIATE or INITIALLY DEFERRED. A constraint without a timing is NOT DEFERRABLE. */
export type ConstraintTiming = 'immediate' | 'deferred';

export type ReferentialAction = 'no action' | 'restrict' | 'cascade' | 'set null' | 'set default';

/**
 * A table with foreign keys that reference this one. A statement that changes referenced rows must know all of those
 * keys, so it needs the referencing table's descriptor in `version` or later.
 */
export interface Referrer {
  readonly tableId: number;
  readonly version: number;
}

export interface RowSecurity {
  /** If false, the policies are stored but not applied. */
  readonly isEnabled: boolean;
  /** If true, the policies also apply to the table's owner. */
  readonly isForced: boolean;
  readonly policies: readonly PolicyDescriptor[];
}

export interface PolicyDescriptor {
  readonly oid?: number | undefined;
  readonly comment?: string | undefined;
  readonly name: string;
  /** A row must pass at least one permissive policy and all restrictive policies. */
  readonly isPermissive: boolean;
  readonly command: PolicyCommand;
  /** The OIDs of the roles that the policy applies to. 0 is PUBLIC. */
  readonly roles: readonly number[];
  /** The USING condition, which applies to existing rows. */
  readonly using?: PolicyCondition | undefined;
  /** The WITH CHECK condition, which applies to new rows. Defaults to `using`. */
  readonly check?: PolicyCondition | undefined;
}

export interface PolicyCondition {
  /** The condition as SQL text over the table's columns. */
  readonly sql: string;
  /** The objects that the names in `sql` resolved to when it was stored, including the table itself. */
  readonly uses: readonly ViewUse[];
}

/** Table properties that are rarely set. */
export interface TableTraits {
  /** UNLOGGED is only recorded. The table's rows are as durable as all others. */
  readonly isUnlogged?: boolean | undefined;
  /** The ON COMMIT action of a temporary table. If absent, its rows are preserved. */
  readonly onCommit?: 'delete rows' | 'drop' | undefined;
  /** For CREATE TABLE OF, the composite type whose attributes define the columns. */
  readonly ofTypeId?: number | undefined;
  /** Absent for REPLICA IDENTITY DEFAULT. */
  readonly replicaIdentity?: 'full' | 'nothing' | 'index' | undefined;
  /** Absent if the table's publications allow updates and deletes. */
  readonly writeRefusals?: WriteRefusals | undefined;
  /** The `attnum` of each dropped column, in ascending order (attribute-numbers.ts). */
  readonly droppedNumbers?: readonly number[] | undefined;
  readonly columnGroups?: readonly ColumnGroup[] | undefined;
  /** Set if the table is a materialized view. */
  readonly materialized?: MaterializedQuery | undefined;
}

/**
 * The query that REFRESH runs to fill a materialized view. `sql`, `uses` and `ruleOid` mean the same as in
 * `ViewDescriptor`.
 */
export interface MaterializedQuery {
  readonly sql: string;
  readonly uses: readonly ViewUse[];
  readonly ruleOid: number;
  /** False after WITH NO DATA. The view cannot be read until it is refreshed. */
  readonly isPopulated: boolean;
}

/** A relation that a default or check names in a string, as in `nextval('public.s')`. */
export interface NamedRelation {
  /** The string. It is rewritten when the relation is renamed. */
  readonly text: string;
  readonly relationId: number;
}

interface NamesRelations {
  /** Set whenever the descriptor is written (named-relations.ts). Absent if there are none. */
  readonly namedRelations?: readonly NamedRelation[] | undefined;
}

export interface TableDescriptor extends Owned, NamesRelations, ExtensionMember {
  readonly kind: 'table';
  readonly id: number;
  /** Set once the table has moved into a partition group. Read it with `storageIdOf`. */
  readonly storageId?: number | undefined;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly columns: readonly ColumnDescriptor[];
  /** The database's default collation, with which the table's expressions are bound. Absent for `C.UTF-8`. */
  readonly collation?: Collation | undefined;
  /** The clustered index, whose values are the table's rows. Its key is the primary key or the hidden row id. */
  readonly primary: IndexDescriptor;
  /** If false, `primary` is keyed by the hidden row id. */
  readonly hasPrimaryKey: boolean;
  /** Set for the hidden tables of large-object-tables.ts, which no statement can alter. */
  readonly storesLargeObjects?: true;
  readonly indexes: readonly IndexDescriptor[];
  readonly checks: readonly CheckDescriptor[];
  readonly foreignKeys: readonly ForeignKeyDescriptor[];
  /** The tables whose foreign keys reference this table. Absent if there are none. */
  readonly referencedBy?: readonly Referrer[] | undefined;
  /** Partitioning and inheritance. Absent if the table is not partitioned and has no parents or children. */
  readonly family?: Inheritance | undefined;
  readonly nextColumnId: number;
  /** An online schema change raises this without a new version, so a cached descriptor may have a lower value. */
  readonly nextIndexId: number;
  /**
   * Set by the commit that publishes an online rewrite: the rows of `primary` were written before that commit. A
   * `TableBuilder` drops it, so the version that next replaces `primary` does not have it.
   */
  readonly hasCopiedRows?: true | undefined;
  readonly traits?: TableTraits | undefined;
  /** Absent if row security is off and the table has no policies. */
  readonly rowSecurity?: RowSecurity | undefined;
  /** Set by DISABLE TRIGGER ALL. Changes to the table's rows then skip foreign key checks and actions. */
  readonly ignoresForeignKeys?: true | undefined;
  /** The table's triggers, sorted by name, which is their firing order. Absent if there are none. */
  readonly triggers?: readonly TriggerDescriptor[] | undefined;
  readonly comment?: string | undefined;
  /** The result of the last ANALYZE statement. Automatic statistics may be newer (see `CatalogCache.statisticsOf`). */
  readonly statistics?: TableStatistics | undefined;
  readonly analyses?: Analyses | undefined;
  /** The storage parameters from WITH (...), as written. */
  readonly parameters?: Readonly<Record<string, string>> | undefined;
}

export interface SequenceDescriptor extends Owned {
  readonly kind: 'sequence';
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly type: SqlType;
  /** Identifies the key that stores the sequence's state. It is never reused, and RESTART allocates a new one. */
  readonly stateId: string;
  /** The first value to return under the current `stateId`. Defaults to `start`. */
  readonly first?: bigint | undefined;
  readonly start: bigint;
  readonly increment: bigint;
  readonly min: bigint;
  readonly max: bigint;
  readonly cache: bigint;
  readonly cycles: boolean;
  /** Set for NO ORDER: each node hands out values from a stock of its own. */
  readonly isUnordered?: true | undefined;
  readonly ownedBy: ColumnPlace | undefined;
  readonly comment?: string | undefined;
}

/**
 * A user-defined type: an enum, domain, composite or range type, or the type of an extension such as citext. A table
 * embeds the definitions of its columns' types, so its descriptor alone is enough to decode a row.
 */
export interface TypeDescriptor extends Enumeration, Owned, NamesRelations, ExtensionMember {
  readonly kind: 'type';
  readonly id: number;
  readonly version: number;
  readonly comment?: string | undefined;
  readonly domain?: DomainDefinition | undefined;
  /** Set for a range type and for its multirange type. */
  readonly ranges?: RangeDefinition | undefined;
  /** The attributes of a composite type. */
  readonly attributes?: readonly Attribute[] | undefined;
  /** The id for the next attribute. Attribute ids are never reused. */
  readonly nextAttributeId?: number | undefined;
}

export interface Attribute {
  readonly id: number;
  readonly name: string;
  readonly type: SqlType;
  readonly comment?: string | undefined;
}

/** A collation defined by CREATE COLLATION. Columns that use it embed a copy of its definition. */
export interface CollationDescriptor extends Owned, CollationDefinition {
  readonly kind: 'collation';
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly comment?: string | undefined;
}

export interface ViewDescriptor extends Owned, NamesRelations {
  readonly kind: 'view';
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly columns: readonly ViewColumn[];
  /**
   * The view's query, with schema-qualified table names. Its output is matched to `columns` by name, and a column that
   * it lacks is NULL.
   */
  readonly sql: string;
  /** The objects that the names in `sql` refer to, even if they have been renamed since. Absent for system views. */
  readonly uses?: readonly ViewUse[] | undefined;
  /** WITH CHECK OPTION: rows written through the view must be visible in it. */
  readonly checkOption?: CheckOption | undefined;
  /** The options from WITH (...) other than the check option, each as `name=value`. */
  readonly options?: readonly string[] | undefined;
  /** The view's triggers, sorted by name, which is their firing order. */
  readonly triggers?: readonly TriggerDescriptor[] | undefined;
  /** OID of the view's row in `pg_rewrite`. Absent for system views. */
  readonly ruleOid?: number | undefined;
  /** OID of the extension that the view belongs to. */
  readonly extensionOid?: number | undefined;
  readonly comment?: string | undefined;
}

export interface ViewColumn {
  readonly name: string;
  readonly type: SqlType;
  /** The default expression for rows that are inserted through the view. */
  readonly defaultSql?: string | undefined;
  readonly defaultOid?: number | undefined;
  readonly comment?: string | undefined;
  readonly acl?: Acl | undefined;
}

/** A dependency of stored SQL, such as a view or policy: an object as it was named when the SQL was stored. */
export interface ViewUse {
  readonly relationId: number;
  readonly schema: string;
  readonly name: string;
  /**
   * All columns that a relation had at that time. Columns added later are invisible to the stored SQL. For a row type,
   * it is one field that the SQL reads.
   */
  readonly columns: readonly ViewUseColumn[];
  /** OID of the relation's primary key constraint, if a GROUP BY relies on it. */
  readonly keyOid?: number | undefined;
  /** Set if a literal names an index of the relation. `name` is then the name of the index. */
  readonly indexOid?: number | undefined;
  /** Set if a literal names `schema` itself. `relationId` is then the schema's OID, and `name` is empty. */
  readonly isSchema?: true | undefined;
}

export interface ViewUseColumn {
  /** The column's id, as returned by `columnsByName`. */
  readonly id: number;
  readonly name: string;
  /** True if the stored SQL uses the column and therefore depends on it. */
  readonly isNeeded: boolean;
}

export interface ColumnPlace {
  readonly tableId: number;
  readonly columnId: number;
}

/**
 * Returns the visible columns of a relation with stable ids. A view's columns are numbered by position, because they
 * are never dropped.
 */
export function columnsByName(
  relation: RelationDescriptor,
): readonly (ViewColumn & { id: number })[] {
  switch (relation.kind) {
    case 'table':
      return relation.columns.filter((column) => !column.isHidden);
    case 'view':
      return relation.columns.map((column, i) => ({ ...column, id: i + 1 }));
    case 'sequence':
      return [];
  }
}

export interface SequenceValue {
  readonly last: bigint;
  /** False if `nextval` has not returned `last` yet. */
  readonly isCalled: boolean;
}

export function ownedSequenceIds(column: ColumnDescriptor): readonly number[] {
  const { ownedSequenceId, otherSequenceIds = [] } = column;
  return ownedSequenceId === undefined ? [] : [ownedSequenceId, ...otherSequenceIds];
}

/** Returns a copy of the column that owns exactly the given sequences. */
export function withOwnedSequences(
  column: ColumnDescriptor,
  sequenceIds: readonly number[],
): ColumnDescriptor {
  const [ownedSequenceId, ...otherSequenceIds] = sequenceIds;
  return { ...column, ownedSequenceId, otherSequenceIds };
}

/** Returns a table's indexes, without the internal primary index of a table that has no primary key. */
export function namedIndexes(
  table: Pick<TableDescriptor, 'hasPrimaryKey' | 'primary' | 'indexes'>,
): readonly IndexDescriptor[] {
  return table.hasPrimaryKey ? [table.primary, ...table.indexes] : table.indexes;
}

/** Checks that an index is not partial, inverted or built on expressions. */
export function isPlainIndex({ where, columns, isInverted }: IndexDescriptor): boolean {
  if (isInverted) return false;
  return where === undefined && columns.every(({ expression }) => expression === undefined);
}

/**
 * Returns the unique index that a foreign key on these columns is checked against: the first usable one on exactly
 * these columns. A foreign key with a period needs a temporal key that ends with that period.
 */
export function referencedIndex(
  table: TableDescriptor,
  columnIds: readonly number[],
  hasPeriod: boolean | undefined,
): IndexDescriptor | undefined {
  return namedIndexes(table).find((index) => {
    const { isUnique, isTemporal, timing, isBuilding, columns } = index;
    const isSame = columns.length === columnIds.length;
    const isKey =
      hasPeriod === true
        ? isTemporal === true &&
          timing === undefined &&
          columns.at(-1)?.columnId === columnIds.at(-1)
        : isUnique;
    const isReady = isKey && isBuilding !== true && !index.lacksParts && isPlainIndex(index);
    return (
      isReady &&
      isSame &&
      columns.every((key) => columnIds.includes(key.columnId) && hasColumnEquality(table, key))
    );
  });
}

/** Whether a key column treats the same values as equal as its table column does. COLLATE can change that. */
export function hasColumnEquality(
  { columns }: TableDescriptor,
  { columnId, collation }: IndexColumn,
): boolean {
  const type = columns.find(({ id }) => id === columnId)?.type;
  return equalityName(collation) === equalityName(type && ownCollation(type));
}

/** An object that a query can name in FROM. */
export type RelationDescriptor = TableDescriptor | SequenceDescriptor | ViewDescriptor;
export type Descriptor =
  | RelationDescriptor
  | TypeDescriptor
  | CollationDescriptor
  | PublicationDescriptor
  | EventTriggerDescriptor
  | SearchDescriptor
  | RoutineDescriptor
  | OverloadsDescriptor
  | RolesDescriptor;

export function asRelation(found: Descriptor | undefined): RelationDescriptor | undefined {
  switch (found?.kind) {
    case 'type':
    case 'collation':
    case 'publication':
    case 'event trigger':
    case 'text search configuration':
    case 'text search dictionary':
    case 'routine':
    case 'overloads':
    case 'roles':
      return undefined;
    default:
      return found;
  }
}

export function collationOfDescriptor(made: CollationDescriptor): Collation {
  const { id, schema, name } = made;
  return { oid: id, schema, name, ...definitionOfCollation(made) };
}

const typeCache = new WeakMap<TypeDescriptor, SqlType>();

/** Returns the SQL type that a descriptor defines. The result is cached per descriptor object. */
export function typeOf(descriptor: TypeDescriptor): SqlType {
  let type = typeCache.get(descriptor);
  if (type === undefined) {
    const { id: oid, schema, name, labels, domain, attributes, ranges } = descriptor;
    if (domain !== undefined) type = domainType({ ...domain, oid, schema, name });
    else if (attributes !== undefined) type = namedRowType({ oid, schema, name }, attributes);
    else if (ranges !== undefined) type = userRangeType(ranges, schema, oid);
    else type = typeOfCatalog(oid, { schema, name, labels });
    typeCache.set(descriptor, type);
  }
  return type;
}

export type Ownable = Exclude<Descriptor, RolesDescriptor | OverloadsDescriptor>;

export function isOwnable(descriptor: Descriptor): descriptor is Ownable {
  return descriptor.kind !== 'roles' && descriptor.kind !== 'overloads';
}

/**
 * Returns the id under which the key-value layer knows an object: in its keys, its schema fence and its locks. That is
 * the OID unless the table has moved. A storage id is never the OID of another object.
 */
export function storageIdOf(object: Pick<TableDescriptor, 'id' | 'storageId'>): number {
  return object.storageId ?? object.id;
}

/** Whether the commit that replaced `before` with `after` has published an online rewrite. */
export function isRewrittenOnline(before: TableDescriptor, after: TableDescriptor): boolean {
  return after.hasCopiedRows === true && after.primary.id !== before.primary.id;
}

/** Whether the commit that replaced `before` with `after` has left the table only with the rows that it wrote. */
export function isTruncated(before: TableDescriptor | undefined, after: TableDescriptor): boolean {
  return after.hasCopiedRows !== true && after.primary.id !== before?.primary.id;
}
