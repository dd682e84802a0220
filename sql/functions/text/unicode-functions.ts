/** Unicode functions: `unistr`, which decodes code point escapes, and normalization. */
import { SqlError } from '../../errors/sql-error.ts';
import { BOOL, TEXT } from '../../types/sql-type.ts';
import { decodeUnicode } from '../../parser/lexer/unicode-escapes.ts';
import { entry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';

function unistr(raw: string): string {
  const text = decodeUnicode(raw, '\\', 'function');
  if (typeof text === 'string') return text;
  switch (text.kind) {
    case 'escape':
      throw new SqlError('42601', 'invalid Unicode escape', {
        hint: 'Unicode escapes must be \\XXXX, \\+XXXXXX, \\uXXXX, or \\UXXXXXXXX.',
      });
    case 'value':
      throw new SqlError(
        '22023',
        `invalid Unicode code point: ${text.digits.replace(/^0{1,4}(?=.{4})/, '')}`,
      );
    case 'pair':
      throw new SqlError('42601', 'invalid Unicode surrogate pair');
  }
}

function normalize(text: string, form: string): string {
  if (/^nfk?[cd]$/i.test(form)) return text.normalize(form.toUpperCase());
  throw new SqlError('22023', `invalid normalization form: ${form}`);
}

function isAssigned(text: string): boolean {
  return !/\p{Cn}/u.test(text);
}

/** Returns the newest version that the runtime's tables cover, by testing a character that each version added. */
function unicodeVersion(): string {
  const added = { '17.0': '\u{1faea}', '16.0': '\u{1fae9}', '15.1': '\u2ffc' };
  return Object.entries(added).find(([, character]) => isAssigned(character))?.[0] ?? '15.0';
}

export const UNICODE_FUNCTIONS: readonly FunctionEntry[] = [
  entry('unistr', [TEXT], TEXT, (text) => unistr(text)),
  entry('unicode_assigned', [TEXT], BOOL, isAssigned),
  ...['unicode_version', 'icu_unicode_version'].map((name) =>
    entry(name, [], TEXT, unicodeVersion, { volatility: 'stable' }),
  ),
  entry('normalize', [TEXT, TEXT], TEXT, (text, form) => normalize(text, form)),
  entry('is_normalized', [TEXT, TEXT], BOOL, (text, form) => normalize(text, form) === text),
];
