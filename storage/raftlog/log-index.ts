/**
 * The in-memory index of one range's Raft log. It maps an entry index to a segment and offset, at four bytes per entry.
 *
 * It consists of runs of consecutive indexes, each within one segment. Runs are in ascending index order, without gaps.
 * A run may be in a later segment than its successor, because entries are copied forward out of old segments. The log
 * writer and recovery both update the index in record order.
 */
import { assert, must } from '../../base/assert.ts';
import type { Segment } from './segment.ts';
import { threshold } from '../../base/thresholds.ts';

interface Run {
  segment: Segment;
  first: number;
  count: number;
  offsets: Uint32Array;
}

export interface EntryPlace {
  readonly segment: Segment;
  readonly offset: number;
}

const RUN_CAPACITY_MIN = threshold('log-index.RUN_CAPACITY_MIN', 16, 1);

export class LogIndex {
  readonly #runs: Run[] = [];

  /** The lowest entry index, or undefined if the index is empty. */
  get firstIndex(): number | undefined {
    return this.#runs[0]?.first;
  }

  get lastIndex(): number | undefined {
    const last = this.#runs.at(-1);
    return last === undefined ? undefined : last.first + last.count - 1;
  }

  /**
   * Adds an entry, replacing any entries at or after `index`. A gap before `index` means that the earlier entries were
   * compacted away, so they are dropped.
   */
  append(index: number, segment: Segment, offset: number): void {
    let run = this.#runs.at(-1);
    if (run !== undefined && index !== run.first + run.count) {
      if (index > run.first + run.count) this.#runs.length = 0;
      else this.truncate(index);
      run = this.#runs.at(-1);
    }
    if (run?.segment !== segment) {
      run = { segment, first: index, count: 0, offsets: new Uint32Array(RUN_CAPACITY_MIN.value) };
      this.#runs.push(run);
    }
    push(run, offset);
  }

  /** Removes the entry at `from` and all later entries. */
  truncate(from: number): void {
    for (let run = this.#runs.at(-1); run !== undefined; run = this.#runs.at(-1)) {
      if (run.first < from) {
        run.count = Math.min(run.count, from - run.first);
        return;
      }
      this.#runs.pop();
    }
  }

  /** Removes the runs that lie entirely below `first`. Some entries below `first` may remain. */
  compact(first: number): void {
    let gone = 0;
    for (const run of this.#runs) {
      if (run.first + run.count > first) break;
      gone++;
    }
    this.#runs.splice(0, gone);
  }

  find(index: number): EntryPlace | undefined {
    const run = this.#runs[this.#runOf(index)];
    const offset = run?.offsets[index - run.first];
    return run === undefined || offset === undefined ? undefined : { segment: run.segment, offset };
  }

  /** Records the new location of an entry that was copied forward. Calls must be in ascending index order. */
  move(index: number, segment: Segment, offset: number): void {
    const at = this.#runOf(index);
    const run = this.#runs[at];
    assert(run !== undefined, 'moved entry is not in the log index');
    const before = index - run.first;
    const left = before === 0 ? this.#runs[at - 1] : { ...run, count: before };
    const right = {
      segment: run.segment,
      first: index + 1,
      count: run.count - before - 1,
      offsets: run.offsets.subarray(before + 1),
    };
    const moved = { segment, first: index, count: 1, offsets: Uint32Array.of(offset) };
    const parts = [moved, right].filter((part) => part.count > 0);
    if (before > 0 && left !== undefined) parts.unshift(left);
    this.#runs.splice(at, 1, ...parts);
    if (before === 0 && left?.segment === segment) this.#join(at - 1);
  }

  /** Returns whether the segment holds an entry at or after index `first`. */
  hasEntriesIn(segment: Segment, first: number): boolean {
    return this.#runs.some((run) => run.segment === segment && run.first + run.count > first);
  }

  /** Returns the entry indexes at or after `first` that are in the segment, as half-open intervals. */
  spansIn(segment: Segment, first: number): { readonly from: number; readonly to: number }[] {
    const spans = [];
    for (const run of this.#runs) {
      if (run.segment !== segment || run.first + run.count <= first) continue;
      spans.push({ from: Math.max(run.first, first), to: run.first + run.count });
    }
    return spans;
  }

  /** Returns the position of the run that contains the entry index, or -1 if there is none. */
  #runOf(index: number): number {
    for (let i = this.#runs.length - 1; i >= 0; i--) {
      const run = this.#runs[i];
      if (run === undefined || index >= run.first + run.count) return -1;
      if (index >= run.first) return i;
    }
    return -1;
  }

  /** Appends the single-entry run at `at + 1` to the run at `at`. */
  #join(at: number): void {
    const left = this.#runs[at];
    const [moved] = this.#runs.splice(at + 1, 1);
    assert(left !== undefined && moved !== undefined, 'a run to join is missing');
    push(left, must(moved.offsets[0]));
  }
}

function push(run: Run, offset: number): void {
  if (run.count === run.offsets.length) {
    const grown = new Uint32Array(Math.max(RUN_CAPACITY_MIN.value, run.count * 2));
    grown.set(run.offsets);
    run.offsets = grown;
  }
  run.offsets[run.count++] = offset;
}
