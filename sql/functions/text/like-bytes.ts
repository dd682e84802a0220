/**
 * LIKE on UTF-8 bytes, for vectorized scans of short strings. It follows like.ts: the pattern is split at `%`, and each
 * piece is searched for once, from left to right. ILIKE is supported only for ASCII text.
 */
import { foldedPiecesOf } from './like.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Tests the text in `bytes[from, to)`. */
type ByteMatcher = (bytes: Buffer, from: number, to: number) => boolean;

/** Returns a test for the texts within one buffer. It is fastest if they are tested in ascending order. */
export type BufferMatcher = (bytes: Buffer) => (from: number, to: number) => boolean;

/** The bytes of a piece, with `ANY` for each `_`. */
type Piece = Int16Array;

const ANY = -1;
const NO_MATCH = -1;
/** The search is naive, so its time grows with the length of a piece. */
const PIECE_BYTES_MAX = threshold('like-bytes.PIECE_BYTES_MAX', 64, 1);

const SAME = Uint8Array.from({ length: 256 }, (_, byte) => byte);
const LOWER = SAME.map((byte) => (byte >= 65 && byte <= 90 ? byte + 32 : byte));

/** Returns undefined if the pattern has a long piece, or ends with the escape character. */
export function bufferMatcherOf(pattern: string, isFolded: boolean): BufferMatcher | undefined {
  const units = foldedPiecesOf(pattern, isFolded, '\\');
  if (units.some((piece) => piece.includes(null))) return undefined;
  const pieces = units.map((piece) => {
    return Int16Array.from(piece.flatMap((unit) => (unit ? [...Buffer.from(unit)] : [ANY])));
  });
  if (pieces.some((piece) => piece.length > PIECE_BYTES_MAX.value)) return undefined;
  const matches = matcherOf(pieces, units.at(-1)?.length ?? 0, isFolded ? LOWER : SAME);
  // A mismatch in the first or last piece is found at once, so only an inner piece is worth a search.
  const literal = longestLiteral(pieces.slice(1, -1));
  return (bytes) => {
    if (literal === '') return (from, to) => matches(bytes, from, to);
    // One native search skips all texts up to the next one that contains the literal.
    const all = isFolded ? bytes.latin1Slice().toLowerCase() : bytes.latin1Slice();
    let searchedFrom = Infinity;
    let found = 0;
    return (from, to) => {
      if (from < searchedFrom || (found >= 0 && found < from)) {
        searchedFrom = from;
        found = all.indexOf(literal, from);
      }
      return found >= 0 && found + literal.length <= to && matches(bytes, from, to);
    };
  };
}

/** Returns the longest run of bytes without `_`, as a binary string. */
function longestLiteral(pieces: readonly Piece[]): string {
  let [longest, run] = ['', ''];
  for (const byte of pieces.flatMap((piece) => [...piece, ANY])) {
    run = byte === ANY ? '' : run + String.fromCharCode(byte);
    if (run.length > longest.length) longest = run;
  }
  return longest;
}

function matcherOf(
  pieces: readonly Piece[],
  lastCharacters: number,
  fold: Uint8Array,
): ByteMatcher {
  const [first = new Int16Array()] = pieces;
  if (pieces.length === 1) return (bytes, from, to) => endOf(first, fold, bytes, from, to) === to;
  const inner = pieces.slice(1, -1).filter((piece) => piece.length > 0);
  const last = pieces.at(-1) ?? first;
  return (bytes, from, to) => {
    let at = first.length === 0 ? from : endOf(first, fold, bytes, from, to);
    for (let i = 0; i < inner.length && at !== NO_MATCH; i++) {
      at = find(inner[i] ?? first, fold, bytes, at, to);
    }
    if (at === NO_MATCH) return false;
    let start = to;
    for (let left = lastCharacters; left > 0;) {
      if (--start < at) return false;
      if (!isContinuation(bytes[start] ?? 0)) left--;
    }
    return endOf(last, fold, bytes, start, to) === to;
  };
}

function isContinuation(byte: number): boolean {
  return (byte & 0xc0) === 0x80;
}

/** Matches the piece at `from`, which must be the start of a character. Returns the offset after the match. */
function endOf(piece: Piece, fold: Uint8Array, bytes: Buffer, from: number, to: number): number {
  let at = from;
  for (let i = 0; i < piece.length; i++) {
    if (at >= to) return NO_MATCH;
    const byte = fold[bytes[at++] ?? 0];
    if (piece[i] === ANY) while (at < to && isContinuation(bytes[at] ?? 0)) at++;
    else if (piece[i] !== byte) return NO_MATCH;
  }
  return at;
}

/** Returns the offset after the first match of a piece that is not empty. */
function find(piece: Piece, fold: Uint8Array, bytes: Buffer, from: number, to: number): number {
  const head = piece[0];
  for (let at = from; at <= to - piece.length; at++) {
    const byte = fold[bytes[at] ?? 0] ?? 0;
    if (byte !== head && (head !== ANY || isContinuation(byte))) continue;
    const end = endOf(piece, fold, bytes, at, to);
    if (end !== NO_MATCH) return end;
  }
  return NO_MATCH;
}
