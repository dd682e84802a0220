/** The text form of rows: `(1,"a b",)`. A field without any character is NULL; blanks belong to their field. */
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { trimSpace } from './characters.ts';
import { doubled, escaped } from './escaping.ts';

/** `(1,"a b",)`: the texts of the fields, nothing for NULL. */
export function encodeRecord(fields: readonly (string | null)[]): string {
  const shown = fields.map((text) => {
    if (text === null) return '';
    return text === '' || /["\\(), \t-\r]/.test(text)
      ? `"${escaped(text, /"+|\\+/g, doubled)}"`
      : text;
  });
  return `(${shown.join()})`;
}

/** The texts of `count` fields; 22P02 where there are not as many. */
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
