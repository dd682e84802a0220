/**
 * The planner's optional rewrites and adaptive shortcuts. All are on in a server. None may change an answer, which
 * tests check by turning them off, singly and in any combination.
 */
export const REWRITES = [
  // Logical rewrites
  'inline set functions',
  'inline scalar functions',
  'inline lookup functions',
  'prune columns',
  'remove joins',
  'merge subqueries',
  'merge laterals',
  'merge nullable expressions',
  'unguard search keys',
  'push values into barriers',
  'reduce outer joins',
  'reassociate left joins',
  'filter full joins',
  'anti joins from null tests',
  'anti joins from not in',
  'unnest limited exists',
  'split or conditions',
  'push negations',
  'expand array comparisons',
  'propagate constants',
  'push subquery values',
  'split row subqueries',

  // Casts and access paths
  'keys of other types',
  'or as spans',
  'bitmap scan',
  'skip scan',
  'skip unselective postings',
  'decode late',
  'unfetched large values',
  'filter index entries',
  'try subquery bounds',
  'interval search',
  'impossible null tests',
  'predicate covers conditions',

  // Joins
  'lookup joins',
  'lookups into subqueries',
  'lookups by fallible keys',
  'lookups for few keys',
  'skip leading nulls',
  'adaptive cache',
  'joins for first rows',
  'sort before join',
  'single row joins',
  'skip after empty input',
  'defer errors',

  // Order and row goals
  'drop redundant sort keys',
  'drop dependent keys',
  'abbreviated keys',
  'incremental sort',
  'group ordered input',
  'merge union branches',
  'merge scans of a list',
  'stream windows',
  'limit ranked rows',
  'project late',
  'filter after sort',
  'offset in scan',
  'offset before joins',
  'read extremes',
  'sort for few matches',
  'order of materialized queries',
  'row goal of caller',

  // Plans for parameter values
  'plan variants',
  'share dynamic plans',
  'reuse estimates',

  // Subqueries and calls for each row
  'stop at first match',
  'subqueries before joins',
  'calls before joins',
  'calls as join keys',
  'bound cached scans',
  'reuse policy calls',
  'reuse lateral rows',
  'inline tableless subqueries',
  'reuse time bounds',
  'exists as query',

  // Batched reads
  'runahead',
  'batched subplans',
  'gathered row fetches',
  'batched upserts',
  'batched key checks',

  // Writes
  'direct cascades',
  'distinct target rows',
  'ignore unrelated triggers',
  'keep inserts buffered',

  // Cursors of routines
  'cache cursor plans',
  'fetch from memory',

  // Derived join conditions
  'join through semi joins',
] as const;

export type Rewrite = (typeof REWRITES)[number];

let disabled: readonly Rewrite[] = [];

export function isRewriteOn(name: Rewrite): boolean {
  return disabled.length === 0 || !disabled.includes(name);
}

/** A cached plan is valid only while this returns the same array as when the plan was cached. */
export function disabledRewrites(): readonly Rewrite[] {
  return disabled;
}

/** Turns rewrites off in the whole process while `run` executes. Calls may nest, but must not run concurrently. */
export async function withoutRewrites<T>(
  names: readonly Rewrite[],
  run: () => Promise<T>,
): Promise<T> {
  const before = disabled;
  disabled = [...before, ...names];
  try {
    return await run();
  } finally {
    disabled = before;
  }
}
