/**
 * Escapes text from a file for display on a terminal. An unescaped control character could move the cursor or change
 * the window title.
 */

const SHOWN_MAX = 60;

/**
 * Matches control characters, format characters such as bidirectional overrides, lone surrogates, and the Unicode line
 * and paragraph separators.
 */
const UNPRINTABLE = /[\p{Cc}\p{Cf}\p{Cs}\u2028\u2029]/gu;

export function printable(text: string): string {
  return text.replace(UNPRINTABLE, escaped);
}

/** Formats a value for a message: escaped, in double quotes, and truncated if it is long. */
export function quoteForMessage(text: string): string {
  const characters = Array.from(text.slice(0, 2 * SHOWN_MAX));
  const isLong = text.length > 2 * SHOWN_MAX || characters.length > SHOWN_MAX;
  return `"${printable(characters.slice(0, SHOWN_MAX).join(''))}${isLong ? '…' : ''}"`;
}

function escaped(character: string): string {
  if (character === '\n') return '\\n';
  if (character === '\t') return '\\t';
  const code = character.codePointAt(0) ?? 0;
  return `\\u${code.toString(16).padStart(4, '0')}`;
}
