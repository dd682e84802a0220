/**
 * Descriptors: what the catalog says of a table, an index, a sequence. Immutable values, replaced as a whole by schema
 * changes, which raise `version`; the fence of the table carries the same version. Ids of columns and indexes are
 * never used again within a table. Expressions are kept as SQL text (see sql/parser/print.ts).
 *
 * What the system catalogs show by itself has an OID: tables and sequences their `id`, parts of a table an `oid`, which
 * is given when the table is written (part-oids.ts).
 */
import type { PolicyCommand } from '../parser/ast-policy.ts';
import type { CheckOption } from '../parser/ast-schema.ts';
import type { Collation } from '../types/collation.ts';
import type { Datum } from '../types/datum.ts';
import type { Enumeration } from '../types/enumeration.ts';
import type { SqlType } from '../types/sql-type.ts';
import { typeOfCatalog } from '../types/sql-type.ts';
import type { Acl } from './roles/acl.ts';
import type { Owned } from './roles/rights.ts';
import type { RolesDescriptor } from './roles/roles-descriptor.ts';
import type { Analyses, TableStatistics } from './statistics.ts';
import type { Family } from './family.ts';
import type { DomainDefinition, RangeDefinition } from '../types/made-types.ts';
import { domainType, madeRangeType, namedRowType } from '../types/made-types.ts';
import type { ColumnGroup, ColumnTuning } from './tuning.ts';
import type { IndexMethod } from './operator-classes.ts';
import type { OverloadsDescriptor, RoutineDescriptor, TriggerDescriptor } from './routines.ts';
import { routineKeyName } from './routines.ts';
import type { ConfigurationDescriptor, SearchDescriptor } from './search-objects.ts';
import { searchKeyName } from './search-objects.ts';

export interface ColumnDescriptor {
  readonly id: number;
  readonly name: string;
  readonly type: SqlType;
  readonly isNotNull: boolean;
  /** SQL text; undefined: NULL. */
  readonly defaultSql: string | undefined;
  /** GENERATED ALWAYS AS: SQL text over the other columns of the row. */
  readonly generatedSql?: string | undefined;
  /** Of text search, those that it names and somebody has made. */
  readonly configurations?: readonly ConfigurationDescriptor[] | undefined;
  /** Of either. */
  readonly defaultOid?: number | undefined;
  readonly tuning?: ColumnTuning | undefined;
  /** Those of the catalog that the default names. */
  readonly defaultTypes?: readonly SqlType[] | undefined;
  /** COMMENT ON, of all that has one. */
  readonly comment?: string | undefined;
  /** Privileges on this column, besides those on the table. */
  readonly acl?: Acl | undefined;
  /** What rows written before the column existed hold in it. */
  readonly missing: Datum;
  /** It is there only because a parent has it. */
  readonly isInherited?: boolean | undefined;
  /** The hidden row id of a table without primary key: not in `*`, found by no name. */
  readonly isHidden: boolean;
  readonly identity: 'always' | 'by default' | undefined;
  /** The sequence that goes with the column (SERIAL, identity, OWNED BY). */
  readonly ownedSequenceId: number | undefined;
  /** More of them; missing: none. */
  readonly otherSequenceIds?: readonly number[] | undefined;
}

export interface IndexColumn {
  /** 0: of an expression. */
  readonly columnId: number;
  readonly isDescending: boolean;
  readonly isNullsFirst: boolean;
  readonly expression?: IndexExpression | undefined;
  /** What COLLATE has said. Entries are in the order of code points all the same (ADR 0025). */
  readonly collationId?: number | undefined;
  /** Missing: the default one of its type. */
  readonly operatorClass?: NamedClass | undefined;
  /** In the index of an exclusion constraint (exclusion.ts): its operator, and as which it was written, from 0. */
  readonly exclusion?: { readonly operator: string; readonly place: number } | undefined;
}

export interface NamedClass {
  /** Undefined: the default one, which an extension brings. */
  readonly name: string | undefined;
  /** Of its extension. */
  readonly schema: string | undefined;
  /** As `name=value`. */
  readonly parameters: readonly string[] | undefined;
}

