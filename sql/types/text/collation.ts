/**
 * Collations, which define the sort order of strings. The default and `C` collations sort by code point. A language
 * collation uses the rules of this node's ICU library and breaks ties by code point, so only identical strings are
 * equal. Stored data is always in code point order (ADR 0025).
 */
import { SqlError, notSupported } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';

export interface Collation {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
  /** An ICU locale, such as `de-u-co-phonebk` or `de@collation=phonebook`. Undefined means code point order. */
  readonly locale: string | undefined;
}

/** The collation of an expression, with how it was derived. */
export interface TypeCollation extends Collation {
  /** True if the collation comes from a COLLATE clause and not from a column. */
  readonly isExplicit?: boolean | undefined;
  /** Position of the COLLATE clause in the statement text. */
  readonly position?: number | undefined;
  /**
   * True if comparisons of this type must use the collation. It is never set for stored data, which is in code point
   * order.
   */
  readonly isOrder?: boolean | undefined;
}

const MAX_COLLATORS = 100;
const collators = new Map<string, Intl.Collator>();

/** Maps ICU attributes in a locale tag to `Intl.Collator` options, for the attributes that Intl supports as options. */
const OPTIONS: ReadonlyMap<string, Intl.CollatorOptions> = new Map([
  ['ks-level1', { sensitivity: 'base' }],
  ['ks-level2', { sensitivity: 'accent' }],
  ['ks-level3', {}],
  ['ka-shifted', { ignorePunctuation: true }],
  ['ka-noignore', { ignorePunctuation: false }],
]);
const NATIVE_ATTRIBUTES = /^(co-.*|kn(-(true|false))?|kf-(upper|lower|false))$/;

export function localeComparator(locale: string): (a: string, b: string) => number {
  let collator = collators.get(locale);
  if (collator === undefined) {
    if (collators.size >= MAX_COLLATORS) collators.clear();
    collators.set(locale, (collator = collatorOf(locale)));
  }
  return collator.compare;
}

/** Throws 22023 for an invalid locale, and 0A000 for an attribute that Intl does not support. */
export function checkLocale(locale: string): void {
  collatorOf(locale);
}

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
    yes: 'true',
    no: 'false',
  }),
);

/** Converts an ICU locale ID to a BCP 47 tag: `de_AT@collation=phonebook` becomes `de-AT-u-co-phonebk`. */
export function languageTag(locale: string): string {
  const [name = '', attributes] = locale.replaceAll('_', '-').split('@');
  if (attributes === undefined) return name;
  const words = attributes.toLowerCase().split(/[;=]/);
  return [
    name === '' ? 'und' : name,
    'u',
    ...words.map((word) => BCP47_NAMES.get(word) ?? word),
  ].join('-');
}

function collatorOf(locale: string): Intl.Collator {
  let tag: Intl.Locale;
  try {
    tag = new Intl.Locale(languageTag(locale));
  } catch {
    const message = `could not open collator for locale "${locale}": U_ILLEGAL_ARGUMENT_ERROR`;
    throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
  }
  let options: Intl.CollatorOptions = {};
  for (const attribute of attributesOf(tag)) {
    const more = OPTIONS.get(attribute);
    if (more === undefined && !NATIVE_ATTRIBUTES.test(attribute)) {
      throw notSupported(`attribute "${attribute}" of a collation is not supported`);
    }
    options = { ...options, ...more };
  }
  // A language without its own rules uses ICU's root order. English has the same order, so it serves as the fallback.
  const isKnown = Intl.Collator.supportedLocalesOf([tag]).length > 0;
  return new Intl.Collator([isKnown ? tag.toString() : `en${extensionOf(tag)}`], options);
}

/** Returns the Unicode extension of a language tag, such as `-u-co-phonebk-kn`. */
function extensionOf(tag: Intl.Locale): string {
  return /-u-.*/.exec(tag.toString())?.[0] ?? '';
}

/** Returns the attributes in a tag's Unicode extension, such as `co-phonebk` and `kn`. */
function attributesOf(tag: Intl.Locale): readonly string[] {
  const parts = extensionOf(tag).split('-').slice(2);
  const starts = parts.flatMap((part, i) => (part.length === 2 ? [i] : []));
  return starts.map((start, i) => parts.slice(start, starts[i + 1]).join('-'));
}
