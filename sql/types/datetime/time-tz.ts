/**
 * The type `time with time zone`, packed into one integer that sorts like the type: by UTC time, then by zone from east
 * to west. Keys, comparisons and hashes can therefore treat it as an ordinary integer.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { MICROS_PER_SECOND } from './calendar.ts';
import { shiftTime } from './temporal.ts';

export interface ZonedTime {
  /** Local time in microseconds since midnight. */
  readonly micros: bigint;
  /** UTC offset in seconds east, less than about 18 hours in magnitude. */
  readonly offset: number;
}

const ZONE_BITS = 17;
/** A bias larger than any offset, so that the packed zone bits are always positive. */
const ZONE_SHIFT = 65536;

export function packTimetz({ micros, offset }: ZonedTime): bigint {
  if (Math.abs(offset) >= ZONE_SHIFT) {
    throw new SqlError('22009', 'time zone displacement out of range');
  }
  const utc = micros - BigInt(offset) * MICROS_PER_SECOND;
  return (utc << BigInt(ZONE_BITS)) + BigInt(ZONE_SHIFT - offset);
}

export function unpackTimetz(value: bigint): ZonedTime {
  const offset = ZONE_SHIFT - Number(BigInt.asUintN(ZONE_BITS, value));
  return { micros: (value >> BigInt(ZONE_BITS)) + BigInt(offset) * MICROS_PER_SECOND, offset };
}

/** Converts a `timetz` to another UTC offset, keeping the same instant. */
export function timetzAt(value: bigint, offset: number): bigint {
  const time = unpackTimetz(value);
  return shiftTimetz({ ...time, offset }, BigInt(offset - time.offset) * MICROS_PER_SECOND);
}

/** Adds microseconds to a `timetz`, keeping its zone and wrapping around at midnight. */
export function shiftTimetz({ micros, offset }: ZonedTime, by: bigint): bigint {
  return packTimetz({ micros: shiftTime(micros, by), offset });
}