export interface IndexExpression {
  /** As those of a generated column. */
  readonly configurations?: readonly ConfigurationDescriptor[] | undefined;
  /** Without the table's name. */
  readonly sql: string;
  readonly type: SqlType;
  /** Those of the catalog that it names. */
  readonly types?: readonly SqlType[] | undefined;
}

export interface IndexDescriptor {
  readonly id: number;
  readonly name: string;
  readonly isUnique: boolean;
  readonly columns: readonly IndexColumn[];
  /** What USING has said; missing: btree. */
  readonly method?: Exclude<IndexMethod, 'btree'> | undefined;
  /** A row has an entry for each key of its values (sql/exec/inverted-keys.ts). */
  readonly isInverted?: true | undefined;
  /** WITH (...), as `name=value`. They have no effect. */
  readonly parameters?: readonly string[] | undefined;
  /** SQL of a condition: there are entries only of rows for which it is true. */
  readonly where?: string | undefined;
  /** Those of the catalog that it names. */
  readonly whereTypes?: readonly SqlType[] | undefined;
  /** INCLUDE: columns that have no part in its key. */
  readonly includedIds?: readonly number[] | undefined;
  /** NULLS NOT DISTINCT: in a unique index NULL is a value like others. */
  readonly areNullsEqual?: boolean | undefined;
  /** CLUSTER ON and REPLICA IDENTITY USING INDEX have named it. */
  readonly isClustered?: boolean | undefined;
  readonly isReplicaIdentity?: boolean | undefined;
  /** Made by a UNIQUE constraint (of the same name), not by CREATE INDEX. */
  readonly isConstraint: boolean;
  /**
   * Of a DEFERRABLE constraint, whose rows are looked at when their statement has ended, or at COMMIT: until then there
   * may be several of one key, so that it is kept like an index that is not unique.
   */
  readonly timing?: ConstraintTiming | undefined;
  /** PRIMARY KEY DEFERRABLE: the rows lie by a hidden row id. */
  readonly isPrimaryKey?: boolean | undefined;
  /** Written, and not yet read: entries of older rows are still to come (index-build.ts). Missing: no. */
  readonly isBuilding?: boolean | undefined;
  readonly oid?: number | undefined;
  readonly comment?: string | undefined;
  /** In a partition: the index of the parent that it is part of. */
  readonly parentOid?: number | undefined;
  /** In a partitioned table: made by ONLY, and some partition has no part of it yet. */
  readonly lacksParts?: boolean | undefined;
  /** Of the constraint that made it. */
  readonly constraintOid?: number | undefined;
  readonly constraintComment?: string | undefined;
}

export interface CheckDescriptor {
  /** Those of the catalog that `sql` names. */
  readonly types?: readonly SqlType[] | undefined;
  /** It is there only because a parent has it. */
  readonly isInherited?: boolean | undefined;
  /** NO INHERIT: children do not get it. */
  readonly noInherit?: boolean | undefined;
  /** Added as NOT VALID: older rows may violate it. */
  readonly isNotValidated?: boolean | undefined;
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
  /** In the order of `columnIds`. There is a unique index of just these columns. */
  readonly referencedColumnIds: readonly number[];
  readonly match: 'simple' | 'full';
  readonly onDelete: ReferentialAction;
  readonly onUpdate: ReferentialAction;
  /** What ON DELETE SET NULL or SET DEFAULT sets; missing: all its columns. */
  readonly setColumnIds?: readonly number[] | undefined;
  /** In a partition: the foreign key of the parent that it is part of. */
  readonly parentOid?: number | undefined;
  /** Added as NOT VALID: rows from before it may refer to nothing. */
  readonly isNotValidated?: boolean | undefined;
  readonly timing?: ConstraintTiming | undefined;
}

/** DEFERRABLE INITIALLY IMMEDIATE or DEFERRED; missing: NOT DEFERRABLE. */
export type ConstraintTiming = 'immediate' | 'deferred';

