/** The operators and functions whose results depend on a collation. */
import { comparatorFor } from '../../types/compare.ts';
import { COMPARISONS } from '../../types/comparisons.ts';
import {
  caseRulesOf,
  orderedType,
  holdsText,
  isNondeterministic,
} from '../../types/text/collation.ts';
import type { BinaryOperator, ResolvedFunction, ResolvedSetFunction } from '../function-types.ts';
import { resolveBinary } from '../operators/operators.ts';
import { resolveFunction } from '../scalar-functions.ts';
import type { Collation } from '../../types/text/collation.ts';
import { must } from '../../../base/assert.ts';
import { notSupported } from '../../errors/sql-error.ts';
import type { ArrayValue, Datum, Row } from '../../types/datum.ts';
import { SEARCHES, likeInCollation } from './collated-search.ts';
import { capitalized, folded, simplyFolded } from './letter-case.ts';
import { matchesLike } from './like.ts';
import { escapeOf } from './text-functions.ts';

/** The functions that compare the elements of an array: for equality, and for order. */
const ELEMENT_SEARCHES = /^array_(positions?|remove|replace)$/;
const ELEMENT_SORTS = /^(array_sort|width_bucket)$/;

const LIKE = /^(!?~~|like|like_escape)$/;
const ILIKE = /^(!?~~\*|ilike_escape)$/;
/** The languages whose lower case differs from the usual one. */
const OWN_LOWER_CASE = /^(tr|az|lt)$/;

/** What PostgreSQL refuses for a nondeterministic collation, by the names of the operators and functions. */
const REFUSED: readonly (readonly [RegExp, string])[] = [
  [ILIKE, 'ILIKE'],
  [/^(!?~\*?$|regexp_)/, 'regular expressions'],
  [/^(\^@|starts_with)$/, 'substring searches'],
];

/** Whether the operator or function matches parts of strings in a way that can depend on a collation. */
export function isMatcher(name: string): boolean {
  return LIKE.test(name) || ILIKE.test(name) || SEARCHES.has(name);
}

/** Returns the implementation of a matcher in a collation, or undefined if the built-in one is right. */
function matcherIn(name: string, collation: Collation): ((args: Row) => Datum) | undefined {
  const search = SEARCHES.get(name);
  const rules = caseRulesOf(collation);
  let matches: ReturnType<typeof likeInCollation>;
  if (ILIKE.test(name) && OWN_LOWER_CASE.test(rules)) {
    const lower = (text: string): string => text.toLocaleLowerCase(rules);
    matches = (text, pattern, escape) =>
      matchesLike(lower(text), lower(pattern), false, lower(escape));
  } else if (collation.isNondeterministic !== true) return undefined;
  else if (LIKE.test(name)) matches = likeInCollation(collation);
  else return search && ((args) => search(collation, args));
  const isNegated = name.startsWith('!');
  return ([text, pattern, escape = '\\']) =>
    matches(text as string, pattern as string, escapeOf(escape as string)) !== isNegated;
}

/** Returns an implementation that fails, if the operator or function needs a deterministic collation. */
export function refusedMatcher(name: string): (() => never) | undefined {
  const what = REFUSED.find(([pattern]) => pattern.test(name))?.[1];
  if (what === undefined) return undefined;
  return () => {
    throw notSupported(
      `nondeterministic collations are not supported for ${what}`,
      'Add COLLATE "default" to an operand.',
    );
  };
}

/** Returns a comparison, a matcher or a containment test of arrays, that follows `collation`. */
export function operatorInCollation(
  operator: BinaryOperator,
  collation: Collation,
): BinaryOperator {
  const { symbol } = operator;
  const leftType = orderedType(operator.leftType, collation);
  const rightType = orderedType(operator.rightType, collation);
  const collated = { ...operator, leftType, rightType, isCollated: true };
  if (isMatcher(symbol)) {
    const matches = matcherIn(symbol, collation);
    return matches === undefined ? operator : { ...collated, impl: (a, b) => matches([a, b]) };
  }
  const holds = COMPARISONS.get(symbol);
  if (holds === undefined || leftType.name === 'record')
    return { ...collated, impl: resolveBinary(symbol, leftType, rightType).impl };
  const compare = comparatorFor(leftType);
  return { ...collated, impl: (a, b) => holds(compare(a, b)) };
}

interface CaseFunction {
  readonly inLocale: (text: string, locale: string) => string;
  /** The conversion for the `C` collation, which changes only ASCII letters. */
  readonly inAscii: (text: string) => string;
}

const lowerAscii = (text: string): string =>
  text.replace(/[A-Z]+/g, (letters) => letters.toLowerCase());

const CASE_FUNCTIONS: ReadonlyMap<string, CaseFunction> = new Map<string, CaseFunction>([
  ['lower', { inLocale: (text, locale) => text.toLocaleLowerCase(locale), inAscii: lowerAscii }],
  ['casefold', { inLocale: folded, inAscii: lowerAscii }],
  [
    'upper',
    {
      inLocale: (text, locale) => text.toLocaleUpperCase(locale),
      inAscii: (text) => text.replace(/[a-z]+/g, (letters) => letters.toUpperCase()),
    },
  ],
  [
    'initcap',
    {
      inLocale: capitalized,
      inAscii: (text) =>
        text.replace(/[0-9A-Za-z]+/g, (word) => {
          return word.charAt(0).toUpperCase() + word.slice(1).toLowerCase();
        }),
    },
  ],
]);

export function dependsOnCollation({ name, argTypes }: ResolvedFunction): boolean {
  if (argTypes[0] === undefined || !holdsText(argTypes[0])) return false;
  return CASE_FUNCTIONS.has(name) || ELEMENT_SEARCHES.test(name) || ELEMENT_SORTS.test(name);
}

/** Makes a matcher, or a function that `dependsOnCollation`, follow one. For example, `i` is `İ` in Turkish. */
export function functionInCollation(fn: ResolvedFunction, collation: Collation): ResolvedFunction {
  const argTypes = fn.argTypes.map((type) =>
    holdsText(type) ? orderedType(type, collation) : type,
  );
  const collated = { ...fn, argTypes, isCollated: true };
  if (isMatcher(fn.name)) {
    const impl = matcherIn(fn.name, collation);
    return impl === undefined ? fn : { ...collated, impl };
  }
  const change = CASE_FUNCTIONS.get(fn.name);
  if (change === undefined) {
    const isPlain =
      ELEMENT_SEARCHES.test(fn.name) && ![...argTypes, ...fn.argTypes].some(isNondeterministic);
    return isPlain ? fn : { ...collated, impl: must(resolveFunction(fn.name, argTypes)).impl };
  }
  const rules = caseRulesOf(collation);
  if (rules === 'simple') {
    const isFolding = fn.name === 'casefold' && collation.provider === 'builtin';
    return isFolding ? { ...collated, impl: ([text]) => simplyFolded(text as string) } : fn;
  }
  if (rules === 'ascii') return { ...collated, impl: ([text]) => change.inAscii(text as string) };
  return { ...collated, impl: ([text]) => change.inLocale(text as string, rules) };
}

/** Makes `string_to_table` follow a nondeterministic collation. */
export function setFunctionInCollation(
  fn: ResolvedSetFunction,
  collation: Collation,
): ResolvedSetFunction {
  const toArray = must(matcherIn('string_to_array', collation));
  return {
    ...fn,
    argTypes: fn.argTypes.map((type) => orderedType(type, collation)),
    isCollated: true,
    rows: (args) => (toArray(args) as ArrayValue | null)?.elements ?? [],
  };
}
