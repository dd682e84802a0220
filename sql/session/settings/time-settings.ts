/** The settings that control how dates, times and intervals are parsed and printed. */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SettingValue } from '../../parser/ast/ast-statement.ts';
import type {
  DateOrder,
  DateStyle,
  FormatContext,
  IntervalStyle,
} from '../../types/format-context.ts';
import { intervalModifier } from '../../types/intervals/interval-fields.ts';
import { formatInterval } from '../../types/intervals/interval-format.ts';
import { parseInterval } from '../../types/intervals/interval-parse.ts';
import { UTC_ZONE, offsetZone } from '../../types/zones/time-zone.ts';
import { resolveTimeZone } from '../../types/zones/zone-names.ts';

/**
 * The output style or field order that each DateStyle keyword selects. German also implies DMY unless an order is
 * given.
 */
const DATE_WORDS: readonly (readonly [RegExp, DateStyle | undefined, DateOrder | undefined])[] = [
  [/^iso$/, 'ISO', undefined],
  [/^sql$/, 'SQL', undefined],
  [/^postgres/, 'Postgres', undefined],
  [/^german$/, 'German', undefined],
  [/^ymd$/, undefined, 'YMD'],
  [/^(dmy$|euro)/, undefined, 'DMY'],
  [/^(mdy|us)$|^noneuro/, undefined, 'MDY'],
];

/** Parses a DateStyle value. If it omits the style or the order, that part is taken from `current`. */
export function parseDateStyle(value: string, name: string, current: string): string {
  const words = value.trim() === '' ? [] : value.split(',').map((word) => word.trim());
  let style: DateStyle | undefined;
  let order: DateOrder | undefined;
  let hasDefault = false;
  for (const word of words) {
    const plain = word.replace(/^"(.*)"$/, '$1').toLowerCase();
    if (!/^\w+$/.test(plain)) throw invalid(name, value, 'List syntax is invalid.');
    const found = DATE_WORDS.find(([pattern]) => pattern.test(plain));
    if (plain === 'default') {
      hasDefault = true;
      continue;
    }
    if (found === undefined) throw invalid(name, value, `Unrecognized key word: "${plain}".`);
    const [, newStyle = style, newOrder = order] = found;
    const isConflict =
      (style !== undefined && newStyle !== style) || (order !== undefined && newOrder !== order);
    if (isConflict) throw invalid(name, value, 'Conflicting "datestyle" specifications.');
    style = newStyle;
    order = newOrder;
  }
  const kept = readDateStyle(hasDefault ? 'ISO, MDY' : current);
  if (style === 'German') order ??= 'DMY';
  return `${style ?? kept.dateStyle}, ${order ?? kept.dateOrder}`;
}

function readDateStyle(value: string): Pick<FormatContext, 'dateStyle' | 'dateOrder'> {
  const [dateStyle, dateOrder] = value.split(', ');
  return { dateStyle: dateStyle as DateStyle, dateOrder: dateOrder as DateOrder };
}

export function parseTimeZone(value: string, name: string): string {
  const interval = /^interval\s*'(.*)'$/i.exec(value)?.[1];
  if (interval !== undefined) return intervalZone(value, name, interval);
  const zone = resolveTimeZone(value);
  if (zone !== undefined) return zone.name;
  const isNumber = value.trim() !== '' && Number.isFinite(Number(value));
  throw invalid(name, value, isNumber ? 'UTC timezone offset is out of range.' : undefined);
}

function intervalZone(value: string, name: string, text: string): string {
  const { months, days, micros } = parseInterval(text, 'postgres');
  if (months !== 0) throw invalid(name, value, 'Cannot specify months in time zone interval.');
  if (days !== 0) throw invalid(name, value, 'Cannot specify days in time zone interval.');
  const zone = offsetZone(Number(micros / 1000000n));
  if (zone === undefined) throw invalid(name, value, 'UTC timezone offset is out of range.');
  return zone.name;
}

/** Converts any form of `SET TIME ZONE` to a setting value. Returns undefined for the default. */
export function timeZoneValue(value: SettingValue): string | undefined {
  if (value.kind === 'word' && ['local', 'default'].includes(value.text)) return undefined;
  if (value.kind !== 'interval') return value.text;
  const modifier = intervalModifier(value.intervalFields);
  const interval = parseInterval(value.text, 'postgres', modifier);
  return `INTERVAL '${formatInterval(interval, 'postgres')}'`;
}

/** Builds the date and time format from the current settings, which `show` returns. */
export function timeFormat(
  show: (name: string) => string,
): Pick<FormatContext, 'timeZone' | 'dateStyle' | 'dateOrder' | 'intervalStyle'> {
  return {
    timeZone: resolveTimeZone(show('TimeZone')) ?? UTC_ZONE,
    ...readDateStyle(show('DateStyle')),
    intervalStyle: show('IntervalStyle') as IntervalStyle,
  };
}

function invalid(name: string, value: string, detail?: string): SqlError {
  return new SqlError(
    SQLSTATE.INVALID_PARAMETER_VALUE,
    `invalid value for parameter "${name}": "${value}"`,
    { detail },
  );
}
