/**
 * When a range is to be split: what its leader remembers from one period to the next, and concludes. Pure.
 *
 * A transaction within one range commits in one phase, and one over two does not. So a range that is too large is kept
 * whole, up to `OVERSIZE` times the size, while the transactions of the last minutes would be cut; and one that tables
 * share is watched for as long before it is believed that there are none. Load counts when the same cut has halved it
 * for some periods.
 */
import type { Key, Span } from '../../src/base/span.ts';
import type { Sample } from './key-samples.ts';
import type { Contents, Traffic } from './split-choice.ts';
import { evenCuts, halvingCut, isHalving, partsCommits } from './split-choice.ts';

export interface SplitLimits {
  readonly rangeBytes: number;
  /** Requests a second from which a range, or a node, is busy. */
  readonly busyRequests: number;
}

const OVERSIZE = 4;
/** So many commits in a period say what transactions are like, */
const COMMITS_MIN = 50;
/** for so long. */
const REMEMBERED_MS = 600_000;
/** After the one in which the cut was found. */
const PERIODS_MIN = 3;

export class SplitWatch {
  /** For people: why it is not split though it is large or busy. */
  whyWhole: string | undefined;
  readonly #range: Span;
  readonly #limits: SplitLimits;
  #commits: { readonly sample: Sample; readonly atMs: number } | undefined;
  #halving: { readonly at: Key; periods: number } | undefined;
  /** The store's estimate rises with what is written, and falls as that is compressed: its rises are added up. */
  #estimatedBytes = 0;
  /** Until the rows are counted again. */
  #growthBytes: number;
  #large: { cuts: readonly Key[]; bytes: number; isShared: boolean; sinceMs: number } | undefined;

  constructor(range: Span, limits: SplitLimits) {
    this.#range = range;
    this.#limits = limits;
    this.#growthBytes = limits.rangeBytes;
  }

  /** At the end of each period; `load` in requests a second. */
  noteTraffic(traffic: Traffic, load: number, nowMs: number): void {
    const { commits } = traffic;
    if (commits.count >= COMMITS_MIN) this.#commits = { sample: commits, atMs: nowMs };
    else if (nowMs - (this.#commits?.atMs ?? nowMs) > REMEMBERED_MS) this.#commits = undefined;
    this.whyWhole = undefined;
    if (load < this.#limits.busyRequests) this.#halving = undefined;
    else if (this.#halving !== undefined && isHalving(traffic, this.#halving.at)) {
      this.#halving.periods++;
    } else {
      const at = halvingCut(traffic, this.#range);
      this.#halving = at === undefined ? undefined : { at, periods: 0 };
      if (at === undefined) this.whyWhole = 'it is busy, but no key halves its load';
    }
  }

  /** `hasRelief`: another node would do better with a half. */
  cutByLoad(hasRelief: () => boolean): Key | undefined {
    if (this.#halving === undefined || this.#halving.periods < PERIODS_MIN) return undefined;
    const { at } = this.#halving;
    if (this.#partsCommits([at])) this.whyWhole = `it is busy, but ${WOULD_PART}`;
    else if (hasRelief()) return at;
    else this.whyWhole = 'it is busy, but no other node would do better with a half';
    return undefined;
  }

  /** Whether the rows are to be counted, now that the store says so much. */
  wantsContents(estimatedBytes: number): boolean {
    this.#growthBytes -= Math.max(0, estimatedBytes - this.#estimatedBytes);
    this.#estimatedBytes = estimatedBytes;
    return this.#growthBytes < 0;
  }

  noteContents(contents: Contents, nowMs: number): void {
    const { rangeBytes } = this.#limits;
    const { bytes, isShared } = contents;
    const cuts = evenCuts(contents, rangeBytes);
    const sinceMs = this.#large?.sinceMs ?? nowMs;
    this.#large = cuts.length === 0 ? undefined : { cuts, bytes, isShared, sinceMs };
    // To count costs as much as there is: not before a good part of that has been written.
    const roomBytes = (cuts.length === 0 ? rangeBytes : OVERSIZE * rangeBytes) - bytes;
    this.#growthBytes = Math.max(roomBytes, Math.max(bytes, rangeBytes) / 4);
  }

  /** In order; none: not now. */
  cutsBySize(nowMs: number): readonly Key[] {
    if (this.#large === undefined) return [];
    const { cuts, bytes, isShared, sinceMs } = this.#large;
    if (bytes > OVERSIZE * this.#limits.rangeBytes) return cuts;
    if (this.#partsCommits(cuts)) this.whyWhole = `it is large, but ${WOULD_PART}`;
    else if (!isShared || nowMs - sinceMs >= REMEMBERED_MS) return cuts;
    else this.whyWhole = 'it is large, and is split unless transactions use its tables together';
    return [];
  }

  #partsCommits(cuts: readonly Key[]): boolean {
    return this.#commits !== undefined && partsCommits(this.#commits.sample, cuts);
  }
}

const WOULD_PART = 'a split would make two-phase commits of its transactions';
