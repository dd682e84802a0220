/**
 * The session state that text input and output depend on. Output needs only settings (`FormatContext`). Input also
 * needs the transaction's start time, for 'now' and 'today' (`ReadContext`). Separate interfaces ensure that no parser
 * runs without that time. A context does not change while a statement runs.
 */
import type { TimeZone } from './zones/time-zone.ts';
import { UTC_ZONE } from './zones/time-zone.ts';

/** The first part of the DateStyle setting: the output format. */
export type DateStyle = 'ISO' | 'SQL' | 'Postgres' | 'German';
/** The second part of the DateStyle setting: the order of the fields in a numeric date. */
export type DateOrder = 'MDY' | 'DMY' | 'YMD';
export type IntervalStyle = 'postgres' | 'postgres_verbose' | 'sql_standard' | 'iso_8601';

/** The settings that control text output. */
export interface FormatContext {
  /** The TimeZone setting, resolved by `resolveTimeZone`. */
  readonly timeZone: TimeZone;
  readonly dateStyle: DateStyle;
  readonly dateOrder: DateOrder;
  readonly intervalStyle: IntervalStyle;
  /**
   * A positive value prints the shortest digits that round-trip. Any other value is added to 15 (6 for float4) to give
   * the number of digits.
   */
  readonly extraFloatDigits: number;
  readonly byteaOutput: 'hex' | 'escape';
}

/**
 * Translates between OIDs and object names for the OID alias types, such as `regclass`. `type` is the OID of the alias
 * type.
 */
export interface ObjectNames {
  /**
   * Returns the object's name, schema-qualified if the search path does not find it. A missing object prints as its
   * OID.
   */
  nameOf(type: number, oid: number): string;
  /** Returns the OID of the named object. Throws 42P01, 42704 or a similar error if the object does not exist. */
  oidOf(type: number, name: string): number;
}

/** The settings and state that text input needs. */
export interface ReadContext extends FormatContext {
  readonly objectNames: ObjectNames;
  /** Start of the transaction, in microseconds since 2000-01-01 UTC. It is the value of 'now' and `now()`. */
  readonly transactionMicros: bigint;
  /** Called for a *time literal*: a text such as 'now' or 'today', whose value is a clock reading. */
  noteTimeLiteral?(): void;
}

/** UTC and default settings, for output without a session and for tests. */
export const DEFAULT_FORMAT: FormatContext = {
  timeZone: UTC_ZONE,
  dateStyle: 'ISO',
  dateOrder: 'MDY',
  intervalStyle: 'postgres',
  extraFloatDigits: 1,
  byteaOutput: 'hex',
};
