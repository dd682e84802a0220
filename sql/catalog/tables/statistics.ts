/**
 * Table statistics, from which the planner estimates the selectivity of conditions and joins. They may be outdated,
 * which affects only performance. An ANALYZE statement stores them in the table's descriptor. Automatic analysis stores
 * them under a separate key (sql/statistics).
 */
import type { Datum } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { isScalarType } from '../../types/sql-type.ts';
import { moduleOf } from '../../types/modules/all-modules.ts';

export interface TableStatistics {
  /** The number of rows. It is never 0, because an empty table has no statistics. */
  readonly rows: number;
  /** The statistics of each column, by column id. */
  readonly columns: Readonly<Record<number, ColumnStatistics>>;
  /**
   * Statistics for prefixes of two or more columns of indexes and foreign keys, because such columns are often
   * correlated.
   */
  readonly keys?: readonly KeyStatistics[] | undefined;
  /** The statistics of indexed expressions, by their SQL text. */
  readonly expressions?: Readonly<Record<string, ColumnStatistics>> | undefined;
}

/**
 * What the planner assumes for a table that was empty when it was analyzed. It is never stored. Like any small table,
 * such a table is still searched through its indexes, because it may have been filled since.
 */
export const NEARLY_EMPTY: TableStatistics = { rows: 10, columns: {} };

export interface KeyStatistics {
  readonly columnIds: readonly number[];
  /** The number of distinct combinations of the columns' values. */
  readonly distinct: number;
}

/** How many times a table has been analyzed, and the time of the last analysis in Unix milliseconds. */
export interface Analyses {
  readonly count: number;
  readonly lastMs: number;
}

/** The result of an automatic analysis. */
export interface AutoStatistics {
  /** Undefined if the table was empty. */
  readonly statistics: TableStatistics | undefined;
  /**
   * The number of ANALYZE statements that had run on the table before. The result of any later statement supersedes
   * these statistics.
   */
  readonly afterCount: number;
}

/** Statistics for types without a numeric position. The planner uses them only for a user who may read all rows. */
export interface ValueDetails {
  /** Evenly spaced values among those that are not in `common`, as text of at most `QUANTILE_CHARS_MAX` characters. */
  readonly quantiles?: readonly string[] | undefined;
  readonly elements?: ElementStatistics | undefined;
  /** For a range type, the histograms of the lower and the upper bounds. */
  readonly extents?: Readonly<Record<'low' | 'high', BoundStatistics>> | undefined;
}

export const QUANTILE_CHARS_MAX = 64;

/** The frequencies of the keys that an inverted index would have, such as array elements and lexemes. */
export interface ElementStatistics {
  /** The text is the key in base64. */
  readonly common: readonly CommonValue[];
  /** The average fraction of rows that have one of the other keys. */
  readonly otherFraction: number;
}

export interface BoundStatistics {
  readonly bounds: readonly number[];
  /** The fractions of rows whose bound is in the histogram, and whose bound is infinite. */
  readonly finite: number;
  readonly infinite: number;
}

export interface ColumnStatistics extends ValueDetails {
  readonly nullFraction: number;
  /** The number of distinct values, excluding NULL. */
  readonly distinct: number;
  /** The most common values, most frequent first. Absent if there are none. */
  readonly common?: readonly CommonValue[] | undefined;
  /**
   * The ascending bounds of an equi-depth histogram of the values not in `common`, as numbers from `positionOf`. Absent
   * if there are no such values or their type has no numeric position.
   */
  readonly bounds?: readonly number[] | undefined;
  /** The correlation between the column's order and the primary key order, from -1 to 1. */
  readonly correlation?: number | undefined;
}

export interface CommonValue {
  /** The value as text, formatted with the default session settings. */
  readonly text: string;
  /** The fraction of rows that have this value. */
  readonly fraction: number;
}

/**
 * Maps a value to a number that preserves its order among values of comparable types. Returns undefined for NULL,
 * infinities and types without such a mapping.
 */
export function positionOf(value: Datum, type: SqlType): number | undefined {
  if (value === null || !isScalarType(type)) return undefined;
  const position = moduleOf(type).position?.(value);
  return Number.isFinite(position) ? position : undefined;
}
