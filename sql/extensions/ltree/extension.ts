/** The extension ltree: paths of labels in a tree, and two query languages for them. */
import { SqlError, invalidParameterValue } from '../../errors/sql-error.ts';
import { entry } from '../../functions/function-entry.ts';
import type { InfixOperator } from '../../functions/operators/operator-entry.ts';
import { infix } from '../../functions/operators/operator-entry.ts';
import { optional } from '../../functions/signature.ts';
import type { ArrayValue, Value } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { BOOL, INT4, TEXT } from '../../types/sql-type.ts';
import { must } from '../../../base/assert.ts';
import { withoutNulls } from '../array-arguments.ts';
import type { Extension, ExtensionRoutines } from '../extension.ts';
import { namedOperators } from '../native-routines.ts';
import { PATH_KEYS } from './index-keys.ts';
import { Matcher } from './matching.ts';
import { LEVELS_MAX, tooMany } from './syntax.ts';
import {
  LQUERY,
  LQUERY_ARRAY,
  LTREE,
  LTREE_ARRAY,
  LTREE_TYPES,
  LTXTQUERY,
  labelsOf,
  pathOf,
  printPath,
  readPath,
} from './types.ts';

function listOf(array: ArrayValue<string | null>): readonly string[] {
  if (array.lengths.length > 1) throw new SqlError('2202E', 'array must be one-dimensional');
  return withoutNulls(array);
}

function concatenate(a: string, b: string): string {
  const count = a.length + b.length > LEVELS_MAX ? labelsOf(a + b).length : 0;
  if (count > LEVELS_MAX) throw tooMany('number of ltree levels', count);
  return a + b;
}

function slice(labels: readonly string[], start: number, end: number): string {
  if (start < 0 || start >= labels.length || start > end)
    throw invalidParameterValue('invalid positions');
  return pathOf(labels.slice(start, end));
}

function subpath(path: string, offset: number, length: number | undefined): string {
  const labels = labelsOf(path);
  const fromEnd = (at: number): number => (at < 0 ? at + labels.length : at);
  // PostgreSQL wraps a negative offset twice.
  const start = fromEnd(fromEnd(offset));
  if (length === undefined) return slice(labels, start, labels.length);
  return slice(labels, start, length < 0 ? fromEnd(length) : start + length);
}

/** Searches by the method of Knuth, Morris and Pratt, because a native string search can take quadratic time. */
function indexOf(path: string, part: string, offset = 0): number {
  const [labels, wanted] = [labelsOf(path), labelsOf(part)];
  const all = [...wanted, '', ...labels.slice(offset)];
  const matched = [0];
  for (let i = 1, length = 0; i < all.length && part !== ''; i++) {
    while (length > 0 && all[i] !== all[length]) length = must(matched[length - 1]);
    if (all[i] === all[length]) length++;
    if (length === wanted.length) return i + 1 - length - (all.length - labels.length);
    matched.push(length);
  }
  return -1;
}

/** Returns the longest path that is a proper ancestor of all `paths`. */
function commonAncestor(paths: readonly string[]): string | null {
  const [first] = paths;
  if (first === undefined || paths.includes('')) return null;
  let shared = first.length;
  for (const path of paths) {
    const limit = Math.min(shared, path.length - 1);
    for (shared = 0; shared < limit && path[shared] === first[shared];) shared++;
  }
  return first.slice(0, first.lastIndexOf(' ', shared - 1) + 1);
}

/**
 * Declares the operators of one test. `names` are those of their functions, in this order: for a path, the same with
 * swapped operands, both for an array of paths, and the one that returns the array's first match, if it exists.
 */
function testOperators<T extends Value>(
  [symbol, swapped = symbol]: readonly [string, string?],
  type: SqlType<T>,
  test: (path: string, other: T, matcher: Matcher) => boolean,
  names: string,
): Record<string, InfixOperator> {
  const one = (path: string, other: unknown): boolean => test(path, other as T, new Matcher());
  const first = (paths: ArrayValue<string | null>, other: unknown): string | null => {
    const matcher = new Matcher();
    return listOf(paths).find((path) => test(path, other as T, matcher)) ?? null;
  };
  const operators = [
    infix(symbol, [LTREE, type, BOOL], one),
    infix(swapped, [type, LTREE, BOOL], (other, path) => one(path, other)),
    infix(symbol, [LTREE_ARRAY, type, BOOL], (paths, other) => first(paths, other) !== null),
    infix(swapped, [type, LTREE_ARRAY, BOOL], (other, paths) => first(paths, other) !== null),
    infix(`?${symbol}`, [LTREE_ARRAY, type, LTREE], first),
  ];
  return Object.fromEntries(names.split(' ').map((name, i) => [name, must(operators[i])]));
}

