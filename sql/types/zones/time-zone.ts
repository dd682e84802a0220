/**
 * Time zones, which give the UTC offset for an instant or a local time. zone-names.ts resolves zone names.
 *
 * Offsets are positive east of UTC, as in `+02`. POSIX zone specifications, such as `UTC+2` or `+02:00`, use the
 * opposite sign.
 */
import { twoDigits } from '../datetime/calendar.ts';
export interface TimeZone {
  /** The name that SHOW TimeZone prints. */
  readonly name: string;
  /** Returns the offset in seconds east of UTC at an instant, which is given in seconds since 2000-01-01 UTC. */
  offsetAt(utcSeconds: number): number;
  /** Returns the abbreviation in use at an instant, such as `UTC`, `CET` or `+02`. */
  abbreviationAt(utcSeconds: number): string;
  /** True if the offset is the same at all times. */
  readonly isFixed: boolean;
  /** Overrides the default algorithm of the function `offsetAtLocal` for this zone. */
  readonly offsetAtLocal?: (localSeconds: number) => number;
}

const DAY = 86400;

export const UTC_ZONE: TimeZone = fixedZone('UTC', 0);

/** Returns a zone with a constant offset, in seconds east of UTC. */
export function fixedZone(name: string, offset: number, abbreviation = name): TimeZone {
  return { name, offsetAt: () => offset, abbreviationAt: () => abbreviation, isFixed: true };
}

/**
 * Returns a fixed zone for an offset in seconds east, named by its POSIX specification. Returns undefined for an offset
 * of a week or more.
 */
export function offsetZone(seconds: number): TimeZone | undefined {
  const offset = Math.trunc(seconds) + 0;
  if (Math.abs(offset) >= 7 * DAY) return undefined;
  const abbreviation = formatOffset(offset);
  return fixedZone(`<${abbreviation}>${formatOffset(-offset)}`, offset, abbreviation);
}

/**
 * Returns the UTC offset for a local time, which is given in local seconds since 2000-01-01. Around a clock change, an
 * ambiguous time resolves to its second occurrence, and a skipped time uses the offset before the change.
 */
export function offsetAtLocal(zone: TimeZone, localSeconds: number): number {
  if (zone.offsetAtLocal !== undefined) return zone.offsetAtLocal(localSeconds);
  const before = zone.offsetAt(localSeconds - DAY);
  const after = zone.offsetAt(localSeconds + DAY);
  if (before === after) return before;
  const isBefore = zone.offsetAt(localSeconds - before) === before;
  const isAfter = zone.offsetAt(localSeconds - after) === after;
  if (isBefore !== isAfter) return isBefore ? before : after;
  return Math.min(before, after);
}

/** Formats a UTC offset as PostgreSQL does: `+02`, `-03:30`, `+00:19:32`. */
export function formatOffset(offset: number): string {
  const sign = offset < 0 ? '-' : '+';
  const abs = Math.abs(offset);
  const minutes = Math.floor(abs / 60) % 60;
  const seconds = abs % 60;
  let text = sign + twoDigits(Math.floor(abs / 3600));
  if (minutes !== 0 || seconds !== 0) text += `:${twoDigits(minutes)}`;
  if (seconds !== 0) text += `:${twoDigits(seconds)}`;
  return text;
}