export type ReferentialAction = 'no action' | 'restrict' | 'cascade' | 'set null' | 'set default';

/**
 * Another table with foreign keys to this one. Who changes rows here has to know all of them: they are those of the
 * referring table in this version or a later one.
 */
export interface Referrer {
  readonly tableId: number;
  readonly version: number;
}

/** Which rows of a table who may see and write. */
export interface RowSecurity {
  /** False: the policies are kept, and mean nothing yet. */
  readonly isEnabled: boolean;
  /** They hold for the owner, too. */
  readonly isForced: boolean;
  readonly policies: readonly PolicyDescriptor[];
}

export interface PolicyDescriptor {
  readonly oid?: number | undefined;
  readonly comment?: string | undefined;
  readonly name: string;
  /** One of them has to let a row pass; of the others, which restrict, all have to. */
  readonly isPermissive: boolean;
  readonly command: PolicyCommand;
  /** 0: everybody. */
  readonly roles: readonly number[];
  /** Of rows that are there. */
  readonly using?: PolicyCondition | undefined;
  /** Of rows that are written; missing: as `using`. */
  readonly check?: PolicyCondition | undefined;
}

export interface PolicyCondition {
  /** An expression over the table's row. */
  readonly sql: string;
  /** What the names in it stand for, as in views; the table itself is the first. */
  readonly uses: readonly ViewUse[];
}

/** What few tables have. */
export interface TableTraits {
  /** Its rows are as durable as all others. */
  readonly isUnlogged?: boolean | undefined;
  /** Of a temporary table; missing: its rows stay. */
  readonly onCommit?: 'delete rows' | 'drop' | undefined;
  /** Of CREATE TABLE OF: the composite type whose attributes are its columns. */
  readonly ofTypeId?: number | undefined;
  /** Missing: the default. */
  readonly replicaIdentity?: 'full' | 'nothing' | 'index' | undefined;
  readonly columnGroups?: readonly ColumnGroup[] | undefined;
  /** It is a materialized view. */
  readonly materialized?: MaterializedQuery | undefined;
}

/** What REFRESH fills a materialized view with; as in `ViewDescriptor`. */
export interface MaterializedQuery {
  readonly sql: string;
  readonly uses: readonly ViewUse[];
  readonly ruleOid: number;
  /** False: it cannot be read. */
  readonly isPopulated: boolean;
}

export interface TableDescriptor extends Owned {
  readonly kind: 'table';
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly columns: readonly ColumnDescriptor[];
  /** The clustered index that holds the rows: the primary key, or the hidden row id. Its values are whole rows. */
  readonly primary: IndexDescriptor;
  /** False: `primary` is over the hidden row id. */
  readonly hasPrimaryKey: boolean;
  readonly indexes: readonly IndexDescriptor[];
  readonly checks: readonly CheckDescriptor[];
  readonly foreignKeys: readonly ForeignKeyDescriptor[];
  /** Missing: there are none. */
  readonly referencedBy?: readonly Referrer[] | undefined;
  /** Missing: it is not partitioned, and has neither parents nor children. */
  readonly family?: Family | undefined;
  readonly nextColumnId: number;
  readonly nextIndexId: number;
  readonly traits?: TableTraits | undefined;
  /** Missing: there are no policies, and they are not enabled. */
  readonly rowSecurity?: RowSecurity | undefined;
  /** By DISABLE TRIGGER ALL: changes of its rows are nothing to foreign keys. */
  readonly ignoresForeignKeys?: true | undefined;
  /** In the order of their names, in which they fire. Missing: none. */
  readonly triggers?: readonly TriggerDescriptor[] | undefined;
  readonly comment?: string | undefined;
  /** What the statement ANALYZE has found last; see `CatalogCache.statisticsOf`. */
  readonly statistics?: TableStatistics | undefined;
  readonly analyses?: Analyses | undefined;
  /** Those of WITH (...), as they were written. */
  readonly parameters?: Readonly<Record<string, string>> | undefined;
}

