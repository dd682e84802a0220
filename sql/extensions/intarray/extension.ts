/** The extension intarray: integer arrays without NULLs, as lists and as sets. */
import { must } from '../../../base/assert.ts';
import { invalidParameterValue } from '../../errors/sql-error.ts';
import { entry } from '../../functions/function-entry.ts';
import { infix, prefix } from '../../functions/operators/operator-entry.ts';
import { optional } from '../../functions/signature.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { ArrayValue } from '../../types/datum.ts';
import { BOOL, INT4, TEXT } from '../../types/sql-type.ts';
import { arrayOf } from '../../types/type-registry.ts';
import { withoutNulls } from '../array-arguments.ts';
import { isSatisfied } from '../boolean-query.ts';
import type { Extension, ExtensionRoutines } from '../extension.ts';
import { namedOperators } from '../native-routines.ts';
import { INTEGER_KEYS, QUERY_INT_TYPE, parseIntQuery } from './query-int.ts';

type Ints = ArrayValue<number | null>;

const INTS = must(arrayOf(INT4));
const QUERY = QUERY_INT_TYPE.type;

function sorted(list: readonly number[]): number[] {
  return Array.from(Int32Array.from(list).sort());
}

function withoutRepeats(list: readonly number[]): number[] {
  return list.filter((each, i) => each !== list[i - 1]);
}

function setOf(list: readonly number[]): ArrayValue {
  return listArray(withoutRepeats(sorted(list)));
}

function isIn(array: Ints, isWanted = true): (element: number) => boolean {
  const set = new Set(withoutNulls(array));
  return (element) => set.has(element) === isWanted;
}

/** Replaces the elements of an array. As in PostgreSQL, it keeps its lower bounds and its number of dimensions. */
function withElements(array: Ints, elements: readonly number[]): ArrayValue {
  if (elements.length === 0) return listArray([]);
  if (elements.length === array.elements.length) return { ...array, elements };
  return {
    ...array,
    elements,
    lengths: array.lengths.map((_, i) => (i === 0 ? elements.length : 1)),
  };
}

function sort(array: Ints, direction = 'asc'): ArrayValue {
  const elements = sorted(withoutNulls(array));
  if (elements.length > 1 && !/^(asc|desc)$/i.test(direction))
    throw invalidParameterValue('second parameter must be "ASC" or "DESC"');
  return withElements(array, direction.toLowerCase() === 'asc' ? elements : elements.reverse());
}

function subarray(array: Ints, from: number, length = 0): ArrayValue {
  const list = withoutNulls(array);
  const start = from < 0 ? list.length + from : Math.max(0, from - 1);
  const end = (length > 0 ? start : list.length) + length;
  return listArray(list.slice(Math.max(0, start), Math.max(0, end)));
}

function routines(): ExtensionRoutines {
  const test = [INTS, INTS, BOOL] as const;
  const ofArrays = [INTS, INTS, INTS] as const;
  const ofElement = [INTS, INT4, INTS] as const;
  const { operators, functions } = namedOperators({
    _int_overlap: infix('&&', test, (a, b) => withoutNulls(a).some(isIn(b))),
    _int_contains: infix('@>', test, (a, b) => withoutNulls(b).every(isIn(a))),
    _int_contained: infix('<@', test, (a, b) => withoutNulls(a).every(isIn(b))),
    boolop: infix('@@', [INTS, QUERY, BOOL], (a, query) =>
      isSatisfied(parseIntQuery(query), isIn(a)),
    ),
    rboolop: infix('~~', [QUERY, INTS, BOOL], (query, a) =>
      isSatisfied(parseIntQuery(query), isIn(a)),
    ),
    idx: infix('#', [INTS, INT4, INT4], (a, n) => withoutNulls(a).indexOf(n) + 1),
    intarray_push_elem: infix('+', ofElement, (a, n) => listArray(withoutNulls(a).concat(n))),
    intarray_push_array: infix('+', ofArrays, (a, b) =>
      listArray(withoutNulls(a).concat(withoutNulls(b))),
    ),
    intarray_del_elem: infix('-', ofElement, (a, n) =>
      withElements(
        a,
        withoutNulls(a).filter((each) => each !== n),
      ),
    ),
    intset_subtract: infix('-', ofArrays, (a, b) => setOf(withoutNulls(a).filter(isIn(b, false)))),
    intset_union_elem: infix('|', ofElement, (a, n) => setOf(withoutNulls(a).concat(n))),
    _int_union: infix('|', ofArrays, (a, b) => setOf(withoutNulls(a).concat(withoutNulls(b)))),
    _int_inter: infix('&', ofArrays, (a, b) => setOf(withoutNulls(a).filter(isIn(b)))),
  });
  const count = ({ elements }: Ints): number => elements.length;
  functions.push(
    entry('icount', [INTS], INT4, count),
    entry('intset', [INT4], INTS, (n) => listArray([n])),
    entry('sort', [INTS, optional(TEXT)], INTS, sort),
    entry('sort_asc', [INTS], INTS, (a) => sort(a)),
    entry('sort_desc', [INTS], INTS, (a) => sort(a, 'desc')),
    entry('uniq', [INTS], INTS, (a) => withElements(a, withoutRepeats(withoutNulls(a)))),
    entry('subarray', [INTS, INT4, optional(INT4)], INTS, subarray),
  );
  return { operators, functions, prefixOperators: [prefix('#', [INTS, INT4], count)] };
}

const CLASS = { type: INTS, keys: INTEGER_KEYS, isDefault: false };
const GIST = { ...CLASS, method: 'gist', exclusionOperators: ['=', '&&'] };

export const INTARRAY_EXTENSION: Extension = {
  name: 'intarray',
  version: '1.5',
  comment: 'functions, operators, and index support for 1-D arrays of integers',
  isTrusted: true,
  types: [QUERY_INT_TYPE],
  routines,
  operatorClasses: [
    {
      ...GIST,
      oid: 11_004,
      name: 'gist__int_ops',
      isDefault: true,
      parameters: { numranges: [1, 252] },
    },
    { ...GIST, oid: 11_005, name: 'gist__intbig_ops', parameters: { siglen: [1, 2024] } },
    { ...CLASS, oid: 11_006, name: 'gin__int_ops', method: 'gin' },
  ],
};
