/** The types of settings: the values that each accepts, and the canonical form in which they are stored and shown. */
import { must } from '../../../base/assert.ts';
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { roundHalfEven } from '../../types/numeric/rounding.ts';

export interface SettingDefinition {
  /** The name as SHOW and ParameterStatus spell it. */
  readonly name: string;
  readonly defaultValue: string;
  /** Whether the value is sent to the client at startup and whenever it changes. */
  readonly isReported?: boolean;
  /** Set if the setting cannot be changed. The text is appended to the "cannot be changed" error message. */
  readonly fixed?: string;
  /** Validates a value and returns its canonical form, or fails with 22023. `current` is the value now in effect. */
  readonly parse: (text: string, name: string, current: string) => string;
  /** Set for a duration or a size. */
  readonly unit?: BaseUnit | undefined;
  readonly description?: string | undefined;
}

const TRUE_WORDS = new Set(['on', 'true', 'yes', '1', 't', 'y', 'tr', 'tru', 'ye']);
const FALSE_WORDS = new Set(['off', 'false', 'no', '0', 'f', 'n', 'of', 'fa', 'fal', 'fals']);
const INT_MAX = 2 ** 31 - 1;
const STARTS_WITH_NUMBER = /^\s*[+-]?\.?\d/;

/** The units of one dimension with their factors, from the largest to the smallest. */
interface Units {
  readonly factors: readonly (readonly [name: string, factor: number])[];
  readonly hint: string;
}

const TIME: Units = {
  factors: Object.entries({ d: 86400000, h: 3600000, min: 60000, s: 1000, ms: 1, us: 0.001 }),
  hint: 'Valid units for this parameter are "us", "ms", "s", "min", "h", and "d".',
};
const MEMORY: Units = {
  factors: Object.entries({ TB: 1024 ** 4, GB: 1024 ** 3, MB: 1024 ** 2, kB: 1024, B: 1 }),
  hint: 'Valid units for this parameter are "B", "kB", "MB", "GB", and "TB".',
};

/** The units in which settings count. A number without a unit is in its setting's base unit. */
const BASE_UNITS = {
  ms: [TIME, 1],
  s: [TIME, 1000],
  B: [MEMORY, 1],
  kB: [MEMORY, 1024],
  '8kB': [MEMORY, 8192],
} as const;

export type BaseUnit = keyof typeof BASE_UNITS;

/** Converts a canonical duration, such as `30s` or `0`, to milliseconds. */
export function durationMs(value: string): number {
  return quantity(value, TIME, 1) ?? 0;
}

/** Converts a canonical size, such as `256MB`, to bytes. */
export function sizeBytes(value: string): number {
  return quantity(value, MEMORY, 1024) ?? 0;
}

export function readOnly(
  name: string,
  defaultValue: string,
  isReported = false,
): SettingDefinition {
  return { name, defaultValue, isReported, fixed: '', parse: (value) => value };
}

export function text(name: string, defaultValue: string, isReported = false): SettingDefinition {
  return { name, defaultValue, isReported, parse: (value) => value };
}

export function bool(name: string, defaultValue: string): SettingDefinition {
  return { name, defaultValue, parse: parseBool };
}

export function enumerated(
  name: string,
  defaultValue: string,
  values: readonly string[],
): SettingDefinition {
  return {
    name,
    defaultValue,
    parse: (value) => {
      const word = value.toLowerCase();
      if (values.includes(word)) return word;
      throw invalidValue(name, value, `Available values: ${values.join(', ')}.`);
    },
  };
}

export function integer(
  name: string,
  defaultValue: string,
  min: number,
  max: number,
): SettingDefinition {
  return {
    name,
    defaultValue,
    parse: (value) => {
      const number = Number(value);
      if (value.trim() === '' || !Number.isFinite(number)) throw invalidValue(name, value);
      return String(inRange(name, Math.round(number), min, max));
    },
  };
}

export function real(
  name: string,
  defaultValue: string,
  min: number,
  max = Infinity,
): SettingDefinition {
  return {
    name,
    defaultValue,
    parse: (value) => {
      const number = Number(value);
      if (value.trim() === '' || Number.isNaN(number)) throw invalidValue(name, value);
      return String(inRange(name, number, min, max));
    },
  };
}

/**
 * Defines a setting that accepts only one value, because the others would change query results and are not implemented.
 */
export function fixed(
  name: string,
  value: string,
  kind = bool(name, value),
  refusal?: string,
): SettingDefinition {
  return {
    ...kind,
    parse: (text, ...rest) => {
      const wanted = kind.parse(text, ...rest);
      if (wanted === value) return value;
      throw notSupported(refusal ?? `${name} = ${wanted} is not supported`);
    },
  };
}

