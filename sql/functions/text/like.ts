/**
 * Pattern matching for LIKE and ILIKE. The pattern is split at `%`, and each piece is searched for once, from left to
 * right. There is no backtracking, so the time is linear in the length of the text.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { PatternCache } from './pattern-cache.ts';
import { mapPieces } from '../../types/text/characters.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import { registerWorkCache, spend } from '../../../base/work-budget.ts';
import { findText } from '../../types/text/find-text.ts';
import { threshold } from '../../../base/thresholds.ts';

type Matcher = (text: string) => boolean;

const matcherCache = new PatternCache<Matcher>();
const EMPTY_PATTERN = { pattern: '', isFolded: false, escape: '', matches: plainMatcher(['']) };
/** The most recently used pattern. Consecutive rows usually share it, which saves the cache lookup. */
let latest = EMPTY_PATTERN;
registerWorkCache(() => (latest = EMPTY_PATTERN));

/**
 * Returns true if the text matches the pattern. `isFolded` selects ILIKE. `escape` is one character, or empty to
 * disable escaping.
 */
export function matchesLike(
  text: string,
  pattern: string,
  isFolded = false,
  escape = '\\',
): boolean {
  if (pattern === latest.pattern && isFolded === latest.isFolded && escape === latest.escape) {
    return latest.matches(text);
  }
  const key = `${isFolded ? 'i' : 'c'}${escape}\0${pattern}`;
  const matcher =
    matcherCache.get(key) ?? matcherCache.add(key, () => compile(pattern, isFolded, escape));
  latest = { pattern, isFolded, escape, matches: matcher };
  return matcher(text);
}

/**
 * One position in a pattern: a literal character, undefined for `_`, or null for an escape character at the end of the
 * pattern.
 */
type Unit = string | undefined | null;
type Piece = readonly Unit[];

function compile(pattern: string, isFolded: boolean, escape: string): Matcher {
  const pieces = foldedPiecesOf(pattern, isFolded, escape);
  const [first = []] = pieces;
  const last = pieces.at(-1) ?? [];
  const matches: Matcher = pieces.every((piece) => piece.every((unit) => typeof unit === 'string'))
    ? plainMatcher(pieces.map((piece) => piece.join('')))
    : pieces.length === 1
      ? (text) => endOfPiece(text, first, 0) === text.length
      : (text) => matchPieces(text, first, pieces.slice(1, -1), last);
  return isFolded ? (text) => matches(foldCase(text)) : matches;
}

/** Splits a pattern at `%`. For ILIKE, the pieces are in lower case. */
export function foldedPiecesOf(pattern: string, isFolded: boolean, escape: string): Piece[] {
  return isFolded ? piecesOf(foldCase(pattern), foldCase(escape)) : piecesOf(pattern, escape);
}

function piecesOf(pattern: string, escape: string): Piece[] {
  const pieces: Unit[][] = [[]];
  const units = Array.from(pattern);
  for (let i = 0; i < units.length; i++) {
    const unit = units[i] ?? '';
    if (unit === escape) {
      pieces.at(-1)?.push(units[++i] ?? null);
    } else if (unit === '%') pieces.push([]);
    else pieces.at(-1)?.push(unit === '_' ? undefined : unit);
  }
  return pieces;
}

function plainMatcher(parts: readonly string[]): Matcher {
  const [first = ''] = parts;
  if (parts.length === 1) return (text) => text === first;
  const last = parts.at(-1) ?? '';
  const inner = parts.slice(1, -1).filter((part) => part !== '');
  return (text) => {
    const end = text.length - last.length;
    if (end < first.length || !text.startsWith(first) || !text.endsWith(last)) return false;
    let at = first.length;
    for (const part of inner) {
      const found = findText(text, part, at);
      if (found < 0) return false;
      at = found + part.length;
    }
    return at <= end;
  };
}

function matchPieces(text: string, first: Piece, inner: readonly Piece[], last: Piece): boolean {
  let at = endOfPiece(text, first, 0);
  if (at === undefined) return false;
  for (const piece of inner) {
    at = findPiece(text, piece, at);
    if (at === undefined) return false;
  }
  const start = startOfLast(text, last.length);
  return start !== undefined && start >= at && endOfPiece(text, last, start) === text.length;
}

export function trailingEscape(): never {
  throw new SqlError('22025', 'LIKE pattern must not end with escape character');
}

