/**
 * Parses locale names into the rules of a collator. It does not use `Intl.Locale`, whose aliases change with ICU.
 * A name that is stored with an index must always give the same rules.
 */
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { TAILORINGS, primaryGroups } from './weight-tables.ts';

/** The settings of Unicode Technical Standard 35, part 5. */
export interface LocaleRules {
  /** A key of `TAILORINGS`. */
  readonly tailoring: string;
  /** The levels that count: 1 for letters, 2 for accents, 3 for case, 4 for punctuation, 5 for code points. */
  readonly strength: number;
  /** The last of the `primaryGroups` whose characters count only at level 4. */
  readonly shifted: string | undefined;
  readonly hasBackwardAccents: boolean;
  readonly hasCaseLevel: boolean;
  readonly caseFirst: string;
  readonly isNumeric: boolean;
  /** The `primaryGroups` that sort before the other scripts. */
  readonly reordered: readonly string[];
  /** True to imitate glibc, which compares shifted characters by code point. */
  readonly isLibc: boolean;
}

export const REORDERED_MAX = 16;
const LOCALE_LENGTH_MAX = 256;
const STRENGTHS = ['level1', 'level2', 'level3', 'level4', 'identic'];
const BOOLEANS = ['true', 'false'];
const VALUES: Readonly<Record<string, readonly string[]>> = {
  ka: ['noignore', 'shifted'],
  kb: BOOLEANS,
  kc: BOOLEANS,
  kf: ['upper', 'lower', 'false'],
  kk: BOOLEANS,
  kn: BOOLEANS,
  ks: STRENGTHS,
  kv: ['space', 'punct', 'symbol', 'currency'],
};

/** Maps ICU's attribute and value names to their spelling in a BCP 47 language tag. */
const BCP47_NAMES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    collation: 'co',
    colalternate: 'ka',
    colbackwards: 'kb',
    colcasefirst: 'kf',
    colcaselevel: 'kc',
    colnormalization: 'kk',
    colnumeric: 'kn',
    colreorder: 'kr',
    colstrength: 'ks',
    dictionary: 'dict',
    phonebook: 'phonebk',
    traditional: 'trad',
    'non-ignorable': 'noignore',
    primary: 'level1',
    secondary: 'level2',
    tertiary: 'level3',
    quaternary: 'level4',
    identical: 'identic',
    yes: 'true',
    no: 'false',
  }),
);

/** Converts an ICU locale ID to a BCP 47 tag: `de_AT@collation=phonebook` becomes `de-AT-u-co-phonebk`. */
function languageTag(locale: string): string {
  const [given = '', attributes] = locale.replaceAll('_', '-').split('@');
  const name = given.replace(/\..*/, '').replace(/^(root)?$/i, 'und');
  if (attributes === undefined) return name;
  const words = attributes.toLowerCase().split(/[;=]/);
  return [name, 'u', ...words.map((word) => BCP47_NAMES.get(word) ?? word)].join('-');
}

/** Returns the attributes in a tag's Unicode extension. `-u-co-phonebk-kn` has `co` and `kn`. */
function attributesOf(tag: string): [string, string][] {
  const extension = /-u((?:-\w{2,})+)/.exec(tag)?.[1] ?? '';
  return Array.from(extension.matchAll(/-(\w\w)\b((?:-\w{3,})*)/g), ([, key = '', value = '']) => [
    key,
    value.slice(1) || 'true',
  ]);
}

/** Returns the most specific tailoring of a language. An unknown `type` or language is ignored, as in ICU. */
function tailoringOf(language: string, type?: string): string {
  const parts = language
    .replace(/^zh-(?=tw|hk|mo)/, 'zh-hant-')
    .replace(/^n[bn]\b/, 'no')
    .split('-');
  const names = [...parts.map((_, i) => parts.slice(0, parts.length - i).join('-')), 'und'];
  const typed = type === undefined ? [] : names.map((name) => `${name}/${type}`);
  return [...typed, ...names].find((name) => Object.hasOwn(TAILORINGS, name)) ?? 'und';
}

/** Returns undefined if the tables lack the rules of the locale. Throws 22023 for an invalid locale. */
export function icuRules(locale: string): LocaleRules | undefined {
  const tag = locale.length > LOCALE_LENGTH_MAX ? '' : languageTag(locale).toLowerCase();
  const given = new Map(attributesOf(tag));
  const isValid =
    /^[a-z]{2,8}(-[a-z0-9]{1,8})*$/.test(tag) &&
    [...given].every(([key, value]) => VALUES[key]?.includes(value) !== false);
  if (!isValid) {
    const message = `could not open collator for locale "${locale}": U_ILLEGAL_ARGUMENT_ERROR`;
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
  }
  const language = tag.replace(/-\w-.*/, given.get('va') === 'posix' ? '-posix' : '');
  return rulesOf(tailoringOf(language, given.get('co')), given, false);
}

/** glibc has nearly ICU's order of letters, but skips spaces, punctuation and symbols unless all else ties. */
export function libcRules(locale: string): LocaleRules | undefined {
  const language = locale
    .toLowerCase()
    .replace(/[.@].*/, '')
    .replace('_', '-');
  const tailoring = tailoringOf(/^sr.*@latin/.test(locale) ? 'sr-latn' : language);
  const attributes = new Map(attributesOf('-u-ka-shifted-kv-symbol-ks-level4'));
  return rulesOf(TAILORINGS[tailoring] ? tailoring : 'und', attributes, true);
}

function rulesOf(
  tailoring: string,
  given: ReadonlyMap<string, string>,
  isLibc: boolean,
): LocaleRules | undefined {
  const defaults = TAILORINGS[tailoring]?.attributes;
  if (defaults === undefined) return undefined;
  const all = new Map([...attributesOf(`-u${defaults}`), ...given]);
  const reordered = all.get('kr')?.split('-') ?? [];
  if (reordered.length > REORDERED_MAX || reordered.some((name) => !primaryGroups().has(name)))
    return undefined;
  return {
    tailoring,
    strength: STRENGTHS.indexOf(all.get('ks') ?? 'level3') + 1,
    shifted: all.get('ka') === 'shifted' ? (all.get('kv') ?? 'punct') : undefined,
    hasBackwardAccents: all.get('kb') === 'true',
    hasCaseLevel: all.get('kc') === 'true',
    caseFirst: all.get('kf') ?? 'false',
    isNumeric: all.get('kn') === 'true',
    reordered,
    isLibc,
  };
}

/** Returns Node's collator for a locale without `icuRules`, or undefined if `Intl` lacks one of its attributes. */
export function nodeCollator(locale: string): Intl.Collator | undefined {
  const tag = languageTag(locale).toLowerCase();
  const given = new Map(attributesOf(tag));
  const sensitivity = (['base', 'accent', 'variant'] as const)[
    STRENGTHS.indexOf(given.get('ks') ?? 'level3')
  ];
  if (sensitivity === undefined || [...given.keys()].some((key) => !/co|k[afns]/.test(key)))
    return undefined;
  try {
    // English has the root order. Without it, an unknown language would get the locale of the process.
    const locales = [tag, `en${/-u-.*/.exec(tag)?.[0] ?? ''}`];
    return new Intl.Collator(locales, {
      sensitivity,
      ignorePunctuation: given.get('ka') === 'shifted',
    });
  } catch {
    return undefined;
  }
}