function routines(): ExtensionRoutines {
  const { operators, functions } = namedOperators({
    ...testOperators(
      ['@>', '<@'],
      LTREE,
      (path, other) => other.startsWith(path),
      'ltree_isparent ltree_risparent _ltree_isparent _ltree_r_isparent _ltree_extract_isparent',
    ),
    ...testOperators(
      ['<@', '@>'],
      LTREE,
      (path, other) => path.startsWith(other),
      'ltree_risparent ltree_isparent _ltree_risparent _ltree_r_risparent _ltree_extract_risparent',
    ),
    ...testOperators(
      ['~'],
      LQUERY,
      (path, query, matcher) => matcher.lquery(path, query),
      'ltq_regex ltq_rregex _ltq_regex _ltq_rregex _ltq_extract_regex',
    ),
    ...testOperators(
      ['?'],
      LQUERY_ARRAY,
      (path, queries, matcher) => matcher.anyLquery(path, listOf(queries)),
      'lt_q_regex lt_q_rregex _lt_q_regex _lt_q_rregex',
    ),
    ...testOperators(
      ['@'],
      LTXTQUERY,
      (path, query, matcher) => matcher.ltxtquery(path, query),
      'ltxtq_exec ltxtq_rexec _ltxtq_exec _ltxtq_rexec _ltxtq_extract_exec',
    ),
    ltree_addltree: infix('||', [LTREE, LTREE, LTREE], concatenate),
    ltree_addtext: infix('||', [LTREE, TEXT, LTREE], (a, b) => concatenate(a, readPath(b))),
    ltree_textadd: infix('||', [TEXT, LTREE, LTREE], (a, b) => concatenate(readPath(a), b)),
  });
  const withoutIndex = operators
    .filter(({ resultType }) => resultType === BOOL)
    .map((each) => ({ ...each, symbol: `^${each.symbol}` }));
  const more = optional(LTREE);
  return {
    operators: [...operators, ...withoutIndex],
    functions: [
      ...functions,
      entry('nlevel', [LTREE], INT4, (path) => labelsOf(path).length),
      entry('subltree', [LTREE, INT4, INT4], LTREE, (path, start, end) =>
        slice(labelsOf(path), start, end),
      ),
      entry('subpath', [LTREE, INT4, optional(INT4)], LTREE, subpath),
      entry('index', [LTREE, LTREE, optional(INT4)], INT4, indexOf),
      entry('text2ltree', [TEXT], LTREE, readPath),
      entry('ltree2text', [LTREE], TEXT, printPath),
      entry('lca', [LTREE_ARRAY], LTREE, (paths) => commonAncestor(listOf(paths))),
      entry('lca', [LTREE, LTREE, more, more, more, more, more, more], LTREE, (...args) =>
        commonAncestor(args.filter((each) => typeof each === 'string')),
      ),
    ],
  };
}

const ORDERED = { type: LTREE, isDefault: true, keys: 'value' } as const;
const GIST = {
  method: 'gist',
  isDefault: true,
  keys: PATH_KEYS,
  parameters: { siglen: [1, 2024] },
} as const;

export const LTREE_EXTENSION: Extension = {
  name: 'ltree',
  version: '1.3',
  comment: 'data type for hierarchical tree-like structures',
  isTrusted: true,
  types: LTREE_TYPES,
  routines,
  operatorClasses: [
    { ...ORDERED, oid: 11_000, name: 'ltree_ops', method: 'btree' },
    { ...ORDERED, oid: 11_001, name: 'hash_ltree_ops', method: 'hash' },
    { ...GIST, oid: 11_002, name: 'gist_ltree_ops', type: LTREE, exclusionOperators: ['='] },
    { ...GIST, oid: 11_003, name: 'gist__ltree_ops', type: LTREE_ARRAY },
  ],
};