/** Matches the piece at offset `at`. Returns the offset after the match, or undefined if it does not match there. */
function endOfPiece(text: string, piece: Piece, at: number): number | undefined {
  let end = at;
  for (const unit of piece) {
    if (end >= text.length) return undefined;
    if (unit === null) trailingEscape();
    if (unit === undefined) end += (text.codePointAt(end) ?? 0) > 0xffff ? 2 : 1;
    else if (text.startsWith(unit, end)) end += unit.length;
    else return undefined;
  }
  return end;
}

function findPiece(text: string, piece: Piece, from: number): number | undefined {
  if (piece.length > SHORT_PIECE.value && !piece.includes(null))
    return findLongPiece(text, piece, from);
  for (let at = from; at <= text.length; at++) {
    if ((at & 1023) === 1023) spend(piece.length * 100);
    const end = endOfPiece(text, piece, at);
    if (end !== undefined) return end;
  }
  return undefined;
}

/**
 * Longest piece that is searched for naively. A naive search takes time proportional to the text length times the piece
 * length.
 */
const SHORT_PIECE = threshold('like.SHORT_PIECE', 16, 1);

/**
 * Searches for a piece with the shift-and algorithm. Bit i of the state is set if the piece's first i + 1 units match
 * the text ending at the current offset.
 */
function findLongPiece(text: string, piece: Piece, from: number): number | undefined {
  if (text.length - from < piece.length) return undefined;
  const { any, byCode } = masksOf(piece);
  const state = new Int32Array(any.length);
  const last = piece.length - 1;
  for (let at = from; at < text.length;) {
    const code = text.codePointAt(at) ?? 0;
    at += code > 0xffff ? 2 : 1;
    spend(state.length / 32);
    const mask = byCode.get(code) ?? any;
    for (let i = 0, carry = 1; i < state.length; i++) {
      const word = state[i] ?? 0;
      state[i] = ((word << 1) | carry) & (mask[i] ?? 0);
      carry = word >>> 31;
    }
    if ((((state[last >> 5] ?? 0) >>> (last & 31)) & 1) === 1) return at;
  }
  return undefined;
}

/**
 * Bit masks for the shift-and search. Bit i of a character's mask is set if the character matches unit i of the piece.
 */
interface Masks {
  /** Mask for characters that do not occur in the piece, which match only `_`. */
  readonly any: Int32Array;
  readonly byCode: ReadonlyMap<number, Int32Array>;
}

const knownMasks = new WeakMap<Piece, Masks>();

function masksOf(piece: Piece): Masks {
  const known = knownMasks.get(piece);
  if (known !== undefined) return known;
  const any = new Int32Array(Math.ceil(piece.length / 32));
  const byCode = new Map<number, Int32Array>();
  const set = (mask: Int32Array, i: number): Int32Array => {
    mask[i >> 5] = (mask[i >> 5] ?? 0) | (1 << (i & 31));
    return mask;
  };
  for (const [i, unit] of piece.entries()) if (unit === undefined) set(any, i);
  requireHeap(new Set(piece).size * any.byteLength);
  for (const [i, unit] of piece.entries()) {
    const code = unit?.codePointAt(0);
    if (code !== undefined) byCode.set(code, set(byCode.get(code) ?? any.slice(), i));
  }
  knownMasks.set(piece, { any, byCode });
  return { any, byCode };
}

/** Returns the offset of the last `count` code points, or undefined if the text is shorter. */
function startOfLast(text: string, count: number): number | undefined {
  let at = text.length;
  for (let i = 0; i < count; i++) {
    if (at <= 0) return undefined;
    at -= at > 1 && (text.charCodeAt(at - 1) & 0xfc00) === 0xdc00 ? 2 : 1;
  }
  return at;
}

/** Lowercases a text without changing its number of characters, which `_` depends on. */
function foldCase(text: string): string {
  const whole = text.toLowerCase();
  if (whole.length === text.length) return whole;
  const foldUnit = (unit: string): string => {
    const lower = unit.toLowerCase();
    return lower.length === unit.length ? lower : unit;
  };
  return mapPieces(text, (piece) => Array.from(piece, foldUnit).join('')).join('');
}

/** Returns the literal prefix that every match of a LIKE pattern starts with. It is used to bound index scans. */
export function likePrefix(pattern: string, escape = '\\'): string {
  let prefix = '';
  for (let i = 0; i < pattern.length; i++) {
    const unit = pattern[i] ?? '';
    if (unit === '%' || unit === '_') break;
    if (unit === escape) {
      i++;
      prefix += pattern[i] ?? '';
    } else {
      prefix += unit;
    }
  }
  return prefix;
}
