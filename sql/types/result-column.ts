/** The description of one column of a statement's result. */
import type { SqlType } from './sql-type.ts';

export interface ResultColumn {
  readonly name: string;
  readonly type: SqlType;
  /** The source table id and column number for RowDescription. Both are 0 unless the result is a plain table column. */
  readonly tableId: number;
  readonly columnNumber: number;
}
