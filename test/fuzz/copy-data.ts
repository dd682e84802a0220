/**
 * Generates random input for COPY FROM, with the quirks of real files: quotes, mixed line endings, escapes, and missing
 * or extra fields.
 */
import type { Random } from '../../base/env/env.ts';
import type { Statement } from './generator.ts';

const CSV_FIELDS = [
  'a',
  '',
  '""',
  '"a b"',
  '"x""y"',
  '"one\ntwo"',
  '"one\r\ntwo"',
  '"one\rtwo"',
  ' b ',
  'é',
  '\\N',
  'a"b"c',
  '"a',
  'x,y',
];
const TEXT_FIELDS = [
  'a',
  '',
  '\\N',
  'a\\tb',
  'x\\\ny',
  'x\\\r\ny',
  '\\x41',
  '\\101',
  'é',
  '\\\\',
  ' b ',
  'a\tb',
  'a\rb',
];
const LINE_ENDS = ['\n', '\r\n', '\n', '\r'];

export function copyData(random: Random): Statement {
  const pick = (items: readonly string[]): string => items[random.int(0, items.length - 1)] ?? '';
  const isCsv = random.next() < 0.6;
  const end = pick(LINE_ENDS);
  const lines = Array.from(
    { length: random.int(1, 4) },
    (_, i) => `${i}${isCsv ? ',' : '\t'}${pick(isCsv ? CSV_FIELDS : TEXT_FIELDS)}`,
  );
  const ends = lines.map(() => (random.next() < 0.05 ? pick(LINE_ENDS) : end));
  const data = lines.map((line, i) => line + (i === lines.length - 1 ? '' : (ends[i] ?? end)));
  // Never add a blank last line, because Quorate skips it and PostgreSQL does not.
  const tail = pick(['', end, end, `${end}\\.${end}`]);
  const options = isCsv
    ? pick([' csv', ' csv', ' csv header', " csv null 'a'"])
    : pick(['', '', " null 'a'"]);
  return { text: `copy c from stdin${options}`, copy: data.join('') + tail };
}
