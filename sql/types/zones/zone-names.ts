/**
 * Resolves time zone names: IANA names, POSIX specifications (posix-zone.ts) and abbreviations. The offsets of IANA
 * zones come from Intl. Intl is slow, so its results are kept in bounded caches.
 */
import { lazy } from '../../../base/lazy.ts';
import ABBREVIATIONS from './data/zone-abbreviations.json' with { type: 'json' };
import ZONE_NAMES from './data/zone-names.json' with { type: 'json' };
import { parsePosixZone } from './posix-zone.ts';
import { must } from '../../../base/assert.ts';
import { UTC_ZONE, fixedZone, formatOffset, offsetAtLocal, offsetZone } from './time-zone.ts';
import type { TimeZone } from './time-zone.ts';
import { ProcessCache } from '../../../base/cache/process-cache.ts';
import { threshold } from '../../../base/thresholds.ts';

const UNIX_2000 = 946684800;
const OFFSET_BYTES = 64;
const MAX_CACHED_ZONES = threshold('zone-names.MAX_CACHED_ZONES', 64, 1);
const QUARTER_HOUR = 900;
/** The offset cache assumes that no change since 1972 (`FIRST_BY_PERIOD`) was reversed within this many seconds. */
const PERIOD_SECONDS = 4 * 86400;
const FIRST_BY_PERIOD = -883612800;

/**
 * Resolves a value of the TimeZone setting: a name, a POSIX specification, or hours east (`-7`, `5.5`). Returns
 * undefined if it is invalid.
 */
export function resolveTimeZone(setting: string): TimeZone | undefined {
  if (/^\s*[+-]?(\d+(?:\.\d*)?|\.\d+)$/.test(setting)) return offsetZone(Number(setting) * 3600);
  return zoneByName(setting);
}

const zones = new Map<string, TimeZone>();

/** Resolves a case-insensitive IANA name or a POSIX specification. Returns undefined if the name is neither. */
export function zoneByName(name: string): TimeZone | undefined {
  const cached = zones.get(name);
  if (cached !== undefined) return cached;
  const zone = makeZone(name);
  if (zone === undefined) return undefined;
  if (zones.size >= MAX_CACHED_ZONES.value) zones.clear();
  zones.set(name, zone);
  return zone;
}

function makeZone(name: string): TimeZone | undefined {
  if (name === '' || name.length > 255) return undefined;
  const known = zoneNames().get(name.toLowerCase());
  return known === undefined ? parsePosixZone(name.toUpperCase()) : ianaZone(known);
}

export function allZones(): readonly TimeZone[] {
  return [...zoneNames().values()].map(ianaZone);
}

interface KnownZone {
  readonly name: string;
  /** For each UTC offset, its abbreviations with the Unix time from which each applies. */
  readonly abbreviations: ReadonlyMap<number, readonly (readonly [number, string])[]>;
  /** The UTC offsets at the instants that have been looked up. */
  readonly offsets: ProcessCache<number, number>;
}

const zoneNames = lazy(() => {
  const known = new Map<string, KnownZone>();
  for (const [line, names] of Object.entries(ZONE_NAMES.data.zones)) {
    const abbreviations = readAbbreviations(line);
    for (const name of names.split(' '))
      known.set(name.toLowerCase(), { name, abbreviations, offsets: new ProcessCache() });
  }
  return known;
});

function readAbbreviations(line: string): KnownZone['abbreviations'] {
  const byOffset = new Map<number, [number, string][]>();
  for (const [, text = '', minutes, since] of line.matchAll(/(\S+):([-.\d]+)(?:@(\d+))?/g)) {
    const offset = Number(minutes) * 60;
    byOffset.getOrInsert(offset, []).push([since === undefined ? -Infinity : Number(since), text]);
  }
  return byOffset;
}

