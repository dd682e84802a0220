/**
 * `time with time zone` as one integer, which orders as the type does: by the moment in UTC, then by the zone, the
 * eastern one first. So keys, comparisons and hashes are those of any other integer.
 */
import { SqlError } from '../errors/sql-error.ts';
import { MICROS_PER_SECOND } from './calendar.ts';
import { shiftTime } from './temporal.ts';

export interface ZonedTime {
  /** Local, since midnight. */
  readonly micros: bigint;
  /** Seconds east, below 18 hours. */
  readonly offset: number;
}

const ZONE_BITS = 17;
/** Above any offset: what is kept is positive. */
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

/** The same moment with another offset. */
export function timetzAt(value: bigint, offset: number): bigint {
  const time = unpackTimetz(value);
  return shiftTimetz({ ...time, offset }, BigInt(offset - time.offset) * MICROS_PER_SECOND);
}

/** A later time of the same zone, round the clock. */
export function shiftTimetz({ micros, offset }: ZonedTime, by: bigint): bigint {
  return packTimetz({ micros: shiftTime(micros, by), offset });
}
