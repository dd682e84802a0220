/**
 * Generates the collation tables from Debian 12's packages `unicode-cldr-core` and `unicode-data`. `UNICODE_DIR` names
 * another place for their files. Indexes depend on the result, so the generator refuses other versions.
 */
import { readFileSync, readdirSync } from 'node:fs';
import { deflateSync } from 'fflate';
import { assert, must } from '../../base/assert.ts';
import {
  COMMON,
  FIRST_IMPLICIT,
  implicitPrimary,
  pageOf,
} from '../../sql/types/collation/weight-tables.ts';
import type { Weights } from '../../sql/types/collation/weight-tables.ts';
import type { DataFile } from './data-file.ts';
import { Tailoring } from './tailoring.ts';
import type { Table } from './tailoring.ts';
import { grouped } from './data-file.ts';

const DIRECTORY = process.env['UNICODE_DIR'] ?? '/usr/share/unicode';
const UPPER_TERTIARIES = [0x08, 0x09, 0x0a, 0x0b, 0x0c, 0x0e, 0x11, 0x12, 0x1d];
const SHORT_TYPES: Readonly<Record<string, string>> = {
  phonebook: 'phonebk',
  traditional: 'trad',
  dictionary: 'dict',
  gb2312han: 'gb2312',
};
/** These variants are large or rare. They are left to Node's ICU. */
const OMITTED = /\/(unihan|zhuyin|big5han|gb2312|emoji|eor|search)/;

/** The rules that CLDR 48 has added or changed. */
const NEWER_RULES = {
  fy: '&I<<y<<<Y',
  hy: '[reorder Armn]&եվ<<<և',
  lv: '&A<ā<<<Ā&C<č<<<Č&E<ē<<<Ē&G<ģ<<<Ģ&I<y<<<Y<ī<<<Ī&K<ķ<<<Ķ&L<ļ<<<Ļ&N<ņ<<<Ņ&O<ō<<<Ō&R<ŗ<<<Ŗ&S<š<<<Š&U<ū<<<Ū&Z<ž<<<Ž',
  nso: '&E<ê<<<Ê&O<ô<<<Ô&S<š<<<Š',
  tn: '&E<ê<<<Ê&O<ô<<<Ô&S<š<<<Š',
};

const read = (name: string): string => readFileSync(`${DIRECTORY}/${name}`, 'utf8');
const hex = (text = ''): number => parseInt(text, 16);
const textOf = (codes: string): string =>
  String.fromCodePoint(
    ...codes
      .trim()
      .split(' ')
      .map((each) => hex(each)),
  );

export const COLLATION_FILE: DataFile = {
  name: 'collation-weights.json',
  about:
    'Collation weights. Index keys depend on them, so they must never change. A page is deflated text in base64, ' +
    'with U+0001 between lines and U+0002 between fields. A line of weights has a string and its collation elements. ' +
    'With a third field, it lists single characters, and the weight at that position rises by one for each. A line of ' +
    '`characters` has a character, its decomposition, its combining class and its digit. A null tailoring is omitted.',
  source:
    'CLDR 41 (Unicode Collation Algorithm 14.0), five tailorings of CLDR 48, and UnicodeData.txt of Unicode 15.0',
  license: 'Unicode License. Copyright Unicode, Inc.',
  generate() {
    const root = rootTable();
    const primaries = [...root.values()].flat().map(([primary]) => primary);
    const firstHan =
      primaries.reduce((most, each) => (each < FIRST_IMPLICIT ? Math.max(most, each) : most)) + 1;
    const tailorings = Array.from(allRules(), ([name, rules]) => {
      if (OMITTED.test(name)) return [name, null] as const;
      const { attributes, table } = new Tailoring(root, firstHan, rules);
      return [name, { attributes, table: packedTable(table) }] as const;
    });
    return {
      groups: groups(firstHan),
      characters: characters(),
      root: paged([...root], (entries) => packedTable(new Map(entries))),
      tailorings: Object.fromEntries(tailorings),
    };
  },
};

/** Secondary and tertiary weights are spread out, to leave room for those of the tailorings. */
function rootTable(): Table {
  const file = read('cldr/common/uca/allkeys_CLDR.txt');
  assert(file.includes('@version 14.0.0'), 'the collation tables must come from CLDR 41');
  const table = new Map<string, Weights[]>();
  for (const [, codes = '', listed = ''] of file.matchAll(/^([\dA-F ]+); (\S+)/gm)) {
    const text = textOf(codes);
    if (text < '\x03' || text !== text.normalize('NFD')) continue;
    const elements = listed.matchAll(
      /\[.(\w+)\.(\w+)\.(\w+)\](?:\[\.([89A-F]\w+)\.0000\.0000\])?/g,
    );
    table.set(
      text,
      Array.from(elements, ([, first, second, third, low]): Weights => {
        let primary = hex(first);
        if (low !== undefined)
          primary = implicitPrimary(((primary & 0x3f) << 15) | (hex(low) & 0x7fff));
        else if (primary >= 0xfffd) primary += implicitPrimary(0x10ffff);
        const secondary = hex(second) > 0x20 ? (hex(second) - 0x17) * 100 : hex(second) && COMMON;
        const isUpper = primary !== 0 && UPPER_TERTIARIES.includes(hex(third));
        return [primary, 0, secondary, hex(third) * 100, isUpper ? 2 : 0];
      }),
    );
  }
  return table;
}

