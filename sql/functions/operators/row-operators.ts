/**
 * Field-by-field comparison of composite values. NULL fields are equal to each other and greater than any other value.
 * As in PostgreSQL, incomparable row types raise an error only when two rows are actually compared. `*=` and the other
 * record image operators compare the binary form of the fields, so 1.0 differs from 1.00 and `json` fields can be
 * compared.
 */
import {
  comparatorFor,
  differentWidths,
  dissimilarColumns,
  incomparable,
  isComparable,
  recordComparator,
} from '../../types/compare.ts';
import { BOOL, fieldsOf } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import type { BinaryImpl, BinaryOperator } from '../function-types.ts';
import { encodeBinary } from '../../types/binary-format.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import { ByteWriter } from '../../../base/bytes.ts';
import { isSameShape, unmixed } from '../../types/records/mixed-records.ts';
import { COMPARISONS } from '../../types/comparisons.ts';

/** Resolves a comparison operator for two row types. Returns undefined if `symbol` is not a comparison. */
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
  const fields = fieldsOf(left).map((field) => field.type);
  const lacking = fields.find((type) => !isComparable(type));
  if (lacking !== undefined) {
    return () => {
      throw incomparable('an equality operator', lacking);
    };
  }
  const compare = isSameShape(left, right) ? comparatorFor(left) : recordComparator(left, right);
  return (a, b) => isTrue(compare(a, b));
}

/**
 * Builds a record image comparison. It stops at the first differing field, so the types of later fields are not
 * checked.
 */
function byImage(left: SqlType, right: SqlType, isTrue: (order: number) => boolean): BinaryImpl {
  return (a, b) => {
    const rows = [unmixed(left, a), unmixed(right, b)] as const;
    const [fields, others] = [fieldsOf(rows[0].type), fieldsOf(rows[1].type)];
    for (const [i, { type }] of fields.entries()) {
      const other = others[i]?.type;
      if (other === undefined) break;
      if (type.oid !== other.oid) throw dissimilarColumns(type, other, i);
      const [x = null, y = null] = rows.map(({ value }) => (value as ArrayValue).elements[i]);
      const order =
        x === null || y === null
          ? Number(x === null) - Number(y === null)
          : Buffer.compare(imageOf(type, x), imageOf(other, y));
      if (order !== 0) return isTrue(order);
    }
    if (fields.length !== others.length) throw differentWidths();
    return isTrue(0);
  };
}

function imageOf(type: SqlType, value: Datum): Uint8Array {
  const writer = new ByteWriter();
  encodeBinary(type, value, writer);
  return writer.copy();
}
