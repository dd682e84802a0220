/**
 * The frame of the current row: where it begins and ends in the partition, and what EXCLUDE takes out of it. From row to
 * row none of these places ever goes back, which is what makes aggregates over frames cheap.
 */
import { must } from '../../../src/base/assert.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Partition } from './partition.ts';

export interface FrameBound {
  readonly kind:
    'unbounded preceding' | 'preceding' | 'current row' | 'following' | 'unbounded following';
  /** Of modes 'rows' and 'groups'. */
  readonly count: number;
  /** Of mode 'range': negative if a value lies before what is so far away from that of the current row. */
  readonly compare: ((value: Datum, current: Datum) => number) | undefined;
}

export interface FrameShape {
  readonly mode: 'rows' | 'range' | 'groups';
  readonly start: FrameBound;
  readonly end: FrameBound;
  readonly exclusion: 'current row' | 'group' | 'ties' | undefined;
  /** What mode 'range' measures. */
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
  /** The frame is `start` to `end`, without `gapStart` to `gapEnd`, both ends excluded. */
  start = 0;
  end = 0;
  gapStart = 0;
  gapEnd = 0;
  /** The current row stays, though it lies in the gap: EXCLUDE TIES. */
  keepsRow = false;

  constructor(shape: FrameShape, partition: Partition) {
    this.shape = shape;
    this.#partition = partition;
  }

  /** To the current row of the partition, which is the one before or the next. */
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

  /** The first row that an aggregate may still have to add: where frames begin with the partition, behind the last. */
  get oldest(): number {
    const { start, exclusion } = this.shape;
    if (start.kind !== 'unbounded preceding') return this.start;
    return exclusion === undefined ? this.end : this.gapStart;
  }

  /** A row of the frame, counted from 0 or, from its end, from -1. */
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

  /** NULLs are their own neighbours only. */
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
