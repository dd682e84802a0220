/**
 * Decides when to split a range, from the traffic and size that its leader observes over successive periods. It does no
 * I/O.
 *
 * A range is split when it exceeds the split size. A *shared* range is the exception, and stays whole up to `OVERSIZE`
 * times that size. Its tables probably commit together, as those of a partition group do. A load-based split must not
 * make many recent transactions span the cut, and its reason must have lasted for several periods. It cuts between
 * partition groups if it can, and otherwise at the key that halves the load.
 */
import type { Key, Span } from '../../base/span.ts';
import type { Sample } from './key-samples.ts';
import type { Contents, Traffic } from './split-choice.ts';
import { evenCuts, groupCuts, halvingCut, isHalving, wouldSplitCommits } from './split-choice.ts';

export interface SplitLimits {
  readonly rangeBytes: number;
  /** Requests per second at which a range or a node counts as busy. */
  readonly busyRequests: number;
}

/**
 * Returns the load, in requests per second, from which a node should share its work with others. Spreading pays much
 * earlier if it brings in nodes that have no replica yet, because every replica applies every write.
 */
export function spreadLoadOf({ busyRequests }: SplitLimits, hasSpareNodes: boolean): number {
  return hasSpareNodes ? busyRequests / 10 : busyRequests;
}

export const OVERSIZE = 8;
/** The best ratio of the storage engine's compression. */
const COMPRESSION_MAX = 22;
/**
 * Minimum number of commits in a period for its sample to be representative. It falls with `busyRequests`, or a range
 * could be busy and be split without any regard to its commits.
 */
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
  /** The sum of the growth so far. */
  #grownBytes = 0;
  /** Remaining growth before the range is scanned again. */
  #growthBytes: number;
  /** Starts at zero, because a load may reach a new range before its first period. */
  #writtenBytes = 0;
  /** The bytes written before the first scan. */
  #unmeasuredBytes = 0;
  #isLarge = false;
  #cuts: readonly Key[] = [];
  #latest: { readonly traffic: Traffic; readonly load: number } | undefined;
  /** Number of consecutive periods whose traffic favored a split between partition groups. */
  #groupPeriods = 0;

  constructor(range: Span, limits: SplitLimits) {
    this.#range = range;
    this.#limits = limits;
    this.#growthBytes = limits.rangeBytes;
  }

  /** Records a period's traffic. `load` is in requests per second. */
  noteTraffic(traffic: Traffic, load: number, nowMs: number): void {
    const { commits } = traffic;
    this.#latest = { traffic, load };
    if (commits.count >= Math.min(COMMITS_MIN, this.#limits.busyRequests / 2))
      this.#commits = { sample: commits, atMs: nowMs };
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
   * Returns the key for a load-based split, or undefined if none is due. `wouldMoveHelp` returns whether moving half of
   * the load to another node would help.
   */
  cutByLoad(wouldMoveHelp: () => boolean): Key | undefined {
    if (this.#halving === undefined || this.#halving.periods < PERIODS_MIN) return undefined;
    const { at } = this.#halving;
    if (this.#commits !== undefined && wouldSplitCommits(this.#commits.sample, [at]))
      this.whyNotSplit =
        'the range is busy, but a split would force its transactions to use two-phase commit';
    else if (wouldMoveHelp()) return at;
    else
      this.whyNotSplit = 'the range is busy, but no other node has the capacity to lead half of it';
    return undefined;
  }

  /**
   * Returns the keys for a split between busy partition groups, or none. `loadMin` is the load from which that pays,
   * and `wouldMoveHelp` is as in `cutByLoad`.
   */
  cutsByGroups(loadMin: number, partsMax: number, wouldMoveHelp: () => boolean): readonly Key[] {
    const { traffic, load } = this.#latest ?? {};
    const isBusy = traffic !== undefined && (load ?? 0) >= loadMin;
    const cuts = isBusy ? groupCuts(traffic, this.#range, partsMax) : [];
    this.#latest = undefined;
    this.#groupPeriods = cuts.length === 0 ? 0 : this.#groupPeriods + 1;
    if (cuts.length === 0) return cuts;
    // The key that halves the load may lie inside a group.
    this.#halving = undefined;
    this.whyNotSplit = undefined;
    return this.#groupPeriods >= PERIODS_MIN && wouldMoveHelp() ? cuts : [];
  }

  /**
   * Records the store's new size estimate and the bytes that this leader has written so far. Returns true if the range
   * may have grown enough to be scanned again.
   */
  wantsContents(estimatedBytes: number, writtenBytes: number): boolean {
    const { rangeBytes } = this.#limits;
    const written = writtenBytes - this.#writtenBytes;
    const growth = Math.max(written, estimatedBytes - this.#estimatedBytes);
    this.#grownBytes += growth;
    this.#growthBytes -= growth;
    this.#estimatedBytes = estimatedBytes;
    this.#writtenBytes = writtenBytes;
    // Before the first scan, compression may hide most of the size. So that scan comes early in a range that is
    // written.
    this.#unmeasuredBytes += written;
    const mayBeLarge = estimatedBytes * COMPRESSION_MAX > rangeBytes;
    return this.#growthBytes < 0 || (mayBeLarge && this.#unmeasuredBytes > rangeBytes / 4);
  }

  /**
   * Whether the range has to be scanned even if it is shared. A scan takes seconds of CPU time, and would
   * be repeated by every new leader.
   */
  get mayBeOversized(): boolean {
    return this.#grownBytes > OVERSIZE * this.#limits.rangeBytes;
  }

  /** Records that the range is shared, and keeps it whole until it may be oversized. */
  noteShared(): void {
    const { rangeBytes } = this.#limits;
    this.#cuts = [];
    this.#isLarge = this.#estimatedBytes > rangeBytes;
    this.#growthBytes = Math.min(rangeBytes, OVERSIZE * rangeBytes - this.#grownBytes);
    this.#unmeasuredBytes = -Infinity;
  }

  noteContents(contents: Contents, isShared = false): void {
    const { rangeBytes } = this.#limits;
    const { bytes } = contents;
    const bytesMax = isShared ? OVERSIZE * rangeBytes : rangeBytes;
    this.#cuts = bytes > bytesMax ? evenCuts(contents, rangeBytes) : [];
    this.#isLarge = bytes > rangeBytes;
    // A scan's cost is proportional to the range's size, so wait until the range has grown by at least a quarter.
    this.#growthBytes = Math.max(bytesMax - bytes, Math.max(bytes, rangeBytes) / 4);
    this.#unmeasuredBytes = -Infinity;
  }

  /** Returns the sorted keys for a size-based split, or none if the range should not be split now. */
  cutsBySize(): readonly Key[] {
    if (this.#isLarge && this.#cuts.length === 0)
      this.whyNotSplit =
        'the range is large, but a split would divide a row, or tables that commit together';
    return this.#cuts;
  }
}
