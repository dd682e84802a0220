import { describe, expect, it } from 'vitest';
import { readRequest, writeRequest } from '../../../../cluster/protocol/request-codec.ts';
import { ByteReader, ByteWriter } from '../../../../base/bytes.ts';
import { key, pointSpan } from '../../../../base/span.ts';
import { TS_ZERO } from '../../../../base/timestamp.ts';
import type { FilteredRead } from '../../../../base/kv/read-filter.ts';

function encoded(filters: readonly FilteredRead['filter'][], looksBack?: boolean): Buffer {
  const spans = filters.map((filter, i) => ({ ...pointSpan(key(String(i))), filter }));
  const out = new ByteWriter();
  const route = { rangeId: 1, generation: 1 };
  writeRequest(out, {
    kind: 'revalidate',
    ...route,
    spans,
    fromTs: TS_ZERO,
    toTs: TS_ZERO,
    looksBack,
  });
  return out.copy();
}

function filterSizes(bytes: Buffer): (number | undefined)[] {
  const request = readRequest(new ByteReader(bytes));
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

  it('follow the bytes that an older release reads', () => {
    const plain = encoded([undefined]);
    expect(encoded([ofSize(3)]).subarray(0, plain.length)).toEqual(plain);
  });

  it('can be followed by the mark of a look back, which an older release ignores', () => {
    const [plain, marked] = [encoded([ofSize(3)]), encoded([ofSize(3)], true)];
    expect(marked.subarray(0, -1)).toEqual(plain);
    expect(readRequest(new ByteReader(plain))).toMatchObject({ looksBack: undefined });
    expect(readRequest(new ByteReader(marked))).toMatchObject({ looksBack: true });
  });

  it('are left out beyond the size limit', () => {
    expect(filterSizes(encoded([ofSize(300_000), ofSize(3)]))).toEqual([300_000, undefined]);
  });
});