export interface SequenceDescriptor extends Owned {
  readonly kind: 'sequence';
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly type: SqlType;
  /** Names the state, uniquely for ever: RESTART takes a new one. */
  readonly stateId: string;
  /** The first number under this state; missing: `start`. */
  readonly first?: bigint | undefined;
  readonly start: bigint;
  readonly increment: bigint;
  readonly min: bigint;
  readonly max: bigint;
  readonly cache: bigint;
  readonly cycles: boolean;
  readonly ownedBy: ColumnPlace | undefined;
  readonly comment?: string | undefined;
  /** Columns whose defaults take its numbers, and some that once did; missing: not known (sequence-uses.ts). */
  readonly usedBy?: readonly ColumnPlace[] | undefined;
}

/**
 * An enum type, citext, a domain or a composite type. Tables hold what it says of their columns' types too, so that all that reads a row is in one
 * place.
 */
export interface TypeDescriptor extends Enumeration, Owned {
  readonly kind: 'type';
  readonly id: number;
  readonly version: number;
  readonly comment?: string | undefined;
  readonly domain?: DomainDefinition | undefined;
  /** Of a range type, and of its multirange type. */
  readonly ranges?: RangeDefinition | undefined;
  /** Of a composite type. */
  readonly attributes?: readonly Attribute[] | undefined;
  /** Their ids are never used again. */
  readonly nextAttributeId?: number | undefined;
}

export interface Attribute {
  readonly id: number;
  readonly name: string;
  readonly type: SqlType;
  readonly comment?: string | undefined;
}

/** Of CREATE COLLATION. Columns hold what it says, too. */
export interface CollationDescriptor extends Owned {
  readonly kind: 'collation';
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  /** Of ICU; missing: by code points. */
  readonly locale?: string | undefined;
  readonly comment?: string | undefined;
}

export interface ViewDescriptor extends Owned {
  readonly kind: 'view';
  readonly id: number;
  readonly schema: string;
  readonly name: string;
  readonly version: number;
  readonly columns: readonly ViewColumn[];
  /** A query whose tables have their schemas. Its columns are known by their names; one that is not there is NULL. */
  readonly sql: string;
  /** What the names in `sql` stand for, whatever these relations are called by now. Missing: they are of the system. */
  readonly uses?: readonly ViewUse[] | undefined;
  /** What is changed through it has to be seen in it afterwards. */
  readonly checkOption?: CheckOption | undefined;
  /** The others of WITH (...), as `name=value`. */
  readonly options?: readonly string[] | undefined;
  /** As of a table. */
  readonly triggers?: readonly TriggerDescriptor[] | undefined;
  /** Of its row in pg_rewrite. Missing: it is a view of the system. */
  readonly ruleOid?: number | undefined;
  /** Of the extension that it is a part of. */
  readonly extensionOid?: number | undefined;
  readonly comment?: string | undefined;
}

export interface ViewColumn {
  readonly name: string;
  readonly type: SqlType;
  /** For rows that are inserted through the view. */
  readonly defaultSql?: string | undefined;
  readonly defaultOid?: number | undefined;
  readonly comment?: string | undefined;
  readonly acl?: Acl | undefined;
}

/** A relation that a view or policy reads, as it was when that was made. */
export interface ViewUse {
  readonly relationId: number;
  readonly schema: string;
  readonly name: string;
  /** All that it had, so that those which came later are not there for its reader. */
  readonly columns: readonly ViewUseColumn[];
}

export interface ViewUseColumn {
  /** As in `columnsByName`. */
  readonly id: number;
  readonly name: string;
  /** The reader cannot be without it. */
  readonly isNeeded: boolean;
}

export interface ColumnPlace {
  readonly tableId: number;
  readonly columnId: number;
}

/** The columns that a relation's name brings, with ids that stay theirs: those of a view are never taken away. */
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

/** The state of a sequence. */
export interface SequenceValue {
  readonly last: bigint;
  /** False: `last` has not been given out yet. */
  readonly isCalled: boolean;
}

