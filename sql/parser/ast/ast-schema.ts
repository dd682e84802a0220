/**
 * Syntax trees of schema statements (CREATE, DROP, ALTER) and of the statements that show and move ranges. The
 * conventions are those of `ast.ts`.
 */
import type { IndexElement } from './ast-change.ts';
import type { RoleSpec } from './ast-roles.ts';
import type { Execute, Statement } from './ast-statement.ts';
import type { Expr, Identifier, QualifiedName, Query, TypeName } from './ast.ts';
import type { InheritanceAction, PartitionBy, PartitionOf } from './ast-partition.ts';
import type { Tuning } from './ast-maintenance.ts';
import type {
  AttributeChange,
  DomainChange,
  TypedTableClause,
  TypeDefinition,
} from './ast-types.ts';
import type { SwitchTriggers } from './ast-routine.ts';
import type { SearchObjectType } from './ast-search.ts';

// ---------------------------------------------------------------------------------------------------------------
// CREATE, DROP

export interface CreateTable {
  readonly kind: 'create table';
  readonly ofType?: TypedTableClause | undefined;
  readonly name: QualifiedName;
  readonly ifNotExists: boolean;
  readonly persistence: 'permanent' | 'temporary' | 'unlogged';
  readonly columns: readonly ColumnDefinition[];
  /** Table constraints only. Column constraints are in each `ColumnDefinition`. */
  readonly constraints: readonly WrittenConstraint[];
  readonly like: readonly LikeClause[];
  readonly inherits: readonly QualifiedName[];
  readonly partitionOf?: PartitionOf | undefined;
  readonly partitionBy?: PartitionBy | undefined;
  readonly storage: readonly StorageParameter[];
  readonly accessMethod?: string | undefined;
  readonly onCommit: 'preserve rows' | 'delete rows' | 'drop' | undefined;
  readonly tablespace: string | undefined;
  readonly position: number;
}

export const LIKE_OPTIONS = [
  'comments',
  'compression',
  'constraints',
  'defaults',
  'generated',
  'identity',
  'indexes',
  'statistics',
  'storage',
] as const;
export type LikeOption = (typeof LIKE_OPTIONS)[number];

/** `LIKE source INCLUDING ...`. `position` determines where the copied columns go among the other columns. */
export interface LikeClause {
  readonly source: QualifiedName;
  /** The options that remain included after all INCLUDING and EXCLUDING clauses are applied. */
  readonly options: readonly LikeOption[];
  readonly position: number;
}

/** CREATE TABLE AS or CREATE MATERIALIZED VIEW. */
export interface CreateTableAs {
  readonly kind: 'create table as';
  readonly name: QualifiedName;
  readonly ifNotExists: boolean;
  readonly persistence: 'permanent' | 'temporary' | 'unlogged';
  readonly columns: readonly string[];
  readonly query: Query | Execute;
  readonly isMaterialized?: boolean | undefined;
  /** True if it was written as SELECT INTO. */
  readonly isSelectInto?: boolean;
  readonly onCommit?: CreateTable['onCommit'];
  readonly withData: boolean;
  readonly storage: readonly StorageParameter[];
  readonly tablespace?: string | undefined;
  readonly accessMethod?: string | undefined;
  readonly position: number;
}

/**
 * An option such as `fillfactor = 100`. The name is in lower case. The value is text, or undefined if only the name was
 * given.
 */
export interface StorageParameter {
  readonly name: string;
  readonly value: string | undefined;
  readonly position: number;
}

export interface ColumnDefinition {
  readonly name: string;
  readonly type: TypeName;
  readonly collation: QualifiedName | undefined;
  readonly storage?: string | undefined;
  readonly compression?: string | undefined;
  /** The column constraints, in the order written. */
  readonly constraints: readonly ColumnConstraint[];
  readonly position: number;
}

export type ColumnConstraint =
  | NotNullConstraint
  | NullConstraint
  | DefaultConstraint
  | CheckConstraint
  | UniqueConstraint
  | ForeignKeyConstraint
  | IdentityConstraint
  | GeneratedConstraint;

/** UNIQUE and foreign key constraints can also be written on a column. Their `columns` then holds that one column. */
export type TableConstraint =
  | CheckConstraint
  | UniqueConstraint
  | ForeignKeyConstraint
  | ExcludeConstraint;