function inRange(name: string, value: number, min: number, max: number, unit = ''): number {
  if (value >= min && value <= max) return value;
  const upper = max === Infinity ? '1.79769e+308' : max;
  throw new SqlError(
    SQLSTATE.INVALID_PARAMETER_VALUE,
    `${`${value} ${unit}`.trim()} is outside the valid range for parameter "${name}" (${min} .. ${upper})`,
  );
}

/** Defines a duration or a size, which is rounded to a whole number of `unit`. `min` and `max` are in that unit. */
export function measured(
  name: string,
  defaultValue: string,
  unit: BaseUnit,
  min = 0,
  max = INT_MAX,
): SettingDefinition {
  const [units, base] = BASE_UNITS[unit];
  return {
    name,
    defaultValue,
    unit,
    parse: (value) => {
      const count = inRange(name, countOf(name, value, unit), min, max, unit);
      return count <= 0 ? String(count) : show(count * base, units);
    },
  };
}

/** Defines a size that Quorate itself uses. Unlike PostgreSQL's sizes, it keeps single bytes and has no maximum. */
export function exactSize(name: string, defaultValue: string, minKb = 0): SettingDefinition {
  const kind = measured(name, defaultValue, 'kB', minKb);
  const parse: SettingDefinition['parse'] = (value, ...rest) => {
    const bytes = Math.round(sizeBytes(value));
    const isValid = bytes > 0 && bytes >= minKb * 1024 && Number.isFinite(bytes);
    return isValid ? show(bytes, MEMORY) : kind.parse(value, ...rest);
  };
  return { ...kind, parse };
}

/** Shows a whole number of milliseconds or bytes in the largest unit that divides it. */
function show(amount: number, { factors }: Units): string {
  const [unit, factor] = must(factors.find(([, each]) => amount % each === 0));
  return `${amount / factor}${unit}`;
}

/** Converts a value such as `1min` to the nearest whole number of `unit`. A tie goes to the even number. */
export function countOf(name: string, value: string, unit: BaseUnit): number {
  const [units, base] = BASE_UNITS[unit];
  const amount = quantity(value, units, base);
  if (amount === undefined)
    throw invalidValue(name, value, STARTS_WITH_NUMBER.test(value) ? units.hint : undefined);
  const count = roundHalfEven(amount / base);
  if (Math.abs(count) > INT_MAX) throw invalidValue(name, value, 'Value exceeds integer range.');
  return count;
}

/** Returns a canonical value as `pg_settings` shows it. A duration or a size is a plain number of the setting's unit. */
export function inBaseUnit({ unit }: SettingDefinition, value: string): string {
  if (unit === undefined) return value;
  const [units, base] = BASE_UNITS[unit];
  return String(roundHalfEven(must(quantity(value, units, base)) / base));
}

export function milliseconds(name: string, defaultValue = '0'): SettingDefinition {
  return measured(name, defaultValue, 'ms');
}

/** Makes SHOW print a plain number of the setting's unit, as PostgreSQL does for the options of a socket. */
export function withoutShownUnit(kind: SettingDefinition): SettingDefinition {
  return { ...kind, parse: (...args) => inBaseUnit(kind, kind.parse(...args)) };
}

/** Returns milliseconds or bytes. `base` is the factor of a number without a unit. */
function quantity(value: string, { factors }: Units, base: number): number | undefined {
  const [, number, unit = ''] =
    /^\s*(0x[\da-f]+|[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?)\s*(?:([a-z]+)\s*)?$/.exec(
      value.toLowerCase(),
    ) ?? [];
  const factor = unit === '' ? base : factors.find(([each]) => each.toLowerCase() === unit)?.[1];
  return number === undefined || factor === undefined ? undefined : Number(number) * factor;
}

function parseBool(value: string, name: string): string {
  const word = value.toLowerCase();
  if (TRUE_WORDS.has(word)) return 'on';
  if (FALSE_WORDS.has(word)) return 'off';
  throw new SqlError(
    SQLSTATE.INVALID_PARAMETER_VALUE,
    `parameter "${name}" requires a Boolean value`,
  );
}

export function invalidValue(
  name: string,
  value: string,
  hint?: string,
  detail?: string,
): SqlError {
  return new SqlError(
    SQLSTATE.INVALID_PARAMETER_VALUE,
    `invalid value for parameter "${name}": "${value}"`,
    { hint, detail },
  );
}
