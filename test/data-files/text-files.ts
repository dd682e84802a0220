/** Generates the data files about languages and characters. */
import { execFileSync } from 'node:child_process';
import ICU_LOCALES from '../../sql/catalog/data/icu-locales.json' with { type: 'json' };
import { POSTGRESQL_LICENSE, grouped, rowsOf } from './data-file.ts';
import type { DataFile } from './data-file.ts';

const STOP_WORD_LANGUAGES =
  'danish dutch english finnish french german hungarian italian norwegian portuguese russian spanish swedish turkish';

const STRINGPREP = `
import itertools, json, stringprep
def ranges(*tables):
    tests = [getattr(stringprep, 'in_table_' + table) for table in tables]
    runs = itertools.groupby(range(0x110000), lambda code: any(test(chr(code)) for test in tests))
    runs = [list(codes) for is_in, codes in runs if is_in]
    return ' '.join('%x' % run[0] if len(run) == 1 else '%x-%x' % (run[0], run[-1]) for run in runs)
prohibited = 'a1 c12 c21_c22 c3 c4 c5 c6 c7 c8 c9'.split()
print(json.dumps({
    'prohibited': ranges(*prohibited), 'rightToLeft': ranges('d1'), 'leftToRight': ranges('d2', *prohibited)}))`;

export const TEXT_FILES: readonly DataFile[] = [
  {
    name: 'stop-words.json',
    about: 'The words of each language that are too common to be worth searching for.',
    source:
      'tsearch_data/*.stop of PostgreSQL 15, which come from the Snowball project (snowballstem.org)',
    license:
      'BSD 3-Clause License. Copyright Martin Porter, Richard Boulton and the Snowball contributors.',
    generate: ({ sharedFile }) =>
      Object.fromEntries(
        STOP_WORD_LANGUAGES.split(' ').map((language) => {
          const words = sharedFile(`tsearch_data/${language}.stop`).trim().split(/\s+/);
          return [language, [...new Set(words)].join(' ')];
        }),
      ),
  },
  {
    name: 'unaccent.json',
    about: 'Each replacement text of the unaccent extension, with the characters that it replaces.',
    source:
      "tsearch_data/unaccent.rules of PostgreSQL 15, which derives from Unicode's data and CLDR",
    license: `${POSTGRESQL_LICENSE} Unicode License. Copyright Unicode, Inc.`,
    generate({ sharedFile }) {
      const rules = sharedFile('tsearch_data/unaccent.rules').matchAll(/^(\S)[ \t]*(\S*)/gmu);
      const groups = grouped(Array.from(rules, ([, char = '', plain = '']) => [plain, char]));
      return Object.fromEntries(
        Object.entries(groups).map(([plain, chars]) => [plain, chars.join('')]),
      );
    },
  },
  {
    name: 'icu-locales.json',
    about:
      "The locales that have a built-in ICU collation. A locale's position determines the OID of its collation, so " +
      'new locales are appended and none is removed.',
    source: 'pg_collation of PostgreSQL 15, which lists the locales of ICU',
    license: 'Unicode License. Copyright Unicode, Inc.',
    async generate({ client }) {
      const rows = await rowsOf<{ locale: string }>(
        client,
        `SELECT colliculocale AS locale FROM pg_collation WHERE collprovider = 'i' ORDER BY collname`,
      );
      const locales = [...ICU_LOCALES.data.locales.split(' '), ...rows.map(({ locale }) => locale)];
      return { locales: [...new Set(locales)].join(' ') };
    },
  },
  {
    name: 'stringprep.json',
    about:
      'The character classes of RFC 3454, as hexadecimal ranges of code points in Unicode 3.2. `prohibited` has ' +
      'tables A.1, C.1.2 and C.2 to C.9, and `rightToLeft` has D.1. `leftToRight` has D.2 and the prohibited ' +
      'characters, which shortens the list.',
    source: "The module stringprep of Python 3's standard library",
    license: 'RFC 3454. Copyright The Internet Society (2002).',
    generate: () => JSON.parse(execFileSync('python3', ['-c', STRINGPREP], { encoding: 'utf8' })),
  },
];
