/** Tests looking up ranges by key on a node that has replicas of only some ranges. */
import { expect, it } from 'vitest';
import { RangeFinder } from '../../../../cluster/store/range-finder.ts';
import type { Span } from '../../../../base/span.ts';
import { key } from '../../../../base/span.ts';

const span = (text: string): Span => ({ start: key(text.charAt(0)), end: key(text.charAt(1)) });
const range = (text: string) => ({ text, state: { descriptor: span(text) } });
const texts = (found: readonly { text: string }[]): string => found.map(({ text }) => text).join();

it('finds ranges by key, span and adjacency as they are added and removed', () => {
  const middle = range('df');
  const finder = new RangeFinder([range('km'), range('bd')]);
  finder.add(range('fh'));
  finder.add(middle);
  const at = ['a', 'b', 'd', 'g', 'h', 'm'].map((each) => finder.at(key(each))?.text);
  expect(at).toEqual([undefined, 'bd', 'df', 'fh', undefined, undefined]);
  expect(texts(finder.overlapping(span('ek'), 9))).toBe('df,fh');
  expect(texts(finder.overlapping(span('hz'), 9))).toBe('km');
  expect(texts(finder.overlapping(span('az'), 2))).toBe('bd,df');
  expect(texts(finder.nextTo(span('df')))).toBe('bd,fh');
  expect(texts(finder.nextTo(span('km')))).toBe('');
  finder.delete(middle);
  expect(finder.at(key('e'))).toBeUndefined();
  expect(texts(finder.nextTo(span('bd')))).toBe('');
});
