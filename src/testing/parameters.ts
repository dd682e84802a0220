/** Converts JavaScript values to statement parameters in the same way as the `pg` driver. */
import { loadedPg } from './pg-package.ts';

export type WireValue = string | Buffer | null;

export function wireValueOf(value: unknown): WireValue {
  if (value === null || value === undefined) return null;
  const { toPostgres } = value as { toPostgres?: unknown };
  if (typeof toPostgres === 'function') return wireValueOf(toPostgres.call(value, wireValueOf));
  if (!ArrayBuffer.isView(value)) return textOf(value);
  return Buffer.from(new Uint8Array(value.buffer, value.byteOffset, value.byteLength));
}

function textOf(value: unknown): string {
  switch (typeof value) {
    case 'string':
      return value;
    case 'number':
    case 'bigint':
    case 'boolean':
      return String(value);
    case 'object':
      return objectText(value as object);
    default:
      throw new TypeError(`a ${typeof value} cannot be a statement parameter`);
  }
}

function objectText(value: object): string {
  if (Array.isArray(value)) return `{${value.map(elementText).join(',')}}`;
  // `instanceof` would fail here, because fake timer libraries replace the `Date` class.
  if (Object.prototype.toString.call(value) === '[object Date]') return dateText(value as Date);
  return JSON.stringify(value);
}

function elementText(element: unknown): string {
  const value = wireValueOf(element);
  if (value === null) return 'NULL';
  const text = typeof value === 'string' ? value : `\\x${value.toString('hex')}`;
  return Array.isArray(element) ? text : `"${text.replace(/["\\]/g, '\\$&')}"`;
}

/** Formats a date in local time by default, because `timestamp` and `date` results are parsed as local time too. */
function dateText(date: Date): string {
  if (Number.isNaN(date.getTime())) throw new TypeError('an invalid Date cannot be a parameter');
  const pad = (number: number, length = 2): string => String(number).padStart(length, '0');
  const isUtc = loadedPg()?.defaults.parseInputDatesAsUTC === true;
  const part = (name: 'FullYear' | 'Month' | 'Date' | 'Hours' | 'Minutes' | 'Seconds'): number =>
    isUtc ? date[`getUTC${name}`]() : date[`get${name}`]();
  const year = part('FullYear');
  const day = `${pad(year < 1 ? 1 - year : year, 4)}-${pad(part('Month') + 1)}-${pad(part('Date'))}`;
  const time = [part('Hours'), part('Minutes'), part('Seconds')].map((each) => pad(each));
  const behind = isUtc ? 0 : date.getTimezoneOffset();
  const minutes = Math.trunc(Math.abs(behind));
  const zone = `${behind > 0 ? '-' : '+'}${pad(Math.floor(minutes / 60))}:${pad(minutes % 60)}`;
  return `${day}T${time.join(':')}.${pad(date.getMilliseconds(), 3)}${zone}${year < 1 ? ' BC' : ''}`;
}
