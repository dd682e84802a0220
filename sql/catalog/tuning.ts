/** What a schema says of how columns are kept and analyzed. It is remembered and shown, so that it is dumped as it was loaded. */

/** Of CREATE STATISTICS: columns whose combinations ANALYZE counts. */
export interface ColumnGroup {
  readonly oid: number;
  readonly name: string;
  /** As in pg_statistic_ext.stxkind. */
  readonly kinds: readonly string[];
  readonly columnIds: readonly number[];
  readonly target?: number | undefined;
  readonly comment?: string | undefined;
}

/** As pg_attribute has it. */
export interface ColumnTuning {
  readonly statisticsTarget?: number | undefined;
  readonly storage?: string | undefined;
  readonly compression?: string | undefined;
  /** `name=value` */
  readonly options?: readonly string[] | undefined;
}
