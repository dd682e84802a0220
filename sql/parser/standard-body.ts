/** SQL-standard routine bodies: `RETURN ...` and `BEGIN ATOMIC ... END`. */
import { scan } from './lexer/scanner.ts';
import { K, Semicolon } from './lexer/tokens.ts';

/** Rewrites a SQL-standard body to a plain list of statements. Each statement keeps its offset in the text. */
export function asStatements(body: string): string {
  const tokens = scan(body);
  const isAtomic = tokens[0]?.tokenType === K.begin;
  let text = body;
  const replace = (at: number, word: string): void => {
    const { startOffset = 0, image = '' } = tokens.at(at) ?? {};
    text =
      text.slice(0, startOffset) +
      word.padEnd(image.length) +
      text.slice(startOffset + image.length);
  };
  if (isAtomic) for (const at of [0, 1, -1]) replace(at, '');
  tokens.forEach(({ tokenType }, at) => {
    const isFirst = at === (isAtomic ? 2 : 0) || tokens[at - 1]?.tokenType === Semicolon;
    if (isFirst && tokenType === K.return) replace(at, 'SELECT');
  });
  return text;
}
