import { expect, it } from 'vitest';
import { findText, splitText } from '../../../../sql/types/text/find-text.ts';

it('finds long parts where the native search does', () => {
  // A Fibonacci word has many overlapping near matches.
  let [text, shorter] = ['ab', 'a'];
  while (text.length < 4000) [text, shorter] = [text + shorter, text];
  for (let at = 0; at < 900; at += 37) {
    for (const last of 'ab') {
      const part = text.slice(at, 2 * at + 240) + last;
      expect(findText(text, part, at + 1)).toBe(text.indexOf(part, at + 1));
      expect(splitText(text, part, 4)).toEqual(text.split(part, 4));
    }
  }
});
