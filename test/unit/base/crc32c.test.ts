import { expect, it } from 'vitest';
import { crc32c } from '../../../base/crc32c.ts';

it('computes the standard check value of the given range', () => {
  expect(crc32c(Buffer.from('ab123456789c'), 2, 11)).toBe(0xe3069283);
});