function ianaZone({ name, abbreviations, offsets }: KnownZone): TimeZone {
  // UTC avoids Intl. Creating a process's first `DateTimeFormat` takes tens of milliseconds, and most sessions need
  // none.
  const format =
    name === 'UTC'
      ? undefined
      : new Intl.DateTimeFormat('en-US', { timeZone: name, timeZoneName: 'longOffset' });
  const ask = (utcSeconds: number): number => {
    const cached = offsets.get(utcSeconds);
    if (cached !== undefined) return cached;
    const offset = offsetFromIntl(must(format), utcSeconds);
    offsets.set(utcSeconds, offset, OFFSET_BYTES);
    return offset;
  };
  const offsetAt = (utcSeconds: number): number => {
    if (format === undefined) return 0;
    if (utcSeconds < FIRST_BY_PERIOD) return ask(utcSeconds);
    // Halve the period until it contains no change of offset. Nearby instants visit the same cached bounds.
    let low = Math.floor(utcSeconds / PERIOD_SECONDS) * PERIOD_SECONDS;
    let high = low + PERIOD_SECONDS;
    while (high - low > 1 && ask(low) !== ask(high)) {
      const middle = Math.floor((low + high) / 2);
      if (utcSeconds < middle) high = middle;
      else low = middle;
    }
    return ask(low);
  };
  const abbreviationAt = (utcSeconds: number): string => {
    const offset = offsetAt(utcSeconds);
    const unix = utcSeconds + UNIX_2000;
    // An offset that is not a multiple of 15 minutes is local mean time (LMT), from before standard time zones.
    const usual = offset % QUARTER_HOUR === 0 ? '-' : 'LMT';
    const text = abbreviations.get(offset)?.findLast(([since]) => unix >= since)?.[1] ?? usual;
    return text === '-' ? formatOffset(offset).replaceAll(':', '') : text;
  };
  return { name, offsetAt, abbreviationAt, isFixed: /^(UTC|GMT|Etc\/.*|[EMH]ST)$/.test(name) };
}

/**
 * Returns a zone's UTC offset according to Intl. Intl accepts only instants within 8.64e15 ms of 1970, so more distant
 * instants are clamped.
 */
function offsetFromIntl(format: Intl.DateTimeFormat, utcSeconds: number): number {
  const ms = Math.max(-8.6e15, Math.min(8.6e15, (utcSeconds + UNIX_2000) * 1000));
  const text = format.formatToParts(ms).find((part) => part.type === 'timeZoneName')?.value ?? '';
  const match = /^GMT([+-])(\d{2}):(\d{2})(?::(\d{2}))?$/.exec(text);
  if (match === null) return 0;
  const seconds = Number(match[2]) * 3600 + Number(match[3]) * 60 + Number(match[4] ?? 0);
  return match[1] === '-' ? -seconds : seconds;
}

/** Maps each abbreviation to its offset in minutes east, or to the name of the zone that defines its offset. */
const zoneAbbreviations = lazy(() => {
  const known = new Map<string, number | string>();
  for (const [meaning, names] of Object.entries(ABBREVIATIONS.data.meanings)) {
    const minutes = Number(meaning);
    for (const name of names.split(' ')) {
      known.set(name.toLowerCase(), Number.isNaN(minutes) ? meaning : minutes);
    }
  }
  return known;
});

/** The period from 2011 to 2014 in which MSK was UTC+4, in seconds since 2000-01-01 UTC. */
const MSK_FOUR_HOURS = [354495600, 467589600] as const;

function moscowOffset(utcSeconds: number): number {
  const isFour = utcSeconds >= MSK_FOUR_HOURS[0] && utcSeconds < MSK_FOUR_HOURS[1];
  return (isFour ? 4 : 3) * 3600;
}

/**
 * The zone of the abbreviation MSK. It always has Moscow's standard offset, even on dates when Moscow observed daylight
 * saving time.
 */
const MOSCOW_TIME: TimeZone = {
  name: 'MSK',
  offsetAt: moscowOffset,
  abbreviationAt: () => 'MSK',
  isFixed: false,
  offsetAtLocal: (localSeconds) => {
    const moscow = zoneByName('Europe/Moscow') ?? UTC_ZONE;
    return moscowOffset(localSeconds - offsetAtLocal(moscow, localSeconds));
  },
};

/** Returns all abbreviations accepted in date and time input, sorted and in upper case. */
export function allAbbreviations(): readonly string[] {
  return [...zoneAbbreviations().keys()].map((name) => name.toUpperCase()).sort();
}

const ALWAYS_SUMMER: ReadonlySet<string> = new Set(ABBREVIATIONS.data.summer.split(' '));

/**
 * Returns whether daylight saving time is in effect. This is true for a daylight saving abbreviation, or if the offset
 * is greater than it was half a year earlier.
 */
export function isDaylightSavingTime(zone: TimeZone, utcSeconds: number): boolean {
  if (ALWAYS_SUMMER.has(zone.name)) return true;
  return zone.offsetAt(utcSeconds) > zone.offsetAt(utcSeconds - 15_768_000);
}

/**
 * Resolves a case-insensitive abbreviation for date input and AT TIME ZONE. Returns undefined if it is unknown. The
 * TimeZone setting does not use this lookup.
 */
export function zoneByAbbreviation(text: string): TimeZone | undefined {
  const lower = text.toLowerCase();
  const meaning = zoneAbbreviations().get(lower);
  if (meaning === undefined) return undefined;
  if (lower === 'msk') return MOSCOW_TIME;
  const name = text.toUpperCase();
  return typeof meaning === 'number' ? fixedZone(name, meaning * 60) : zoneByName(meaning);
}
