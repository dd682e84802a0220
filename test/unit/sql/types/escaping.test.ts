/** Tests the escaping of long texts, which is done in pieces. */
import { expect, test } from 'vitest';
import { doubled, escaped } from '../../../../sql/types/text/escaping.ts';

test('never splits a character between chunks', () => {
  const text = `a${'😀'.repeat(40_000)}"`;
  expect(escaped(text, /["😀]/gu, doubled)).toBe(`a${'😀'.repeat(80_000)}""`);
});

test('escaped text may grow up to the limit, and no further', () => {
  const text = '"'.repeat(70_000);
  expect(escaped(text, /"/g, doubled, 70_000)).toHaveLength(140_000);
  expect(() => escaped(text, /"/g, doubled, 69_999)).toThrow('too many characters to escape');
});
