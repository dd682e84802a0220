/**
 * Compacts a span of the engine piece by piece. LevelDB cannot cancel a compaction, and closing the database waits for
 * it, so the size of a piece bounds how long a node takes to stop.
 */
import type { Engine } from './engine.ts';
import { threshold } from '../../base/thresholds.ts';

/** Each piece also rewrites the files that cross its ends, so much smaller pieces would waste work. */
const PIECE_BYTES = threshold('compact-in-pieces.PIECE_BYTES', 128 << 20, 4000);
/** The end of a piece is searched for within this many bytes after the common prefix of the span. */
const SEARCH_KEY_BYTES = threshold('compact-in-pieces.SEARCH_KEY_BYTES', 64, 4);

interface SizedSpan {
  readonly start: string;
  readonly end: string;
  readonly sizeBytes: number;
}

export async function compactInPieces(
  engine: Engine,
  span: SizedSpan,
  isStopped: () => boolean,
): Promise<void> {
  const { end } = span;
  let { start, sizeBytes } = span;
  while (!isStopped()) {
    const pieceEnd = sizeBytes <= PIECE_BYTES.value ? end : await endOfPiece(engine, start, end);
    await engine.compact?.(start, pieceEnd);
    if (pieceEnd === end) return;
    start = pieceEnd;
    sizeBytes = await engine.approximateSize(start, end);
  }
}

/**
 * Finds the end of the next piece by a binary search over keys, which are treated as numbers. The result is above
 * `start` and at most `end`.
 */
async function endOfPiece(engine: Engine, start: string, end: string): Promise<string> {
  let common = 0;
  while (common < start.length && start[common] === end[common]) common++;
  let low = numberOf(start.slice(common));
  let high = numberOf(end.slice(common));
  let found = end;
  while (high - low > 1n) {
    const middle = (low + high) / 2n;
    const key = start.slice(0, common) + bytesOf(middle);
    const sizeBytes = await engine.approximateSize(start, key);
    if (sizeBytes < PIECE_BYTES.value / 2) low = middle;
    else if (sizeBytes <= PIECE_BYTES.value) return key;
    else [high, found] = [middle, key];
  }
  return found;
}

function numberOf(bytes: string): bigint {
  const padded = bytes.slice(0, SEARCH_KEY_BYTES.value).padEnd(SEARCH_KEY_BYTES.value, '\0');
  return BigInt(`0x${Buffer.from(padded, 'latin1').toString('hex')}`);
}

function bytesOf(number: bigint): string {
  const hex = number.toString(16).padStart(2 * SEARCH_KEY_BYTES.value, '0');
  return Buffer.from(hex, 'hex').toString('latin1');
}
