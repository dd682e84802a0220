/** The operators and functions whose results depend on a collation. */
import { comparatorFor } from '../../types/compare.ts';
import { COMPARISONS } from '../../types/comparisons.ts';
import {
  caseRulesOf,
  orderedType,
  holdsText,
  isNondeterministic,
} from '../../types/text/collation.ts';
import type { BinaryOperator, ResolvedFunction } from '../function-types.ts';
import { resolveBinary } from '../operators/operators.ts';
import { resolveFunction } from '../scalar-functions.ts';
import type { Collation } from '../../types/text/collation.ts';
import { must } from '../../../base/assert.ts';
import { notSupported } from '../../errors/sql-error.ts';

/** The functions that compare the elements of an array: for equality, and for order. */
const ELEMENT_SEARCHES = /^array_(positions?|remove|replace)$/;
const ELEMENT_SORTS = /^(array_sort|width_bucket)$/;

/** What PostgreSQL 15 refuses for a nondeterministic collation, by the names of the operators and functions. */
const MATCHERS: readonly (readonly [RegExp, string])[] = [
  [/^(!?~~|(not)?like|like_escape)$/, 'LIKE'],
  [/^(!?~~\*|ilike_escape)$/, 'ILIKE'],
  [/^(!?~\*?$|regexp_)/, 'regular expressions'],
  [
    /^(\^@|starts_with|strpos|position|replace|split_part|string_to_(array|table))$/,
    'substring searches',
  ],
];

/** Returns an implementation that fails, if the operator or function matches parts of strings. */
export function refusedMatcher(name: string): (() => never) | undefined {
  const what = MATCHERS.find(([pattern]) => pattern.test(name))?.[1];
  if (what === undefined) return undefined;
  return () => {
    throw notSupported(
      `nondeterministic collations are not supported for ${what}`,
      'Add COLLATE "default" to an operand.',
    );
  };
}

/** Returns a comparison, or a containment test of arrays, that follows `collation`. */
export function operatorInCollation(
  operator: BinaryOperator,
  collation: Collation,
): BinaryOperator {
  const { symbol } = operator;
  const leftType = orderedType(operator.leftType, collation);
  const rightType = orderedType(operator.rightType, collation);
  const collated = { ...operator, leftType, rightType, isCollated: true };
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
  [
    'casefold',
    {
      inLocale: (text, locale) =>
        text
          .toLocaleLowerCase(locale)
          .replace(/[^\0-\x7fı]/gu, (char) => char.toUpperCase().toLowerCase()),
      inAscii: lowerAscii,
    },
  ],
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

/** Makes a function that `dependsOnCollation` follow one. For example, the Turkish capital of `i` is `İ`. */
export function functionInCollation(fn: ResolvedFunction, collation: Collation): ResolvedFunction {
  const argTypes = fn.argTypes.map((type) =>
    holdsText(type) ? orderedType(type, collation) : type,
  );
  const collated = { ...fn, argTypes, isCollated: true };
  const change = CASE_FUNCTIONS.get(fn.name);
  if (change === undefined) {
    const isPlain =
      ELEMENT_SEARCHES.test(fn.name) && ![...argTypes, ...fn.argTypes].some(isNondeterministic);
    return isPlain ? fn : { ...collated, impl: must(resolveFunction(fn.name, argTypes)).impl };
  }
  const rules = caseRulesOf(collation);
  if (rules === 'simple') return fn;
  if (rules === 'ascii') return { ...collated, impl: ([text]) => change.inAscii(text as string) };
  return { ...collated, impl: ([text]) => change.inLocale(text as string, rules) };
}

/** Implements `initcap`, using the locale's word boundaries. Segmenting takes quadratic time, so it works in parts. */
function capitalized(text: string, locale: string): string {
  const segmenter = new Intl.Segmenter(locale, { granularity: 'word' });
  return text.replace(/\S{1,1000}/gu, (part) =>
    Array.from(segmenter.segment(part), ({ segment }) => capitalizedWord(segment, locale)).join(''),
  );
}

function capitalizedWord(word: string, locale: string): string {
  const [, before = '', first = '', rest = ''] =
    /^([^\p{L}\p{N}\p{S}\p{Co}]*)(.?)(.*)$/su.exec(word) ?? [];
  const [capital = '', ...more] = first.toLocaleUpperCase(locale);
  return before + capital + (more.join('') + rest).toLocaleLowerCase(locale);
}