/** The table constraint `NOT NULL column` of PostgreSQL 18. */
export interface TableNotNull {
  readonly kind: 'not null';
  readonly name: string | undefined;
  readonly column: Identifier;
  readonly notValid: boolean;
}
export type WrittenConstraint = TableConstraint | TableNotNull;

export interface NotNullConstraint {
  readonly kind: 'not null';
  readonly name: string | undefined;
  readonly position: number;
}
/** An explicit NULL constraint, which marks the column as nullable. */
export interface NullConstraint {
  readonly kind: 'null constraint';
  readonly name: string | undefined;
  readonly position: number;
}
export interface DefaultConstraint {
  readonly kind: 'column default';
  readonly name: string | undefined;
  readonly expr: Expr;
  readonly position: number;
}
export interface CheckConstraint {
  readonly kind: 'check';
  readonly name: string | undefined;
  readonly expr: Expr;
  readonly noInherit: boolean;
  readonly enforced?: boolean | undefined;
  readonly notValid: boolean;
  readonly position: number;
}
/** UNIQUE and PRIMARY KEY. */
export interface UniqueConstraint {
  readonly kind: 'unique';
  readonly name: string | undefined;
  readonly isPrimaryKey: boolean;
  /** True if the last column has WITHOUT OVERLAPS. */
  readonly withoutOverlaps?: boolean;
  readonly columns: readonly Identifier[];
  readonly include: readonly Identifier[];
  readonly nullsNotDistinct: boolean;
  /** The index of `ADD ... PRIMARY KEY USING INDEX i`. If set, `columns` is empty. */
  readonly usingIndex: string | undefined;
  readonly storage: readonly StorageParameter[];
  readonly tablespace?: string | undefined;
  readonly deferrable: boolean;
  readonly initiallyDeferred: boolean;
  readonly position: number;
}
export type ReferentialAction = 'no action' | 'restrict' | 'cascade' | 'set null' | 'set default';
export interface ForeignKeyConstraint {
  readonly kind: 'foreign key';
  readonly name: string | undefined;
  readonly columns: readonly Identifier[];
  readonly table: QualifiedName;
  /** The referenced columns. An empty list means the primary key of `table`. */
  readonly referenced: readonly Identifier[];
  /** True if the last of `columns` has PERIOD. `referencesPeriod` says that of the last of `referenced`. */
  readonly hasPeriod?: boolean;
  readonly referencesPeriod: boolean;
  readonly enforced?: boolean | undefined;
  readonly match: 'simple' | 'full';
  readonly onDelete: ReferentialAction;
  readonly onUpdate: ReferentialAction;
  /** The columns of `ON DELETE SET NULL (a, b)`. An empty list means all referencing columns. */
  readonly setColumns: readonly Identifier[];
  readonly deferrable: boolean;
  readonly initiallyDeferred: boolean;
  readonly notValid: boolean;
  readonly position: number;
}
export interface ExcludeConstraint {
  readonly kind: 'exclude';
  readonly method: string;
  readonly elements: readonly IndexElement[];
  /** One operator for each entry of `elements`. */
  readonly operators: readonly string[];
  readonly include: readonly Identifier[];
  readonly storage: readonly StorageParameter[];
  readonly tablespace?: string | undefined;
  readonly where: Expr | undefined;
  readonly deferrable: boolean;
  readonly initiallyDeferred: boolean;
  readonly name: string | undefined;
  readonly position: number;
}
/** GENERATED ALWAYS | BY DEFAULT AS IDENTITY */
export interface IdentityConstraint {
  readonly kind: 'identity';
  readonly name: string | undefined;
  readonly always: boolean;
  readonly options: readonly SequenceOption[];
  readonly position: number;
}
/** GENERATED ALWAYS AS (expr) [STORED | VIRTUAL] */
export interface GeneratedConstraint {
  readonly kind: 'generated';
  readonly isVirtual: boolean;
  readonly name: string | undefined;
  readonly expr: Expr;
  readonly position: number;
}

/** An option of a sequence. `name` holds its keywords in lower case, such as 'start', 'no maxvalue' or 'owned by'. */
export interface SequenceOption {
  readonly name: string;
  /** A number with its sign, or a dotted name quoted as in SQL; undefined for a bare option. */
  readonly value: string | undefined;
  /** Set for ORDER and NO ORDER, which both have the name `order`. */
  readonly isOrdered?: boolean;
  readonly position: number;
}

