import { describe, expect, it } from 'vitest';
import { decodeCheckedJson, encodeCheckedJson } from '../../../src/app/node/checked-json.ts';

const VALUE = {
  format: 1,
  life: { number: 12, name: 'a3' },
  seen: { '2': { number: 7, name: 'é' } },
};

describe('JSON with a checksum', () => {
  it.each([undefined, 2])('round-trips with indent %s', (indent) => {
    expect(decodeCheckedJson(encodeCheckedJson({ ...VALUE, missing: undefined }, indent))).toEqual(
      VALUE,
    );
  });

  it('accepts a missing checksum only in a file that may be edited', () => {
    expect(decodeCheckedJson(JSON.stringify(VALUE))).toBeUndefined();
    expect(decodeCheckedJson(JSON.stringify(VALUE), { isEditable: true })).toEqual(VALUE);
  });

  it('never decodes to a different value after a single bit flip', () => {
    const bytes = Buffer.from(encodeCheckedJson(VALUE));
    for (let bit = 0; bit < bytes.length * 8; bit++) {
      const damaged = Buffer.from(bytes);
      damaged[bit >> 3] = (damaged[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      let read: object | undefined;
      try {
        read = decodeCheckedJson(damaged.toString('utf8'));
      } catch {
        // The damage was detected, or the text is no longer valid JSON.
      }
      if (read !== undefined) expect(read).toEqual(VALUE);
    }
  });
});
