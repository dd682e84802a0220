/**
 * CLOCK-5: checks whether this node is certain to lead every range in the current synchronous step. If
 * so, no commit anywhere has a timestamp above its clock, and it can take a snapshot without a quorum clock round.
 *
 * The check is skipped for more than `RANGES_MAX` ranges. It would be slow, and one node rarely leads that many ranges
 * alone.
 */
import type { Key, Span } from '../../base/span.ts';
import { KEY_MAX, KEY_MIN } from '../../base/span.ts';
import { isBroken } from '../../base/sim-hooks/mutant.ts';
import type { LeaderState } from '../leader/leader-state.ts';
import { threshold } from '../../base/thresholds.ts';

interface LedRange {
  readonly state: { readonly descriptor: Span };
  readonly replica: {
    readonly leaderState: LeaderState | undefined;
    isCertain(leader: LeaderState): boolean;
  };
}

const RANGES_MAX = threshold('sole-leader.RANGES_MAX', 16, 1);

export function leadsEverything(ranges: ReadonlyMap<unknown, LedRange>, isCertain = true): boolean {
  if (ranges.size > RANGES_MAX.value) return false;
  for (const { replica } of ranges.values()) {
    const { leaderState: leader } = replica;
    if (leader === undefined) return false;
    if (!isCertain || isBroken('CLOCK-5')) continue;
    if (leader.isSplitting || !replica.isCertain(leader)) return false;
  }
  return coverEverything(ranges);
}

/**
 * Returns true if the ranges cover the whole key space. There can be a gap after a split, whose right half another node
 * may lead before this node has a replica of it.
 */
function coverEverything(ranges: ReadonlyMap<unknown, LedRange>): boolean {
  let at: Key = KEY_MIN;
  for (let count = 0; count < ranges.size && at < KEY_MAX; count++) {
    const next = rangeFrom(ranges, at);
    if (next === undefined) return false;
    at = next.end;
  }
  return at >= KEY_MAX;
}

function rangeFrom(ranges: ReadonlyMap<unknown, LedRange>, start: Key): Span | undefined {
  for (const { state } of ranges.values()) {
    if (state.descriptor.start === start) return state.descriptor;
  }
  return undefined;
}
