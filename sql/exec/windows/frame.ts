/**
 * The window frame of the current row: its start and end in the partition, and the gap that EXCLUDE leaves. None of
 * these positions ever moves backward from one row to the next, which lets aggregates be computed incrementally.
 */
import { must } from '../../../base/assert.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Partition } from './partition.ts';

export interface FrameBound {
  readonly kind:
    | 'unbounded preceding'
    | 'preceding'
    | 'current row'
    | 'following'
    | 'unbounded following';
  /** The offset, in ROWS and GROUPS mode. */
  readonly count: number;
  /**
   * In RANGE mode, compares `value` with the current row's value shifted by the offset. Negative if `value` is smaller.
   */
  readonly compare: ((value: Datum, current: Datum) => number) | undefined;
}

export interface FrameShape {
  readonly mode: 'rows' | 'range' | 'groups';
  readonly start: FrameBound;
  readonly end: FrameBound;
  readonly exclusion: 'current row' | 'group' | 'ties' | undefined;
  /** The ORDER BY key to which the offsets apply in RANGE mode. */
  readonly order: RangeOrder | undefined;
}

export interface RangeOrder {
  readonly valueOf: (row: Row) => Datum;
  readonly isDescending: boolean;
  readonly isNullsFirst: boolean;
}

export class Frame {
  readonly shape: FrameShape;
  readonly #partition: Partition;
  /** The frame is the half-open range from `start` to `end`, minus the half-open range from `gapStart` to `gapEnd`. */
  start = 0;
  end = 0;
  gapStart = 0;
  gapEnd = 0;
  /** Whether the current row is in the frame even though it lies in the gap, as with EXCLUDE TIES. */
  keepsRow = false;

  constructor(shape: FrameShape, partition: Partition) {
    this.shape = shape;
    this.#partition = partition;
  }

  /** Moves the frame to the partition's current row, which must be the same row as in the last call or the next one. */
  move(): void {
    const { row, size } = this.#partition;
    this.start = Math.min(this.#startOf(), size);
    this.end = Math.min(Math.max(this.#endOf(), this.start), size);
    const { exclusion } = this.shape;
    if (exclusion === undefined) {
      this.gapStart = this.gapEnd = this.end;
      return;
    }
    const isRow = exclusion === 'current row';
    const { groupIndex } = this.#partition;
    this.gapStart = this.#within(isRow ? row : this.#partition.startOfGroup(groupIndex));
    this.gapEnd = this.#within(isRow ? row + 1 : this.#partition.startOfGroup(groupIndex + 1));
    this.keepsRow = exclusion === 'ties' && row >= this.start && row < this.end;
  }

  #within(place: number): number {
    return Math.min(Math.max(place, this.start), this.end);
  }

  /**
   * The first row that an aggregate may still have to add. If frames start at UNBOUNDED PRECEDING, that is the first
   * row not added yet.
   */
  get oldest(): number {
    const { start, exclusion } = this.shape;
    if (start.kind !== 'unbounded preceding') return this.start;
    return exclusion === undefined ? this.end : this.gapStart;
  }

  /**
   * Returns the partition position of the frame's row number `index`, or undefined if there is none. Negative numbers
   * count from the end, so -1 is the last row.
   */
  rowAt(index: number): number | undefined {
    const { start, end, gapStart, gapEnd, keepsRow } = this;
    const [before, between, after] = [gapStart - start, keepsRow ? 1 : 0, end - gapEnd];
    const at = index < 0 ? before + between + after + index : index;
    if (at < 0) return undefined;
    if (at < before) return start + at;
    if (at < before + between) return this.#partition.row;
    const place = gapEnd + at - before - between;
    return place < end ? place : undefined;
  }

  #startOf(): number {
    const { mode, start } = this.shape;
    const { row, groupIndex } = this.#partition;
    switch (start.kind) {
      case 'unbounded preceding':
        return 0;
      case 'unbounded following':
        return this.#partition.size;
      case 'current row':
        return mode === 'rows' ? row : this.#partition.startOfGroup(groupIndex);
      default: {
        if (mode === 'range') return this.#rangeStart();
        const offset = start.kind === 'preceding' ? -start.count : start.count;
        if (mode === 'rows') return Math.max(row + offset, 0);
        return this.#partition.startOfGroup(groupIndex + offset);
      }
    }
  }

  #endOf(): number {
    const { mode, end } = this.shape;
    const { row, groupIndex } = this.#partition;
    switch (end.kind) {
      case 'unbounded preceding':
        return 0;
      case 'unbounded following':
        return this.#partition.size;
      case 'current row':
        return mode === 'rows' ? row + 1 : this.#partition.startOfGroup(groupIndex + 1);
      default: {
        if (mode === 'range') return this.#rangeEnd();
        const offset = end.kind === 'preceding' ? -end.count : end.count;
        if (mode === 'rows') return Math.max(row + offset + 1, 0);
        return this.#partition.startOfGroup(groupIndex + offset + 1);
      }
    }
  }

  /** Advances the start of a RANGE frame with an offset. A NULL is within the offset only of other NULLs. */
  #rangeStart(): number {
    const { row, size } = this.#partition;
    const { valueOf, isDescending, isNullsFirst } = must(this.shape.order);
    const compare = must(this.shape.start.compare);
    const current = valueOf(this.#partition.rowAt(row));
    while (this.start < size) {
      const value = valueOf(this.#partition.rowAt(this.start));
      if (value === null || current === null) {
        if (isNullsFirst ? value !== null || current === null : value === null || current !== null)
          break;
      } else {
        const order = compare(value, current);
        if (isDescending ? order <= 0 : order >= 0) break;
      }
      this.start++;
      this.#partition.spend(1);
    }
    return this.start;
  }

  #rangeEnd(): number {
    const { row, size } = this.#partition;
    const { valueOf, isDescending, isNullsFirst } = must(this.shape.order);
    const compare = must(this.shape.end.compare);
    const current = valueOf(this.#partition.rowAt(row));
    while (this.end < size) {
      const value = valueOf(this.#partition.rowAt(this.end));
      if (value === null || current === null) {
        if (isNullsFirst ? value !== null : current !== null) break;
      } else {
        const order = compare(value, current);
        if (isDescending ? order < 0 : order > 0) break;
      }
      this.end++;
      this.#partition.spend(1);
    }
    return this.end;
  }
}
