import { describe, expect, it } from 'vitest';
import { REQUEST } from '../../../../cluster/protocol/range-codec.ts';
import { ByteReader, ByteWriter } from '../../../../base/bytes.ts';
import { key, pointSpan } from '../../../../base/span.ts';
import { TS_ZERO } from '../../../../base/timestamp.ts';
import type { FilteredRead } from '../../../../base/kv/read-filter.ts';

function encoded(filters: readonly FilteredRead['filter'][]): Buffer {
  const spans = filters.map((filter, i) => ({ ...pointSpan(key(String(i))), filter }));
  const out = new ByteWriter();
  const route = { rangeId: 1, generation: 1 };
  REQUEST.write(out, {
    kind: 'revalidate',
    ...route,
    spans,
    fromTs: TS_ZERO,
    toTs: TS_ZERO,
  });
  return out.copy();
}

function filterSizes(bytes: Buffer): (number | undefined)[] {
  const request = REQUEST.read(new ByteReader(bytes));
  const spans = request.kind === 'revalidate' ? request.spans : [];
  return spans.map(({ filter }) => filter?.encode()?.length);
}

const ofSize = (bytes: number): FilteredRead['filter'] => ({ encode: () => Buffer.alloc(bytes) });

describe('read filters in a request', () => {
  it('arrive with their reads, and a shared filter is sent once', () => {
    const shared = ofSize(1000);
    const bytes = encoded([undefined, shared, { encode: () => undefined }, ofSize(3), shared]);
    expect(filterSizes(bytes)).toEqual([undefined, 1000, undefined, 3, 1000]);
    expect(bytes.length).toBeLessThan(1100);
  });

  it('are left out beyond the size limit', () => {
    expect(filterSizes(encoded([ofSize(800_000), ofSize(3)]))).toEqual([800_000, undefined]);
  });
});
