/**
 * Splits a string that lists names, such as the `regclass` input `public.my-table` or a `search_path`. The rules are
 * those of PostgreSQL's `SplitIdentifierString`, and are looser than those for identifiers in SQL: an unquoted name may
 * be a keyword, and may contain any character except white space and the separator.
 */
import { foldCase, truncateIdentifier } from '../lexer/scanner.ts';

const SPACE = ' \t\n\r\f';

/** Returns the names, with unquoted ones folded to lower case. Returns undefined if the syntax is invalid. */
export function splitNames(text: string, separator: '.' | ','): string[] | undefined {
  const names: string[] = [];
  let at = skipSpace(text, 0);
  if (at === text.length) return names;
  for (;;) {
    const isQuoted = text[at] === '"';
    const end = isQuoted ? endOfQuoted(text, at) : endOfUnquoted(text, at, separator);
    if (end <= at) return undefined;
    const written = text.slice(at, end);
    const name = isQuoted ? written.slice(1, -1).replaceAll('""', '"') : foldCase(written);
    names.push(truncateIdentifier(name));
    at = skipSpace(text, end);
    if (at === text.length) return names;
    if (text[at] !== separator) return undefined;
    at = skipSpace(text, at + 1);
  }
}

function skipSpace(text: string, start: number): number {
  let at = start;
  while (at < text.length && SPACE.includes(text.charAt(at))) at++;
  return at;
}

/** Returns the offset after the closing quote, or 0 if there is none. */
function endOfQuoted(text: string, start: number): number {
  let quote = text.indexOf('"', start + 1);
  while (quote >= 0 && text[quote + 1] === '"') quote = text.indexOf('"', quote + 2);
  return quote + 1;
}

function endOfUnquoted(text: string, start: number, separator: string): number {
  let at = start;
  while (at < text.length && text[at] !== separator && !SPACE.includes(text.charAt(at))) at++;
  return at;
}
