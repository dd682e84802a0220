/**
 * Values as the executor holds them. The static type decides how a datum is read; nothing inspects a datum to find
 * its type.
 *
 * | type                        | JavaScript                                                     |
 * | bool                        | boolean                                                        |
 * | int2, int4, oid, reg*       | number (integer); reg* in a result: `NamedOid`                 |
 * | "char"                      | number from 0 to 255                                           |
 * | int8                        | bigint                                                         |
 * | float4, float8              | number                                                         |
 * | numeric                     | `Decimal`                                                      |
 * | text, varchar, bpchar, name | string (bpchar padded to its length)                           |
 * | enum types                  | string: the rank of the label, see enumeration.ts              |
 * | bytea                       | Uint8Array                                                     |
 * | uuid                        | string, lower case with dashes                                 |
 * | date                        | number of days since 2000-01-01; +-Infinity                    |
 * | time                        | bigint microseconds since midnight                             |
 * | timetz                      | bigint, see time-tz.ts                                         |
 * | timestamp, timestamptz      | bigint microseconds since 2000-01-01 (UTC), or the two extremes |
 * | interval                    | `Interval`                                                     |
 * | json                        | string, as it was written                                      |
 * | jsonpath                    | string, as it is shown: json/json-path.ts                      |
 * | jsonb                       | Uint8Array, see json/jsonb-node.ts                             |
 * | arrays, int2vector, oidvector | `ArrayValue`                                                 |
 * | aclitem, pg_node_tree, ...  | string                                                         |
 * | types of modules            | string, Uint8Array or bigint: modules/type-module.ts           |
 * | ranges, multiranges         | `ArrayValue`, see ranges/range.ts                              |
 * | any                         | null is SQL NULL                                               |
 */
import type { Decimal } from './decimal.ts';

export interface Interval {
  readonly months: number;
  readonly days: number;
  readonly micros: bigint;
}

/** `elements` are those of all dimensions, the last dimension running fastest. An empty array has no dimensions. */
export interface ArrayValue {
  readonly lengths: readonly number[];
  readonly lowerBounds: readonly number[];
  readonly elements: readonly Datum[];
}

/** A value of a reg type on its way out, where nobody can look its name up any more. */
export class NamedOid {
  readonly oid: number;
  readonly name: string;

  constructor(oid: number, name: string) {
    this.oid = oid;
    this.name = name;
  }

  /** Lets `<` and `Number` treat it as its OID, as DISTINCT in an aggregate needs. */
  valueOf(): number {
    return this.oid;
  }
}

export type Datum =
  | null
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | Decimal
  | Interval
  | ArrayValue
  | NamedOid;
export type Row = readonly Datum[];

/** Microsecond extremes that stand for `infinity` and `-infinity`, as in Postgres' binary form. */
export const TIMESTAMP_INFINITY = 9223372036854775807n;
export const TIMESTAMP_MINUS_INFINITY = -9223372036854775808n;
