/**
 * Storage and statistics options of columns. They are stored and reported so that a dump reproduces the schema that was
 * loaded.
 */

/** An extended statistics object (CREATE STATISTICS): columns whose distinct combinations ANALYZE counts. */
export interface ColumnGroup {
  readonly oid: number;
  readonly name: string;
  /** The kinds of statistics, as the letters of `pg_statistic_ext.stxkind`. */
  readonly kinds: readonly string[];
  readonly columnIds: readonly number[];
  readonly target?: number | undefined;
  readonly comment?: string | undefined;
}

/** Column options, in the form that pg_attribute reports them. */
export interface ColumnTuning {
  readonly statisticsTarget?: number | undefined;
  readonly storage?: string | undefined;
  readonly compression?: string | undefined;
  /** The attribute options, each as `name=value`. */
  readonly options?: readonly string[] | undefined;
}