export interface CreateIndex {
  readonly kind: 'create index';
  readonly isUnique: boolean;
  readonly concurrently: boolean;
  readonly ifNotExists: boolean;
  /** Undefined if the server is to choose the name. */
  readonly name: string | undefined;
  readonly table: QualifiedName;
  /** True for ON ONLY, which does not create the index on the table's partitions. */
  readonly only?: boolean;
  /** The access method in lower case. The default is 'btree'. */
  readonly method: string;
  readonly elements: readonly IndexElement[];
  readonly include: readonly Identifier[];
  readonly nullsNotDistinct: boolean;
  readonly storage: readonly StorageParameter[];
  readonly tablespace: string | undefined;
  readonly where: Expr | undefined;
  readonly position: number;
}
export interface CreateExtension {
  readonly kind: 'create extension';
  readonly cascade?: boolean;
  readonly name: string;
  readonly version: string | undefined;
  readonly schema: string | undefined;
  readonly ifNotExists: boolean;
  readonly position: number;
}
/** SET SCHEMA if `schema` is set, and otherwise UPDATE. */
export interface AlterExtension {
  readonly kind: 'alter extension';
  readonly name: string;
  readonly schema?: string;
  readonly version?: string | undefined;
  readonly position: number;
}
export interface DropExtension {
  readonly kind: 'drop extension';
  readonly names: readonly string[];
  readonly ifExists: boolean;
  readonly cascade: boolean;
  readonly position: number;
}
export interface AlterSchema {
  readonly kind: 'alter schema';
  readonly name: string;
  readonly owner: RoleSpec;
  readonly position: number;
}
/** `ALTER SCHEMA a RENAME TO b` */
export interface RenameSchema {
  readonly kind: 'rename schema';
  readonly name: string;
  readonly to: string;
  readonly position: number;
}
export interface CreateSchema {
  readonly kind: 'create schema';
  readonly name: string | undefined;
  readonly ifNotExists: boolean;
  readonly authorization: RoleSpec | undefined;
  /** Statements nested in CREATE SCHEMA, which run in the new schema. */
  readonly elements: readonly Statement[];
  readonly position: number;
}
export interface CreateSequence {
  readonly kind: 'create sequence';
  readonly name: QualifiedName;
  readonly ifNotExists: boolean;
  readonly isTemporary: boolean;
  /** `AS bigint` */
  readonly type: TypeName | undefined;
  readonly options: readonly SequenceOption[];
  readonly position: number;
}
/** `ALTER SEQUENCE s ...`. It has either `options` or a single `change`, never both. */
export interface AlterSequence {
  readonly kind: 'alter sequence';
  readonly name: QualifiedName;
  readonly ifExists: boolean;
  /** `AS bigint` */
  readonly type: TypeName | undefined;
  readonly options: readonly SequenceOption[];
  readonly change:
    | {
        readonly kind: 'rename table' | 'set schema' | 'owner to';
        /** The new name or schema, or the role for `owner to`. */
        readonly name: RoleSpec;
        readonly position: number;
      }
    | undefined;
  readonly position: number;
}
/**
 * `WITH [LOCAL | CASCADED] CHECK OPTION`. 'local' checks this view's condition, and 'cascaded' also checks those of the
 * underlying views.
 */
export type CheckOption = 'local' | 'cascaded';
export interface CreateView {
  readonly kind: 'create view';
  readonly name: QualifiedName;
  readonly orReplace: boolean;
  readonly isTemporary: boolean;
  readonly isRecursive: boolean;
  readonly columns: readonly string[];
  /** `WITH (security_barrier)` */
  readonly options: readonly StorageParameter[];
  readonly checkOption: CheckOption | undefined;
  readonly query: Query;
  readonly position: number;
}
/** CREATE TYPE and CREATE DOMAIN. */
export interface CreateType {
  readonly kind: 'create type';
  readonly name: QualifiedName;
  readonly definition: TypeDefinition;
  readonly position: number;
}
/** CREATE COLLATION. The collation is either defined by `options` or copied `from` an existing one. */
export interface CreateCollation {
  readonly kind: 'create collation';
  readonly name: QualifiedName;
  readonly ifNotExists: boolean;
  readonly from: QualifiedName | undefined;
  readonly options: readonly StorageParameter[];
  readonly position: number;
}
export interface AlterCollation {
  readonly kind: 'alter collation';
  readonly name: QualifiedName;
  readonly change: CollationChange;
  readonly position: number;
}
export type CollationChange = { readonly kind: 'refresh version' } | ObjectMove;
export interface AlterType {
  readonly kind: 'alter type';
  /** True if the statement was written as ALTER DOMAIN. */
  readonly isDomain?: boolean;
  readonly name: QualifiedName;
  readonly change: TypeChange;
  readonly position: number;
}
export type TypeChange =
  | {
      readonly kind: 'add value';
      readonly ifNotExists: boolean;
      readonly label: string;
      readonly place: { readonly isBefore: boolean; readonly label: string } | undefined;
    }
  | { readonly kind: 'rename value'; readonly from: string; readonly to: string }
  | { readonly kind: 'attributes'; readonly changes: readonly AttributeChange[] }
  | { readonly kind: 'domain'; readonly change: DomainChange }
  | ObjectMove;
