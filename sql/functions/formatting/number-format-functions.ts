/** `to_char` for the numeric types, and `to_number`. */
import type { Value } from '../../types/datum.ts';
import { FLOAT4, FLOAT8, INT4, INT8, NUMERIC, TEXT } from '../../types/sql-type.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import type { NumberTemplate } from './number-template.ts';
import { numberTemplate, withCurrency } from './number-template.ts';
import { bigintToChar, decimalToChar, floatToChar, integerToChar } from './to-char-number.ts';
import { numberFromTemplate } from './to-number.ts';

/** PostgreSQL marks these functions as stable because its templates depend on the locale. */
const STABLE = { volatility: 'stable' } as const;

/** The setting accepts only American English, and locales without a currency. */
function currencySymbol(locale = 'C'): string {
  return /^en/i.test(locale) ? '$' : ' ';
}

/** Declares a `to_char` overload. An empty template produces an empty string. */
function toChar<T extends Value>(
  type: SqlType<T>,
  print: (value: T, template: NumberTemplate) => string,
): FunctionEntry {
  return entry(
    'to_char',
    [type, TEXT],
    TEXT,
    (value, text, ctx) => {
      if (text === '') return '';
      const symbol = (): string => currencySymbol(ctx.setting('lc_monetary'));
      return print(value, withCurrency(numberTemplate(text), symbol));
    },
    STABLE,
  );
}

export const NUMBER_FORMAT_FUNCTIONS: readonly FunctionEntry[] = [
  toChar(INT4, (value, template) => integerToChar(value, template)),
  toChar(INT8, (value, template) => bigintToChar(value, template)),
  toChar(NUMERIC, (value, template) => decimalToChar(value, template)),
  toChar(FLOAT4, (value, template) => floatToChar(value, 6, template)),
  toChar(FLOAT8, (value, template) => floatToChar(value, 15, template)),
  entry(
    'to_number',
    [TEXT, TEXT],
    NUMERIC,
    (text, template) => numberFromTemplate(text, template),
    STABLE,
  ),
];
