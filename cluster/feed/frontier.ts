/**
 * How far a feed has read each of its keys. FEED-4: the frontier is kept by span and never by range, so a split, a merge
 * or a new leader cannot make it lose track of a key. Whatever lies at or below its lowest timestamp is complete.
 */
import { must } from '../../base/assert.ts';
import type { NodeId } from '../../base/ids.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { Key, Span } from '../../base/span.ts';
import { minTimestamp, TS_MAX, type Timestamp } from '../../base/timestamp.ts';
import type { FeedSection } from '../protocol/bodies/feeds.ts';

export interface Piece extends Span {
  /** All changes of the span at or below this timestamp have been received. */
  readonly ts: Timestamp;
  /** The node that last answered for the span, if it is still believed to lead it. */
  readonly node: NodeId | undefined;
  /** The monotonic time at which `ts` last rose. */
  readonly sinceMs: number;
}

export class Frontier {
  /** In key order. They cover the feed's spans exactly. */
  pieces: readonly Piece[];
  lowest: Timestamp;
  /** Counts the answers after which a piece had lost its node. */
  orphanings = 0;

  constructor(spans: readonly Span[], ts: Timestamp, nowMs: number) {
    this.pieces = spans
      .filter(({ start, end }) => start < end)
      .map(({ start, end }) => ({ start, end, ts, node: undefined, sinceMs: nowMs }));
    this.lowest = ts;
  }

  /**
   * Records a node's answer. The node's other pieces lose it as their leader. `onOverlap` is called in key order for
   * each overlap of a section and a piece, with the piece's earlier timestamp. Another node may have answered for the
   * same keys, so only the changes above that timestamp are new. Returns whether any timestamp rose.
   */
  advance(
    from: NodeId,
    sections: readonly FeedSection[],
    nowMs: number,
    onOverlap: (section: FeedSection, end: Key, known: Timestamp) => void,
  ): boolean {
    let hasRisen = false;
    const pieces: Piece[] = [];
    let isOrphaning = false;
    let next = 0;
    for (const piece of this.pieces) {
      for (let { start } = piece; start < piece.end;) {
        while (next < sections.length && must(sections[next]).end <= start) next++;
        const section = sections[next];
        const isCovered = section !== undefined && section.start <= start;
        const bound = isCovered ? section.end : (section?.start ?? piece.end);
        const isCut = bound < piece.end && !(isCovered && isBroken('FEED-4'));
        const end = isCut ? bound : piece.end;
        let { ts, node, sinceMs } = piece;
        if (isCovered) {
          onOverlap(section, end, ts);
          hasRisen ||= section.resolved > ts;
          if (section.resolved > ts) [ts, node, sinceMs] = [section.resolved, from, nowMs];
          node ??= from;
        } else if (node === from) {
          node = undefined;
          isOrphaning = true;
        }
        append(pieces, { start, end, ts, node, sinceMs });
        start = end;
      }
    }
    this.pieces = pieces;
    this.orphanings += Number(isOrphaning);
    if (pieces.length > 0) this.lowest = pieces.map(({ ts }) => ts).reduce(minTimestamp, TS_MAX);
    return hasRisen;
  }
}

/** Appends a piece, joining it with the previous one if they are adjacent and alike. */
function append(pieces: Piece[], piece: Piece): void {
  const last = pieces.at(-1);
  if (last?.end !== piece.start || last.ts !== piece.ts || last.node !== piece.node) {
    pieces.push(piece);
    return;
  }
  const sinceMs = Math.max(last.sinceMs, piece.sinceMs);
  pieces[pieces.length - 1] = { ...piece, start: last.start, sinceMs };
}