/** RENAME TO, SET SCHEMA or OWNER TO. */
export interface ObjectMove {
  readonly kind: 'rename' | 'set schema' | 'owner to';
  readonly name: RoleSpec;
}

export interface Drop {
  readonly kind: 'drop';
  readonly objectType:
    | 'table'
    | 'index'
    | 'schema'
    | 'sequence'
    | 'collation'
    | 'publication'
    | 'event trigger'
    | SearchObjectType
    | 'type'
    | 'domain'
    | 'view'
    | 'materialized view'
    | 'statistics';
  readonly ifExists: boolean;
  readonly concurrently: boolean;
  /** For DROP SCHEMA, each schema's name is in the `name` field, not in `schema`. */
  readonly names: readonly QualifiedName[];
  readonly cascade: boolean;
  readonly position: number;
}

// ---------------------------------------------------------------------------------------------------------------
// ALTER

export interface AlterTable {
  readonly kind: 'alter table';
  /** ALTER VIEW and ALTER INDEX use the same node as ALTER TABLE. This field records the keyword that was written. */
  readonly objectType: 'table' | 'view' | 'materialized view' | 'index';
  readonly table: QualifiedName;
  readonly ifExists: boolean;
  readonly only: boolean;
  /** The actions in the order written. The parser accepts any combination of actions. */
  readonly actions: readonly AlterTableAction[];
  readonly position: number;
}
export type AlterTableAction =
  | SwitchTriggers
  | InheritanceAction
  | {
      readonly kind: 'add column';
      readonly ifNotExists: boolean;
      readonly column: ColumnDefinition;
      readonly position: number;
    }
  | {
      readonly kind: 'drop column';
      readonly ifExists: boolean;
      readonly column: Identifier;
      readonly cascade: boolean;
      readonly position: number;
    }
  | {
      readonly kind: 'add constraint';
      readonly constraint: TableConstraint;
      readonly position: number;
    }
  | {
      readonly kind: 'drop constraint';
      readonly ifExists: boolean;
      readonly name: Identifier;
      readonly cascade: boolean;
      readonly position: number;
    }
  | {
      readonly kind: 'alter constraint';
      /** False if the action only changes whether the constraint is enforced. */
      readonly setsTiming: boolean;
      readonly enforced: boolean | undefined;
      readonly name: Identifier;
      readonly deferrable: boolean;
      readonly initiallyDeferred: boolean;
      readonly position: number;
    }
  | {
      readonly kind: 'row security';
      readonly change: 'enable' | 'disable' | 'force' | 'no force';
      readonly position: number;
    }
  | {
      readonly kind: 'validate constraint';
      readonly name: Identifier;
      readonly position: number;
    }
  | {
      readonly kind: 'set default';
      readonly column: Identifier;
      /** Undefined for DROP DEFAULT. */
      readonly expr: Expr | undefined;
      readonly position: number;
    }
  | {
      readonly kind: 'set not null';
      readonly column: Identifier;
      /** False for DROP NOT NULL. */
      readonly notNull: boolean;
      /** Set if the action was written as ADD CONSTRAINT. */
      readonly constraint?: TableNotNull;
      readonly position: number;
    }
  | {
      readonly kind: 'set type';
      readonly column: Identifier;
      readonly type: TypeName;
      readonly collation: QualifiedName | undefined;
      readonly using: Expr | undefined;
      readonly position: number;
    }
  | {
      readonly kind: 'add identity';
      readonly column: Identifier;
      readonly identity: IdentityConstraint;
      readonly position: number;
    }
  | {
      /** `SET GENERATED ...`, `SET <sequence option>` and `RESTART` of an identity column. */
      readonly kind: 'set identity';
      readonly column: Identifier;
      /** True for SET GENERATED ALWAYS, false for BY DEFAULT, and undefined if neither was written. */
      readonly always: boolean | undefined;
      readonly options: readonly SequenceOption[];
      readonly position: number;
    }
  | {
      readonly kind: 'set expression';
      readonly column: Identifier;
      readonly expr: Expr;
      readonly position: number;
    }
  | {
      readonly kind: 'drop expression';
      readonly column: Identifier;
      readonly ifExists: boolean;
      readonly position: number;
    }
  /** `OF type`, or NOT OF if `type` is undefined. */
  | {
      readonly kind: 'of type';
      readonly type: QualifiedName | undefined;
      readonly position: number;
    }
  | { readonly kind: 'tuning'; readonly tuning: Tuning; readonly position: number }
  | {
      readonly kind: 'drop identity';
      readonly column: Identifier;
      readonly ifExists: boolean;
      readonly position: number;
    }
  | {
      readonly kind: 'set storage';
      readonly parameters: readonly StorageParameter[];
      /** True for RESET (...), false for SET (...). */
      readonly reset: boolean;
      readonly position: number;
    }
  | {
      readonly kind: 'rename table' | 'set schema' | 'owner to';
      readonly name: RoleSpec;
      readonly position: number;
    }
  | {
      readonly kind: 'rename column' | 'rename constraint';
      readonly from: Identifier;
      readonly to: Identifier;
      readonly position: number;
    }
  | {
      readonly kind: 'leader preference';
      /** Preferred leader locations such as 'region=eu', most preferred first. Empty for DEFAULT. */
      readonly places: readonly string[];
      readonly position: number;
    }
  | {
      readonly kind: 'split at';
      /** One row of primary key values for each split point. A prefix of the key is enough. */
      readonly rows: readonly (readonly Expr[])[];
      readonly position: number;
    }
  | {
      /** An action that PostgreSQL has and Quorate does not. `what` names it, for example 'ENABLE RULE'. */
      readonly kind: 'unsupported action';
      readonly what: string;
      readonly position: number;
    };

