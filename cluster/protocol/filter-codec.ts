/**
 * Encodes the filters of a request's reads (TXN-20).
 *
 * Each read has a filter number, or 0 for no filter. A filter's bytes follow the first use of its number.
 */
import type { ByteReader, ByteWriter } from '../../base/bytes.ts';
import { ByteDecodeError } from '../../base/bytes.ts';
import type { Span } from '../../base/span.ts';
import type { FilteredRead } from '../../base/kv/read-filter.ts';
import { threshold } from '../../base/thresholds.ts';
import { readSpans, writeSpans } from '../../base/kv/field-codec.ts';
import type { Field } from './fields.ts';

/** Once a request has this many bytes of filters, further filters are left out. */
const FILTER_BYTES_MAX = threshold('filter-codec.FILTER_BYTES_MAX', 768 << 10, 50);

export const READS: Field<readonly FilteredRead[]> = {
  write(out, reads) {
    writeSpans(out, reads);
    const isFiltered = hasFilters(reads);
    out.bool(isFiltered);
    if (isFiltered) writeFilters(out, reads);
  },
  read(reader) {
    const spans = readSpans(reader);
    return reader.bool() ? readFilters(reader, spans) : spans;
  },
};

export function hasFilters(reads: readonly FilteredRead[]): boolean {
  for (let i = 0; i < reads.length; i++) {
    const { filter } = reads[i] as FilteredRead;
    if (filter !== undefined) return true;
  }
  return false;
}

export function writeFilters(out: ByteWriter, reads: readonly FilteredRead[]): void {
  const numbers = new Map<FilteredRead['filter'], number>();
  let room = FILTER_BYTES_MAX.value;
  for (const { filter } of reads) {
    const known = numbers.get(filter);
    const bytes = known === undefined && room > 0 ? filter?.encode() : undefined;
    if (bytes === undefined) {
      out.varint(known ?? 0);
      continue;
    }
    numbers.set(filter, numbers.size + 1);
    out.varint(numbers.size);
    out.bytes(bytes);
    room -= bytes.length;
  }
}

/** Returns the spans with their filters. */
export function readFilters(reader: ByteReader, spans: readonly Span[]): FilteredRead[] {
  const filters: FilteredRead['filter'][] = [undefined];
  return spans.map((span) => {
    const number = reader.varint();
    if (number === 0) return span;
    if (number > filters.length) throw new ByteDecodeError('filter number out of range');
    if (number === filters.length) {
      const bytes = reader.bytes();
      filters.push({ encode: () => bytes });
    }
    return { start: span.start, end: span.end, filter: filters[number] };
  });
}
