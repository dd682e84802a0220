/**
 * SASLprep (RFC 4013) as PostgreSQL and libpq apply it to passwords. They differ from the RFC, and from the libraries
 * that follow it, in two ways: characters are checked before they are normalized, and a password that fails the check is
 * used as it is.
 */
import CLASSES from './data/stringprep.json' with { type: 'json' };

const SPACES = /[\u00a0\u1680\u2000-\u200b\u202f\u205f\u3000]/gu;
const INVISIBLE =
  /\u00ad|\u034f|\u1806|[\u180b-\u180d]|\u200c|\u200d|\u2060|[\ufe00-\ufe0f]|\ufeff/gu;

/** Returns the form of the password that is hashed. */
export function saslprep(password: string): string {
  const prepared = normalizedPassword(password);
  return prepared === password || isAllowed(mapped(password)) ? prepared : password;
}

/**
 * Returns the forms of the password that a stored verifier may be derived from. Releases up to version 3 also
 * normalized passwords with prohibited characters.
 */
export function passwordForms(password: string): readonly string[] {
  return [...new Set([saslprep(password), normalizedPassword(password)])];
}

function normalizedPassword(password: string): string {
  return mapped(password).normalize('NFKC');
}

function mapped(password: string): string {
  return password.replaceAll(SPACES, ' ').replaceAll(INVISIBLE, '');
}

function isAllowed(text: string): boolean {
  if (text === '' || new RegExp(classOf(CLASSES.data.prohibited), 'u').test(text)) return false;
  const rightToLeft = classOf(CLASSES.data.rightToLeft);
  if (!new RegExp(rightToLeft, 'u').test(text)) return true;
  const isEnclosed = [`^${rightToLeft}`, `${rightToLeft}$`].every((end) =>
    new RegExp(end, 'u').test(text),
  );
  return isEnclosed && !new RegExp(classOf(CLASSES.data.leftToRight), 'u').test(text);
}

function classOf(ranges: string): string {
  return `[${ranges.replaceAll(/[0-9a-f]+/g, '\\u{$&}').replaceAll(/\s/g, '')}]`;
}
