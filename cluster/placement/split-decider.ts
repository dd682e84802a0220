/**
 * Decides when to split a range, from the traffic and size that its leader observes over successive periods. It does no
 * I/O.
 *
 * A transaction within one range commits in one phase, but one that spans ranges needs two-phase commit. An oversized
 * range is therefore not split while many recent transactions would span the cut, until it reaches `OVERSIZE` times the
 * split size. The same holds for a range with several tables, whatever its traffic: applications change their tables
 * together, and a split in a quiet hour would slow them down permanently. A load-based split requires that the same key
 * has halved the load for several periods.
 */
import type { Key, Span } from '../../base/span.ts';
import type { Sample } from './key-samples.ts';
import type { Contents, Traffic } from './split-choice.ts';
import { evenCuts, halvingCut, isHalving, wouldSplitCommits } from './split-choice.ts';

export interface SplitLimits {
  readonly rangeBytes: number;
  /** Requests per second at which a range or a node counts as busy. */
  readonly busyRequests: number;
}

const OVERSIZE = 8;
/** Minimum number of commits in a period for its sample to be representative. */
const COMMITS_MIN = 50;
/** How long a representative sample of commits is remembered. */
const REMEMBERED_MS = 600_000;
/** Number of further periods in which a split key must keep halving the load after it was found. */
const PERIODS_MIN = 3;

export class SplitDecider {
  /** Human-readable reason why a large or busy range is not being split. */
  whyNotSplit: string | undefined;
  readonly #range: Span;
  readonly #limits: SplitLimits;
  #commits: { readonly sample: Sample; readonly atMs: number } | undefined;
  #halving: { readonly at: Key; periods: number } | undefined;
  /**
   * The store's last size estimate. It rises with writes and falls with compression, so only its increases count as
   * growth.
   */
  #estimatedBytes = 0;
  /** The sum of those increases. */
  #grownBytes = 0;
  /** Remaining growth before the range is scanned again. */
  #growthBytes: number;
  #large: { cuts: readonly Key[]; bytes: number; isShared: boolean } | undefined;

  constructor(range: Span, limits: SplitLimits) {
    this.#range = range;
    this.#limits = limits;
    this.#growthBytes = limits.rangeBytes;
  }

  /** Records a period's traffic. `load` is in requests per second. */
  noteTraffic(traffic: Traffic, load: number, nowMs: number): void {
    const { commits } = traffic;
    if (commits.count >= COMMITS_MIN) this.#commits = { sample: commits, atMs: nowMs };
    else if (nowMs - (this.#commits?.atMs ?? nowMs) > REMEMBERED_MS) this.#commits = undefined;
    this.whyNotSplit = undefined;
    if (load < this.#limits.busyRequests) this.#halving = undefined;
    else if (this.#halving !== undefined && isHalving(traffic, this.#halving.at)) {
      this.#halving.periods++;
    } else {
      const at = halvingCut(traffic, this.#range);
      this.#halving = at === undefined ? undefined : { at, periods: 0 };
      if (at === undefined)
        this.whyNotSplit = 'the range is busy, but no split key divides its load evenly';
    }
  }

  /**
   * Returns the key for a load-based split, or undefined if none is due. `wouldMoveHelp` returns whether moving half of the
   * load to another node would help.
   */
  cutByLoad(wouldMoveHelp: () => boolean): Key | undefined {
    if (this.#halving === undefined || this.#halving.periods < PERIODS_MIN) return undefined;
    const { at } = this.#halving;
    if (this.#wouldSplitCommits([at]))
      this.whyNotSplit = `the range is busy, but ${WOULD_SPLIT_COMMITS}`;
    else if (wouldMoveHelp()) return at;
    else
      this.whyNotSplit = 'the range is busy, but no other node has the capacity to lead half of it';
    return undefined;
  }

  /** Records the store's new size estimate, and returns true if the range has grown enough to be scanned again. */
  wantsContents(estimatedBytes: number): boolean {
    const growth = Math.max(0, estimatedBytes - this.#estimatedBytes);
    this.#grownBytes += growth;
    this.#growthBytes -= growth;
    this.#estimatedBytes = estimatedBytes;
    return this.#growthBytes < 0;
  }

  /**
   * Whether the range has to be scanned even if it has several tables. A scan takes seconds of CPU time, and would be
   * repeated by every new leader.
   */
  get mayBeOversized(): boolean {
    return this.#grownBytes > OVERSIZE * this.#limits.rangeBytes;
  }

  /** Records that the range has several tables, and keeps it whole until it may be oversized. */
  noteShared(): void {
    const { rangeBytes } = this.#limits;
    const bytes = this.#estimatedBytes;
    this.#large = bytes > rangeBytes ? { cuts: [], bytes, isShared: true } : undefined;
    this.#growthBytes = Math.min(rangeBytes, OVERSIZE * rangeBytes - this.#grownBytes);
  }

  noteContents(contents: Contents): void {
    const { rangeBytes } = this.#limits;
    const { bytes, isShared } = contents;
    const cuts = evenCuts(contents, rangeBytes);
    this.#large = cuts.length === 0 ? undefined : { cuts, bytes, isShared };
    // A scan's cost is proportional to the range's size, so wait until the range has grown by at least a quarter.
    const roomBytes = (cuts.length === 0 ? rangeBytes : OVERSIZE * rangeBytes) - bytes;
    this.#growthBytes = Math.max(roomBytes, Math.max(bytes, rangeBytes) / 4);
  }

  /** Returns the sorted keys for a size-based split, or none if the range should not be split now. */
  cutsBySize(): readonly Key[] {
    if (this.#large === undefined) return [];
    const { cuts, bytes, isShared } = this.#large;
    if (bytes > OVERSIZE * this.#limits.rangeBytes) return cuts;
    if (this.#wouldSplitCommits(cuts))
      this.whyNotSplit = `the range is large, but ${WOULD_SPLIT_COMMITS}`;
    else if (!isShared) return cuts;
    else this.whyNotSplit = 'the range is large, but is kept whole because it has several tables';
    return [];
  }

  #wouldSplitCommits(cuts: readonly Key[]): boolean {
    return this.#commits !== undefined && wouldSplitCommits(this.#commits.sample, cuts);
  }
}

const WOULD_SPLIT_COMMITS = 'a split would force its transactions to use two-phase commit';
