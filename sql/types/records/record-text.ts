/**
 * The text format of records, such as `(1,"a b",)`. An empty unquoted field is NULL. Whitespace is part of its field.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { trimSpace } from '../text/characters.ts';
import { doubled, escaped } from '../text/escaping.ts';

/** Formats field texts as a record literal, quoting them where needed. A NULL field is left empty. */
export function encodeRecord(fields: readonly (string | null)[]): string {
  const shown = fields.map((text) => {
    if (text === null) return '';
    return text === '' || /["\\(), \t-\r]/.test(text)
      ? `"${escaped(text, /"+|\\+/g, doubled)}"`
      : text;
  });
  return `(${shown.join()})`;
}

/**
 * Splits a record literal into field texts. Throws 22P02 if it is malformed or does not have exactly `count` fields.
 */
export function decodeRecord(text: string, count: number): (string | null)[] {
  const malformed = (detail: string): SqlError => {
    const message = `malformed record literal: "${text}"`;
    return new SqlError(SQLSTATE.INVALID_TEXT_REPRESENTATION, message, { detail });
  };
  let at = text.indexOf('(') + 1;
  if (at === 0 || trimSpace(text.slice(0, at)) !== '(')
    throw malformed('Missing left parenthesis.');
  const next = (): string => {
    if (at >= text.length) throw malformed('Unexpected end of input.');
    return text.charAt(at++);
  };
  const isAtEnd = (): boolean => text[at] === ',' || text[at] === ')';
  const readField = (): string => {
    let field = '';
    for (let isQuoted = false; isQuoted || !isAtEnd();) {
      const char = next();
      if (char === '\\' || (char === '"' && isQuoted && text[at] === '"')) field += next();
      else if (char === '"') isQuoted = !isQuoted;
      else field += char;
    }
    return field;
  };
  const fields = Array.from({ length: count }, (_, i) => {
    if (i > 0 && next() !== ',') throw malformed('Too few columns.');
    return isAtEnd() ? null : readField();
  });
  if (next() !== ')') throw malformed('Too many columns.');
  if (trimSpace(text.slice(at)) !== '') throw malformed('Junk after right parenthesis.');
  return fields;
}
