/**
 * Interval keys let an ordered index find the ranges that overlap or contain a value. They follow the index's ordinary
 * entries, with one key for each row and section (interval-sections.ts):
 *
 *   0xfe, section, group columns, length class, lower bound, other columns, primary key, end marker
 *
 * A range of at most the length L that reaches x begins at or after x - L. So a search reads one span per length class.
 * The limits of adjacent classes differ by a factor of four, which bounds the false matches in evenly spread data. The
 * last class has no limit. Two further classes hold the empty ranges, and those without a lower bound by their upper one.
 */
import { must } from '../../../base/assert.ts';
import type { Key, Span } from '../../../base/span.ts';
import { prefixEnd } from '../../../base/span.ts';
import type { IndexDescriptor } from '../../catalog/descriptors.ts';
import type { IntervalSection } from '../../catalog/tables/interval-sections.ts';
import type { KeyColumn } from '../../rowcodec/row-key.ts';
import { compileKeyDecoder, compileKeyEncoder, pieceEncoderFor } from '../../rowcodec/row-key.ts';
import type { KeyDecoder, KeyEncoder } from '../../rowcodec/row-key.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { Extent, ExtentLimits } from '../../types/ranges/extents.ts';
import { extentOf, lengthClassesOf } from '../../types/ranges/extents.ts';
import { FLOAT8, INT2 } from '../../types/sql-type.ts';

/** No encoded column value starts with this byte. */
const MARK = '\xfe';
const FIRST_SECTION = 0x40;
const EMPTY_CLASS = -2;
const NO_LOW_CLASS = -1;
const CLASS: KeyColumn = { type: INT2, isDescending: false, isNullsFirst: false };
const BOUND: KeyColumn = { ...CLASS, type: FLOAT8 };
/** The parts of a key between its group columns and its other columns. */
export const CELL_COLUMNS: readonly KeyColumn[] = [CLASS, BOUND];

/** Returns the end of the entries that are in the order of the index's columns. */
export function endOfOrderedEntries(prefix: string, index: IndexDescriptor): Key {
  return index.hasIntervalKeys ? ((prefix + MARK) as Key) : prefixEnd(prefix as Key);
}

export function isIntervalKey(key: Key, prefixLength: number): boolean {
  return key[prefixLength] === MARK;
}

/** The keys of one section. They lack the index prefix, and `values` are those of the index columns. */
export class IntervalKeys {
  readonly section: IntervalSection;
  readonly mark: string;
  readonly #lengths: readonly number[];
  readonly #encodeClass = pieceEncoderFor(CLASS);
  readonly #encodeBound = pieceEncoderFor(BOUND);
  readonly #encodeGroup: KeyEncoder;
  readonly #encodeOthers: KeyEncoder;
  readonly #decode: KeyDecoder;

  constructor(section: IntervalSection, columns: readonly KeyColumn[]) {
    const { id, group, type } = section;
    const others = [...columns.keys()].filter((place) => !group.includes(place));
    const at = (places: readonly number[]): KeyColumn[] => places.map((i) => must(columns[i]));
    this.section = section;
    this.mark = MARK + String.fromCharCode(FIRST_SECTION + id);
    this.#lengths = [...must(lengthClassesOf(type)), Infinity];
    this.#encodeGroup = compileKeyEncoder(at(group), group);
    this.#encodeOthers = compileKeyEncoder(at(others), others);
    this.#decode = compileKeyDecoder(
      [...at(group), ...CELL_COLUMNS, ...at(others)],
      [...group, -1, -1, ...others],
    );
  }

  groupOf(values: Row): string {
    return this.mark + this.#encodeGroup(values);
  }

  /** Returns the part before the primary key. A NULL range has no key. */
  keyOf(values: Row): string | undefined {
    const range = values[this.section.place] ?? null;
    if (range === null) return undefined;
    const cell = this.#cellOf(extentOf(this.section.type, range));
    return this.groupOf(values) + cell + this.#encodeOthers(values);
  }

  decode(key: Key, prefixLength: number, values: Datum[]): void {
    this.#decode(key, prefixLength + this.mark.length, values);
  }

  /** Returns ascending spans with all ranges within the limits. `group` is the prefix of their keys. */
  spansIn(group: string, { lowMin, lowMax, highMin, admitsEmpty }: ExtentLimits): Span[] {
    const spans: Span[] = [];
    const add = (lengthClass: number, from: number, to: number): void => {
      if (from > to) return;
      const start = (group + this.#cell(lengthClass, from)) as Key;
      spans.push({ start, end: prefixEnd((group + this.#cell(lengthClass, to)) as Key) });
    };
    if (admitsEmpty) add(EMPTY_CLASS, 0, 0);
    if (lowMin === -Infinity) add(NO_LOW_CLASS, highMin, Infinity);
    this.#lengths.forEach((length, i) =>
      add(i, Math.max(lowMin, earliest(highMin, length)), lowMax),
    );
    return spans;
  }

  #cellOf(extent: Extent | undefined): string {
    if (extent === undefined) return this.#cell(EMPTY_CLASS, 0);
    const { low, high } = extent;
    if (low === -Infinity) return this.#cell(NO_LOW_CLASS, high);
    return this.#cell(
      this.#lengths.findIndex((length) => low >= earliest(high, length)),
      low,
    );
  }

  #cell(lengthClass: number, bound: number): string {
    return this.#encodeClass(lengthClass) + this.#encodeBound(bound);
  }
}

/** Keys and searches share this monotonic function, so rounding cannot hide a range. */
function earliest(high: number, length: number): number {
  return length === Infinity ? -Infinity : high - length;
}