/** `ALTER INDEX i SPLIT AT VALUES ...`, also `ALTER INDEX t@i ...` */
export interface AlterIndexSplit {
  readonly kind: 'alter index split';
  readonly table: QualifiedName | undefined;
  readonly index: QualifiedName;
  readonly rows: readonly (readonly Expr[])[];
  readonly position: number;
}
/** `ALTER RANGE 7 TRANSFER LEADER TO 2` */
export interface AlterRangeTransfer {
  readonly kind: 'alter range transfer';
  readonly rangeId: number;
  readonly nodeId: number;
  readonly position: number;
}
/** `ALTER NODE 4 DECOMMISSION [FOR REPLACEMENT]`, `ALTER NODE 4 RECOMMISSION` */
export interface AlterNode {
  readonly kind: 'alter node';
  readonly nodeId: number;
  readonly isLeaving: boolean;
  readonly isReplaced: boolean;
  readonly position: number;
}
/** `ALTER CLUSTER SET (replicas = 5)` */
export interface AlterCluster {
  readonly kind: 'alter cluster';
  readonly parameters: readonly StorageParameter[];
  readonly position: number;
}
/** `ALTER CLUSTER FINALIZE UPGRADE` */
export interface FinalizeUpgrade {
  readonly kind: 'finalize upgrade';
  readonly position: number;
}
export interface ShowNodes {
  readonly kind: 'show nodes';
  readonly position: number;
}
export interface ShowClusterStatus {
  readonly kind: 'show cluster status';
  readonly position: number;
}
export interface ShowRangesByTable {
  readonly kind: 'show ranges by table';
  readonly position: number;
}
/** `SHOW RANGES [FROM TABLE t | FROM INDEX i]`. Without FROM, the statement lists all ranges. */
export interface ShowRanges {
  readonly kind: 'show ranges';
  readonly table: QualifiedName | undefined;
  readonly index: QualifiedName | undefined;
  readonly position: number;
}
