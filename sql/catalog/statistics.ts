/**
 * What ANALYZE has found out about a table's rows: by it the planner estimates how many rows conditions and joins leave.
 * It is a moment's, and nothing but speed rests on it. The statement keeps it with the table's descriptor; what a node finds
 * unasked lies apart (sql/statistics).
 */
import type { Datum } from '../types/datum.ts';
import type { Decimal } from '../types/decimal.ts';
import { decimalToNumber } from '../types/decimal.ts';
import type { SqlType } from '../types/sql-type.ts';

export interface TableStatistics {
  /** Never 0: of an empty table nothing is known. */
  readonly rows: number;
  /** By the column's id. */
  readonly columns: Readonly<Record<number, ColumnStatistics>>;
  /** Of the first columns of indexes and foreign keys, two or more: these often depend on each other. */
  readonly keys?: readonly KeyStatistics[] | undefined;
}

export interface KeyStatistics {
  readonly columnIds: readonly number[];
  /** Different combinations of their values. */
  readonly distinct: number;
}

/** How often a table has been analyzed, and when last, in Unix milliseconds. */
export interface Analyses {
  readonly count: number;
  readonly lastMs: number;
}

/** What a node has found unasked. */
export interface AutoStatistics {
  /** Undefined: there were no rows. */
  readonly statistics: TableStatistics | undefined;
  /** How many statements had analyzed the table before: what the next one finds is newer. */
  readonly afterCount: number;
}

export interface ColumnStatistics {
  /** Of the rows, how many are NULL there. */
  readonly nullFraction: number;
  /** Different values, without NULL. */
  readonly distinct: number;
  /** Values that many rows have, the most frequent first. Missing: there are none. */
  readonly common?: readonly CommonValue[] | undefined;
  /**
   * Positions of the other values, ascending, with as many rows between each two of them. Missing: there are none, or they
   * have no positions.
   */
  readonly bounds?: readonly number[] | undefined;
  /** Of the order of the values with that of the primary key, from -1 to 1. */
  readonly correlation?: number | undefined;
}

export interface CommonValue {
  /** In the format of a session that has set nothing. */
  readonly text: string;
  /** Of the rows, how many have it. */
  readonly fraction: number;
}

const DAY_SECONDS = 86_400;
const SECOND_MICROS = 1e6;

/** Where a value lies among those that it can be compared with, whatever their types; undefined: not on a line. */
export function positionOf(value: Datum, type: SqlType): number | undefined {
  if (value === null) return undefined;
  const position = numberOf(value, type);
  return Number.isFinite(position) ? position : undefined;
}

function numberOf(value: Datum, { name }: SqlType): number | undefined {
  switch (name) {
    case 'int2':
    case 'int4':
    case 'int8':
    case 'float4':
    case 'float8':
      return Number(value);
    case 'numeric':
      return decimalToNumber(value as Decimal);
    case 'date':
      return Number(value) * DAY_SECONDS;
    case 'timestamp':
    case 'timestamptz':
      return Number(value) / SECOND_MICROS;
    default:
      return undefined;
  }
}
