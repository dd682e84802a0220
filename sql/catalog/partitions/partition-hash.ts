/**
 * The hash function for hash partitioning. For the common types it matches PostgreSQL's, so that the rows of a
 * PostgreSQL dump fit their partitions.
 */
import { hashBytes } from '../../functions/text/text-hash.ts';
import { encodeKeyPiece } from '../../rowcodec/row-key.ts';
import { trimBlanks } from '../../types/compare.ts';
import type { Datum } from '../../types/datum.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import type { SqlType } from '../../types/sql-type.ts';

const SEED = 0x7a5b22367996dcfdn;
const MIXED_IN = 0x49a0f4dd15e5a8e3n;

/** Hashes the values of a partition key. NULLs are skipped. */
export function hashOfKey(types: readonly SqlType[], values: readonly Datum[]): bigint {
  let all = 0n;
  for (const [i, type] of types.entries()) {
    const value = values[i] ?? null;
    if (value === null) continue;
    all = BigInt.asUintN(64, all ^ (hashOf(type, value) + MIXED_IN + (all << 54n) + (all >> 7n)));
  }
  return all;
}

function hashOf(type: SqlType, value: Datum): bigint {
  switch (type.name) {
    case 'bool':
    case 'int2':
    case 'int4':
    case 'oid':
      return hashInt32(Number(value));
    case 'date':
      return hashInt32(Math.max(-(2 ** 31), Math.min(2 ** 31 - 1, value as number)));
    case 'int8':
    case 'time':
    case 'timestamp':
    case 'timestamptz':
      return hashInt64(value as bigint);
    case 'text':
    case 'varchar':
    case 'name':
      return hashBuffer(Buffer.from(value as string, 'utf8'));
    case 'bpchar':
      return hashBuffer(Buffer.from(trimBlanks(value as string), 'utf8'));
    case 'bytea':
      return hashBuffer(Buffer.from(value as Uint8Array));
    case 'uuid':
      return hashBuffer(Buffer.from((value as string).replaceAll('-', ''), 'hex'));
    case 'numeric':
      return hashDecimal(value as Decimal);
    default: {
      // Hash the key encoding, which is identical for equal values.
      const piece = encodeKeyPiece({ type, isDescending: false, isNullsFirst: false }, value);
      return hashBuffer(Buffer.from(piece, 'latin1'));
    }
  }
}

function hashBuffer(bytes: Buffer): bigint {
  const { high, low } = hashBytes(bytes, SEED);
  return (BigInt(high) << 32n) | BigInt(low);
}

function hashInt32(word: number): bigint {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32LE(word >>> 0);
  return hashBuffer(bytes);
}

/** Hashes a 64-bit integer. A value that fits in 32 bits has the same hash as that 32-bit integer. */
function hashInt64(value: bigint): bigint {
  const high = value >> 32n;
  return hashInt32(Number(BigInt.asUintN(32, value ^ (value < 0n ? ~high : high))));
}

const DIGITS_OF_GROUP = 4;

/**
 * Hashes a numeric by its base-10000 digits, without leading or trailing zeros, and the weight of the first digit. The
 * sign is ignored.
 */
function hashDecimal({ kind, unscaled, scale }: Decimal): bigint {
  if (kind !== 'finite') return SEED;
  if (unscaled === 0n) return SEED - 1n;
  const behindPoint = Math.ceil(scale / DIGITS_OF_GROUP);
  const padding = '0'.repeat(behindPoint * DIGITS_OF_GROUP - scale);
  const digits = (unscaled < 0n ? -unscaled : unscaled).toString() + padding;
  const count = Math.ceil(digits.length / DIGITS_OF_GROUP);
  const groups = (digits.padStart(count * DIGITS_OF_GROUP, '0').match(/.{4}/g) ?? []).map(Number);
  while (groups.at(-1) === 0) groups.pop();
  const bytes = Buffer.alloc(groups.length * 2);
  for (const [i, group] of groups.entries()) bytes.writeInt16LE(group, i * 2);
  return BigInt.asUintN(64, hashBuffer(bytes) ^ BigInt(count - behindPoint - 1));
}
