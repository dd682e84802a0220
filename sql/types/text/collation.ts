/**
 * Collations, which define the order of strings (ADR 0025). One without a locale sorts by code point. A deterministic
 * collation breaks the ties of its locale by code point, so only identical strings are equal.
 *
 * A type without a collation has the default collation of the database. Only the binder knows that default, so a
 * comparator or key encoder follows a locale only if `activeCollation` finds one in its type.
 */
import { must } from '../../../base/assert.ts';
import { notSupported } from '../../errors/sql-error.ts';
import { COLLATED_LENGTH_MAX, Collator } from '../collation/collator.ts';
import { icuRules, libcRules, nodeCollator } from '../collation/locale-rules.ts';
import type { LocaleRules } from '../collation/locale-rules.ts';
import type { Collation, CollationDefinition, SqlType, TypeCollation } from '../sql-type.ts';
import { compareText } from './characters.ts';
import { noteBytes } from '../../../base/work-budget.ts';
import { threshold } from '../../../base/thresholds.ts';

export type { Collation, CollationDefinition, TypeCollation };

export const DEFAULT_COLLATION_OID = 100;
export const C_ORDER: Collation = { oid: 950, schema: 'pg_catalog', name: 'C' };
export const POSIX_OID = 951;

/** `POSIX` counts as `C`, because earlier releases stored `C` for both. */
export function isSameCollation(a: Collation | undefined, b: Collation | undefined): boolean {
  return (
    a?.oid === b?.oid || [a?.oid, b?.oid].every((oid) => oid === C_ORDER.oid || oid === POSIX_OID)
  );
}

const COLLATORS_MAX = threshold('collation.COLLATORS_MAX', 32, 1);
const STRINGS: ReadonlySet<string> = new Set([
  'text',
  'varchar',
  'bpchar',
  'citext',
  'name',
  'unknown',
]);

export function definitionOfCollation(collation: CollationDefinition): CollationDefinition {
  const { locale, provider, ctype, isNondeterministic } = collation;
  return { locale, provider, ctype, isNondeterministic };
}

export function isDefaultCollation(collation: Collation | undefined): boolean {
  return collation?.oid === DEFAULT_COLLATION_OID;
}

export function isCollatable(type: SqlType): boolean {
  return type.element === undefined ? STRINGS.has(type.name) : isCollatable(type.element);
}

/** Whether the order of the type depends on that of strings. Ranges and `jsonb` always compare by code point. */
export function holdsText({ name, element, fields, variants }: SqlType): boolean {
  if (element !== undefined) return holdsText(element);
  return (
    variants?.some(holdsText) ?? fields?.some(({ type }) => holdsText(type)) ?? STRINGS.has(name)
  );
}

/** An array of a domain has the collation of that domain, unless it has one itself. */
export function ownCollation(type: SqlType): TypeCollation | undefined {
  return type.collation ?? type.element?.collation;
}

/** Returns a type whose values compare in `collation`. For a row, that is the default of its fields. */
export function orderedType(type: SqlType, collation: TypeCollation): SqlType {
  return { ...type, collation: { ...collation, isOrder: true } };
}

/** Returns the type by which a field of `row` compares. */
export function fieldInOrder(row: SqlType, field: SqlType): SqlType {
  const collation =
    ownCollation(field) ?? ((field.element ?? field).name === 'name' ? undefined : row.collation);
  return collation === undefined || !holdsText(field) ? field : orderedType(field, collation);
}

/** Returns the collation by which values of the type compare, or undefined for code point order. */
export function activeCollation(type: SqlType): Collation | undefined {
  const collation = ownCollation(type);
  const isActive = collation?.isOrder === true || collation?.isNondeterministic === true;
  return isActive && collation.locale !== undefined ? collation : undefined;
}

/** Whether a collation makes different values of the type equal. */
export function isNondeterministic(type: SqlType): boolean {
  if (ownCollation(type)?.isNondeterministic === true) return true;
  return (type.element ?? type).fields?.some((field) => isNondeterministic(field.type)) === true;
}

/** Collations with the same result sort alike. It is empty for code point order. */
export function orderName(collation: CollationDefinition | undefined): string {
  if (collation?.locale === undefined) return '';
  const { locale, provider, isNondeterministic: isLoose = false } = collation;
  return provider === 'libc' ? locale.replace(/\.[^@]*/, '') : `${locale} ${isLoose}`;
}

