/**
 * Collations: how texts are ordered. Without one, and by `C`, they go by code points. Those of a language go by the rules
 * that the ICU of this node has for it, and where these see no difference by code points, so that only equal texts are
 * equal. What is stored is therefore in the order of code points always (ADR 0025).
 */
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';

export interface Collation {
  readonly oid: number;
  readonly schema: string;
  readonly name: string;
  /** `de-u-co-phonebk` or `de@collation=phonebook`; undefined: by code points. */
  readonly locale: string | undefined;
}

/** What an expression says of its collation. */
export interface TypeCollation extends Collation {
  /** COLLATE says it, and not a column within. */
  readonly isExplicit?: boolean | undefined;
  /** Where. */
  readonly position?: number | undefined;
  /** Values of this type are compared by it: nothing that is stored is. */
  readonly isOrder?: boolean | undefined;
}

const MAX_COLLATORS = 100;
const collators = new Map<string, Intl.Collator>();

/** ICU's attributes, by their keys in a locale, as far as Intl can be told them. */
const OPTIONS: ReadonlyMap<string, Intl.CollatorOptions> = new Map([
  ['ks-level1', { sensitivity: 'base' }],
  ['ks-level2', { sensitivity: 'accent' }],
  ['ks-level3', {}],
  ['ka-shifted', { ignorePunctuation: true }],
  ['ka-noignore', { ignorePunctuation: false }],
]);
const UNDERSTOOD = /^(co-.*|kn(-(true|false))?|kf-(upper|lower|false))$/;

/** Negative, zero or positive. */
export function compareIn(locale: string): (a: string, b: string) => number {
  let collator = collators.get(locale);
  if (collator === undefined) {
    if (collators.size >= MAX_COLLATORS) collators.clear();
    collators.set(locale, (collator = collatorOf(locale)));
  }
  return collator.compare;
}

/** 22023 for what is no locale, 0A000 for attributes that Intl does not take. */
export function checkLocale(locale: string): void {
  collatorOf(locale);
}

/** ICU's own names of attributes and values, where a language tag has others. */
const IN_TAGS: ReadonlyMap<string, string> = new Map(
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

/** `de_AT@collation=phonebook` is `de-AT-u-co-phonebk`. */
export function languageTag(locale: string): string {
  const [name = '', attributes] = locale.replaceAll('_', '-').split('@');
  if (attributes === undefined) return name;
  const words = attributes.toLowerCase().split(/[;=]/);
  return [name === '' ? 'und' : name, 'u', ...words.map((word) => IN_TAGS.get(word) ?? word)].join(
    '-',
  );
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
    if (more === undefined && !UNDERSTOOD.test(attribute)) {
      throw notSupported(`attribute "${attribute}" of a collation is not supported`);
    }
    options = { ...options, ...more };
  }
  // Of a language without rules of its own the order is that of the root, as is that of English.
  const isKnown = Intl.Collator.supportedLocalesOf([tag]).length > 0;
  return new Intl.Collator([isKnown ? tag.toString() : `en${extensionOf(tag)}`], options);
}

/** `-u-co-phonebk-kn` */
function extensionOf(tag: Intl.Locale): string {
  return /-u-.*/.exec(tag.toString())?.[0] ?? '';
}

/** `co-phonebk`, `kn` */
function attributesOf(tag: Intl.Locale): readonly string[] {
  const parts = extensionOf(tag).split('-').slice(2);
  const starts = parts.flatMap((part, i) => (part.length === 2 ? [i] : []));
  return starts.map((start, i) => parts.slice(start, starts[i + 1]).join('-'));
}
