/** Bound data-modifying statements: INSERT, UPDATE, DELETE and MERGE. */
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { ProjectItem, Rel, RelColumn, ScanRel } from './rel.ts';
import type { Scalar } from './scalar.ts';
import type { Member } from '../catalog/partitions/inheritance-tree.ts';
import type { MergeMatch } from '../parser/ast/ast-change.ts';

export type Change = InsertChange | UpdateChange | DeleteChange | MergeChange;

/** The new value of one column, which is identified by its ordinal. */
export interface Assignment {
  readonly ordinal: number;
  readonly expr: Scalar;
  /**
   * Why the column is assigned. Undefined if the statement sets the whole column. `'part'` if it sets an array element
   * or a field. `'generated'` for a generated column that depends on an assigned column.
   */
  readonly origin?: 'part' | 'generated' | undefined;
}

/** The columns that tell RETURNING what happened to a row. A change has them only if its RETURNING uses them. */
export interface RowOutcome {
  /** `INSERT`, `UPDATE` or `DELETE`. */
  readonly action: RelColumn;
  /** For each column of the table, for its key and for its revision, a column with the value from before the change. */
  readonly old: readonly { readonly column: RelColumn; readonly of: RelColumn }[];
}

export interface InsertChange {
  readonly kind: 'insert';
  readonly table: TableDescriptor;
  /** The partition tree that rows are routed into. Set only for a partitioned table. */
  readonly tree?: Member | undefined;
  /** In a partition plan, the partitioned table that the statement names. `table` is one of its partitions. */
  readonly routedFrom?: TableDescriptor | undefined;
  readonly source: Rel;
  /**
   * The value of each table column, as an expression over the columns of `source`. Undefined for the hidden row id
   * column.
   */
  readonly values: readonly (Scalar | undefined)[];
  /** Ordinals of the columns that the statement lists, or gives a value to. */
  readonly listed: readonly number[];
  /** The table's columns as RETURNING sees them. */
  readonly columns: readonly RelColumn[];
  /** The new row's key, from which RETURNING computes `ctid`. */
  readonly keyColumn: RelColumn;
  readonly onConflict: ConflictRule | undefined;
  readonly viewChecks: readonly ViewCheck[];
  readonly policyChecks: readonly PolicyCheck[];
  readonly returning: readonly ProjectItem[] | undefined;
  readonly outcome?: RowOutcome | undefined;
}

/** WITH CHECK OPTION of a view that the change goes through. */
export interface ViewCheck {
  readonly view: string;
  /** The view's WHERE condition, over the columns of the underlying table. */
  readonly condition: Scalar;
}

/** A condition from a row security policy or a view, which a row must meet to be written. */
export interface PolicyCheck {
  readonly table: string;
  /**
   * True if the check comes from a view, which `table` then names. The condition is the view's check option or, for a
   * conflicting row, its WHERE clause.
   */
  readonly isOfView?: boolean;
  /** Name of the restrictive policy. Undefined for the combined permissive policies and for the check of a view. */
  readonly policy: string | undefined;
  /** The row to check: the row being written, or the existing row that ON CONFLICT DO UPDATE or MERGE would change. */
  readonly subject: 'new row' | 'row in conflict' | 'target row';
  /** The condition to check, over the table's columns. */
  readonly condition: Scalar;
}

export interface ConflictRule {
  /** Ids of the arbiter indexes, whose conflicts trigger the rule. Undefined means all unique indexes. */
  readonly arbiters: ReadonlySet<number> | undefined;
  /** True for DO NOTHING if the existing row may be hidden from the user, and so must not be locked. */
  readonly looksFirst?: boolean;
  /**
   * The DO UPDATE action, or undefined for DO NOTHING. Its expressions see the existing row as `InsertChange.columns`
   * and the proposed row as `excluded`.
   */
  readonly update:
    | {
        readonly set: readonly Assignment[];
        readonly where: Scalar | undefined;
        readonly excluded: readonly RelColumn[];
        /** The `row_revision` of the existing row, if `set` or `where` uses it. */
        readonly revision: RelColumn | undefined;
        /** Checks on the existing row and on the updated row. */
        readonly policyChecks: readonly PolicyCheck[];
      }
    | undefined;
}

/**
 * An UPDATE. `source` produces the locked rows to update, with the columns and key of `scan`. SET sees the old row, and
 * RETURNING sees the new one.
 */
export interface UpdateChange {
  readonly kind: 'update';
  readonly scan: ScanRel;
  readonly source: Rel;
  readonly set: readonly Assignment[];
  readonly viewChecks: readonly ViewCheck[];
  readonly policyChecks: readonly PolicyCheck[];
  readonly returning: readonly ProjectItem[] | undefined;
  readonly outcome?: RowOutcome | undefined;
}

export interface DeleteChange {
  readonly kind: 'delete';
  readonly scan: ScanRel;
  readonly source: Rel;
  readonly returning: readonly ProjectItem[] | undefined;
  readonly outcome?: RowOutcome | undefined;
}

/**
 * A MERGE. `source` joins each source row with its matching target rows. The target's columns and key are NULL if there
 * is no match.
 */
export interface MergeChange {
  readonly kind: 'merge';
  readonly scan: ScanRel;
  readonly source: Rel;
  /** The WHEN clauses. Only the first clause that applies to a row is executed. */
  readonly cases: readonly MergeRule[];
  /** A column that is NULL for a target row without a source row. Set if there is a NOT MATCHED BY SOURCE clause. */
  readonly sourceMarker: RelColumn | undefined;
  readonly viewChecks: readonly ViewCheck[];
  /** Sees the source's columns and the written row, or the old row after a DELETE. */
  readonly returning: readonly ProjectItem[] | undefined;
  readonly outcome?: RowOutcome | undefined;
}
/** One WHEN clause of MERGE. Its expressions see the columns of the sides that have a row. */
export interface MergeRule {
  readonly match: MergeMatch;
  readonly condition: Scalar | undefined;
  readonly action: MergeStep;
  readonly policyChecks: readonly PolicyCheck[];
}
export type MergeStep =
  | { readonly kind: 'nothing' | 'delete' }
  | { readonly kind: 'update'; readonly set: readonly Assignment[] }
  | Pick<InsertChange, 'kind' | 'values' | 'listed'>;
