/** Bound statements that change rows. */
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { ProjectItem, Rel, RelColumn, ScanRel } from './rel.ts';
import type { Scalar } from './scalar.ts';
import type { Member } from '../catalog/family-tree.ts';

export type Change = InsertChange | UpdateChange | DeleteChange | MergeChange;

/** A value for a column, by ordinal. */
export interface Assignment {
  readonly ordinal: number;
  readonly expr: Scalar;
  /**
   * Missing: the statement sets the whole column. 'part': it sets an element or a field. 'generated': it does not name
   * the column, which is computed from one that it sets.
   */
  readonly origin?: 'part' | 'generated' | undefined;
}

export interface InsertChange {
  readonly kind: 'insert';
  readonly table: TableDescriptor;
  /** Of a partitioned table: where the rows go. */
  readonly tree?: Member | undefined;
  readonly source: Rel;
  /** For each column of the table, over the source's columns. Undefined: the hidden row id. */
  readonly values: readonly (Scalar | undefined)[];
  /** Ordinals of the columns that the statement lists, or gives a value to. */
  readonly listed: readonly number[];
  /** The table's columns as RETURNING sees them. */
  readonly columns: readonly RelColumn[];
  readonly onConflict: ConflictRule | undefined;
  readonly viewChecks: readonly ViewCheck[];
  readonly policyChecks: readonly PolicyCheck[];
  readonly returning: readonly ProjectItem[] | undefined;
}

/** WITH CHECK OPTION of a view that the change goes through. */
export interface ViewCheck {
  readonly view: string;
  /** Over the table's columns: those rows are there. */
  readonly condition: Scalar;
}

/** A condition of row security or of a view, which a row must meet to be written. */
export interface PolicyCheck {
  readonly table: string;
  /** `table` names a view, and this is its check option or, for a row in conflict, its condition. */
  readonly isOfView?: boolean;
  /** Undefined: none lets the row pass. */
  readonly policy: string | undefined;
  /** What it is about: the row that is written, or the one that ON CONFLICT DO UPDATE or MERGE would change. */
  readonly subject: 'new row' | 'row in conflict' | 'target row';
  /** Over the table's columns. */
  readonly condition: Scalar;
}

export interface ConflictRule {
  /** Ids of the indexes whose conflicts count; undefined: all. */
  readonly arbiters: ReadonlySet<number> | undefined;
  /** Undefined: DO NOTHING. Expressions see the row that is there as `InsertChange.columns`, the new one as `excluded`. */
  readonly update:
    | {
        readonly set: readonly Assignment[];
        readonly where: Scalar | undefined;
        readonly excluded: readonly RelColumn[];
        /** Of the row that is there, and of what becomes of it. */
        readonly policyChecks: readonly PolicyCheck[];
      }
    | undefined;
}

/** `source` gives the scan's columns and key, each row locked. SET sees the old row, RETURNING the new one. */
export interface UpdateChange {
  readonly kind: 'update';
  readonly scan: ScanRel;
  readonly source: Rel;
  readonly set: readonly Assignment[];
  readonly viewChecks: readonly ViewCheck[];
  readonly policyChecks: readonly PolicyCheck[];
  readonly returning: readonly ProjectItem[] | undefined;
}

export interface DeleteChange {
  readonly kind: 'delete';
  readonly scan: ScanRel;
  readonly source: Rel;
  readonly returning: readonly ProjectItem[] | undefined;
}

/** `source` gives rows of the other relation, each with a row of the table that fits, or NULL for its columns and key. */
export interface MergeChange {
  readonly kind: 'merge';
  readonly scan: ScanRel;
  readonly source: Rel;
  /** The first that fits a row is done. */
  readonly cases: readonly MergeRule[];
  readonly returning: undefined;
}
/** Expressions see the source's columns, and where rows are matched those of the table. */
export interface MergeRule {
  readonly isMatched: boolean;
  readonly condition: Scalar | undefined;
  readonly action: MergeStep;
  readonly policyChecks: readonly PolicyCheck[];
}
export type MergeStep =
  | { readonly kind: 'nothing' | 'delete' }
  | { readonly kind: 'update'; readonly set: readonly Assignment[] }
  | Pick<InsertChange, 'kind' | 'values' | 'listed'>;
