/**
 * Syntax trees of table maintenance: storage settings, REFRESH, REINDEX, CLUSTER and extended statistics. The
 * conventions are those of `ast.ts`.
 */
import type { Expr, QualifiedName } from './ast.ts';
import type { ObjectMove, StorageParameter } from './ast-schema.ts';

export type MaintenanceStatement = Refresh | Reindex | Cluster | CreateStatistics | AlterStatistics;

/** REFRESH MATERIALIZED VIEW */
export interface Refresh {
  readonly kind: 'refresh';
  readonly name: QualifiedName;
  readonly isConcurrent: boolean;
  readonly withData: boolean;
  readonly position: number;
}

export interface Reindex {
  readonly kind: 'reindex';
  readonly target: 'index' | 'table' | 'schema' | 'database' | 'system';
  /** Undefined for the current database. */
  readonly name: QualifiedName | undefined;
  readonly options: readonly StorageParameter[];
  readonly concurrently: boolean;
  readonly position: number;
}

export interface Cluster {
  readonly kind: 'cluster';
  /** Undefined means all tables that have a clustering index. */
  readonly table: QualifiedName | undefined;
  readonly index: string | undefined;
  readonly position: number;
}

export interface CreateStatistics {
  readonly kind: 'create statistics';
  readonly name: QualifiedName | undefined;
  readonly ifNotExists: boolean;
  /** Statistics kinds such as `ndistinct`. An empty list means all kinds. */
  readonly kinds: readonly string[];
  readonly expressions: readonly Expr[];
  readonly table: QualifiedName;
  readonly position: number;
}

export interface AlterStatistics {
  readonly kind: 'alter statistics';
  readonly name: QualifiedName;
  readonly ifExists: boolean;
  readonly change: ObjectMove | { readonly kind: 'set statistics'; readonly target: number };
  readonly position: number;
}

/** ALTER TABLE actions that concern how rows are stored rather than what they contain. */
export type Tuning =
  | { readonly kind: 'set logged' | 'set unlogged' | 'set without oids' | 'set without cluster' }
  | { readonly kind: 'set tablespace' | 'set access method' | 'cluster on'; readonly name: string }
  | { readonly kind: 'replica identity'; readonly identity: ReplicaIdentity }
  | {
      readonly kind: 'of column';
      /** The column's name, or its number for a column of an index. */
      readonly column: string | number;
      readonly change: ColumnTuningChange;
    };

export type ReplicaIdentity = 'default' | 'full' | 'nothing' | { readonly index: string };

export type ColumnTuningChange =
  | { readonly kind: 'set statistics'; readonly target: number }
  | { readonly kind: 'set storage' | 'set compression'; readonly name: string }
  | { readonly kind: 'set' | 'reset'; readonly parameters: readonly StorageParameter[] };
