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
 * | other scalar types          | as their module says, see modules/type-module.ts               |
 * | ranges, multiranges         | `ArrayValue`, see ranges/range.ts                              |
 * | any                         | null is SQL NULL                                               |
 */
import type { Decimal } from './numeric/decimal.ts';
import type { LargeValue } from '../../base/kv/value-references.ts';
import { UnfetchedValue } from './unfetched-value.ts';

export interface Interval {
  readonly months: number;
  readonly days: number;
  readonly micros: bigint;
}

/**
 * An array value. `elements` has the elements of all dimensions in row-major order. An empty array has no dimensions.
 */
export interface ArrayValue<Element = Datum> {
  readonly lengths: readonly number[];
  readonly lowerBounds: readonly number[];
  readonly elements: readonly Element[];
}

/**
 * An OID alias value (such as a `regclass`) in a result. It carries its name, because the output code cannot look it
 * up.
 */
export class NamedOid {
  readonly oid: number;
  readonly name: string;

  constructor(oid: number, name: string) {
    this.oid = oid;
    this.name = name;
  }

  /** Lets `<` and `Number` treat this object as its OID, which DISTINCT in an aggregate relies on. */
  valueOf(): number {
    return this.oid;
  }
}

/** A datum that is not NULL. */
export type Value =
  | boolean
  | number
  | bigint
  | string
  | Uint8Array
  | Decimal
  | Interval
  | ArrayValue
  | NamedOid;
export type Datum = Value | null;
export type Row = readonly Datum[];

/** Returns the datum that stands for a large value in a decoded row. `Datum` omits it, because no function gets it. */
export function unfetchedDatum(reference: LargeValue): Datum {
  return new UnfetchedValue(reference) as unknown as Datum;
}

/** The extreme int64 values represent `infinity` and `-infinity`, as in PostgreSQL's binary format. */
export const TIMESTAMP_INFINITY = 9223372036854775807n;
export const TIMESTAMP_MINUS_INFINITY = -9223372036854775808n;
