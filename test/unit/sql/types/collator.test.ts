/** Tests that sort keys never change, and that their order is that of ICU. */
import { createHash } from 'node:crypto';
import { expect, it } from 'vitest';
import { must } from '../../../../base/assert.ts';
import { compileKeyDecoder, encodeKeyPiece } from '../../../../sql/rowcodec/row-key.ts';
import { COLLATED_LENGTH_MAX } from '../../../../sql/types/collation/collator.ts';
import WEIGHTS from '../../../../sql/types/collation/data/collation-weights.json' with { type: 'json' };
import { TEXT } from '../../../../sql/types/sql-type.ts';
import { C_ORDER, localeComparator, orderedType } from '../../../../sql/types/text/collation.ts';
import type { CollationDefinition } from '../../../../sql/types/text/collation.ts';

const PARTS = [
  ...Array.from('aAbchHlnNoOzZ -_$019éÉèäÄåñßøčıİяЙαあ한中😀'),
  'ch',
  'aa',
  'e\u0301',
  'a'.repeat(70),
];

/** It has its own generator, because the digest depends on these words. */
const WORDS = Array.from({ length: 200 }, (_, i) => {
  const bytes = createHash('md5')
    .update(String(i))
    .digest()
    .subarray(0, 1 + (i % 3));
  return Array.from(bytes, (byte) => PARTS[byte % PARTS.length]).join('');
});

const LOCALES: Readonly<Record<string, Intl.CollatorOptions>> = {
  en: {},
  sv: {},
  da: {},
  cs: {},
  tr: {},
  ru: {},
  'fr-CA': {},
  'de-u-co-phonebk': {},
  'en-u-kn-kf-upper': {},
  'en-u-ks-level2': { sensitivity: 'accent' },
  'en-u-ks-level1-kc': { sensitivity: 'case' },
  'en-u-ka-shifted': { ignorePunctuation: true },
};

const COLLATIONS: readonly CollationDefinition[] = [
  ...Object.keys(LOCALES).map((locale) => ({ locale, isNondeterministic: true })),
  { locale: 'en-u-ks-identic-ka-shifted-kr-grek-latn-digit' },
  { locale: 'en_US.UTF-8', provider: 'libc' },
];

function columnOf(collation: CollationDefinition, isDescending = false) {
  return {
    type: orderedType(TEXT, { ...C_ORDER, ...collation }),
    isDescending,
    isNullsFirst: false,
  };
}

it('keeps the keys that indexes have stored', () => {
  const hash = createHash('md5').update(JSON.stringify(WEIGHTS.data));
  for (const collation of COLLATIONS)
    for (const word of WORDS) hash.update(encodeKeyPiece(columnOf(collation), word));
  // Never update this digest. A change makes existing indexes wrong.
  expect(hash.digest('hex')).toBe('7639f98ca6e1c573deaaab14fe264c53');
});

it.each(Object.entries(LOCALES))(
  'compares and encodes in the order of ICU for %s',
  (locale, options) => {
    const collation = { locale, isNondeterministic: true };
    const [ours, theirs] = [
      localeComparator(collation),
      new Intl.Collator(locale, options).compare,
    ];
    const sorted = WORDS.toSorted(theirs);
    const wrong = sorted.slice(1).filter((b, i) => {
      const a = must(sorted[i]);
      const [x = '', y = ''] = [a, b].map((word) => encodeKeyPiece(columnOf(collation), word));
      return (
        Math.sign(ours(a, b)) !== theirs(a, b) || (x < y ? -1 : Number(x > y)) !== theirs(a, b)
      );
    });
    expect(wrong).toEqual([]);
  },
);

it('decodes descending keys, which are ordered beyond the collated length', () => {
  const collation = { locale: 'en_US', provider: 'libc' } as const;
  const long = 'x'.repeat(COLLATED_LENGTH_MAX);
  const words = [...WORDS, '', '\x01', `${long}a`, `${long}B`];
  const column = columnOf(collation, true);
  const decoded = words
    .map((word) => encodeKeyPiece(column, word))
    .sort()
    .flatMap((key) => {
      const out: string[] = [];
      expect(compileKeyDecoder([column], [0])(key, 0, out)).toBe(key.length);
      return out;
    });
  const compare = localeComparator(collation);
  const isLong = (word: string): boolean => word.startsWith(long);
  expect(decoded.filter(isLong)).toEqual([`${long}a`, `${long}B`]);
  const others = words.filter((word) => word !== `${long}B`);
  expect(decoded.filter((word) => word !== `${long}B`)).toEqual(others.sort(compare).reverse());
});
