/**
 * The syntax tree of what looks after tables that are there: how they are kept, REFRESH, REINDEX, CLUSTER, and
 * statistics of several columns. The conventions are those of `ast.ts`.
 */
import type { Expr, QualifiedName } from './ast.ts';
import type { ObjectMove, StorageParameter } from './ast-schema.ts';

export type UpkeepStatement = Refresh | Reindex | Cluster | CreateStatistics | AlterStatistics;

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
  readonly name: QualifiedName;
  readonly options: readonly StorageParameter[];
  readonly concurrently: boolean;
  readonly position: number;
}

export interface Cluster {
  readonly kind: 'cluster';
  /** Undefined: all that have an index for it. */
  readonly table: QualifiedName | undefined;
  readonly index: string | undefined;
  readonly position: number;
}

export interface CreateStatistics {
  readonly kind: 'create statistics';
  readonly name: QualifiedName;
  readonly ifNotExists: boolean;
  /** `ndistinct`; empty: all. */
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

/** What ALTER TABLE says of how rows are kept, and not of what they are. */
export type Tuning =
  | { readonly kind: 'set logged' | 'set unlogged' | 'set without oids' | 'set without cluster' }
  | { readonly kind: 'set tablespace' | 'set access method' | 'cluster on'; readonly name: string }
  | { readonly kind: 'replica identity'; readonly identity: ReplicaIdentity }
  | {
      readonly kind: 'of column';
      /** Those of an index have numbers. */
      readonly column: string | number;
      readonly change: ColumnTuningChange;
    };

export type ReplicaIdentity = 'default' | 'full' | 'nothing' | { readonly index: string };

export type ColumnTuningChange =
  | { readonly kind: 'set statistics'; readonly target: number }
  | { readonly kind: 'set storage' | 'set compression'; readonly name: string }
  | { readonly kind: 'set' | 'reset'; readonly parameters: readonly StorageParameter[] };