/** Collations with the same result agree on equality. It is empty for all deterministic ones. */
export function equalityName(collation: CollationDefinition | undefined): string {
  return collation?.isNondeterministic === true ? orderName(collation) : '';
}

/** Returns how `lower` and `upper` convert: 'ascii', 'simple' for one character at a time, or a language. */
export function caseRulesOf({ locale, provider, ctype = 'C' }: CollationDefinition): string {
  if (provider === undefined && locale !== undefined)
    return /^(tr|az|lt|el|hy)(?![a-z])/.exec(locale.toLowerCase())?.[0] ?? 'en';
  if (ctype === 'PG_UNICODE_FAST') return 'en';
  return /^(c|posix)$/i.test(ctype) ? 'ascii' : (/^(tr|az)(?=_)/.exec(ctype)?.[0] ?? 'simple');
}

/** Whether all expressions have the same results under two collations. Undefined stands for `C.UTF-8`. */
export function isSameBehavior(
  a: CollationDefinition | undefined,
  b: CollationDefinition | undefined,
): boolean {
  const [x, y] = [a, b].map((each) => `${orderName(each)} ${each ? caseRulesOf(each) : 'simple'}`);
  return x === y;
}

function rulesOf({ locale = '', provider }: CollationDefinition): LocaleRules | undefined {
  return provider === 'libc' ? libcRules(locale) : icuRules(locale);
}

/** Whether Quorate's own tables have the locale. Only then can stored data depend on it. */
export function hasSortKeys(collation: CollationDefinition): boolean {
  return collation.locale !== undefined && rulesOf(collation) !== undefined;
}

/** Throws 22023 for an invalid locale, and 0A000 if its order is not available for `use`. */
export function requireSortKeys(collation: CollationDefinition, use: string): void {
  if (collation.locale === undefined || hasSortKeys(collation)) return;
  throw notSupported(
    `locale "${collation.locale}" is not supported for ${use}`,
    'Omit the attribute "co" or "kr" of the locale.',
  );
}

/** Throws 22023 for an invalid locale, and 0A000 if neither Quorate's tables nor Node's ICU can compare by it. */
export function checkLocale(collation: CollationDefinition): void {
  if (collation.locale === undefined || hasSortKeys(collation)) return;
  if (collation.isNondeterministic === true)
    requireSortKeys(collation, 'a nondeterministic collation');
  if (nodeCollator(collation.locale) === undefined) requireSortKeys(collation, 'a collation');
}

const collators = new Map<string, Collator | Intl.Collator>();

function collatorOf(collation: CollationDefinition): Collator | Intl.Collator {
  const { locale = '', provider } = collation;
  const name = provider === 'libc' ? locale : `icu ${locale}`;
  let collator = collators.get(name);
  if (collator === undefined) {
    const rules = rulesOf(collation);
    if (collators.size >= COLLATORS_MAX.value) collators.clear();
    collators.set(
      name,
      (collator = rules === undefined ? must(nodeCollator(locale)) : new Collator(rules)),
    );
  }
  return collator;
}

/** Returns the text whose code points decide between strings with the same sort key. */
export function tieBreakerOf(collation: CollationDefinition, text: string): string {
  return collation.isNondeterministic === true && text.length <= COLLATED_LENGTH_MAX ? '' : text;
}

export function localeComparator(collation: CollationDefinition): (a: string, b: string) => number {
  const { compare } = collatorOf(collation);
  return (a, b) => {
    noteBytes(a.length + b.length, 2);
    return compare(a, b) || compareText(tieBreakerOf(collation, a), tieBreakerOf(collation, b));
  };
}

/** Returns the ends, in ascending order, of the substrings at `start` that equal a certain string. */
export type EndFinder = (text: string, start: number) => number[];

/** The collation must be nondeterministic. Equal substrings can differ in length, as `ß` and `ss` do. */
export function endFinderFor(collation: CollationDefinition, part: string): EndFinder {
  const collator = collatorOf(collation) as Collator;
  const primaries = collator.primariesOf(part);
  const compare = localeComparator(collation);
  return (text, start) => {
    const ends = collator.endsOfPrimaries(text, start, primaries);
    return ends.length === 0
      ? ends
      : ends.filter((end) => compare(text.slice(start, end), part) === 0);
  };
}

/** The collation must pass `hasSortKeys`. No byte of a key is 0 or 1. */
export function sortKeyFor(collation: CollationDefinition): (text: string) => string {
  let collator: Collator | undefined;
  return (text) => (collator ??= collatorOf(collation) as Collator).sortKey(text);
}
