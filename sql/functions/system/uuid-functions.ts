/** Time-ordered UUIDs (version 7 of RFC 9562), and the functions that inspect a UUID. */
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { INT2, INTERVAL, TIMESTAMPTZ, UUID } from '../../types/sql-type.ts';
import { addToTimestamptz } from '../../types/datetime/temporal.ts';
import type { Interval } from '../../types/datum.ts';
import type { EvalContext } from '../eval-context.ts';
import { formatUuid } from '../../types/text/uuid.ts';
import { MICROS_PER_DAY, UNIX_EPOCH_DAYS } from '../../types/datetime/calendar.ts';
import { SqlError } from '../../errors/sql-error.ts';

const UNIX_MICROS = BigInt(UNIX_EPOCH_DAYS) * MICROS_PER_DAY;
/** Version 1 counts from 1582-10-15, which is this long before 2000-01-01. */
const GREGORIAN_MICROS = 152_384n * MICROS_PER_DAY;
/** Twelve bits hold the fraction of a millisecond. This is the least step that always changes them. */
const STEP_NANOS = 245n;

function uuidV7(ctx: EvalContext, shift?: Interval): string {
  const now = ctx.ascendingNanos(STEP_NANOS);
  const micros =
    shift === undefined ? now / 1000n : addToTimestamptz(now / 1000n, shift, ctx.timeZone);
  const nanos = (micros + UNIX_MICROS) * 1000n + (now % 1000n);
  const ms = Number(nanos / 1_000_000n);
  if (nanos < 0n || ms >= 2 ** 48)
    throw new SqlError('22008', 'timestamp out of range for UUID version 7', {
      detail: 'UUID version 7 supports timestamps from 1970-01-01 to approximately year 10889.',
    });
  const bytes = Buffer.from(ctx.randomBytes(16));
  bytes.writeUIntBE(ms, 0, 6);
  bytes.writeUInt16BE(0x7000 | Number(((nanos % 1_000_000n) * 4096n) / 1_000_000n), 6);
  bytes[8] = ((bytes[8] ?? 0) & 0x3f) | 0x80;
  return formatUuid(bytes);
}

/** Only the variant of RFC 9562 has versions. */
function versionOf(uuid: string): number | null {
  return '89ab'.includes(uuid.charAt(19)) ? parseInt(uuid.charAt(14), 16) : null;
}

function timestampOf(uuid: string): bigint | null {
  const [first = '', second = '', third = ''] = uuid.split('-');
  const version = versionOf(uuid);
  if (version === 7) return BigInt(`0x${first}${second}`) * 1000n - UNIX_MICROS;
  return version === 1
    ? BigInt(`0x${third.slice(1)}${second}${first}`) / 10n - GREGORIAN_MICROS
    : null;
}

const VOLATILE = { volatility: 'volatile' } as const;

export const UUID_FUNCTIONS: readonly FunctionEntry[] = [
  entry('uuidv7', [], UUID, (ctx) => uuidV7(ctx), VOLATILE),
  entry('uuidv7', [INTERVAL], UUID, (shift, ctx) => uuidV7(ctx, shift), VOLATILE),
  entry('uuid_extract_version', [UUID], INT2, versionOf),
  entry('uuid_extract_timestamp', [UUID], TIMESTAMPTZ, timestampOf),
];