function groups(firstHan: number): string {
  const special = ['space', 'punct', 'symbol', 'currency', 'digit'];
  const starts = read('cldr/common/uca/FractionalUCA.txt')
    .split(/^FDD1 /m)
    .slice(1)
    .flatMap((section, i) => {
      const first = hex(/\t\[(\w{4})\./.exec(section)?.[1]);
      const name = special[i] ?? /\t# (?!Zyyy|Zinh)(\w{4}) L/.exec(section)?.[1]?.toLowerCase();
      return first > 1 && first < firstHan && name !== 'hani' ? { name, first } : [];
    });
  const listed = starts.flatMap(({ name = '', first }, i) =>
    (name === 'hira' ? [name, 'kana', 'hrkt'] : [name]).map(
      (each) => `${each}:${first}:${(starts[i + 1]?.first ?? firstHan) - 1}`,
    ),
  );
  return [...listed, `hani:${firstHan}:${implicitPrimary(0x3ffff)}`].join(' ');
}

function characters(): object {
  assert(
    read('DerivedAge.txt').includes('DerivedAge-15.0.0'),
    'the characters must be those of Unicode 15.0',
  );
  const lines = read('UnicodeData.txt')
    .trim()
    .split('\n')
    .flatMap((line) => {
      const [code = '', , , combining = '', , decomposition = '', digit = ''] = line.split(';');
      if (combining === '0' && digit === '' && !/^\w/.test(decomposition)) return [];
      // The decomposition of an assigned character is the same in all later versions.
      return [[textOf(code), textOf(code).normalize('NFD'), combining, digit] as const];
    });
  return paged(lines, packed);
}

/** Returns the rules by names such as `de/phonebk`. The default rules of a language have no type in their name. */
function allRules(): Map<string, string> {
  const written = new Map<string, string>();
  const defaults = new Map([['zh/stroke', 'zh-hant']]);
  for (const file of readdirSync(`${DIRECTORY}/cldr/common/collation`).sort()) {
    const language = file.slice(0, -4).replaceAll('_', '-').toLowerCase().replace('root', 'und');
    const xml = read(`cldr/common/collation/${file}`).replace(
      /<!--.*?-->|<collation\s[^>]*\/>/gs,
      '',
    );
    defaults.set(`${language}/${/<defaultCollation>(\w+)/.exec(xml)?.[1] ?? 'standard'}`, language);
    for (const [, tag = '', body = ''] of xml.matchAll(
      /<collation\s([^>]*)>(.*?)<\/collation\s*>/gs,
    )) {
      const type = must(/type=.([\w-]+)/.exec(tag)?.[1]);
      if (/alt=|unconfirmed/.test(tag)) continue;
      written.set(
        `${language}/${SHORT_TYPES[type] ?? type}`,
        /CDATA\[(.*)\]\]>/s.exec(body)?.[1] ?? '',
      );
    }
  }
  const expanded = (name: string): string =>
    (written.get(name) ?? '').replace(
      /\[import (\w+)(?:-u-co-([\w-]+))?\]/g,
      (_, language: string, type?: string) => expanded(`${language}/${type ?? 'standard'}`),
    );
  const rules = new Map([['und', '']]);
  for (const name of written.keys()) {
    // Later versions of CLDR call the old Swedish order traditional.
    if (!/\/.*-/.test(name))
      rules.set(defaults.get(name) ?? name.replace('sv/standard', 'sv/trad'), expanded(name));
  }
  return new Map([...rules, ...Object.entries(NEWER_RULES)]);
}

function packedTable(table: Table): string {
  const lines: string[][] = [];
  let last: Weights | undefined;
  for (const [text, elements] of table) {
    const only = elements.length === 1 && Array.from(text).length === 1 ? elements[0] : undefined;
    const counted = only?.[1] === 0 ? 0 : 1;
    const [chars = '', weights = '', run = String(counted)] = lines.at(-1) ?? [];
    const isNext =
      only?.every((weight, i) => weight - Number(i === counted) === last?.[i]) === true;
    if (isNext && run === String(counted) && (counted === 0 || last?.[1] !== 0))
      lines[lines.length - 1] = [chars + text, weights, run];
    else
      lines.push([
        text,
        elements.map((each) => each.join('.').replace(/(((\.0)?\.200)?\.200)?\.0$/, '')).join(' '),
      ]);
    last = only;
  }
  return packed(lines);
}

function packed(lines: readonly (readonly string[])[]): string {
  const text = lines.map((fields) => fields.join('\x02')).join('\x01');
  return text && Buffer.from(deflateSync(Buffer.from(text), { level: 9 })).toString('base64');
}

/** Contractions are in the page `all`, which is always read. */
function paged<Line extends readonly [string, ...unknown[]]>(
  lines: readonly Line[],
  pack: (page: Line[]) => string,
): object {
  const pages = grouped(
    lines.map((line) => [Array.from(line[0]).length > 1 ? 'all' : pageOf(line[0]), line] as const),
  );
  return Object.fromEntries(Object.entries(pages).map(([name, page]) => [name, pack(page)]));
}
