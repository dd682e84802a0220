/**
 * Comparisons of rows as values, field by field; NULLs are equal to each other here, and greater than all else. That two
 * rows cannot be compared is said when two of them are, as in PostgreSQL. `*=` and its kin go by the binary forms of the
 * fields, so that 1.0 is not 1.00, and `json` can be compared.
 */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { comparatorFor, incomparable, isComparable } from '../types/compare.ts';
import { BOOL, displayName, fieldsOf } from '../types/sql-type.ts';
import type { SqlType } from '../types/sql-type.ts';
import type { BinaryImpl, BinaryOperator } from './function-types.ts';
import { encodeBinary } from '../types/binary-format.ts';
import type { ArrayValue, Datum } from '../types/datum.ts';
import { ByteWriter } from '../../src/base/bytes.ts';

const COMPARISONS: ReadonlyMap<string, (order: number) => boolean> = new Map([
  ['=', (order) => order === 0],
  ['<>', (order) => order !== 0],
  ['<', (order) => order < 0],
  ['<=', (order) => order <= 0],
  ['>', (order) => order > 0],
  ['>=', (order) => order >= 0],
]);

/** Undefined for what is no comparison. */
export function compareRows(
  symbol: string,
  left: SqlType,
  right: SqlType,
): BinaryOperator | undefined {
  const isByImage = symbol.startsWith('*');
  const isTrue = COMPARISONS.get(isByImage ? symbol.slice(1) : symbol);
  if (isTrue === undefined) return undefined;
  return {
    symbol,
    leftType: left,
    rightType: right,
    resultType: BOOL,
    leftCast: undefined,
    rightCast: undefined,
    isStrict: true,
    volatility: 'immutable',
    impl: isByImage ? byImage(left, right, isTrue) : implOf(left, right, isTrue),
  };
}

function implOf(left: SqlType, right: SqlType, isTrue: (order: number) => boolean): BinaryImpl {
  const reason = reasonAgainst(left, right);
  if (reason !== undefined) {
    return () => {
      throw reason;
    };
  }
  const compare = comparatorFor(left);
  return (a, b) => isTrue(compare(a, b));
}

/** Fields behind the first that differs are not looked at, nor are their types. */
function byImage(left: SqlType, right: SqlType, isTrue: (order: number) => boolean): BinaryImpl {
  const others = fieldsOf(right);
  return (a, b) => {
    for (const [i, { type }] of fieldsOf(left).entries()) {
      const other = others[i]?.type;
      if (other === undefined) break;
      if (type.oid !== other.oid) throw dissimilar(type, other, i);
      const [x = null, y = null] = [a, b].map((row) => (row as ArrayValue).elements[i]);
      const order =
        x === null || y === null
          ? Number(x === null) - Number(y === null)
          : Buffer.compare(imageOf(type, x), imageOf(other, y));
      if (order !== 0) return isTrue(order);
    }
    if (fieldsOf(left).length !== others.length) throw differentWidths();
    return isTrue(0);
  };
}

function imageOf(type: SqlType, value: Datum): Uint8Array {
  const writer = new ByteWriter();
  encodeBinary(type, value, writer);
  return writer.copy();
}

function reasonAgainst(left: SqlType, right: SqlType): SqlError | undefined {
  const others = fieldsOf(right);
  for (const [i, { type }] of fieldsOf(left).entries()) {
    const other = others[i]?.type;
    if (other === undefined) break;
    if (type.oid !== other.oid) return dissimilar(type, other, i);
    if (!isComparable(type)) return incomparable('an equality operator', type);
  }
  return fieldsOf(left).length === others.length ? undefined : differentWidths();
}

function dissimilar(type: SqlType, other: SqlType, at: number): SqlError {
  const message =
    `cannot compare dissimilar column types ${displayName(type)} and ` +
    `${displayName(other)} at record column ${at + 1}`;
  return new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
}

function differentWidths(): SqlError {
  const message = 'cannot compare record types with different numbers of columns';
  return new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
}
