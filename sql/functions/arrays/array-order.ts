/** Functions that reorder the first dimension of an array. Its *items* are elements, or else subarrays. */
import { entry, typedEntry } from '../function-entry.ts';
import type { FunctionEntry } from '../function-entry.ts';
import { invalidParameterValue, notSupported } from '../../errors/sql-error.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { comparatorFor, incomparable, isComparable } from '../../types/compare.ts';
import type { ArrayValue, Datum } from '../../types/datum.ts';
import type { RandomContext } from '../eval-context.ts';
import { EMPTY_ARRAY, listArray } from '../../types/arrays/array.ts';
import { asBuffer } from '../../../base/bytes.ts';
import { BOOL, INT4, elementOf } from '../../types/sql-type.ts';
import { optional } from '../signature.ts';

function itemsOf({ lengths: [count = 0, ...inner], elements }: ArrayValue): Datum[] {
  if (inner.length === 0) return [...elements];
  const size = elements.length / count;
  return Array.from({ length: count }, (_, i) =>
    listArray(elements.slice(i * size, (i + 1) * size)),
  );
}

function withItems({ lengths, lowerBounds }: ArrayValue, items: readonly Datum[]): ArrayValue {
  if (items.length === 0) return EMPTY_ARRAY;
  const elements =
    lengths.length === 1 ? items : items.flatMap((item) => (item as ArrayValue).elements);
  return { lengths: lengths.with(0, items.length), lowerBounds, elements };
}

/** Runs the first `count` steps of the Fisher-Yates shuffle. */
function shuffled(array: ArrayValue, count: number, ctx: RandomContext): ArrayValue {
  const items = itemsOf(array);
  const random = asBuffer(ctx.randomBytes(count * 6));
  for (let i = 0; i < count; i++) {
    const other = i + (random.readUIntBE(i * 6, 6) % (items.length - i));
    [items[i], items[other]] = [items[other] ?? null, items[i] ?? null];
  }
  return withItems(array, items.slice(0, count));
}

function sample(array: ArrayValue, count: number, ctx: RandomContext): ArrayValue {
  const [length = 0] = array.lengths;
  if (count < 0 || count > length)
    throw invalidParameterValue(`sample size must be between 0 and ${length}`);
  return shuffled({ ...array, lowerBounds: [1, ...array.lowerBounds.slice(1)] }, count, ctx);
}

function sorter([type]: readonly [SqlType, ...SqlType[]]): (
  array: ArrayValue,
  isDescending?: boolean,
  areNullsFirst?: boolean,
) => ArrayValue {
  return (array, isDescending = false, areNullsFirst = isDescending) => {
    if ((array.lengths[0] ?? 0) > 1 && array.lengths.length === 1 && !isComparable(type)) {
      throw notSupported(incomparable('a comparison function', elementOf(type)).message);
    }
    const compare = comparatorFor(array.lengths.length > 1 ? type : elementOf(type));
    const items = itemsOf(array).sort((a, b) => {
      if (a !== null && b !== null) return isDescending ? compare(b, a) : compare(a, b);
      return (Number(a === null) - Number(b === null)) * (areNullsFirst ? -1 : 1);
    });
    return withItems(array, items);
  };
}

const VOLATILE = { volatility: 'volatile' } as const;

export const ARRAY_ORDER_FUNCTIONS: readonly FunctionEntry[] = [
  typedEntry('array_sort', ['anyarray', optional(BOOL), optional(BOOL)], 'anyarray', sorter),
  entry('array_reverse', ['anyarray'], 'anyarray', (array) =>
    withItems(array, itemsOf(array).reverse()),
  ),
  entry(
    'array_shuffle',
    ['anyarray'],
    'anyarray',
    (array, ctx) => shuffled(array, array.lengths[0] ?? 0, ctx),
    VOLATILE,
  ),
  entry('array_sample', ['anyarray', INT4], 'anyarray', sample, VOLATILE),
];
