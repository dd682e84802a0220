/**
 * Normalizes a statement for the statistics by replacing its constants. It works on tokens alone. Two statements
 * have the same shape if they differ only in constants, whitespace, comments and the case of unquoted words.
 */
import { scan } from './lexer/scanner.ts';
import * as T from './lexer/tokens.ts';
import type { SqlToken } from './lexer/tokens.ts';
import { K } from './lexer/tokens.ts';

export interface StatementShape {
  /** The statement as written, with `$n` in place of each constant. */
  readonly shown: string;
  /** The fingerprint, which is identical for all statements of this shape. */
  readonly words: string;
}

/** A text that was truncated inside a literal ends with an invalid token. */
const LITERALS = new Set([
  T.IntegerLiteral,
  T.DecimalLiteral,
  T.StringLiteral,
  T.BitStringLiteral,
  T.Invalid,
]);
const WORDS = new Set([K.true, K.false, K.null]);
/** Type names whose parenthesized numbers are a length or precision, and not constants. */
const SIZED_TYPES = /^(varchar|char|character|varying|numeric|decimal|bit|time(stamp)?(tz)?)$/;
/** Tokens that end an ORDER BY or GROUP BY list. */
const ENDS_LIST = new Set([K.limit, K.offset, K.having, K.select, K.for, T.RightParen]);
/** Tokens after which a minus is a sign and not a subtraction. */
const BEFORE_OPERAND = /^([(,[]|[-+*/<>=]+|select|where|and|or|when|then|else|between|limit)$/i;

export function shapeOf(text: string): StatementShape {
  const tokens = scan(text).filter(({ tokenType }) => tokenType !== T.Semicolon);
  return shapeWithout(text, tokens, constantsIn(tokens));
}

/**
 * Normalizes a utility statement, which may contain a password or a key. Its comments are removed too, and so are the
 * unquoted values of custom settings, as in `SET app.token = abc`.
 */
export function utilityShapeOf(written: string): StatementShape {
  const { text, tokens } = withoutComments(written);
  const places = new Set(constantsIn(tokens));
  let state: 'other' | 'name' | 'custom name' | 'value' = 'other';
  const firstSet = tokens.findIndex(({ tokenType }) => tokenType === K.set);
  for (let i = firstSet; i >= 0 && i < tokens.length; i++) {
    const { tokenType, image } = tokens[i] as SqlToken;
    const isAssignment = tokenType === K.to || tokenType === T.Equals;
    if (tokenType === T.Semicolon) state = 'other';
    else if (state === 'value') {
      if (tokenType !== T.Comma) places.add(i);
      if (tokenType !== T.Comma && tokens[i + 1]?.tokenType !== T.Comma) state = 'other';
    } else if (tokenType === K.set) state = 'name';
    else if (state === 'name' && image.includes('.')) state = 'custom name';
    else if (isAssignment) state = state === 'custom name' ? 'value' : 'other';
  }
  return shapeWithout(text, tokens, places);
}

function withoutComments(written: string): { text: string; tokens: readonly SqlToken[] } {
  const tokens = scan(written);
  if (!written.includes('--') && !written.includes('/*')) return { text: written, tokens };
  let text = '';
  let at = 0;
  for (const { startOffset, image } of tokens) {
    const gap = written.slice(at, startOffset);
    text += (gap.trim() === '' ? gap : ' ') + image;
    at = startOffset + image.length;
  }
  return { text, tokens: scan(text) };
}

/** `places` has the indexes of the tokens to replace. */
function shapeWithout(
  text: string,
  tokens: readonly SqlToken[],
  places: ReadonlySet<number>,
): StatementShape {
  const parameters = tokens.filter(({ tokenType }) => tokenType === T.Parameter);
  let count = parameters.reduce((last, { image }) => Math.max(last, Number(image.slice(1))), 0);
  const words: string[] = [];
  let shown = '';
  let at = tokens[0]?.startOffset ?? 0;
  for (let i = 0; i < tokens.length; i++) {
    const token = tokens[i] as SqlToken;
    if (!places.has(i)) {
      const isSign = token.image === '-' && places.has(i + 1) && isSignAt(tokens, i);
      if (!isSign) words.push(wordOf(token));
      continue;
    }
    const isSigned = tokens[i - 1]?.image === '-' && isSignAt(tokens, i - 1);
    const { startOffset } = (isSigned ? tokens[i - 1] : undefined) ?? token;
    shown += `${text.slice(at, startOffset)}$${++count}`;
    words.push('?');
    at = token.startOffset + token.image.length;
  }
  const last = tokens.at(-1);
  if (last !== undefined) shown += text.slice(at, last.startOffset + last.image.length);
  return { shown, words: words.join('\0') };
}

function wordOf({ image }: SqlToken): string {
  return image.startsWith('"') ? image : image.toLowerCase();
}

function isSignAt(tokens: readonly SqlToken[], i: number): boolean {
  return BEFORE_OPERAND.test(tokens[i - 1]?.image ?? '');
}

/**
 * Returns the indexes of the tokens that are constants. Column ordinals in ORDER BY and GROUP BY, and type modifiers,
 * are not constants.
 */
function constantsIn(tokens: readonly SqlToken[]): ReadonlySet<number> {
  const places = new Set<number>();
  let isInList = false;
  let isInSize = false;
  for (let i = 0; i < tokens.length; i++) {
    const { tokenType } = tokens[i] as SqlToken;
    if (tokenType === T.Identifier) continue;
    const before = tokens[i - 1];
    if (tokenType === K.by) isInList = true;
    else if (tokenType === T.LeftParen || ENDS_LIST.has(tokenType)) isInList = false;
    if (tokenType === T.LeftParen) isInSize = SIZED_TYPES.test(before?.value ?? '');
    else if (tokenType === T.RightParen) isInSize = false;
    const isFirst = before?.tokenType === K.by || before?.tokenType === T.Comma;
    if (tokenType === T.IntegerLiteral && (isInSize || (isInList && isFirst))) continue;
    const isTest = before?.tokenType === K.is || before?.tokenType === K.not;
    if (LITERALS.has(tokenType) || (WORDS.has(tokenType) && !isTest)) places.add(i);
  }
  return places;
}
