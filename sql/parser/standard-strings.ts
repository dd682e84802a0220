/**
 * Supports `standard_conforming_strings = off` by rewriting a client's text on arrival: `'a\n'` becomes `E'a\n'`. The
 * caches, replays and stored definitions therefore see only text whose meaning does not depend on the setting.
 */
import type { Work } from '../../base/work.ts';
import { scanInParts } from './lexer/scanner.ts';
import * as T from './lexer/tokens.ts';
import { quoteLiteral } from './print/print.ts';

/** Also rewrites the body of a DO statement or of a new routine, but not the bodies that are nested in it. */
export function* withStandardStrings(text: string, isBody = false): Work<string> {
  if (!text.includes('\\')) return text;
  const tokens = yield* scanInParts(text, undefined, false);
  let result = '';
  let copied = 0;
  let verb = tokens[0]?.tokenType;
  for (const [i, { tokenType, image, value, startOffset }] of tokens.entries()) {
    yield 1;
    if (tokenType === T.Semicolon) verb = tokens[i + 1]?.tokenType;
    if (!image.includes('\\')) continue;
    const isCode = verb === T.K.do || (verb === T.K.create && tokens[i - 1]?.tokenType === T.K.as);
    // The space separates the prefix from a preceding word. An invalid literal gets the prefix too, and so still fails.
    const standard =
      isCode && !isBody && tokenType === T.StringLiteral
        ? ` ${quoteLiteral(yield* withStandardStrings(value, true))}`
        : image.replace(/^n?'/iu, " E'");
    result += text.slice(copied, startOffset) + standard;
    copied = startOffset + image.length;
  }
  return result + text.slice(copied);
}