export function ownedSequenceIds(column: ColumnDescriptor): readonly number[] {
  const { ownedSequenceId, otherSequenceIds = [] } = column;
  return ownedSequenceId === undefined ? [] : [ownedSequenceId, ...otherSequenceIds];
}

/** The column with these sequences, and no others. */
export function owning(column: ColumnDescriptor, sequenceIds: readonly number[]): ColumnDescriptor {
  const [ownedSequenceId, ...otherSequenceIds] = sequenceIds;
  return { ...column, ownedSequenceId, otherSequenceIds };
}

/** Whether its entries are columns, and it has all rows. */
export function isPlainIndex({ where, columns, isInverted }: IndexDescriptor): boolean {
  if (isInverted) return false;
  return where === undefined && columns.every(({ expression }) => expression === undefined);
}

/** The unique index whose entries say which keys there are: the first over just these columns. */
export function referencedIndex(
  table: TableDescriptor,
  columnIds: readonly number[],
): IndexDescriptor | undefined {
  const indexes = table.hasPrimaryKey ? [table.primary, ...table.indexes] : table.indexes;
  return indexes.find((index) => {
    const { isUnique, isBuilding, columns } = index;
    const isSame = columns.length === columnIds.length;
    const isReady = isUnique && isBuilding !== true && !index.lacksParts && isPlainIndex(index);
    return isReady && isSame && columns.every(({ columnId }) => columnIds.includes(columnId));
  });
}

/** Keys that are checked when the statement has ended, or later. */
export function hasDeferrableKeys({ indexes }: TableDescriptor): boolean {
  return indexes.some(({ timing }) => timing !== undefined);
}

/** What can be read by its name. */
export type RelationDescriptor = TableDescriptor | SequenceDescriptor | ViewDescriptor;
export type Descriptor =
  | RelationDescriptor
  | TypeDescriptor
  | CollationDescriptor
  | SearchDescriptor
  | RoutineDescriptor
  | OverloadsDescriptor
  | RolesDescriptor;

/** Undefined for what is none. */
export function asRelation(found: Descriptor | undefined): RelationDescriptor | undefined {
  switch (found?.kind) {
    case 'type':
    case 'collation':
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

/** Types have names of their own: in the catalog they begin with what no name has in it. */
export function typeKeyName(name: string): string {
  return `\0${name}`;
}

/** So have collations. */
export function collationKeyName(name: string): string {
  return typeKeyName(`\0${name}`);
}

/** What the catalog finds it by. */
export function keyNameOf({ kind, name, id }: Descriptor): string {
  if (kind === 'overloads') return routineKeyName(name);
  // No name leads to it.
  if (kind === 'routine') return `${routineKeyName(name)}\0${id}`;
  if (kind === 'collation') return collationKeyName(name);
  if (kind === 'text search configuration' || kind === 'text search dictionary')
    return searchKeyName(kind, name);
  return kind === 'type' ? typeKeyName(name) : name;
}

export function collationOfDescriptor(made: CollationDescriptor): Collation {
  const { id, schema, name, locale } = made;
  return { oid: id, schema, name, locale };
}

const madeTypes = new WeakMap<TypeDescriptor, SqlType>();

/** The same object for the same descriptor. */
export function typeOf(descriptor: TypeDescriptor): SqlType {
  let type = madeTypes.get(descriptor);
  if (type === undefined) {
    const { id: oid, schema, name, labels, domain, attributes, ranges } = descriptor;
    if (domain !== undefined) type = domainType({ ...domain, oid, schema, name });
    else if (attributes !== undefined) type = namedRowType({ oid, schema, name }, attributes);
    else if (ranges !== undefined) type = madeRangeType(ranges, schema, oid);
    else type = typeOfCatalog(oid, { schema, name, labels });
    madeTypes.set(descriptor, type);
  }
  return type;
}

/** What has an owner of its own. */
export type Ownable = Exclude<Descriptor, RolesDescriptor | OverloadsDescriptor>;

export function isOwnable(descriptor: Descriptor): descriptor is Ownable {
  return descriptor.kind !== 'roles' && descriptor.kind !== 'overloads';
}
